// Package gateway authenticates and authorizes client requests and forwards them to the distributor or the
// frontend. These components trust the headers that the gateway sets (see setIdentityHeaders), so they
// must not be reachable in any other way. cmd/clew runs the gateway in the components' process or
// standalone.
//
// An HTTP request passes through these steps:
//
//	base path    strip it, if a proxy has not (stripBase)
//	route        choose the component and the required permission (routes.go)
//	access       check tenant, credentials, rate limits and permission (package access)
//	audit log    record who read what
//	forward      replace the credentials with the tenant and namespaces
//
// A refused request gets a page, a redirect to the login, JSON or a gRPC status (refusal.go), depending on
// the client. Spans sent over gRPC arrive on a separate port, and pass through package relay if the
// distributor is in another process.
//
// The URLs match those of Observatorium's gateway (github.com/observatorium/api), so its clients work
// unchanged.
package gateway
