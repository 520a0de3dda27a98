package tenants

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/clewtrace/clew/internal/configfile"
)

// permissions lists what a role can grant.
var permissions = []string{"read", "write", "save", "alert", "delete"}

// RBAC is rbac.yaml.
type RBAC struct {
	Roles        []Role        `yaml:"roles"`
	RoleBindings []RoleBinding `yaml:"roleBindings"`
}

// Role is a set of permissions on some tenants.
type Role struct {
	Name string `yaml:"name"`
	// Resources lists logs, metrics or traces. Clew uses only traces.
	Resources []string `yaml:"resources"`
	// Tenants lists tenant names.
	Tenants     []string `yaml:"tenants"`
	Permissions []string `yaml:"permissions"` // see permissions
	// Namespaces, if not nil, restricts readers to these namespaces. Spans of other namespaces are
	// redacted. A restricted role allows no change of what a tenant shares, but write still pushes any span.
	Namespaces []string `yaml:"namespaces"`
}

// RoleBinding grants roles to subjects.
type RoleBinding struct {
	Name     string    `yaml:"name"`
	Roles    []string  `yaml:"roles"`
	Subjects []Subject `yaml:"subjects"`
}

// Subject is a user or a group.
type Subject struct {
	Kind string `yaml:"kind"` // user, group
	Name string `yaml:"name"`
}

// ParseRBAC reads rbac.yaml. The error names every role and binding that cannot be used.
func ParseRBAC(doc []byte) (*RBAC, error) {
	var f RBAC
	if err := configfile.Decode(doc, &f, configfile.Environment); err != nil {
		return nil, err
	}
	if err := f.restrictToNone(doc); err != nil {
		return nil, err
	}
	var errs []error
	wrong := func(format string, args ...any) { errs = append(errs, fmt.Errorf(format, args...)) }
	roles := map[string]bool{}
	for _, r := range f.Roles {
		if r.Name == "" || roles[r.Name] {
			wrong("role %q: needs a name that no other role has", r.Name)
		}
		roles[r.Name] = true
		for _, p := range r.Permissions {
			if !slices.Contains(permissions, p) {
				wrong("role %q: permission %q is not one of %s", r.Name, p, strings.Join(permissions, ", "))
			}
		}
		for _, ns := range r.Namespaces {
			if ns == "" || strings.ContainsAny(ns, ", ") {
				wrong("role %q: %q is not a valid namespace name", r.Name, ns)
			}
		}
	}
	for _, b := range f.RoleBindings {
		for _, s := range b.Subjects {
			if s.Kind != "user" && s.Kind != "group" || s.Name == "" {
				wrong("role binding %q: %s %q is not a user or group with a name", b.Name, s.Kind, s.Name)
			}
		}
	}
	return &f, errors.Join(errs...)
}

// MissingRoles names the roles that bindings refer to and that the file lacks. Such a reference grants nothing.
func (f *RBAC) MissingRoles() error {
	roles := map[string]bool{}
	for _, r := range f.Roles {
		roles[r.Name] = true
	}
	var errs []error
	for _, b := range f.RoleBindings {
		for _, r := range b.Roles {
			if !roles[r] {
				errs = append(errs, fmt.Errorf("role binding %q: there is no role %q", b.Name, r))
			}
		}
	}
	return errors.Join(errs...)
}

// restrictToNone reads a null list of namespaces as an empty one. Otherwise a role would gain all namespaces
// when its last one is removed from the file.
func (f *RBAC) restrictToNone(doc []byte) error {
	var keys struct {
		Roles []map[string]any `yaml:"roles"`
	}
	if err := configfile.DecodeForeign(doc, &keys); err != nil {
		return err
	}
	if len(keys.Roles) != len(f.Roles) {
		return errors.New("roles: an item is empty")
	}
	for i := range f.Roles {
		_, written := keys.Roles[i]["namespaces"]
		if written && f.Roles[i].Namespaces == nil {
			f.Roles[i].Namespaces = []string{}
		}
	}
	return nil
}
