// Package tenants parses tenants.yaml and rbac.yaml, which define a gateway's tenants, their
// authentication methods and their roles. The format is that of Observatorium's gateway
// (github.com/observatorium/api), with additional keys.
package tenants

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/clewtrace/clew/internal/configfile"
	"github.com/clewtrace/clew/internal/setting"
	"github.com/clewtrace/clew/storage/tenant"
)

// File is tenants.yaml.
type File struct {
	Tenants []Tenant `yaml:"tenants"`
}

// Tenant is an isolated set of traces. Its users may authenticate with any of the configured methods.
type Tenant struct {
	// Name identifies the tenant in URLs and in clients' requests.
	Name string `yaml:"name"`
	// ID is the ID under which spans are stored. It may differ from Name, which can change.
	ID tenant.ID `yaml:"id"`

	Tokens []Token `yaml:"tokens"`
	Users  []User  `yaml:"users"`
	// CookieSecret encrypts the browser sessions of Users. If it is empty, the secret of another login
	// method is used, or else a random secret that lasts until the process exits. Changing it ends
	// the sessions of all methods.
	CookieSecret setting.Secret `yaml:"cookieSecret"`

	OIDC        *OIDC        `yaml:"oidc"`
	MTLS        *MTLS        `yaml:"mTLS"`
	TokenReview *TokenReview `yaml:"tokenReview"`
	OpenShift   *OpenShift   `yaml:"openshift"`
	// Authenticator is Observatorium's alternative syntax for one of the methods above.
	Authenticator *Authenticator `yaml:"authenticator"`

	OPA        *OPA        `yaml:"opa"`
	RateLimits []RateLimit `yaml:"rateLimits"`
}

// Token authenticates whoever sends it as Subject.
type Token struct {
	Subject string   `yaml:"subject"`
	Groups  []string `yaml:"groups"`
	// SHA256 is the hash of the token, in hexadecimal: clew hash token.
	SHA256 string `yaml:"sha256"`
}

// User has a password.
type User struct {
	Name   string   `yaml:"name"`
	Groups []string `yaml:"groups"`
	// Bcrypt is the hash of the password: clew hash password.
	Bcrypt string `yaml:"bcrypt"`
}

// OIDC is an issuer of tokens, at which users log in too.
type OIDC struct {
	ClientID     string         `yaml:"clientID"`
	ClientSecret setting.Secret `yaml:"clientSecret"`
	IssuerURL    string         `yaml:"issuerURL"`
	RedirectURL  string         `yaml:"redirectURL"`
	// UsernameClaim is the claim with the user name, sub by default. Nested claims use dots, as in
	// realm_access.roles.
	UsernameClaim string `yaml:"usernameClaim"`
	GroupClaim    string `yaml:"groupClaim"`
	// Scopes are requested at login, in addition to openid. The default is email, profile, groups and
	// offline_access, as far as the issuer supports them.
	Scopes []string `yaml:"scopes"`
	// Prompt is the OIDC prompt parameter, such as consent. If it is empty, the issuer decides.
	Prompt string `yaml:"prompt"`
	// Audiences are accepted in bearer tokens in addition to ClientID, because an access token names an
	// API as its audience. Any client of the issuer may obtain such tokens.
	Audiences []string `yaml:"audiences"`
	// IssuerCA is a certificate in PEM, in base64; IssuerCAPath is a file with one.
	IssuerCA     string `yaml:"issuerCA"`
	IssuerCAPath string `yaml:"issuerCAPath"`
}

// MTLS authenticates by client certificates of an authority.
type MTLS struct {
	// CA is a certificate in PEM, in base64; CAPath is a file with one.
	CA     string `yaml:"ca"`
	CAPath string `yaml:"caPath"`
}

// TokenReview authenticates by tokens of a Kubernetes API server.
type TokenReview struct {
	// Kubeconfig is the path of a kubeconfig file. If it is empty, the pod's in-cluster configuration is
	// used.
	Kubeconfig string   `yaml:"kubeconfig"`
	Audiences  []string `yaml:"audiences"`
}

// OpenShift authenticates and authorizes by an API server of OpenShift.
type OpenShift struct {
	Kubeconfig     string         `yaml:"kubeconfig"`
	ServiceAccount string         `yaml:"serviceAccount"`
	RedirectURL    string         `yaml:"redirectURL"`
	CookieSecret   setting.Secret `yaml:"cookieSecret"`
}

// Authenticator is Observatorium's syntax for an authentication method.
type Authenticator struct {
	Type   string     `yaml:"type"`
	Config *yaml.Node `yaml:"config"`
}

