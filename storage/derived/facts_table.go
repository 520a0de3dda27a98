package derived

import (
	"math/bits"
	"slices"
	"strings"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/dialect"
)

// This file, meaning_table.go and facts_texts.go are part of the block format: see "Facts" in storage/FORMAT.md. A request that is taken
// for a probe or a wait hides an outage, so what is ambiguous gives no fact.

// signs is a set of things that single fields of a span show. The low bits are Facts, which other signs may refute.
type signs uint64

const factBits = 23

const (
	isServer signs = 1 << (factBits + iota)
	isClient
	isProducer
	isConsumer
	isInternal
	isParentless // known only for spans with a sign of needsParent or meansOtherAsRoot
	doubtfulFlags

	// The products of proxies, in the order of their numbers from 1. Caddy is last, because it reports success when
	// its application is down.
	byLinkerd
	byDapr
	byTraefik
	byKong
	byNginx
	byCaddy

	hasPath
	readingMethod
	writingMethod
	scraperAgent
	byBrowser
	byGRPCClient

	waitingCall   // it blocks if the span is the caller's
	streamRead    // XREAD or XREADGROUP
	withoutBlock  // the statement of a streamRead shows that it returns at once
	unnamedRedis  // only the statement has the command
	pollingMethod // the method of one of longPolls
	pollingService

	hasMessagingOperation
	hasMessagingSystem
	namedReceive
	namedRecv
	standsForMessage
	hasPosition // an offset or a delivery tag
	hasBatchCount

	namedOperationType
	hasFieldPath
	namedCheck // it parses or validates a GraphQL document
	namedStage

	anyKind     = isServer | isClient | isProducer | isConsumer | isInternal
	eitherEnd   = isServer | isClient
	mayReceive  = isClient | isConsumer | isInternal
	anyProduct  = byLinkerd | byDapr | byTraefik | byKong | byNginx | byCaddy
	needsParent = signs(LocalParent|RemoteParent|Scheduled) | namedStage | hasFieldPath
)

func (s signs) has(some signs) bool { return s&some != 0 }

// when returns s if a condition holds, and otherwise no signs.
func (s signs) when(condition bool) signs {
	if condition {
		return s
	}
	return 0
}

// A signTest reads fields in order. It reads each only for the spans that by then have a sign of on, and none of unless.
type signTest struct {
	fields     []storage.Field
	on, unless signs
	read       func(storage.Value) signs // it never gets None
	onDemand   bool                      // the fields are large or seldom needed, so they are not prefetched
}

func (t *signTest) appliesTo(s signs) bool { return s.has(t.on) && !s.has(t.unless) }

func (t *signTest) signsOf(v storage.Value) signs {
	if v.Type == storage.None {
		return 0
	}
	return t.read(v)
}

