package authn

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/oauth2"

	"github.com/clewtrace/clew/gateway/tenants"
	"github.com/clewtrace/clew/internal/setting"
)

// OIDC authenticates through an OpenID Connect issuer. Programs send a bearer token, and users log in with
// a browser.
type OIDC struct {
	*browserLogin
	cfg        tenants.OIDC
	client     *http.Client
	discovered cached[providerInfo]
	keys       keys
	verifier   *oidc.IDTokenVerifier
	hints      *cookieSealer // see release
}

// providerInfo is what OpenID Connect Discovery says of an issuer.
type providerInfo struct {
	metadata
	login *oauth2.Config // reused while the metadata is unchanged, because it caches how to send the client secret
}

// metadata are the fields of the discovery document that are used.
type metadata struct {
	Auth       string   `json:"authorization_endpoint"`
	Token      string   `json:"token_endpoint"`
	UserInfo   string   `json:"userinfo_endpoint"`
	Keys       string   `json:"jwks_uri"`
	EndSession string   `json:"end_session_endpoint"`
	Revocation string   `json:"revocation_endpoint"`
	Scopes     []string `json:"scopes_supported"`
}

// metadataTTL is the age at which the metadata is refreshed in the background.
const metadataTTL = time.Minute

// NewOIDC returns the Login of one tenant. It makes no requests yet.
func NewOIDC(tenant string, cfg tenants.OIDC, with LoginOptions) (*OIDC, error) {
	if cfg.ClientID == "" {
		return nil, errors.New("oidc.clientID: is missing: without it, tokens meant for others would be accepted")
	}
	if slices.Contains(cfg.Audiences, "") {
		return nil, errors.New("oidc.audiences: one is empty: tokens with an empty audience would be accepted")
	}
	if u, err := url.Parse(cfg.IssuerURL); err != nil || u.Scheme != "https" && u.Scheme != "http" || u.Host == "" {
		return nil, fmt.Errorf("oidc.issuerURL: %q is not an http or https URL", setting.HideURL(cfg.IssuerURL))
	}
	client, err := newHTTPClient(cfg.IssuerCA, cfg.IssuerCAPath)
	if err != nil {
		return nil, fmt.Errorf("oidc: %w", err)
	}
	o := &OIDC{cfg: cfg, client: client}
	o.discovered.fetch = o.fetchMetadata
	o.keys.fetch = func(ctx context.Context, _ *keySet) (*keySet, error) {
		p, err := o.discovered.refresh(ctx, now()) // the address of the keys may have changed
		if p == nil {
			return nil, err
		}
		return fetchKeys(ctx, client, p.Keys)
	}
	names := make([]string, len(signatures))
	for i, a := range signatures {
		names[i] = string(a)
	}
	o.verifier = oidc.NewVerifier(cfg.IssuerURL, &o.keys, &oidc.Config{SkipClientIDCheck: true, SupportedSigningAlgs: names, Now: now})
	if o.hints, err = newCookieSealer("clew_logout "+cfg.IssuerURL+" "+cfg.ClientID, string(cfg.ClientSecret), false); err != nil {
		return nil, err
	}
	settings := hashOf(cfg.IssuerURL, cfg.ClientID, cfg.UsernameClaim, cfg.GroupClaim)
	o.browserLogin, err = newBrowserLogin("oidc", tenant, string(cfg.ClientSecret), cfg.RedirectURL, settings, o, with)
	return o, err
}

// fetchMetadata reads the discovery document.
func (o *OIDC) fetchMetadata(ctx context.Context, last *providerInfo) (*providerInfo, error) {
	said, err := oidc.NewProvider(oidc.ClientContext(ctx, o.client), o.cfg.IssuerURL)
	var other *oidc.IssuerMismatchError
	switch {
	case errors.As(err, &other) && strings.Contains(other.Discovered, "{"): // Entra ID's common and organizations
		return nil, fmt.Errorf("issuer %s accepts the users of all organisations: set oidc.issuerURL to %s, with your own organisation filled in", o.cfg.IssuerURL, other.Discovered)
	case errors.As(err, &other):
		return nil, fmt.Errorf("issuer %s calls itself %s: set oidc.issuerURL to that", o.cfg.IssuerURL, other.Discovered)
	case err != nil:
		return nil, fmt.Errorf("fetch the discovery document of issuer %s: %w", o.cfg.IssuerURL, err)
	}
	p := &providerInfo{}
	if err := said.Claims(&p.metadata); err != nil {
		return nil, fmt.Errorf("issuer %s: %w", o.cfg.IssuerURL, err)
	}
	if last != nil && reflect.DeepEqual(last.metadata, p.metadata) {
		return last, nil
	}
	p.login = &oauth2.Config{
		ClientID: o.cfg.ClientID, ClientSecret: string(o.cfg.ClientSecret), Endpoint: said.Endpoint(), RedirectURL: o.cfg.RedirectURL,
		Scopes: scopes(o.cfg.Scopes, p.Scopes),
	}
	if p.login.Endpoint.AuthURL, err = o.loginPage(&p.metadata); err != nil {
		return nil, err
	}
	return p, nil
}

