package access

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"reflect"

	"github.com/clewtrace/clew/gateway/authn"
	"github.com/clewtrace/clew/gateway/authz"
	"github.com/clewtrace/clew/gateway/kube"
	"github.com/clewtrace/clew/gateway/tenants"
)

// TenantAuth is a tenant with its authenticators, its authorizer and its rate limits.
type TenantAuth struct {
	tenants.Tenant
	fileSum       [sha256.Size]byte // of referencedFiles
	Authenticator authn.Authenticator
	Logins        []authn.Login    // for browsers; they are redirected to the first
	realms        []string         // realmOf each of Logins
	authorizer    authz.Authorizer // nil until load sets that of rbac.yaml
	rateLimits    rateLimits
	// withdrawn says that the tenant has no client CA, or no method at all. That is an error at the start. At a reload it
	// is none, because the last version of the files would keep the removed credentials valid.
	withdrawn error

	openShiftAPI *kube.Server // nil: the tenant does not use OpenShift
}

// newTenantAuth returns the TenantAuth for a tenant. If the tenant is unchanged since the old snapshot, it
// keeps its rate limiters, cached keys and renewed sessions.
func newTenantAuth(t tenants.Tenant, fileSum [sha256.Size]byte, old *snapshot, namespaces bool, o authn.LoginOptions) (*TenantAuth, error) {
	if old != nil {
		if was := old.tenants[t.Name]; was != nil && was.fileSum == fileSum && reflect.DeepEqual(was.Tenant, t) {
			same := *was
			if same.OPA == nil && same.OpenShift == nil {
				same.authorizer = nil // roles may have changed
			}
			return &same, nil
		}
	}
	p := &TenantAuth{Tenant: t, fileSum: fileSum, rateLimits: newRateLimits(t.RateLimits)}
	if err := p.buildAuthenticator(o); err != nil {
		return nil, err
	}
	if old == nil && p.withdrawn != nil {
		return nil, p.withdrawn
	}
	return p, p.buildAuthorizer(namespaces)
}

// buildAuthenticator sets up the tenant's authentication methods.
func (p *TenantAuth) buildAuthenticator(o authn.LoginOptions) error {
	o.CookieSecret = string(p.CookieSecret)
	var ways authn.Any
	var errs []error
	add := func(a authn.Authenticator, err error) {
		ways, errs = append(ways, a), append(errs, err)
	}
	if p.MTLS != nil {
		certificates, err := authn.MTLS(*p.MTLS)
		if errors.Is(err, fs.ErrNotExist) || errors.Is(err, authn.ErrNoCertificate) {
			p.withdrawn = err
		} else {
			add(certificates, err)
		}
	}
	if len(p.Tokens) > 0 {
		add(authn.Tokens(p.Tokens))
	}
	if p.OIDC != nil {
		login, err := authn.NewOIDC(p.Name, *p.OIDC, o)
		add(login, err)
		if p.OIDC.RedirectURL != "" {
			p.Logins = append(p.Logins, login)
		}
	}
	if p.TokenReview != nil {
		add(authn.TokenReview(*p.TokenReview))
	}
	if p.OpenShift != nil {
		var err error
		if p.openShiftAPI, err = kube.Open(p.OpenShift.Kubeconfig); err != nil {
			return fmt.Errorf("openshift: %w", err)
		}
		login, err := authn.NewOpenShift(p.Name, *p.OpenShift, p.openShiftAPI, o)
		add(login, err)
		if p.OpenShift.RedirectURL != "" {
			p.Logins = append(p.Logins, login)
		}
	}
	if len(p.Users) > 0 {
		pw, err := p.passwordLogin(o)
		add(pw, err)
		p.Logins = append([]authn.Login{pw}, p.Logins...)
	}
	if len(ways) == 0 && p.withdrawn == nil {
		p.withdrawn = errors.New("has no way to log in: give it tokens, users, oidc, mTLS, tokenReview or openshift")
	}
	p.Authenticator = ways
	return errors.Join(errs...)
}

// passwordLogin returns the login for users, whose form links to the other logins.
func (p *TenantAuth) passwordLogin(o authn.LoginOptions) (*authn.Passwords, error) {
	secret := p.CookieSecret
	if p.OIDC != nil {
		secret = cmp.Or(secret, p.OIDC.ClientSecret)
	}
	if p.OpenShift != nil {
		secret = cmp.Or(secret, p.OpenShift.CookieSecret)
	}
	return authn.NewPasswords(p.Name, p.Users, string(secret), p.Logins, o)
}

// Login returns the login of a kind; nil: there is none.
func (p *TenantAuth) Login(kind string) authn.Login {
	for _, l := range p.Logins {
		if l.Kind() == kind {
			return l
		}
	}
	return nil
}

// buildAuthorizer sets up the hook or OpenShift, if the tenant has one of them.
func (p *TenantAuth) buildAuthorizer(namespaces bool) (err error) {
	switch {
	case p.OPA != nil:
		p.authorizer, err = authz.OPA(*p.OPA, namespaces)
	case p.OpenShift != nil:
		p.authorizer = authz.OpenShift(p.openShiftAPI, namespaces)
	}
	return err
}

// Denial returns the beginning of a sentence that says who has denied a request.
func (p *TenantAuth) Denial() string {
	switch {
	case p.OPA != nil:
		return "the policy of this tenant does not allow"
	case p.OpenShift != nil:
		return "OpenShift does not allow"
	}
	return "no role allows"
}
