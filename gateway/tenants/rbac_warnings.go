package tenants

import (
	"fmt"
	"slices"
)

// Resource is the only resource of roles that Clew uses.
const Resource = "traces"

// foreignResources are those of Observatorium's other backends, with which Clew may share the file.
var foreignResources = []string{"logs", "metrics"}

// Warnings describes the entries of a valid file that match nothing among some tenants.
func (f *RBAC) Warnings(tenants []Tenant) (warnings []string) {
	byName := map[string]*Tenant{}
	for i := range tenants {
		byName[tenants[i].Name] = &tenants[i]
	}
	bound := map[string]bool{}
	for _, b := range f.RoleBindings {
		for _, name := range b.Roles {
			bound[name] = true
		}
	}
	tenantsOfRole := map[string][]*Tenant{}
	for _, r := range f.Roles {
		problems := r.problems()
		if !bound[r.Name] {
			problems = append(problems, "no role binding names it: add one, or remove the role")
		}
		for _, name := range r.Tenants {
			switch t := byName[name]; {
			case t == nil:
				problems = append(problems, missingTenant(name, tenants))
			case t.OPA != nil || t.OpenShift != nil:
				problems = append(problems, fmt.Sprintf("tenant %q ignores roles, because its opa or openshift section decides: grant the access there", name))
			default:
				tenantsOfRole[r.Name] = append(tenantsOfRole[r.Name], t)
			}
		}
		for _, problem := range problems {
			warnings = append(warnings, fmt.Sprintf("role %q: %s", r.Name, problem))
		}
	}
	for _, b := range f.RoleBindings {
		for _, problem := range b.problems(tenantsOfRole) {
			warnings = append(warnings, fmt.Sprintf("role binding %q: %s", b.Name, problem))
		}
	}
	return warnings
}

func (r *Role) problems() (problems []string) {
	if !slices.Contains(r.Resources, Resource) {
		problems = append(problems, fmt.Sprintf("it grants nothing with the resources %q: add %s", r.Resources, Resource))
	} else {
		for _, name := range r.Resources {
			if name != Resource && !slices.Contains(foreignResources, name) {
				problems = append(problems, fmt.Sprintf("there is no resource %q: remove it", name))
			}
		}
	}
	if len(r.Tenants) == 0 || len(r.Permissions) == 0 {
		problems = append(problems, "it grants nothing: list its tenants and its permissions")
	}
	return problems
}

func missingTenant(name string, tenants []Tenant) string {
	for _, t := range tenants {
		if string(t.ID) == name {
			return fmt.Sprintf("%q is the ID of a tenant, but roles take names: write %s", name, t.Name)
		}
	}
	return fmt.Sprintf("there is no tenant %q: write a name from gateway.tenants_file", name)
}

func (b *RoleBinding) problems(tenantsOfRole map[string][]*Tenant) (problems []string) {
	if len(b.Roles) == 0 || len(b.Subjects) == 0 {
		return []string{"it grants nothing: list its roles and its subjects"}
	}
	var tenants []*Tenant
	for _, role := range b.Roles {
		tenants = append(tenants, tenantsOfRole[role]...)
	}
	if len(tenants) == 0 { // its roles have the warning
		return nil
	}
	for _, s := range b.Subjects {
		if !slices.ContainsFunc(tenants, func(t *Tenant) bool { return t.mayHave(s) }) {
			problems = append(problems, fmt.Sprintf("no tenant of its roles has the %s %q: correct the name or the kind, or add it to gateway.tenants_file", s.Kind, s.Name))
		}
	}
	return problems
}

// mayHave reports whether a subject can log in. Only tokens and users are listed: other methods may bring anyone.
func (t *Tenant) mayHave(s Subject) bool {
	is := func(user string, groups []string) bool {
		if s.Kind == "user" {
			return s.Name == user
		}
		return slices.Contains(groups, s.Name)
	}
	hasProvider := t.OIDC != nil || t.MTLS != nil || t.TokenReview != nil
	return hasProvider ||
		slices.ContainsFunc(t.Tokens, func(k Token) bool { return is(k.Subject, k.Groups) }) ||
		slices.ContainsFunc(t.Users, func(u User) bool { return is(u.Name, u.Groups) })
}