// loginPage returns the authorization endpoint with parameters that some issuers need.
func (o *OIDC) loginPage(m *metadata) (string, error) {
	at, err := url.Parse(m.Auth)
	if err != nil {
		return "", fmt.Errorf("issuer %s: authorization_endpoint: %w", o.cfg.IssuerURL, err)
	}
	q := at.Query()
	if m.Scopes != nil && !slices.Contains(m.Scopes, oidc.ScopeOfflineAccess) { // Google gives a refresh token for this; others ignore it (RFC 6749, 3.1)
		q.Set("access_type", "offline")
	}
	if o.cfg.Prompt != "" {
		q.Set("prompt", o.cfg.Prompt)
	}
	at.RawQuery = q.Encode()
	return at.String(), nil
}

// scopes returns the scopes to request: the configured ones, or else the default scopes that the issuer
// supports. An issuer that does not list its scopes ignores unknown ones (Core, 3.1.2.1).
func scopes(configured, known []string) []string {
	out := []string{oidc.ScopeOpenID}
	if configured == nil {
		configured = []string{"email", "profile", "groups", oidc.ScopeOfflineAccess}
		if known != nil {
			configured = slices.DeleteFunc(configured, func(s string) bool { return !slices.Contains(known, s) })
		}
	}
	for _, s := range configured {
		if !slices.Contains(out, s) {
			out = append(out, s)
		}
	}
	return out
}

// discover returns the cached metadata. Only the first fetch blocks.
func (o *OIDC) discover(ctx context.Context) (*providerInfo, error) {
	p, at := o.discovered.get()
	when := now()
	if p == nil {
		return o.discovered.refresh(ctx, when)
	}
	if when.Sub(at) >= metadataTTL {
		go func() { _, _ = o.discovered.refresh(context.WithoutCancel(ctx), when) }() // the next call returns the result
	}
	return p, nil
}

// Authenticate implements Authenticator.
func (o *OIDC) Authenticate(ctx context.Context, c *Credentials) (*Caller, error) {
	raw := c.Bearer()
	if raw == "" {
		return o.browserLogin.Authenticate(ctx, c)
	}
	audiences := append([]string{o.cfg.ClientID}, o.cfg.Audiences...)
	t, claims, err := o.verify(ctx, raw, audiences)
	switch {
	case errors.As(err, new(*unavailable)), errors.As(err, new(*Refused)):
		return nil, err
	case err != nil: // details are for operators only
		o.log.Debug("token refused", "tenant", o.tenant, "err", err)
		return nil, refuse("oidc", "the token is not valid here: it wants issuer %s and audience %s", setting.HideURL(o.cfg.IssuerURL), strings.Join(audiences, " or "))
	}
	s := &session{Subject: t.Subject}
	if err := o.readUser(claims, s); err != nil {
		return nil, err
	}
	s.Token = raw
	return s.caller("oidc"), nil
}

// verify checks the signature, times and issuer of a token, and that it is for one of the audiences.
func (o *OIDC) verify(ctx context.Context, raw string, audiences []string) (*oidc.IDToken, map[string]any, error) {
	var outage error
	t, err := o.verifier.Verify(context.WithValue(ctx, unavailableKey{}, &outage), raw)
	var late *oidc.TokenExpiredError
	switch {
	case outage != nil:
		return nil, nil, &unavailable{outage}
	case errors.As(err, &late):
		return nil, nil, &Refused{By: "oidc", Reason: "the token has expired", Cause: late}
	case err != nil:
		return nil, nil, err
	case !slices.ContainsFunc(t.Audience, func(a string) bool { return slices.Contains(audiences, a) }):
		return nil, nil, fmt.Errorf("the token is for %q, not for %q", t.Audience, audiences)
	}
	var claims map[string]any
	if err := t.Claims(&claims); err != nil {
		return nil, nil, refuse("oidc", "the token's claims cannot be read")
	}
	return t, claims, nil
}

