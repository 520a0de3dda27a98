package rollups

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/clewtrace/clew/storage"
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
}

// Condition returns a TraceQL condition for the spans that count as calls of the edges. It follows the
// naming rules of peerEdge and calledBy.
//
// One span cannot tell everything. A client span also matches the peer that it names if the peer's server
// span has arrived. A call that is known only from a span link matches by the linking span alone.
func (f EdgeFilter) Condition() (string, error) {
	terms := map[string]string{
		DirectTagValue: f.direct(), string(ToDatabase): f.database(), string(MessagingSystem): f.messaging(), string(VirtualNode): f.virtual(),
	}
	if f.Connection == "" {
		return anyOf(terms[DirectTagValue], terms[string(ToDatabase)], terms[string(MessagingSystem)], terms[string(VirtualNode)]), nil
	}
	if term, ok := terms[f.Connection]; ok {
		return term, nil
	}
	return "", fmt.Errorf("%s is %.40q: want none, %s, %s or %s", TagConnection, f.Connection, ToDatabase, MessagingSystem, VirtualNode)
}

const (
	isRoot = "nestedSetParent < 0"
	// parentCalls holds for a span that its parent calls.
	parentCalls = "(resource.service.name != parent.resource.service.name || (" + parentSends + " && (kind = server || kind = consumer)))"
	parentSends = "(parent.span:kind = client || parent.span:kind = producer)"
)

func (f EdgeFilter) direct() string {
	return allOf(inService("", f.Server), "kind != consumer", anyOf(
		allOf(inService("parent.", f.Client), parentCalls, f.failedAtEitherEnd()),
		allOf(isRoot, f.mayBeLinked(), f.failed())))
}

func (f EdgeFilter) database() string {
	n := spanNames("span.")
	return allOf(inService("", f.Client), "kind = client", f.failed(), not(n.isQueue()), anyOf(
		allOf(n.systemIn(cacheSystems), n.named(f.Server, storage.PeerService, storage.PeerAddress, storage.PeerSystem)),
		allOf(not(n.systemIn(cacheSystems)), n.isDatabase(), n.named(f.Server, storage.PeerService, storage.PeerAddress, storage.PeerDatabase, storage.PeerSystem))))
}

func (f EdgeFilter) virtual() string {
	n := spanNames("span.")
	caller := "true"
	if f.Client == userNode.Name {
		caller = anyOf(not(n.named("", storage.PeerService)), n.named(f.Client, storage.PeerService))
	} else if f.Client != "" {
		caller = n.named(f.Client, storage.PeerService)
	}
	return allOf(f.failed(), anyOf(
		allOf(inService("", f.Server), "kind = server", isRoot, caller),
		allOf(inService("", f.Client), "kind = client", not(n.isQueue()), not(n.isDatabase()), n.named(f.Server, storage.PeerService, storage.PeerAddress))))
}

func (f EdgeFilter) messaging() string {
	n, parent := spanNames("span."), spanNames("parent.span.")
	// The producer's name of a queue takes precedence over the consumer's.
	parentNames := allOf("parent.span:kind = producer", parent.named("", storage.QueueNames...))
	send := allOf(inService("", f.Client), anyOf("kind = producer", allOf("kind = client", n.isQueue())), n.named(f.Server, storage.QueueNames...), f.failed())
	sendNamedByConsumer := allOf(inService("parent.", f.Client), parentCalls, not(parentNames), n.named(f.Server, storage.QueueNames...), f.ifFailed("parent.span:status = error"))
	receive := allOf(inService("", f.Server), f.failed(), anyOf(
		allOf(parentNames, parent.named(f.Client, storage.QueueNames...)),
		allOf(not(parentNames), n.named(f.Client, storage.QueueNames...)),
		allOf(f.mayBeLinked(), not(n.named("", storage.PeerDestination)))))
	withoutQueue := allOf(inService("parent.", f.Client), inService("", f.Server), parentCalls, not(parentNames), not(n.named("", storage.QueueNames...)), f.failedAtEitherEnd())
	return anyOf(send, allOf("kind = consumer", anyOf(sendNamedByConsumer, receive, withoutQueue)))
}

// mayBeLinked matches spans with a link. TraceQL cannot look at the linked span, so with a client alone this
// would match the linking spans of all services. A user has no span to link to.
func (f EdgeFilter) mayBeLinked() string {
	if f.Server == "" && f.Client != "" || f.Client == userNode.Name {
		return "false"
	}
	return `link:spanID != ""`
}

func (f EdgeFilter) failed() string { return f.ifFailed("status = error") }

func (f EdgeFilter) failedAtEitherEnd() string {
	return f.ifFailed(anyOf("status = error", allOf(parentSends, "parent.span:status = error")))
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

// spanNames builds conditions on the peer attributes of a span. It is the scope of their TraceQL fields.
type spanNames string

// first is the condition that the first attribute with a value passes a comparison. names are indexes into
// storage.PeerAttributes.
func (scope spanNames) first(comparison string, names ...int) string {
	var keys []string
	for _, name := range names {
		keys = append(keys, storage.PeerAttributes[name]...)
	}
	out := ""
	for _, key := range slices.Backward(keys) {
		field := string(scope) + key
		if out == "" {
			out = field + comparison
		} else {
			out = anyOf(field+comparison, allOf(not(field+` != ""`), out))
		}
	}
	return out
}

// named is the condition that the span calls its peer by a name; for "" by any name.
func (scope spanNames) named(name string, names ...int) string {
	if name != "" {
		return scope.first(" = "+strconv.Quote(name), names...)
	}
	var terms []string
	for _, n := range names {
		for _, key := range storage.PeerAttributes[n] {
			terms = append(terms, string(scope)+key+` != ""`)
		}
	}
	return anyOf(terms...)
}

// systemIn is the condition that the span's system is one of a list or matches one of some patterns.
func (scope spanNames) systemIn(systems []string, patterns ...string) string {
	for _, system := range systems {
		patterns = append(patterns, regexp.QuoteMeta(system))
	}
	return scope.first(" =~ "+strconv.Quote("(?i)"+strings.Join(patterns, "|")), storage.PeerSystem)
}

func (scope spanNames) isQueue() string {
	return anyOf(scope.named("", storage.PeerDestination), scope.systemIn(messagingSystems))
}

// isDatabase also holds for caches.
func (scope spanNames) isDatabase() string {
	return anyOf(scope.named("", storage.PeerDatabase), allOf(scope.named("", storage.PeerSystem), not(scope.systemIn(rpcSystems, ".*rpc.*"))))
}

func allOf(terms ...string) string {
	terms = slices.DeleteFunc(terms, func(t string) bool { return t == "true" })
	if len(terms) == 0 {
		return "true"
	}
	return "(" + strings.Join(terms, " && ") + ")"
}

func anyOf(terms ...string) string { return "(" + strings.Join(terms, " || ") + ")" }

func not(term string) string { return "!(" + term + ")" }
