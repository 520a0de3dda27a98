// Package authz decides what a caller may do. Package access calls it after package authn has found out
// who the caller is. A tenant has one Authorizer: a hook (OPA), the roles of OpenShift, or those of
// rbac.yaml.
package authz

import (
	"context"

	"github.com/clewtrace/clew/gateway/authn"
	"github.com/clewtrace/clew/storage/tenant"
)

// Permission is what a request needs.
type Permission string

// Permissions.
const (
	Read  Permission = "read"
	Write Permission = "write"
	// Save is to change the queries that the readers of a tenant share. It counts only beside Read.
	Save Permission = "save"
)

// Request is what Authorize decides on.
type Request struct {
	Caller     *authn.Caller
	Permission Permission
	// Tenant is its name, and TenantID what its spans are kept under.
	Tenant   string
	TenantID tenant.ID
	// Path is that of an HTTP request, below the tenant; or the method of a gRPC call.
	Path string
}

// Decision is the result. The zero Decision allows nothing.
type Decision struct {
	Allowed bool
	// Namespaces, if not nil, are the Kubernetes namespaces whose spans the caller sees whole. Of
	// other spans it sees that they are there.
	Namespaces []string
}

// Authorizer is safe for concurrent use.
type Authorizer interface {
	// Authorize decides. An error means that it cannot be decided now.
	Authorize(ctx context.Context, r *Request) (Decision, error)
}