// readUser sets a session's user name and groups from the claims. Missing claims leave the session's
// values unchanged.
func (o *OIDC) readUser(claims map[string]any, s *session) error {
	name := cmp.Or(o.cfg.UsernameClaim, "sub")
	if o.cfg.UsernameClaim != "" {
		s.Subject, _ = claimOf(claims, name).(string)
	}
	if s.Subject == "" {
		return &Refused{By: "oidc", Reason: "the token has no " + name + ", which names its user", Cause: missingClaim(name)}
	}
	if isUnverified(claims, name) {
		return &Refused{By: "oidc", Reason: "the issuer has not verified the " + name + " that names the user", Cause: unverifiedClaim(name)}
	}
	if groups, ok := groupsOf(claimOf(claims, o.cfg.GroupClaim)); ok {
		s.setGroups(groups)
	} else if isDistributedClaim(claims, o.cfg.GroupClaim) && o.logLimit.Allow("groups") {
		o.log.Warn("the issuer has left the groups out of a user's token, as there are too many: have it send those that are assigned to the application, or roles (oidc.groupClaim)", "tenant", o.tenant, "subject", s.Subject)
	}
	return nil
}

// oauthConfig implements issuer.
func (o *OIDC) oauthConfig(ctx context.Context) (*oauth2.Config, context.Context, error) {
	p, err := o.discover(ctx)
	if err != nil {
		return nil, ctx, err
	}
	return p.login, oidc.ClientContext(ctx, o.client), nil
}

// newSession implements issuer.
func (o *OIDC) newSession(ctx context.Context, t *oauth2.Token, nonce string, old *session) (*session, error) {
	p, err := o.discover(ctx)
	if err != nil {
		return nil, &unavailable{err}
	}
	s, claims := &session{}, map[string]any{}
	raw, ok := t.Extra("id_token").(string)
	switch {
	case ok:
		id, said, err := o.verify(ctx, raw, []string{o.cfg.ClientID})
		switch {
		case err != nil:
			return nil, fmt.Errorf("the issuer's ID token: %w", err)
		case old == nil && id.Nonce != nonce:
			return nil, refuse("oidc", "the token belongs to another login")
		case old != nil && old.ID != "" && old.ID != id.Subject:
			return nil, refuse("oidc", "the issuer renewed the session with a token of another user")
		}
		s.Subject, s.ID, s.Expiry, claims = id.Subject, id.Subject, id.Expiry, said
		s.Key = keyID(raw)
	case old == nil:
		return nil, errors.New("the issuer gave no id_token")
	default: // the response to a refresh token may have no ID token (Core, 12.2)
		s.Subject, s.ID, s.Groups, s.Expiry = old.Subject, old.ID, old.Groups, t.Expiry
		s.Shelved = old.Shelved
		if s.Expiry.IsZero() {
			s.Expiry = now().Add(time.Hour)
		}
	}
	if err := o.addUserInfo(ctx, p, t, s.ID, claims); err != nil {
		return nil, err
	}
	if name := o.cfg.UsernameClaim; !ok && name != "" && claimOf(claims, name) == nil {
		claims[name] = old.Subject
	}
	s.Refresh = t.RefreshToken
	return s, o.readUser(claims, s)
}

// hasWithdrawn implements issuer.
func (o *OIDC) hasWithdrawn(ctx context.Context, s *session) bool {
	if s.Key == "" {
		return false
	}
	set := o.keys.current(ctx)
	return set != nil && set.fetched.Unix() > s.Sealed && !set.has(s.Key) // an older set may lack a new key
}

// name implements issuer.
func (o *OIDC) name() string {
	u, err := url.Parse(o.cfg.IssuerURL)
	if err != nil { // NewOIDC has read it
		return o.cfg.IssuerURL
	}
	return u.Hostname()
}
