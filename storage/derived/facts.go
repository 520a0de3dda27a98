package derived

// Facts is a set of things that a span says about itself, and for GraphQL about its request (graphql.go). Rollups store them,
// and do not interpret them: package traffic decides what counts when they are read. storage/FORMAT.md defines each fact exactly.
type Facts uint64

// The facts. The numbers are part of the block format.
const (
	// LocalParent and RemoteParent say where the flags place the parent of a span that has a parent ID. Only SERVER and
	// CONSUMER spans get LocalParent, and only CONSUMER, INTERNAL and unspecified ones get RemoteParent.
	LocalParent  Facts = 1 << 0
	RemoteParent Facts = 1 << 1

	Proxy      Facts = 1 << 2 // a proxy sent the span
	MeshName   Facts = 1 << 3 // the proxy's service name ends with a dot and its namespace
	LocalReply Facts = 1 << 4 // the proxy answered without reaching the application
	Framework  Facts = 1 << 5 // a SERVER span of a framework that runs within an HTTP server

	ProberAgent Facts = 1 << 6 // the user agent is that of a prober
	HealthPath  Facts = 1 << 7 // the path is one of the usual ones for probes
	HealthRPC   Facts = 1 << 8 // the call is to the gRPC health service

	Blocking  Facts = 1 << 9  // a command or a long poll that returns when there is work
	Receive   Facts = 1 << 10 // the messaging operation is receive
	NoMessage Facts = 1 << 11 // it has received nothing
	Settle    Facts = 1 << 12 // the messaging operation is settle

	GraphQLOperation Facts = 1 << 13 // a server executes a GraphQL operation
	GraphQLPath      Facts = 1 << 14 // a SERVER span whose path names GraphQL
	GraphQLResolver  Facts = 1 << 15 // it resolves a field that is in no list

	Scheduled Facts = 1 << 16 // a scheduler has started the span
	ColdStart Facts = 1 << 17 // faas.coldstart is true

	// Guessed marks counts that were stored without facts. They have only those that their names show.
	Guessed Facts = 1 << 18

	Staged Facts = 1 << 19 // the span has a Stage and no parent ID

	// ProxyProduct holds a number for the product of a Proxy, so that proxies in a row can be counted apart. Envoy has 0.
	ProxyProduct Facts = 7 << 20

	// A span has at most one of the next four: see Facts.Outcome.
	Failed    Facts = 1 << 23
	Refused   Facts = 1 << 24
	Cancelled Facts = 1 << 25
	NoCode    Facts = 1 << 26

	Routed Facts = 1 << 27 // a server's span names its endpoint, by a route that is no catch-all, or by an RPC
	RPC    Facts = 1 << 28 // a server's span is that of an RPC

	Serves   Facts = 1 << 29 // the span stands for a SERVER span, although it has another kind
	Consumes Facts = 1 << 30 // the same for a CONSUMER span
	Stream   Facts = 1 << 31 // the span lasts as long as a connection, such as a WebSocket
	Step     Facts = 1 << 32 // a framework's span without a parent that is no run of a job, or one whose error its request has

	Mount        Facts = 1 << 33 // a server's route is only the prefix of another application
	CarriesRPC   Facts = 1 << 34 // an HTTP server's span is for a call of gRPC
	CallsOwnHost Facts = 1 << 35 // a client sends an RPC to its own host

	// Dropped marks an edge whose server's span has NoCode, while its caller's span has a code from 500 on.
	Dropped Facts = 1 << 36
	// Outdated marks counts that were stored under another version of the facts, or another table of dialects.
	Outdated Facts = 1 << 37

	// CodeFacts holds the number that Facts.Code returns.
	CodeFacts Facts = 1023 << codeShift
	codeShift       = 38

	// Own marks an internal span that the program has made itself, and no library.
	Own Facts = 1 << 48
	// Late marks an internal span that begins after its request has ended. A dialect says so of a library's span. For one
	// with Own it depends on other spans, so only rollups of operations have it.
	Late Facts = 1 << 49
	// Delivered marks a SERVER span in which a proxy or a broker hands over a message. It too is only in rollups of operations.
	Delivered Facts = 1 << 50

	Produces Facts = 1 << 51 // the span stands for a PRODUCER span, although it has another kind
	Beside   Facts = 1 << 52 // it sends or runs a job whose work lies below the sender, beside the run
	Wraps    Facts = 1 << 53 // it sends or runs a framework's job, which the framework's backend may record too
	Backend  Facts = 1 << 54 // it sends or runs a job in such a backend

	// FactsOfFormat6 are the facts of version 1.
	FactsOfFormat6 = Failed - 1
	// InexactFacts are the marks of counts whose spans may have other facts under the rules of the query.
	InexactFacts = Guessed | Outdated

	// OutcomeFacts are the facts that Facts.Outcome depends on.
	OutcomeFacts = Failed | Refused | Cancelled | NoCode

	// ProbeFacts are the facts of which any makes a span a probe.
	ProbeFacts = ProberAgent | HealthPath | HealthRPC
)

// Has reports whether the set has any of some facts.
func (f Facts) Has(some Facts) bool { return f&some != 0 }

// when returns f if a condition holds, and otherwise no facts.
func (f Facts) when(condition bool) Facts {
	if condition {
		return f
	}
	return 0
}