// signTests are applied in order, to a span that starts with the sign of its kind.
var signTests = []signTest{
	{fields: builtIn(storage.OfName), on: anyKind, read: inText(signsOfName)},
	{fields: builtIn(storage.OfScopeName), on: anyKind, read: inText(signsOfScope)},
	{fields: builtIn(storage.OfFlags), on: isServer | isConsumer | isInternal, read: signsOfFlags},
	{fields: ofResource("telemetry.sdk.language"), on: isServer | isConsumer, read: oneOf(doubtfulFlags, "php dotnet")},

	// Proxies and frameworks.
	{fields: ofResource("telemetry.sdk.name"), on: anyKind, read: oneOf(signs(Proxy), "envoy")},
	{fields: ofResource("webengine.name"), on: anyKind, read: oneOf(signs(Proxy)|byCaddy, "Caddy")},
	{fields: builtIn(storage.OfService), on: anyKind, read: oneOf(signs(Proxy)|byLinkerd, "linkerd-proxy")},
	{fields: ofSpan("component"), on: anyKind, unless: signs(Proxy), read: oneOf(signs(Proxy), "proxy")},
	{fields: ofSpan("response_flags"), on: signs(Proxy), read: inText(signsOfResponseFlags)},
	{fields: ofSpan("fastify.root", "next.span_type"), on: isServer, read: present(signs(Framework))},

	// HTTP and RPC.
	{fields: ofSpan("http.route", "url.template"), on: eitherEnd, unless: hasPath, read: inText(signsOfRoute)},
	{fields: ofSpan("url.path", "http.target", "http.path", "url.full", "http.url"), on: eitherEnd, unless: hasPath, read: inText(signsOfURL), onDemand: true},
	{fields: ofSpan("user_agent.original", "http.user_agent", "user_agent", "http.request.header.user-agent"), on: eitherEnd, read: inText(signsOfAgent)},
	{fields: ofSpan("http.request.method", "http.method"), on: signs(ProberAgent|HealthPath) | scraperAgent, unless: readingMethod | writingMethod, read: inText(signsOfMethod)},
	{fields: ofSpan("rpc.method", "grpc.path"), on: eitherEnd | isConsumer, read: inText(signsOfRPCMethod)},
	{fields: ofSpan("rpc.service"), on: eitherEnd | isConsumer, read: inText(signsOfRPCService)},

	// Redis.
	{fields: ofSpan("db.operation.name", "db.operation"), on: isClient, read: inText(signsOfCommand)},
	{fields: ofSpan("db.query.text", "db.statement"), on: streamRead | unnamedRedis, read: inText(signsOfStatement), onDemand: true},

	// Messaging.
	{fields: ofSpan("messaging.operation.type", "messaging.operation", "messaging.operation.name"), on: mayReceive, unless: hasMessagingOperation, read: inText(signsOfMessagingOperation)},
	{fields: ofSpan("messaging.system"), on: namedReceive, unless: hasMessagingOperation, read: present(hasMessagingSystem)},
	{fields: ofSpan("messaging.batch.message_count"), on: signs(Receive|Blocking) | namedReceive | pollingMethod | waitingCall | streamRead, read: signsOfBatchCount},
	{fields: ofSpan("spring.kafka.listener.id", "spring.rabbit.listener.id"), on: signs(Receive) | namedReceive, read: present(standsForMessage), onDemand: true},
	{
		fields: ofSpan("messaging.kafka.offset", "messaging.kafka.message.offset", "messaging.rabbitmq.message.delivery_tag", "messaging.rabbitmq.delivery_tag"),
		on:     signs(Receive) | namedReceive, unless: hasBatchCount, read: present(hasPosition), onDemand: true,
	},

	// GraphQL. Some servers repeat the operation's attributes on the span of each phase, so the name must fit too.
	{fields: ofSpan("graphql.operation.type", "graphql.operation.kind", "graphql.operation.name"), on: namedOperationType, unless: signs(GraphQLOperation), read: present(signs(GraphQLOperation))},
	{fields: ofSpan("gql.request.query"), on: isServer | isInternal, read: present(signs(GraphQLOperation)), onDemand: true},
	{fields: []storage.Field{dialect.Executes}, on: isServer | isInternal, read: present(signs(GraphQLOperation)), onDemand: true},
	{
		fields: ofSpan("graphql.field.path", "graphql.path", "gql.resolver.path", "graphql.selection.path", "graphql.field.name"),
		on:     isServer | isInternal, unless: hasFieldPath, read: inText(signsOfFieldPath),
	},

	// Jobs and functions.
	{fields: slices.Concat(ofSpan("job.system"), ofResource("k8s.cronjob.name", "k8s.job.name")), on: isInternal, read: present(signs(Scheduled))},
	{fields: ofSpan("faas.trigger"), on: isInternal, read: oneOf(signs(Scheduled), "timer")},
	{fields: ofSpan("faas.coldstart"), on: anyKind, read: signsOfColdStart},
}

// evidence is all that the fields of a span show. One word does not hold it.
type evidence struct {
	work    signs // of signTests: what the span does
	meaning signs // of meaningTests: what it stands for, and how it has ended
}

// facts weighs the signs of a span.
func (e evidence) facts() Facts {
	s := e.work | e.work.implied()
	s &^= s.refuted()
	if !s.has(signs(Receive | Blocking)) {
		s &^= signs(NoMessage)
	}
	product := Facts(bits.Len64(uint64(s & anyProduct / byLinkerd)))
	return Facts(s&(1<<factBits-1)) | product<<bits.TrailingZeros64(uint64(ProxyProduct)) | e.roles() | e.meaning.ending()
}

// implied returns the facts that take several signs.
func (s signs) implied() signs {
	waits := s.has(waitingCall) || s.has(streamRead) && !s.has(withoutBlock)
	return signs(LocalParent).when(s.has(isServer) && s.has(hasFieldPath)) | // gqlgen's fields, also without flags
		signs(ProberAgent).when(s.has(scraperAgent) && s.has(readingMethod)) |
		signs(Blocking).when(waits && s.has(isClient|isInternal)) |
		signs(Blocking).when(s.has(pollingMethod) && s.has(pollingService)) |
		signs(Receive).when(s.has(namedReceive) && s.has(hasMessagingSystem)) |
		signs(Receive).when(s.has(namedRecv) && s.has(isConsumer) && !s.has(hasMessagingOperation))
}

