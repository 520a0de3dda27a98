// Package spanfilter builds the TraceQL conditions that select the spans behind an edge or a node of the service
// graph. They follow the rules by which package rollups counts.
package spanfilter

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/dialect"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/rollups/naming"
	"github.com/clewtrace/clew/storage/trace"
)

// The search tags that select the calls of a service graph edge. Their values are those of the labels
// client, server and connection_type.
const (
	TagClient     = "edge.client"
	TagServer     = "edge.server"
	TagConnection = "edge.connection_type"
	// DirectTagValue stands for direct calls, whose label connection_type is empty.
	DirectTagValue = "none"
)

// EdgeFilter selects edges of the service graph by their labels. An empty field matches every value.
type EdgeFilter struct {
	Client, Server, Connection string
	Failed                     bool // only calls with an error at either end
	// Connections adds the spans with a stage that name a database or a cache.
	Connections bool
}

// Condition returns a TraceQL condition for the spans that count as calls of the edges. It follows the
// naming rules of package rollups.
//
// One span cannot tell everything. A client span also matches the peer that it names if the peer's server
// span has arrived, or if it is within another client span. A create or receive span also matches if
// another span counts its message. A call that is known only from a span link matches by the linking span
// alone, and one whose parent never arrives by the called span. Without a Connection, a CLIENT span with a stage counts as a client for the SERVER and CONSUMER spans
// directly below it, which no instrumentation is known to make.
func (f EdgeFilter) Condition() (string, error) {
	g := newGraph()
	var calls string
	switch f.Connection {
	case "":
		g.parentIsClient = parentIsClient // the test for its stage would make the condition half as long again
		calls = anyOf(f.direct(g), allOf(anyOf(f.database(g), f.messaging(g), f.virtual(g)), g.noStage))
		if f.Connections {
			calls = anyOf(f.direct(g), f.database(g), allOf(anyOf(f.messaging(g), f.virtual(g)), g.noStage))
		}
	case DirectTagValue:
		calls = f.direct(g)
	case string(rollups.ToDatabase):
		if calls = f.database(g); !f.Connections {
			calls = allOf(calls, g.noStage)
		}
	case string(rollups.MessagingSystem):
		calls = allOf(f.messaging(g), g.noStage)
	case string(rollups.VirtualNode):
		calls = allOf(f.virtual(g), g.noStage)
	default:
		return "", fmt.Errorf("%s is %.40q: want none, %s, %s or %s", TagConnection, f.Connection, rollups.ToDatabase, rollups.MessagingSystem, rollups.VirtualNode)
	}
	return allOf(calls, NoRepeat), nil
}

const isRoot, parentIsClient = "nestedSetParent < 0", "parent.span:kind = client"

// graph has the conditions that are shared among the kinds of connections.
type graph struct {
	own, parent    spanNames
	noStage        string // the span does not prepare a call
	parentIsClient string // the parent is a CLIENT span without a stage
}

func newGraph() graph {
	return graph{own: ownSpan, parent: parentSpan, noStage: derived.NoStageCondition(), parentIsClient: allOf(parentIsClient, derived.NoParentStageCondition())}
}

// NoRepeat is the condition that no other span stands for the call of a span.
const NoRepeat = CallOutcome + ` != "` + string(derived.RoleRepeat) + `"`

// CallOutcome is the TraceQL field of rollups.CallOutcomes.
const CallOutcome = "span:callOutcome"

// HasCallOutcome returns the condition that edges count the call of a span with an outcome.
func HasCallOutcome(o derived.Outcome) string { return CallOutcome + " = " + strconv.Quote(string(o)) }

// is returns the condition that a span has a kind, or has the class by which a span of another kind stands for it.
func (g graph) is(kind string, class derived.Class) string {
	return anyOf("kind = "+kind, "span:class = "+strconv.Quote(string(class)))
}

func (g graph) isServer() string   { return g.is("server", derived.ClassCall) }
func (g graph) isConsumer() string { return g.is("consumer", derived.ClassMessage) }

func (g graph) parentSends() string { return anyOf(g.parentIsClient, "parent.span:kind = producer") }

// parentCalls holds for a span that its parent calls.
func (g graph) parentCalls() string {
	return anyOf("resource.service.name != parent.resource.service.name", "resource.service.namespace != parent.resource.service.namespace",
		allOf(anyOf(g.isServer(), g.isConsumer()), g.parentSends()))
}

func (f EdgeFilter) direct(g graph) string {
	return allOf(inService("", f.Server), not(g.isConsumer()), not(allOf("kind = client", ownSpan.does(naming.Receives, naming.Processes, naming.Settles))), anyOf(
		allOf(inService("parent.", f.Client), g.parentCalls(), f.failedAtEitherEnd(g)),
		allOf(anyOf(allOf(isRoot, f.mayBeLinked()), f.mayBeOrphan(g)), f.failed())))
}

func (f EdgeFilter) database(g graph) string {
	n := g.own
	return allOf(inService("", f.Client), "kind = client", f.failed(), not(n.isMessaging()), n.isDatabase(), n.namesDatabase(f.Server))
}

