package authn

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"mime"
	"net/http"

	"golang.org/x/oauth2"
)

// addUserInfo fetches the user name and groups from the UserInfo endpoint if the ID token's claims lack
// them (OpenID Connect Core, 5.3 and 5.4).
func (o *OIDC) addUserInfo(ctx context.Context, p *providerInfo, t *oauth2.Token, sub string, claims map[string]any) error {
	var missing []string
	for _, name := range []string{o.cfg.UsernameClaim, o.cfg.GroupClaim} {
		if name != "" && claimOf(claims, name) == nil {
			missing = append(missing, name)
		}
	}
	if missing == nil || p.UserInfo == "" {
		return nil
	}
	said, err := o.fetchUserInfo(ctx, p.UserInfo, t)
	if err != nil {
		return err
	}
	if said == nil {
		return nil
	}
	if got, _ := said["sub"].(string); got == "" || sub != "" && got != sub { // as Core, 5.3.2 demands
		return refuse("oidc", "the issuer's UserInfo is about another user")
	}
	for _, name := range missing {
		if v := claimOf(said, name); v != nil {
			claims[name] = v
		}
		if v := claimOf(said, name+verifiedSuffix); v != nil {
			claims[name+verifiedSuffix] = v
		}
	}
	return nil
}

// fetchUserInfo returns the UserInfo claims for an access token, or nil if the issuer refuses the request.
func (o *OIDC) fetchUserInfo(ctx context.Context, url string, t *oauth2.Token) (map[string]any, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return nil, err
	}
	req.Header.Set("Authorization", "Bearer "+t.AccessToken)
	resp, err := o.client.Do(req)
	if err != nil {
		return nil, &unavailable{fmt.Errorf("fetch UserInfo from the issuer: %w", err)}
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(io.LimitReader(resp.Body, maxAnswer))
	switch {
	case err != nil:
		return nil, &unavailable{fmt.Errorf("fetch UserInfo from the issuer: %w", err)}
	case isTemporaryStatus(resp.StatusCode):
		return nil, &unavailable{fmt.Errorf("fetch UserInfo from the issuer: %s answers %s", url, resp.Status)}
	case resp.StatusCode != http.StatusOK:
		if o.logLimit.Allow("userinfo") {
			o.log.Warn("the issuer refused the UserInfo request for claims that the ID token lacks", "tenant", o.tenant, "address", url, "status", resp.Status)
		}
		return nil, nil
	}
	if kind, _, _ := mime.ParseMediaType(resp.Header.Get("Content-Type")); kind == "application/jwt" {
		if body, err = o.keys.VerifySignature(ctx, string(body)); err != nil {
			return nil, fmt.Errorf("the issuer's UserInfo: %w", err)
		}
	}
	var claims map[string]any
	if err := json.Unmarshal(body, &claims); err != nil {
		return nil, fmt.Errorf("the issuer's UserInfo is not JSON: %w", err)
	}
	return claims, nil
}