// refuted returns the facts that a span with these signs cannot have.
func (s signs) refuted() signs {
	return signs(LocalParent|RemoteParent).when(s.has(isParentless)) |
		signs(LocalParent).when(s.has(isInternal|doubtfulFlags)) |
		signs(RemoteParent|Receive).when(s.has(isServer)) |
		signs(Framework|GraphQLPath).when(!s.has(isServer)) |
		signs(Framework).when(s.has(signs(RemoteParent))) |
		signs(ProbeFacts).when(s.has(isProducer|isConsumer)) |
		signs(ProberAgent|HealthPath).when(s.has(writingMethod)) |
		signs(HealthPath).when(s.has(byBrowser) && !s.has(signs(ProberAgent))) |
		signs(Blocking|Receive).when(s.has(isProducer)) |
		signs(Receive).when(s.has(isConsumer) && s.has(standsForMessage|hasPosition)) |
		signs(NoMessage).when(!s.has(mayReceive)) |
		signs(GraphQLOperation).when(!s.has(isServer|isInternal) || s.has(hasFieldPath)) |
		signs(Scheduled).when(!s.has(isInternal) || !s.has(isParentless|signs(RemoteParent)))
}

// namespaceFields may have the namespace of a proxy.
var namespaceFields = slices.Concat(ofSpan("istio.namespace"), ofResource("k8s.namespace.name", "service.namespace"), builtIn(storage.OfName))

// isMeshName reports whether the name of a service ends with a dot and the namespace in one of namespaceFields.
func isMeshName(service string, f storage.Field, v storage.Value) bool {
	namespace := textIn(v)
	if f.Of == storage.OfName {
		namespace = namespaceInName(namespace)
	}
	dot := len(service) - len(namespace) - 1
	return namespace != "" && dot > 0 && service[dot] == '.' && strings.HasSuffix(service, namespace)
}

var revisionField = storage.Field{Of: storage.OfSpan, Key: "istio.canonical_revision"}

// maxRevisionBytes is the limit of Kubernetes for the value of a label, which a revision is.
const maxRevisionBytes = 63

// revisionIn returns "" for what Istio sends if a workload has no version.
func revisionIn(v storage.Value) string {
	if v.Text == "latest" || v.Text == "unknown" || len(v.Text) > maxRevisionBytes {
		return ""
	}
	return textIn(v)
}

func signOfKind(kind int32) signs {
	switch ptrace.SpanKind(kind) {
	case ptrace.SpanKindServer:
		return isServer
	case ptrace.SpanKindClient:
		return isClient
	case ptrace.SpanKindProducer:
		return isProducer
	case ptrace.SpanKindConsumer:
		return isConsumer
	}
	return isInternal
}

func signsOfFlags(v storage.Value) signs {
	const (
		known  = 0x100
		remote = 0x200
	)
	parent := v.Num & (known | remote)
	return signs(LocalParent).when(parent == known) | signs(RemoteParent).when(parent == known|remote)
}

// Numbers and booleans are texts if they have come through Zipkin.

func signsOfBatchCount(v storage.Value) signs {
	return hasBatchCount | signs(NoMessage).when(v.Type == storage.Int && v.Num == 0 || textIn(v) == "0")
}

func signsOfColdStart(v storage.Value) signs {
	return signs(ColdStart).when(v.Type == storage.Bool && v.Num != 0 || textIn(v) == "true")
}

func textIn(v storage.Value) string {
	if v.Type != storage.Text {
		return ""
	}
	return v.Text
}

// inText reads a text that is not empty. It may be the only element of a list, as a captured header is.
func inText(read func(string) signs) func(storage.Value) signs {
	return func(v storage.Value) signs {
		if v.Type == storage.List && len(v.List) == 1 {
			v = v.List[0]
		}
		if textIn(v) == "" {
			return 0
		}
		return read(v.Text)
	}
}

func oneOf(s signs, list string) func(storage.Value) signs {
	set := newWordSet(list)
	return inText(func(text string) signs { return s.when(set.has(text)) })
}

func present(s signs) func(storage.Value) signs { return func(storage.Value) signs { return s } }

func builtIn(of storage.FieldOf) []storage.Field { return []storage.Field{{Of: of}} }
func ofSpan(keys ...string) []storage.Field      { return attributeFields(storage.OfSpan, keys) }
func ofResource(keys ...string) []storage.Field  { return attributeFields(storage.OfResource, keys) }

func attributeFields(of storage.FieldOf, keys []string) (fields []storage.Field) {
	for _, key := range keys {
		fields = append(fields, storage.Field{Of: of, Key: key})
	}
	return fields
}
