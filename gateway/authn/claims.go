package authn

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// claimOf returns a claim by name or by dotted path, such as realm_access.roles, or nil if it is missing.
// A name may itself contain dots, as URLs do.
func claimOf(claims map[string]any, name string) any {
	if v := claims[name]; v != nil {
		return v
	}
	for i := range len(name) {
		if name[i] != '.' {
			continue
		}
		if inner, ok := claims[name[:i]].(map[string]any); ok {
			if v := claimOf(inner, name[i+1:]); v != nil {
				return v
			}
		}
	}
	return nil
}

// verifiedSuffix turns the name of a claim into that of the claim which vouches for it, as in email_verified.
const verifiedSuffix = "_verified"

// isUnverified reports whether the issuer says that it has not verified a claim. Some issuers say so in a string.
func isUnverified(claims map[string]any, name string) bool {
	verified, err := strconv.ParseBool(fmt.Sprint(claimOf(claims, name+verifiedSuffix)))
	return err == nil && !verified
}

// groupsOf parses a groups claim: a name, a list of names, or an object that maps names to objects, as
// Zitadel encodes roles. ok is false for any other value.
func groupsOf(claim any) (groups []string, ok bool) {
	switch g := claim.(type) {
	case string:
		return []string{g}, true
	case []any:
		for _, v := range g {
			if name, ok := v.(string); ok {
				groups = append(groups, name)
			}
		}
		return groups, true
	case map[string]any:
		for _, name := range slices.Sorted(maps.Keys(g)) {
			if _, ok := g[name].(map[string]any); ok {
				groups = append(groups, name)
			}
		}
		return groups, groups != nil
	}
	return nil, false
}

// isDistributedClaim reports whether a claim must be fetched from another server (OpenID Connect Core,
// 5.6.2). Entra ID does this for users with many groups.
func isDistributedClaim(claims map[string]any, name string) bool {
	names, _ := claims["_claim_names"].(map[string]any)
	first, _, _ := strings.Cut(name, ".")
	return names[name] != nil || names[first] != nil
}
