package authn

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"strings"
	"sync"
	"time"

	"golang.org/x/oauth2"

	"github.com/clewtrace/clew/gateway/kube"
	"github.com/clewtrace/clew/gateway/tenants"
)

// OpenShift authenticates through the OpenShift API server. Programs send a bearer token, and users log in
// with a browser. The OAuth client is a service account.
type OpenShift struct {
	*browserLogin
	*tokenReviewer
	server          *kube.Server
	account, folder string
	redirect        string

	mu       sync.Mutex // held while the endpoints are fetched
	endpoint *oauth2.Endpoint
}

// accountFolder has the namespace of the pod, and the token of its service account.
const accountFolder = "/var/run/secrets/kubernetes.io/serviceaccount/"

// NewOpenShift returns the Login of one tenant.
func NewOpenShift(tenant string, cfg tenants.OpenShift, s *kube.Server, with LoginOptions) (*OpenShift, error) {
	if cfg.RedirectURL != "" && cfg.ServiceAccount == "" {
		return nil, errors.New("openshift.serviceAccount: is missing: browser login uses it as the OAuth client")
	}
	o := &OpenShift{tokenReviewer: newTokenReviewer(s, nil, "openshift"), server: s, account: cfg.ServiceAccount, folder: accountFolder, redirect: cfg.RedirectURL}
	var err error
	o.browserLogin, err = newBrowserLogin("openshift", tenant, string(cfg.CookieSecret), cfg.RedirectURL, s.Address, o, with)
	return o, err
}

// Authenticate implements Authenticator.
func (o *OpenShift) Authenticate(ctx context.Context, c *Credentials) (*Caller, error) {
	if c.Bearer() != "" {
		return o.tokenReviewer.Authenticate(ctx, c)
	}
	return o.browserLogin.Authenticate(ctx, c)
}

// oauthConfig implements issuer.
func (o *OpenShift) oauthConfig(ctx context.Context) (*oauth2.Config, context.Context, error) {
	ctx = context.WithValue(ctx, oauth2.HTTPClient, o.server.Client)
	at, err := o.discover(ctx)
	if err != nil {
		return nil, ctx, err
	}
	space, err := os.ReadFile(o.folder + "namespace")
	if err != nil {
		return nil, ctx, err
	}
	token, err := os.ReadFile(o.folder + "token") // read each time: Kubernetes renews it
	if err != nil {
		return nil, ctx, err
	}
	return &oauth2.Config{
		ClientID: "system:serviceaccount:" + strings.TrimSpace(string(space)) + ":" + o.account, ClientSecret: strings.TrimSpace(string(token)),
		Endpoint: *at, RedirectURL: o.redirect, Scopes: []string{"user:info", "user:check-access", "user:list-projects"},
	}, ctx, nil
}

func (o *OpenShift) discover(ctx context.Context) (*oauth2.Endpoint, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.endpoint != nil {
		return o.endpoint, nil
	}
	var at struct {
		Authorization string `json:"authorization_endpoint"`
		Token         string `json:"token_endpoint"`
	}
	err := o.server.Get(ctx, "/.well-known/oauth-authorization-server", "", &at)
	var no *kube.Status
	if errors.As(err, &no) && no.Code == http.StatusNotFound {
		return nil, errors.New("this cluster has no OpenShift OAuth server: use bearer tokens, or oidc")
	}
	if err != nil {
		return nil, fmt.Errorf("discover OpenShift's OAuth endpoints: %w", err)
	}
	o.endpoint = &oauth2.Endpoint{AuthURL: at.Authorization, TokenURL: at.Token, AuthStyle: oauth2.AuthStyleInParams}
	return o.endpoint, nil
}

// newSession implements issuer.
func (o *OpenShift) newSession(ctx context.Context, t *oauth2.Token, _ string, _ *session) (*session, error) {
	who, err := o.server.ReviewToken(ctx, t.AccessToken, nil)
	if err != nil {
		return nil, &unavailable{err}
	}
	if !who.Known {
		return nil, errors.New("OpenShift rejected the token that it just issued")
	}
	s := &session{Subject: who.User, Groups: who.Groups, Token: t.AccessToken, Refresh: t.RefreshToken, Expiry: t.Expiry}
	if s.Expiry.IsZero() {
		s.Expiry = now().Add(time.Hour)
	}
	return s, nil
}

// name implements issuer.
func (*OpenShift) name() string { return "OpenShift" }

// hasWithdrawn implements issuer.
func (o *OpenShift) hasWithdrawn(ctx context.Context, s *session) bool {
	if s.Token == "" { // it was on a Shelf, and the authorizer needs it
		return true
	}
	who, err := o.review(ctx, s.Token)
	return err == nil && !who.Known
}

// release implements issuer. The token's scopes do not allow deleting it, and nobody else has it.
func (*OpenShift) release(context.Context, *session) string { return "" }

// ProviderLogout implements Login.
func (*OpenShift) ProviderLogout(context.Context, string) string { return "" }
