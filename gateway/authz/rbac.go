package authz

import (
	"context"
	"slices"

	"github.com/clewtrace/clew/gateway/tenants"
)

// resource is what Clew asks about in every authorizer.
const resource = tenants.Resource

// rule is what a subject may do in a tenant.
type rule struct {
	tenant     string
	permission Permission
	subject    tenants.Subject
}

// rbac maps each rule to the namespaces that it is restricted to. A nil value means unrestricted.
type rbac map[rule][]string

// RBAC decides by roles.
func RBAC(f *tenants.RBAC) Authorizer {
	roles := map[string]tenants.Role{}
	for _, r := range f.Roles {
		roles[r.Name] = r
	}
	out := rbac{}
	for _, b := range f.RoleBindings {
		for _, name := range b.Roles {
			r := roles[name]
			if !slices.Contains(r.Resources, resource) {
				continue
			}
			for _, t := range r.Tenants {
				for _, p := range r.Permissions {
					for _, s := range b.Subjects {
						out.add(rule{t, Permission(p), s}, r.Namespaces)
					}
				}
			}
		}
	}
	return out
}

// add merges a rule with the same rule from other roles. An unrestricted rule overrides restricted ones.
func (r rbac) add(g rule, namespaces []string) {
	have, ok := r[g]
	switch {
	case namespaces == nil || ok && have == nil:
		r[g] = nil
	default:
		r[g] = union(have, namespaces)
	}
}

// Authorize implements Authorizer.
func (r rbac) Authorize(_ context.Context, q *Request) (d Decision, _ error) {
	subjects := []tenants.Subject{{Kind: "user", Name: q.Caller.Subject}}
	for _, g := range q.Caller.Groups {
		subjects = append(subjects, tenants.Subject{Kind: "group", Name: g})
	}
	for _, s := range subjects {
		namespaces, ok := r[rule{q.Tenant, q.Permission, s}]
		if !ok {
			continue
		}
		d.Allowed = true
		if namespaces == nil {
			return Decision{Allowed: true}, nil
		}
		d.Namespaces = union(d.Namespaces, namespaces)
	}
	return d, nil
}

// union returns the sorted namespaces of two restrictions. It is never nil, which would be no restriction.
func union(a, b []string) []string {
	all := append([]string{}, a...)
	all = append(all, b...)
	slices.Sort(all)
	return slices.Compact(all)
}
