// Package tenants reads who the tenants of a gateway are, how their users prove who they
// are, and who may do what: the files tenants.yaml and rbac.yaml of Observatorium's
// gateway (github.com/observatorium/api), with some more keys of Clew's own.
package tenants

import (
	"errors"
	"fmt"
	"regexp"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/clewtrace/clew/storage/configfile"
	"github.com/clewtrace/clew/storage/setting"
	"github.com/clewtrace/clew/storage/tenant"
)

// File is tenants.yaml.
type File struct {
	Tenants []Tenant `yaml:"tenants"`
}

// Tenant is one of those whose spans are kept apart. Its users prove who they are in any
// of the ways that it has.
type Tenant struct {
	// Name stands in addresses, and in what clients call their tenant.
	Name string `yaml:"name"`
	// ID is what the spans are kept under. It may differ from Name, which can change.
	ID tenant.ID `yaml:"id"`

	Tokens []Token `yaml:"tokens"`
	Users  []User  `yaml:"users"`
	// CookieSecret seals the sessions of Users in their browsers. Empty: those of another way
	// to log in do it, or one that ends with the process.
	CookieSecret setting.Secret `yaml:"cookieSecret"`

	OIDC        *OIDC        `yaml:"oidc"`
	MTLS        *MTLS        `yaml:"mTLS"`
	TokenReview *TokenReview `yaml:"tokenReview"`
	OpenShift   *OpenShift   `yaml:"openshift"`
	// Authenticator is how Observatorium names one of the above.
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
	// UsernameClaim has the name of the user; empty: sub. Claims in others have dots between
	// the names: realm_access.roles.
	UsernameClaim string `yaml:"usernameClaim"`
	GroupClaim    string `yaml:"groupClaim"`
	// Scopes are asked for at a login, with openid. Missing: those of email, profile, groups
	// and offline_access that the issuer says it knows.
	Scopes []string `yaml:"scopes"`
	// Prompt is what the issuer asks people at a login, such as consent. Empty: what it
	// finds right.
	Prompt string `yaml:"prompt"`
	// Audiences are those of bearer tokens that are let in beside ClientID: access tokens are
	// for an API, which has a name of its own. Every client of the issuer may get them.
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
	// Kubeconfig is how the server is reached; empty: as a pod does.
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

// Authenticator is the form in which Observatorium names a way to log in.
type Authenticator struct {
	Type   string         `yaml:"type"`
	Config map[string]any `yaml:"config"`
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
	// FailOpen is for limits that are counted elsewhere. Clew counts itself.
	FailOpen      bool          `yaml:"failOpen"`
	RetryAfterMin time.Duration `yaml:"retryAfterMin"`
	RetryAfterMax time.Duration `yaml:"retryAfterMax"`
}

// Parse reads tenants.yaml. The error names every tenant and key that cannot be used.
func Parse(doc []byte) (*File, error) {
	var f File
	if err := configfile.Decode(doc, &f); err != nil {
		return nil, err
	}
	if len(f.Tenants) == 0 {
		return nil, errors.New("tenants: there is none")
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
			errs = append(errs, fmt.Errorf("tenant %q: is there twice", t.Name))
		}
		if other := ids[t.ID]; other != "" {
			errs = append(errs, fmt.Errorf("tenant %q: has the id of tenant %q", t.Name, other))
		}
		names[t.Name], ids[t.ID] = true, t.Name
	}
	return &f, errors.Join(errs...)
}

// resolve brings Authenticator into the form of Clew's own keys.
func (t *Tenant) resolve() error {
	if t.Authenticator == nil {
		return nil
	}
	doc, err := yaml.Marshal(t.Authenticator.Config)
	if err != nil {
		return fmt.Errorf("authenticator.config: %w", err)
	}
	switch t.Authenticator.Type {
	case "oidc":
		t.OIDC = &OIDC{}
		err = configfile.Decode(doc, t.OIDC)
	case "mtls":
		t.MTLS = &MTLS{}
		err = configfile.Decode(doc, t.MTLS)
	case "openshift":
		t.OpenShift = &OpenShift{}
		err = configfile.Decode(doc, t.OpenShift)
	default:
		err = fmt.Errorf("type %q is not oidc, mtls or openshift", t.Authenticator.Type)
	}
	if err != nil {
		return fmt.Errorf("authenticator: %w", err)
	}
	return nil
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