// OPA authorizes by an Open Policy Agent, or a server with the same API.
type OPA struct {
	URL             string   `yaml:"url"`
	Query           string   `yaml:"query"`
	Paths           []string `yaml:"paths"`
	WithAccessToken bool     `yaml:"withAccessToken"`
}

// RateLimit bounds the requests to some addresses.
type RateLimit struct {
	// Endpoint is a regular expression for paths.
	Endpoint string        `yaml:"endpoint"`
	Limit    int           `yaml:"limit"`
	Window   time.Duration `yaml:"window"`
	// FailOpen applies to external rate limiters. Clew ignores it because it counts requests itself.
	FailOpen      bool          `yaml:"failOpen"`
	RetryAfterMin time.Duration `yaml:"retryAfterMin"`
	RetryAfterMax time.Duration `yaml:"retryAfterMax"`
}

// Parse reads tenants.yaml. The error names every tenant and key that cannot be used.
//
// single is for components without multitenancy, which ignore the tenant of a request. The file must then have one
// tenant, whose ID is tenant.Single.
func Parse(doc []byte, single bool) (*File, error) {
	var f File
	if err := configfile.Decode(doc, &f, configfile.Environment); err != nil {
		return nil, err
	}
	if len(f.Tenants) == 0 {
		return nil, errors.New("tenants: there is none")
	}
	if single {
		if err := f.makeSingle(); err != nil {
			return nil, err
		}
	}
	var errs []error
	names, ids := map[string]bool{}, map[tenant.ID]string{}
	for i := range f.Tenants {
		t := &f.Tenants[i]
		if t.ID == "" {
			t.ID = tenant.ID(t.Name)
		}
		if err := errors.Join(t.resolve(), t.check()); err != nil {
			errs = append(errs, fmt.Errorf("tenant %q: %w", t.Name, err))
			continue
		}
		if names[t.Name] {
			errs = append(errs, fmt.Errorf("tenant %q: appears twice", t.Name))
		}
		if other := ids[t.ID]; other != "" {
			errs = append(errs, fmt.Errorf("tenant %q: has the id of tenant %q", t.Name, other))
		}
		names[t.Name], ids[t.ID] = true, t.Name
	}
	return &f, errors.Join(errs...)
}

func (f *File) makeSingle() error {
	const otherwise = "or, on all processes and without gateway.single_tenant, " + tenant.AdviseMultitenancy
	if n := len(f.Tenants); n > 1 {
		return fmt.Errorf("tenants: without multitenancy, these %d tenants would share all spans: keep one if Clew has never run with multitenancy, %s", n, otherwise)
	}
	t := &f.Tenants[0]
	if t.ID != "" && t.ID != tenant.Single {
		return fmt.Errorf("tenant %q: id: without multitenancy, all spans belong to %s: leave out the id if no data was stored under it, %s", t.Name, tenant.Single, otherwise)
	}
	t.ID = tenant.Single
	return nil
}

// resolve converts Authenticator to Clew's own keys.
func (t *Tenant) resolve() error {
	if t.Authenticator == nil {
		return nil
	}
	var method any
	switch t.Authenticator.Type {
	case "oidc":
		method = &t.OIDC
	case "mtls":
		method = &t.MTLS
	case "openshift":
		method = &t.OpenShift
	default:
		return fmt.Errorf("authenticator: type %q is not oidc, mtls or openshift", t.Authenticator.Type)
	}
	config := cmp.Or(t.Authenticator.Config, &yaml.Node{Kind: yaml.MappingNode})
	t.Authenticator = nil // its line numbers would make an unchanged tenant differ after a reload
	return configfile.In("authenticator.config", configfile.Reader{Variables: configfile.Environment}.Decode(config, method))
}

func (t *Tenant) check() error {
	if _, err := tenant.Parse(t.Name); err != nil { // it stands in addresses, and in metrics
		return fmt.Errorf("name: %w", err)
	}
	if _, err := tenant.Parse(string(t.ID)); err != nil {
		return fmt.Errorf("id: %w", err)
	}
	for i, k := range t.Tokens {
		if k.Subject == "" {
			return fmt.Errorf("tokens[%d].subject: is missing", i)
		}
	}
	for i, u := range t.Users {
		if u.Name == "" {
			return fmt.Errorf("users[%d].name: is missing", i)
		}
	}
	for i, l := range t.RateLimits {
		if _, err := regexp.Compile(l.Endpoint); err != nil {
			return fmt.Errorf("rateLimits[%d].endpoint: %w", i, err)
		}
		if l.Limit < 1 || l.Window <= 0 {
			return fmt.Errorf("rateLimits[%d]: wants a limit and a window above 0, such as 100 and 1s", i)
		}
	}
	return nil
}
