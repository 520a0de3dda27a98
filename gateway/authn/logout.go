package authn

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"golang.org/x/oauth2"
)

// Some providers end their session only with a fresh ID token as id_token_hint (OpenID Connect
// RP-Initiated Logout, 2). It would double the size of session cookies, so it is fetched at the logout,
// before the refresh token is revoked. The page that offers to log out everywhere has it in a form
// field, sealed.

// logoutHint is the content of that field.
type logoutHint struct {
	IDToken string    `json:"t"`
	Expiry  time.Time `json:"e"`
}

// maxHintInURL is the length of the longest ID token to send as a hint, because servers limit URL lengths.
const maxHintInURL = 6000

// release implements issuer.
func (o *OIDC) release(ctx context.Context, s *session) (hint string) {
	p, err := o.discover(ctx)
	if err != nil || s.Refresh == "" {
		return ""
	}
	tokens := []string{s.Refresh}
	if p.EndSession != "" {
		id, refresh := o.freshIDToken(ctx, p, s.Refresh)
		if id != "" && len(id) <= maxHintInURL {
			hint, _ = o.hints.sealText(&logoutHint{id, now().Add(loginTimeout)}) // without a hint the provider asks the user
		}
		tokens = slices.Compact([]string{refresh, s.Refresh})
	}
	for _, token := range tokens {
		if err := o.revoke(ctx, p, token); err != nil {
			o.log.Warn("the issuer did not revoke the refresh token of a session that has ended", "tenant", o.tenant, "err", err)
			break
		}
	}
	return hint
}

// revoke revokes a refresh token (RFC 7009), if the issuer has an endpoint for that. Some issuers accept the client's
// secret only in the header, and others only in the body.
func (o *OIDC) revoke(ctx context.Context, p *providerInfo, token string) error {
	if p.Revocation == "" {
		return nil
	}
	status, err := o.postRevocation(ctx, p.Revocation, token, o.cfg.ClientSecret != "")
	if err == nil && !isTemporaryStatus(status) && status >= http.StatusBadRequest {
		status, err = o.postRevocation(ctx, p.Revocation, token, false)
	}
	if err == nil && status >= http.StatusMultipleChoices {
		err = fmt.Errorf("%s answers with status %d", p.Revocation, status)
	}
	return err
}

func (o *OIDC) postRevocation(ctx context.Context, endpoint, token string, secretInHeader bool) (status int, _ error) {
	form := url.Values{"token": {token}, "token_type_hint": {"refresh_token"}}
	secret := string(o.cfg.ClientSecret)
	if !secretInHeader {
		form.Set("client_id", o.cfg.ClientID)
		if secret != "" {
			form.Set("client_secret", secret)
		}
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, endpoint, strings.NewReader(form.Encode()))
	if err != nil {
		return 0, err
	}
	req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	if secretInHeader {
		req.SetBasicAuth(url.QueryEscape(o.cfg.ClientID), url.QueryEscape(secret)) // RFC 6749, 2.3.1
	}
	resp, err := o.client.Do(req)
	if err != nil {
		return 0, err
	}
	resp.Body.Close()
	return resp.StatusCode, nil
}

// ProviderLogout implements Login. It returns "" if the issuer has no end_session_endpoint, or if that would show an
// error.
func (o *OIDC) ProviderLogout(ctx context.Context, hint string) string {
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
	var h logoutHint
	if o.hints.openText(hint, &h) == nil && now().Before(h.Expiry) {
		q.Set("id_token_hint", h.IDToken)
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

// freshIDToken obtains an ID token with a refresh token, or "" if the issuer does not provide one. It also returns the
// refresh token that is valid afterwards.
func (o *OIDC) freshIDToken(ctx context.Context, p *providerInfo, refresh string) (id, next string) {
	t, err := p.login.TokenSource(context.WithValue(ctx, oauth2.HTTPClient, o.client), &oauth2.Token{RefreshToken: refresh}).Token()
	if err != nil {
		o.log.Info("the issuer gives no ID token for its logout, and may ask the user", "tenant", o.tenant, "err", err)
		return "", refresh
	}
	id, _ = t.Extra("id_token").(string)
	return id, cmp.Or(t.RefreshToken, refresh)
}
