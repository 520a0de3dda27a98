package access

import (
	"context"
	"fmt"

	"github.com/clewtrace/clew/gateway/authn"
	"github.com/clewtrace/clew/gateway/authz"
)

// decide calls the tenant's authorizer. A permission to change something also requires Read and inherits
// its namespace restriction, because the response to a change can contain other users' data.
func (t *TenantAuth) decide(ctx context.Context, who *authn.Caller, p authz.Permission, path string) (authz.Decision, error) {
	ask := func(p authz.Permission) (authz.Decision, error) {
		return t.authorizer.Authorize(ctx, &authz.Request{Caller: who, Permission: p, Tenant: t.Name, TenantID: t.ID, Path: path})
	}
	granting := []authz.Permission{p}
	if p == authz.Archive {
		granting = []authz.Permission{authz.Save, authz.Write}
	}
	var d authz.Decision
	var err error
	for i := 0; i < len(granting) && err == nil && !d.Allowed; i++ {
		d, err = ask(granting[i])
	}
	if p.Changes() != "" && err == nil && d.Allowed {
		restricted := d.Namespaces != nil
		d, err = ask(authz.Read)
		if p == authz.Delete && (restricted || d.Namespaces != nil) { // a trace has spans of other namespaces too
			return authz.Decision{}, err
		}
	}
	return d, err
}

// denied tells a caller which permission is missing.
func (t *TenantAuth) denied(who *authn.Caller, p authz.Permission) string {
	if p == authz.Archive {
		return fmt.Sprintf("%s %q to %s: that takes the permission read, and save or write", t.Denial(), who.Subject, p.Changes())
	}
	if p == authz.Delete {
		return fmt.Sprintf("%s %q to %s: that takes the permissions read and delete, without a restriction to namespaces", t.Denial(), who.Subject, p.Changes())
	}
	if p.Changes() != "" {
		return fmt.Sprintf("%s %q to %s: that takes the permissions read and %s", t.Denial(), who.Subject, p.Changes(), p)
	}
	return fmt.Sprintf("%s %q to %s here", t.Denial(), who.Subject, p)
}

// WhyNot explains why the caller lacks a permission to change something. It returns "" if the caller has it.
func (g *Grant) WhyNot(ctx context.Context, p authz.Permission) string {
	if g.Tenant.ID.Many() {
		return "only queries may name several tenants"
	}
	switch d, err := g.Tenant.decide(ctx, g.Caller, p, ""); {
	case err != nil:
		return "the authorizer could not decide whether you may " + p.Changes() + ": try again, or ask your Clew administrator"
	case !d.Allowed:
		return g.Tenant.denied(g.Caller, p)
	}
	return ""
}
