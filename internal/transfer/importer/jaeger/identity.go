package jaeger

import (
	"crypto/pbkdf2"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
)

const (
	// tenantHeader is Jaeger's default. Its name can be configured, and a proxy may choose the tenant by anything.
	tenantHeader = "X-Tenant"
	// A fingerprint is as slow to compute as the hash of a password, and too short to confirm a guess.
	fingerprintRounds = 600_000
	fingerprintBytes  = 4
)

// identity returns a text that differs between sources that may have different spans. It is part of the recorded
// progress. Two texts for one source only cost work, but one text for two sources would lose spans.
func identity(o *Options) (string, error) {
	plain := fmt.Sprintf("%s%s %q", o.URL.Host, o.URL.Path, o.Header.Get(tenantHeader))
	selectors := selectorsOf(o)
	if len(selectors) == 0 {
		return plain, nil
	}
	fingerprint, err := pbkdf2.Key(sha256.New, fmt.Sprintf("%q", selectors), []byte(plain), fingerprintRounds, fingerprintBytes)
	return fmt.Sprintf("%s %x", plain, fingerprint), err
}

// selectorsOf returns all that may select a tenant, except tenantHeader. Credentials change from run to run, so
// they count only if no header names the tenant.
func selectorsOf(o *Options) (selectors []string) {
	var credentials []string
	namesTenant := false
	for _, name := range slices.Sorted(maps.Keys(o.Header)) {
		value := o.Header.Get(name)
		isTenant := containsAny(name, "tenant", "orgid", "org-id")
		namesTenant = namesTenant || isTenant && value != ""
		switch {
		case http.CanonicalHeaderKey(name) == tenantHeader:
		case !isTenant && containsAny(name, "auth", "cookie", "token", "key", "secret", "password"):
			credentials = append(credentials, name, lasting(value))
		default:
			selectors = append(selectors, name, value)
		}
	}
	if o.URL.User != nil {
		credentials = append(credentials, "user", o.URL.User.String())
	}
	if o.Subject != "" {
		credentials = append(credentials, "certificate", o.Subject)
	}
	if namesTenant {
		return selectors
	}
	return append(selectors, credentials...)
}

func containsAny(name string, words ...string) bool {
	return slices.ContainsFunc(words, func(word string) bool { return strings.Contains(strings.ToLower(name), word) })
}

// renewedClaims are the claims that differ between two JSON Web Tokens of one holder.
var renewedClaims = strings.Fields("exp iat nbf jti auth_time sid session_state nonce at_hash c_hash uti aio rh")

// lasting returns the claims of a JSON Web Token that its successor will have too. It returns any other credential
// as it is.
func lasting(credential string) string {
	parts := strings.Split(credential, ".")
	if len(parts) != 3 {
		return credential
	}
	var claims map[string]json.RawMessage
	raw, err := base64.RawURLEncoding.DecodeString(parts[1])
	if err != nil || json.Unmarshal(raw, &claims) != nil || claims["sub"] == nil {
		return credential
	}
	for _, name := range renewedClaims {
		delete(claims, name)
	}
	raw, _ = json.Marshal(claims) // the values are valid JSON
	return string(raw)
}
