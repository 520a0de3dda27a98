package spanfilter

import (
	"regexp"
	"strings"

	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/rollups/naming"
)

// The TraceQL conditions in this file select the spans of a node that sends no spans itself. They follow the
// naming rules of package rollups, as EdgeFilter does.

// Calls returns the condition for the spans that call a database, a cache or an external service, or that
// send messages to a queue. It leaves out a client span if another one stands for the same call, and a
// span that has a stage.
func Calls(n rollups.Node) string {
	g := newGraph()
	return allOf(g.namesCalled(n), g.noStage, NoRepeat)
}

// CallsAndStages is Calls without the tests for stages, so it also selects CLIENT spans that only prepare a call to
// the node. It is less than half as long, which a condition in a link must be.
func CallsAndStages(n rollups.Node) string {
	g := newGraph()
	g.parentIsClient = parentIsClient
	if n.Kind == rollups.Database || n.Kind == rollups.Cache {
		return allOf(g.namesCalled(n), NoRepeat)
	}
	return g.namesCalled(n)
}

// Naming is CallsAndStages without the tests of other spans, for readers that see each span by itself. So it selects
// both of two spans for one call.
//
// Summaries of blocks lack the attributes of dialects. So a span that has only the name of a database counts for it too.
func Naming(n rollups.Node) string {
	own := ownSpan
	own.isPlain = true
	named := graph{own: own, parent: own}.namesCalled(n)
	if n.Kind != rollups.Database {
		return named
	}
	hasMore := anyOf(own.isDatabase(), own.has(naming.MessagingSystem, naming.Address), own.some(matches(anyURL), naming.URLHost))
	return allOf("kind = client", anyOf(named, allOf(own.named(n.Name, naming.PeerService), not(hasMore))))
}

// NamingWithProxies adds to Naming the SERVER spans of proxies that pass their request on to an external node, also those that
// have a span for that call. Summaries of blocks cannot answer that, so it is only for spans among which are those of a proxy.
func NamingWithProxies(n rollups.Node) string {
	return anyOf(Naming(n), newGraph().own.passesOn(n.Name))
}

func (g graph) namesCalled(n rollups.Node) string {
	own := g.own
	parent := g.parent
	nested := func(peer string) string {
		if g.parentIsClient == "" {
			return "false"
		}
		return allOf(g.parentIsClient, "resource.service.name = parent.resource.service.name", peer)
	}
	switch n.Kind {
	case rollups.Queue:
		return allOf(own.sendsMessages(), own.namesQueue(n.Name))
	case rollups.Database, rollups.Cache:
		return allOf("kind = client", own.isStore(n.Kind), not(own.isMessaging()), own.namesDatabase(n.Name))
	}
	calls := allOf("kind = client", not(own.isQueueOrStore()), own.namesExternal(n.Name),
		not(nested(anyOf(parent.isQueueOrStore(), parent.namesExternal("")))))
	if g.parentIsClient == "" { // Naming looks at single spans, so it cannot ask for children either
		return calls
	}
	return g.orUnreached(n.Name, calls)
}

// StageNames returns the condition that a span with a stage has a node as its rollups.Key.Server. The zero node
// stands for no peer.
func StageNames(n rollups.Node) string {
	own := ownSpan
	switch {
	case n.Name == "":
		return not(anyOf(own.isDatabase(), own.namesExternal("")))
	case n.Kind == rollups.External:
		return allOf(not(own.isDatabase()), own.namesExternal(n.Name))
	}
	return allOf(own.isStore(n.Kind), own.namesDatabase(n.Name))
}

// isStore tells databases from caches, which can have the same address.
func (scope spanNames) isStore(kind rollups.NodeKind) string {
	isCache := scope.first(matchesWord(naming.CacheSystems...), naming.DatabaseSystem)
	if kind == rollups.Cache {
		return isCache
	}
	return allOf(scope.isDatabase(), not(isCache))
}

func (scope spanNames) hasKind(kind string) string {
	return strings.TrimSuffix(scope.prefix, ".") + ":kind = " + kind
}

// isProducer also holds for the spans that only stand for one.
func (scope spanNames) isProducer() string {
	return anyOf(append([]string{scope.hasKind("producer")}, derived.SenderTerms(scope.prefix == parentSpan.prefix)...)...)
}

// BelowProducer returns the condition that the parent of a span is a producer, or stands for one.
func BelowProducer() string { return parentSpan.isProducer() }

func (scope spanNames) sendsMessages() string {
	return anyOf(scope.isProducer(), allOf(scope.hasKind("client"), scope.isMessaging(), not(scope.does(naming.Receives, naming.Processes, naming.Settles))))
}

// Consumers returns the condition for the spans that receive or process the messages of a queue, as far as
// they or their parents name it.
func Consumers(n rollups.Node) string {
	own, parent := ownSpan, parentSpan
	parentNames := allOf(parent.sendsMessages(), parent.namesQueue(""))
	extended := own.first(matches(regexp.QuoteMeta(n.Name)+":.*"), naming.Destination)
	return allOf(AnyConsumer(), anyOf(
		allOf(parentNames, parent.namesQueue(n.Name)),
		allOf(not(parentNames), anyOf(own.namesQueue(n.Name), allOf(`link:spanID != ""`, extended)))))
}

// AnyConsumer returns the condition for the spans that receive or process messages.
func AnyConsumer() string {
	return anyOf(allOf("kind = consumer", not(ownSpan.first(matchesWord(naming.OperationWords[naming.Settles]...), naming.Operation))),
		allOf("kind = client", ownSpan.does(naming.Receives, naming.Processes)), anyOf(derived.RunTerms()...))
}

// Receives returns the condition that a span of AnyConsumer receives messages instead of processing them.
func Receives() string {
	return anyOf(ownSpan.first(matchesWord(naming.OperationWords[naming.Receives]...), naming.Operation), allOf("kind = client", not(ownSpan.has(naming.Operation))))
}

// AnyProducer returns the condition for the spans that send messages.
func AnyProducer() string { return ownSpan.sendsMessages() }

// UnnamedProducer returns the condition for the spans that send messages without naming a queue.
func UnnamedProducer() string { return allOf(ownSpan.sendsMessages(), not(ownSpan.namesQueue(""))) }
