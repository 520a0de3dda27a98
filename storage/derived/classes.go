package derived

import "go.opentelemetry.io/collector/pdata/ptrace"

// Class sums up the facts of a span in one word, which TraceQL has as span:class. Its rules can change without a new
// block format, except those for ClassWait, which edges store. Package traffic turns it into a Role, which also depends
// on the other spans of the service.
type Class string

// The classes.
const (
	ClassCall    Class = "call"    // a SERVER span of an application
	ClassMessage Class = "message" // a CONSUMER span that processes messages
	ClassJob     Class = "job"     // a run that a scheduler has started
	ClassRoot    Class = "root"    // other work that has no parent in its process

	ClassProbe  Class = "probe"  // a health check, at its client or its server
	ClassWait   Class = "wait"   // a wait for work
	ClassStream Class = "stream" // an open connection, at its client or its server

	ClassNested    Class = "nested"    // a SERVER span whose parent is in the same process
	ClassFramework Class = "framework" // a framework's SERVER span, whose parent may be in the same process
	ClassDelivery  Class = "delivery"  // a span of a message that another may process: a receive span in its trace, or a framework's run

	ClassProxy      Class = "proxy"       // a proxy passes on a call or a message that it has received
	ClassProxyReply Class = "proxy-reply" // a proxy answers a call by itself

	ClassGraphQL     Class = "graphql"      // a GraphQL operation
	ClassGraphQLHTTP Class = "graphql-http" // the HTTP request that carries one
	ClassResolver    Class = "resolver"     // a GraphQL resolver

	ClassOther Class = "other"
)

// ClassOf returns the class of a span. kind is as in OTLP.
func ClassOf(f Facts, kind int32, hasParent bool) Class {
	switch {
	case f.Has(GraphQLOperation):
		return ClassGraphQL
	case f.Has(GraphQLResolver):
		return ClassResolver
	case f.Has(Stream):
		return ClassStream
	}
	switch ptrace.SpanKind(KindOf(f, kind)) {
	case ptrace.SpanKindServer:
		return classOfServer(f, hasParent)
	case ptrace.SpanKindConsumer:
		return classOfConsumer(f, hasParent)
	case ptrace.SpanKindClient, ptrace.SpanKindProducer:
		return classOfWork(f, false)
	}
	return classOfWork(f, !hasParent || f.Has(RemoteParent))
}

// KindOf returns the kind that a span stands for. Both kinds are as in OTLP.
func KindOf(f Facts, kind int32) int32 {
	switch {
	case f.Has(Serves):
		return int32(ptrace.SpanKindServer)
	case f.Has(Produces):
		return int32(ptrace.SpanKindProducer)
	case f.Has(Consumes):
		return int32(ptrace.SpanKindConsumer)
	}
	return kind
}

func classOfServer(f Facts, hasParent bool) Class {
	// A span of another kind is so often within a SERVER span that it needs no flags to say so.
	isInner := f.Has(Serves) && hasParent && !f.Has(RemoteParent)
	switch {
	case isInner, f.Has(LocalParent) && !f.Has(Proxy):
		return ClassNested
	case f.Has(ProbeFacts):
		return ClassProbe
	case f.Has(Blocking):
		return ClassWait
	case f.Has(LocalReply):
		return ClassProxyReply
	case f.Has(Proxy):
		return ClassProxy
	case f.Has(Framework) && hasParent:
		return ClassFramework
	case f.Has(GraphQLPath):
		return ClassGraphQLHTTP
	}
	return ClassCall
}

func classOfConsumer(f Facts, hasParent bool) Class {
	switch {
	case f.Has(Settle):
		return ClassOther
	case f.Has(Blocking | NoMessage):
		return ClassWait
	case f.Has(Proxy) && !f.Has(Receive):
		return ClassProxy
	case f.Has(Wraps):
		return ClassDelivery
	case !f.Has(Receive):
		return ClassMessage
	case hasParent && !f.Has(LocalParent):
		return ClassDelivery
	}
	return ClassWait
}

// classOfWork is for the spans that a service starts by itself. begins says that no span of its process is above.
func classOfWork(f Facts, begins bool) Class {
	switch {
	case f.Has(ProbeFacts):
		return ClassProbe
	case f.Has(Blocking | Receive):
		return ClassWait
	case !begins || f.Has(Settle|Staged|Step):
		return ClassOther
	case f.Has(Scheduled):
		return ClassJob
	}
	return ClassRoot
}

// Role says what a span counts as. Package traffic decides it when it reads rollups.
type Role string

// The roles.
const (
	RoleRequest Role = "request" // a call, a message or the run of a job
	RoleProbe   Role = "probe"   // a health check
	RoleWait    Role = "wait"    // a wait for work, or an open stream
	RoleRepeat  Role = "repeat"  // a request that another span stands for
	RoleNone    Role = "none"    // any other span
)

// Roles lists the roles.
var Roles = []Role{RoleRequest, RoleProbe, RoleWait, RoleRepeat, RoleNone}
