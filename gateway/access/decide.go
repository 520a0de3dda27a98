package access

import (
	"context"
	"fmt"

	"github.com/clewtrace/clew/gateway/authn"
	"github.com/clewtrace/clew/gateway/authz"
)

// decide calls the tenant's authorizer. Save also requires Read and inherits its namespace restriction,
// because the response to a change contains other users' queries.
func (t *TenantAuth) decide(ctx context.Context, who *authn.Caller, p authz.Permission, path string) (authz.Decision, error) {
	ask := func(p authz.Permission) (authz.Decision, error) {
		return t.authorizer.Authorize(ctx, &authz.Request{Caller: who, Permission: p, Tenant: t.Name, TenantID: t.ID, Path: path})
	}
	d, err := ask(p)
	if p == authz.Save && err == nil && d.Allowed {
		return ask(authz.Read)
	}
	return d, err
}

// denied tells a caller which permission is missing.
func (t *TenantAuth) denied(who *authn.Caller, p authz.Permission) string {
	if p == authz.Save {
		return fmt.Sprintf("%s %q to change the team's queries: that takes the permissions read and save", t.Denial(), who.Subject)
	}
	return fmt.Sprintf("%s %q to %s here", t.Denial(), who.Subject, p)
}

// WhyNotSave explains why the caller may not change saved queries. It returns "" if the caller may.
func (g *Grant) WhyNotSave(ctx context.Context) string {
	if g.Tenant.ID.Many() {
		return "only queries may name several tenants"
	}
	switch d, err := g.Tenant.decide(ctx, g.Caller, authz.Save, ""); {
	case err != nil:
		return "the authorizer could not decide whether you may change the team's queries: try again, or ask your Clew administrator"
	case !d.Allowed:
		return g.Tenant.denied(g.Caller, authz.Save)
	}
	return ""
}
