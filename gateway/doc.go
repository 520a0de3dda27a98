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
//
// # Invariants
//
//   - The components trust the gateway's headers. The gateway replaces any X-Scope-OrgID, Clew-Namespaces and
//     X-Forwarded-Prefix that a client sends, and forwards no credentials.
//   - Access is denied unless a rule allows it. A path that is not in the route table gets a 404, so a new route is
//     never exposed by accident.
//   - Tenants never share spans. A gateway with several tenants marks its requests, and components without multitenancy
//     refuse them.
//   - Gateways store no sessions, and need no ring. A browser's session is stored encrypted in its cookie.
//     Frontends keep the sessions that have ended (internal/cluster/logouts). What does not fit into a cookie is in the
//     gateways' memory, and can be obtained from the issuer again (gateway/authn).
//   - Exactly one gateway refreshes a session, because an issuer may end a session whose refresh token is used twice.
//     All gateways choose the same one of gateway.peers by a hash of the token (gateway/authn).
//
// # Namespace-restricted users
//
// A namespace-restricted user sees the complete tree of a trace, but spans of other namespaces have no attributes,
// events or messages. Redacting only the responses would leak data, because a search or a metrics query on an attribute
// would still reveal its values. The restriction therefore travels with the query to the layer that reads spans
// (storage/tenant/redact).
//
//   - Hidden values are never compared, not even in indexes. Otherwise the duration of a query would reveal whether a
//     value exists.
//   - The responses of a restricted user have no plan, statistics or byte counts.
//   - Restricted queries use a separate gRPC service name, so a querier that cannot redact cannot answer them.
//
// docs/security.md names the one side channel that remains.
//
// # When something fails
//
// The gateway grants no access that it cannot check. A request gets a 503 if the authorization hook does not respond,
// or if the issuer is unavailable and the token's key is not loaded yet. docs/access.md says how long sessions outlast
// an issuer. The exception is the list of logouts: a gateway that cannot read it goes on with those that it knows.
// On a reload, unchanged tenants keep their sessions and counters.
//
// Of the gRPC pushes that it relays, the gateway buffers up to four times gateway.max_body_bytes, and half of that for
// one tenant. Beyond that, or if a component is unavailable, it tells exporters when to retry.
package gateway
