// Package authz decides what a caller may do. Package access calls it after package authn has identified
// the caller. Each tenant has one Authorizer: an authorization hook (OPA), OpenShift's roles, or the roles
// in rbac.yaml.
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
	// Save allows changing a tenant's saved queries. It requires Read as well.
	Save Permission = "save"
	// Alert allows previewing and changing a tenant's stored alerts and objectives. It requires Read as well.
	Alert Permission = "alert"
	// Archive allows archiving and releasing traces. No role names it: it follows from Read together with
	// Save or Write.
	Archive Permission = "archive"
	// Delete allows deleting traces and reading the receipts. It requires Read as well, both without a
	// restriction to namespaces. No other permission implies it.
	Delete Permission = "delete"
	// Unknown allows nothing. A hook that grants it does not decide by the permission.
	Unknown Permission = "unknown"
)

// changes describes, for messages, the permissions with which a user changes something in the web app.
var changes = map[Permission]string{
	Save:    "change the team's queries",
	Alert:   "change alerts and SLOs",
	Archive: "archive and release traces",
	Delete:  "delete traces",
}

// Changes returns what a user may do with a permission, such as "change the team's queries". It returns ""
// for Read and Write. The other permissions require Read as well.
func (p Permission) Changes() string { return changes[p] }

// Request is what Authorize decides on.
type Request struct {
	Caller     *authn.Caller
	Permission Permission
	// Tenant is the tenant's name. TenantID is the ID under which its spans are stored.
	Tenant   string
	TenantID tenant.ID
	// Path is the path of an HTTP request, or the method of a gRPC call.
	Path string
}

// Decision is the result. The zero Decision allows nothing.
type Decision struct {
	Allowed bool
	// Namespaces, if not nil, restricts the caller to these Kubernetes namespaces. Spans of other
	// namespaces are redacted.
	Namespaces []string
}

// Authorizer is safe for concurrent use.
type Authorizer interface {
	// Authorize decides on a request. An error means that no decision is possible at the moment.
	Authorize(ctx context.Context, r *Request) (Decision, error)
}
