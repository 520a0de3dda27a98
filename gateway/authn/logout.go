package authn

import (
	"context"
	"net/http"
	"net/url"
	"strings"

	"golang.org/x/oauth2"
)

// Some providers end their session only with a fresh ID token as id_token_hint (OpenID Connect
// RP-Initiated Logout, 2). It would double the size of session cookies, so it is fetched with the
// refresh token when it is needed. By then the session here may have ended: the page that offers to
// log out everywhere has the refresh token in a form field, sealed.

// maxHintInURL is the length of the longest ID token to send as a hint, because servers limit URL lengths.
const maxHintInURL = 6000

// LogoutHint implements Login.
func (o *OIDC) LogoutHint(h http.Header) string {
	var s session
	if o.sessions.open(h, &s) != nil || s.Refresh == "" {
		return ""
	}
	text, err := o.hints.sealText(&session{Refresh: s.Refresh, Expiry: now().Add(loginTimeout)})
	if err != nil { // too long; without a hint the provider asks the user
		return ""
	}
	return text
}

// ProviderLogout implements Login.
func (o *OIDC) ProviderLogout(r *http.Request, hint string) string {
	var s session
	if o.sessions.open(r.Header, &s) != nil && (o.hints.openText(hint, &s) != nil || !now().Before(s.Expiry)) {
		s = session{}
	}
	return o.endSessionURL(r.Context(), s.Refresh)
}

// endSessionURL returns the end_session_endpoint with its parameters. refresh may be empty. It returns ""
// if the issuer has no such endpoint, or if the endpoint would show an error.
func (o *OIDC) endSessionURL(ctx context.Context, refresh string) string {
	p, err := o.discover(ctx)
	if err != nil || p.EndSession == "" {
		return ""
	}
	at, err := url.Parse(p.EndSession)
	if err != nil {
		return ""
	}
	q := at.Query()
	q.Set("client_id", o.cfg.ClientID)
	if token := o.freshIDToken(ctx, p, refresh); token != "" {
		q.Set("id_token_hint", token)
	} else if needsHint(at.Path) {
		return ""
	}
	at.RawQuery = q.Encode()
	return at.String()
}

// needsHint reports whether an end_session_endpoint shows an error without an ID token. The metadata do
// not say so; these are the paths of Okta and PingAM.
func needsHint(path string) bool {
	return strings.HasSuffix(path, "/v1/logout") || strings.HasSuffix(path, "/connect/endSession")
}

// freshIDToken obtains an ID token with a refresh token. It returns "" if the issuer does not provide one.
func (o *OIDC) freshIDToken(ctx context.Context, p *providerInfo, refresh string) string {
	if refresh == "" {
		return ""
	}
	t, err := p.login.TokenSource(context.WithValue(ctx, oauth2.HTTPClient, o.client), &oauth2.Token{RefreshToken: refresh}).Token()
	if err != nil {
		o.log.Info("the issuer gives no ID token for its logout, and may ask the user", "tenant", o.tenant, "err", err)
		return ""
	}
	token, _ := t.Extra("id_token").(string)
	if len(token) > maxHintInURL {
		return ""
	}
	return token
}
