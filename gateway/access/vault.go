package access

import (
	"crypto/hmac"
	"crypto/sha512"
	"encoding/hex"
	"fmt"

	"github.com/clewtrace/clew/gateway/authn"
)

// Vault is where the web app keeps a user's data in the browser, so that the next user cannot read it.
type Vault struct {
	// Name differs whenever Key does, and reveals neither the key nor the user.
	Name string `json:"name"`
	// Key has 32 bytes, in hexadecimal.
	Key string `json:"key"`
}

// Vault returns the caller's, which is the same at every gateway. It returns nil if the caller did not log in by a Login.
func (g *Grant) Vault() *Vault {
	secret := g.Tenant.secretOf(g.Caller)
	if secret == "" {
		return nil
	}
	mac := hmac.New(sha512.New, []byte(secret))
	fmt.Fprintf(mac, "vault %q %q", g.Tenant.Name, g.Caller.Subject)
	sum := mac.Sum(nil)
	return &Vault{Name: hex.EncodeToString(sum[:8]), Key: hex.EncodeToString(sum[32:])}
}

// secretOf returns the most lasting secret of a caller's login, or "" if there is no login.
func (t *TenantAuth) secretOf(who *authn.Caller) string {
	switch {
	case t.Login(who.By) == nil:
		return ""
	case t.CookieSecret != "":
		return string(t.CookieSecret)
	case who.By == "oidc":
		return string(t.OIDC.ClientSecret)
	case who.By == "openshift":
		return string(t.OpenShift.CookieSecret)
	}
	for _, u := range t.Users {
		if u.Name == who.Subject {
			return u.Bcrypt // which has a random salt
		}
	}
	return ""
}