func (f EdgeFilter) virtual(g graph) string {
	n := g.own
	caller := "true"
	if f.Client == naming.UserName {
		caller = anyOf(not(n.has(naming.PeerService)), n.named(f.Client, naming.PeerService))
	} else if f.Client != "" {
		caller = n.named(f.Client, naming.PeerService)
	}
	return allOf(f.failed(), anyOf(
		allOf(inService("", f.Server), g.isServer(), isRoot, caller),
		allOf(inService("", f.Client), g.orUnreached(f.Server, allOf("kind = client", not(n.isQueueOrStore()), n.namesExternal(f.Server))))))
}

func (f EdgeFilter) messaging(g graph) string {
	n, parent := ownSpan, parentSpan
	send := allOf(inService("", f.Client), f.failed(), n.sendsMessages(), n.namesQueue(f.Server))
	n = n.of(ptrace.SpanKindConsumer) // no dialect names the queue of another span that consumes
	// The producer's name of a queue takes precedence over the consumer's.
	parentNames := allOf(parent.isProducer(), parent.namesQueue(""))
	fromParent := allOf(inService("parent.", f.Client), g.parentCalls(), not(parent.has(naming.Operation)), anyOf(
		allOf(f.ifFailed("parent.span:status = error"), n.namesQueue(f.Server)),
		allOf(inService("", f.Server), f.failedAtEitherEnd(g), not(n.namesQueue("")))))
	taken := allOf(inService("", f.Server), f.failed())
	return anyOf(send, allOf(anyOf(g.isConsumer(), allOf("kind = client", n.does(naming.Receives, naming.Processes))), anyOf(
		allOf(taken, parent.isProducer(), parent.namesQueue(f.Client)),
		allOf(taken, f.mayBeLinked(), n.mayHaveTakenFrom(f.Client)),
		allOf(not(parentNames), anyOf(allOf(taken, n.namesQueue(f.Client)), fromParent)))))
}

// mayBeLinked matches spans with a link. TraceQL cannot look at the linked span, so with a client alone this
// would match the linking spans of all services. A user has no span to link to.
func (f EdgeFilter) mayBeLinked() string {
	if f.Server == "" && f.Client != "" || f.Client == naming.UserName {
		return "false"
	}
	return `link:spanID != ""`
}

// mayBeOrphan matches the SERVER spans whose parent has not arrived. It has the same limits as mayBeLinked.
func (f EdgeFilter) mayBeOrphan(g graph) string {
	if f.mayBeLinked() == "false" {
		return "false"
	}
	return allOf(g.isServer(), "nestedSetParent = 0")
}

// orUnreached adds the SERVER spans of proxies that have no span below them to the calls to a peer, and removes the failures
// that are a proxy's own.
func (g graph) orUnreached(name, calls string) string {
	failed := derived.OutcomeCondition(derived.OutcomeFailed)
	isNoCall := allOf(g.own.isOwnReply(), anyOf(failed, "kind = server"))
	return allOf(anyOf(calls, allOf(g.own.isRoutedTo(name), "span:childCount = 0")), not(isNoCall))
}

// passesOn is the condition for the SERVER spans of proxies whose request is for a peer.
func (scope spanNames) passesOn(name string) string {
	return allOf(scope.isRoutedTo(name), not(scope.isOwnReply()))
}

// isRoutedTo is passesOn with the proxy's own replies.
func (scope spanNames) isRoutedTo(name string) string {
	var isDenied []string
	for _, code := range rollups.DenialCodes {
		isDenied = append(isDenied, fmt.Sprint("span:code = ", int(code)))
	}
	return allOf("kind = server", scope.namesUpstream(name), not(anyOf(isDenied...)))
}

func (scope spanNames) isOwnReply() string {
	return scope.some(matches(dialect.OwnReplyPattern), naming.Reply)
}

func (f EdgeFilter) failed() string { return f.ifFailed("status = error") }

func (f EdgeFilter) failedAtEitherEnd(g graph) string {
	return f.ifFailed(anyOf("status = error", allOf("parent.span:status = error", g.parentSends())))
}

func (f EdgeFilter) ifFailed(condition string) string {
	if f.Failed {
		return condition
	}
	return "true"
}

// inService is the condition that a span, or with the prefix "parent." its parent, belongs to a service.
func inService(prefix, name string) string {
	field := prefix + "resource.service.name"
	switch name {
	case "":
		return "true"
	case trace.UnknownService:
		return anyOf(field+" = "+strconv.Quote(name), not(field+` != ""`))
	}
	return field + " = " + strconv.Quote(name)
}

func allOf(terms ...string) string {
	terms = slices.DeleteFunc(terms, func(t string) bool { return t == "true" })
	if len(terms) == 0 {
		return "true"
	}
	return "(" + strings.Join(terms, " && ") + ")"
}

func anyOf(terms ...string) string {
	terms = slices.DeleteFunc(terms, func(t string) bool { return t == "false" })
	if len(terms) == 0 {
		return "false"
	}
	if len(terms) == 1 {
		return terms[0]
	}
	return "(" + strings.Join(terms, " || ") + ")"
}

func not(term string) string { return "!(" + term + ")" }
