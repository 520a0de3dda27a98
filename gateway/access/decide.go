package access

import (
	"context"
	"fmt"

	"github.com/clewtrace/clew/gateway/authn"
	"github.com/clewtrace/clew/gateway/authz"
)

// decide calls the tenant's authorizer. A permission to change something also requires Read, because the response
// to a change can contain other users' data.
//
// Every change affects all namespaces, so neither permission may be restricted. A restricted reader is passed on
// with the restriction, and the frontend says why it refuses. A denial has Namespaces if they are its cause.
func (t *TenantAuth) decide(ctx context.Context, who *authn.Caller, p authz.Permission, path string) (authz.Decision, error) {
	ask := func(p authz.Permission) (authz.Decision, error) {
		return t.authorizer.Authorize(ctx, &authz.Request{Caller: who, Permission: p, Tenant: t.Name, TenantID: t.ID, Path: path})
	}
	if p.Changes() == "" {
		return ask(p)
	}
	granting := []authz.Permission{p}
	if p == authz.Archive {
		granting = []authz.Permission{authz.Save, authz.Write}
	}
	var change authz.Decision
	for _, one := range granting {
		d, err := ask(one)
		if err != nil {
			return authz.Decision{}, err
		}
		if d.Allowed {
			change = d
		}
		if d.Allowed && d.Namespaces == nil {
			break
		}
	}
	if !change.Allowed {
		return authz.Decision{}, nil
	}
	if t.OPA != nil { // a hook that allows any permission has not granted this one
		if d, err := ask(authz.Unknown); err != nil || d.Allowed {
			return authz.Decision{}, err
		}
	}
	read, err := ask(authz.Read)
	switch {
	case err != nil || !read.Allowed:
		return authz.Decision{}, err
	case read.Namespaces == nil && change.Namespaces != nil:
		return authz.Decision{Namespaces: change.Namespaces}, nil
	case read.Namespaces != nil && p == authz.Delete:
		return authz.Decision{Namespaces: read.Namespaces}, nil
	}
	return read, nil
}

// denied tells a caller which permission is missing. d is the denial.
func (t *TenantAuth) denied(who *authn.Caller, p authz.Permission, d authz.Decision) string {
	if p.Changes() == "" {
		return fmt.Sprintf("%s %q to %s here", t.Denial(), who.Subject, p)
	}
	needed := "the permissions read and " + string(p)
	if p == authz.Archive {
		needed = "the permission read, and save or write"
	}
	if p == authz.Delete || d.Namespaces != nil {
		needed += ", without a restriction to namespaces"
	}
	if t.OPA != nil {
		needed += fmt.Sprintf(", from a policy that names its permissions and so denies %q", authz.Unknown)
	}
	return fmt.Sprintf("%s %q to %s: that takes %s", t.Denial(), who.Subject, p.Changes(), needed)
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
		return g.Tenant.denied(g.Caller, p, d)
	}
	return ""
}
