package kubernetes

import (
	"net/http"
	"os/exec"
	"path/filepath"
	"reflect"
	"testing"

	"github.com/clewtrace/clew/gateway/authn"
	"github.com/clewtrace/clew/gateway/authz"
	"github.com/clewtrace/clew/gateway/tenants"
	"github.com/clewtrace/clew/storage/storagetest/effort"
)

// roles are rbac.yaml of Observatorium's gateway, which gives it to its policy as data.
const roles = `
roles:
- {name: dev-all, resources: [traces, logs], tenants: [dev], permissions: [read, write]}
- {name: reader, resources: [traces], tenants: [dev, prod], permissions: [read]}
- {name: logs, resources: [logs], tenants: [prod], permissions: [write]}
roleBindings:
- {name: admins, roles: [dev-all, logs], subjects: [{kind: group, name: admins}]}
- {name: ann, roles: [reader], subjects: [{kind: user, name: ann}, {kind: group, name: readers}]}
`

// policy decides by them. limited answers as opa-openshift does, with namespaces.
const policy = `package observatorium

default allow := false

allow if {
	some binding in data.roleBindings
	some subject in binding.subjects
	is_caller(subject)
	some role in data.roles
	role.name in binding.roles
	input.resource in role.resources
	input.permission in role.permissions
	input.tenant in role.tenants
}

is_caller(subject) if {
	subject.kind == "user"
	subject.name == input.subject
}

is_caller(subject) if {
	subject.kind == "group"
	subject.name in input.groups
}

limited := {
	"allowed": sprintf("%v", [allow]),
	"data": json.marshal({"matchers": [{"Type": 2, "Name": "kubernetes_namespace_name", "Value": "cart|checkout"}]}),
}
`

// TestPolicyAgent has an Open Policy Agent decide as Clew does by the same roles.
func TestPolicyAgent(t *testing.T) {
	effort.RequireSuite(t, effort.Kubernetes)
	agent, dir := find(t, "opa"), t.TempDir()
	write(t, filepath.Join(dir, "policy.rego"), policy)
	write(t, filepath.Join(dir, "rbac.yaml"), roles)
	address := onPort(t, func(address string) error {
		p := run(t, dir, exec.Command(agent, "run", "--server", "--skip-version-check", "--addr="+address, "policy.rego", "rbac.yaml"))
		return p.await(t, func() error {
			resp, err := http.Get("http://" + address + "/health")
			if err == nil {
				resp.Body.Close()
			}
			return err
		})
	})
	hook := func(rule string) authz.Authorizer {
		a, err := authz.OPA(tenants.OPA{URL: "http://" + address + "/v1/data/observatorium/" + rule}, false)
		if err != nil {
			t.Fatal(err)
		}
		return a
	}
	f, err := tenants.ParseRBAC([]byte(roles))
	if err != nil {
		t.Fatal(err)
	}
	own := authz.RBAC(f)
	plain := hook("allow")
	limited := hook("limited")
	missing := hook("other")
	allowed, refused := 0, 0
	for _, caller := range []authn.Caller{{Subject: "ann"}, {Subject: "bob", Groups: []string{"x", "admins"}}, {Subject: "eve", Groups: []string{"readers", "admins"}}, {Subject: "admins"}, {}} {
		for _, permission := range []authz.Permission{authz.Read, authz.Write} {
			for _, tenant := range []string{"dev", "prod", "other"} {
				r := &authz.Request{Caller: &caller, Permission: permission, Tenant: tenant}
				want, err := own.Authorize(t.Context(), r)
				if err != nil {
					t.Fatal(err)
				}
				if got, err := plain.Authorize(t.Context(), r); err != nil || !reflect.DeepEqual(got, want) {
					t.Errorf("%+v to %s %s: %+v, %v, want %+v", caller, permission, tenant, got, err, want)
				}
				if got, err := limited.Authorize(t.Context(), r); err != nil || got.Allowed != want.Allowed || got.Allowed && !reflect.DeepEqual(got.Namespaces, []string{"cart", "checkout"}) {
					t.Errorf("%+v to %s %s, limited: %+v, %v", caller, permission, tenant, got, err)
				}
				if got, err := missing.Authorize(t.Context(), r); err != nil || got.Allowed {
					t.Errorf("a policy that is not there allows: %+v, %v", got, err)
				}
				if want.Allowed {
					allowed++
				} else {
					refused++
				}
			}
		}
	}
	if allowed < 5 || refused < 5 {
		t.Errorf("%d requests are allowed and %d refused: that says little", allowed, refused)
	}
}
