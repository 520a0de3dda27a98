package querier_test

import (
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/rollups/rollupstest"
	"github.com/clewtrace/clew/storage/rollups/spanfilter"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// graphSpans returns each span of a description as OTLP. Spans are separated by ";", and numbered from 1.
// Each has a service, optionally after "namespace/", a kind, which "!" marks as failed, and any of:
//
//	<2         the parent; without one, the span begins a trace
//	~2         a link
//	+30        the start in seconds; by default the span's number
//	*900       the duration in milliseconds; by default 100
//	@driver    the name of the scope
//	LOST       the span is never sent
//	th:8       OpenTelemetry's trace state
//	key=value  an attribute; see graphKeys
func graphSpans(t *testing.T, text string) (out [][]byte) {
	kinds := map[string]ptrace.SpanKind{"internal": 1, "server": 2, "client": 3, "producer": 4, "consumer": 5}
	traceOf := map[int]pcommon.TraceID{}
	for i, line := range strings.Split(text, ";") {
		words, td := strings.Fields(line), ptrace.NewTraces()
		rs := td.ResourceSpans().AppendEmpty()
		if namespace, name, ok := strings.Cut(words[0], "/"); ok {
			rs.Resource().Attributes().PutStr("service.namespace", namespace)
			words[0] = name
		}
		rs.Resource().Attributes().PutStr("service.name", words[0])
		s := rs.ScopeSpans().AppendEmpty().Spans().AppendEmpty()
		kind, failed := strings.CutSuffix(words[1], "!")
		if s.SetKind(kinds[kind]); failed {
			s.Status().SetCode(ptrace.StatusCodeError)
		}
		second := i + 1
		millis := 100
		traceOf[i+1] = pcommon.TraceID{byte(i + 1)}
		for _, word := range words[2:] {
			n, _ := strconv.Atoi(word[1:])
			switch key, value, _ := strings.Cut(word, "="); {
			case word[0] == '<':
				s.SetParentSpanID(pcommon.SpanID{byte(n)})
				traceOf[i+1] = traceOf[n]
			case word[0] == '~':
				l := s.Links().AppendEmpty()
				l.SetTraceID(traceOf[n])
				l.SetSpanID(pcommon.SpanID{byte(n)})
			case word[0] == '+':
				second = n
			case word[0] == '*':
				millis = n
			case word[0] == '@':
				rs.ScopeSpans().At(0).Scope().SetName(word[1:])
			case word == "LOST":
			case strings.HasPrefix(word, "th:"):
				s.TraceState().FromRaw("ot=" + word)
			default:
				key = graphKeys.Replace(key + "=")
				if n, err := strconv.Atoi(value); err == nil {
					s.Attributes().PutInt(key[:len(key)-1], int64(n))
				} else {
					s.Attributes().PutStr(key[:len(key)-1], value)
				}
			}
		}
		s.SetTraceID(traceOf[i+1])
		s.SetSpanID(pcommon.SpanID{byte(i + 1)})
		s.SetStartTimestamp(pcommon.Timestamp(base + uint64(second)*1e9))
		s.SetEndTimestamp(s.StartTimestamp() + pcommon.Timestamp(millis)*1e6)
		if !slices.Contains(words, "LOST") {
			out = append(out, marshal(t, td))
		}
	}
	return out
}

var graphKeys = strings.NewReplacer("TO=", "upstream_cluster=", "FLAGS=", "response_flags=", "SOURCE=", "db.connection_string=",
	"Q=", "messaging.destination.name=", "OP=", "messaging.operation.type=", "N=", "messaging.batch.message_count=",
	"DB=", "db.system.name=", "AT=", "server.address=", "PORT=", "server.port=", "URL=", "url.full=",
	"HTTP=", "http.response.status_code=", "GRPC=", "rpc.grpc.status_code=")

func marshal(t *testing.T, td ptrace.Traces) []byte {
	raw, err := (&ptrace.ProtoMarshaler{}).MarshalTraces(td)
	if err != nil {
		t.Fatal(err)
	}
	return raw
}

// graphOf returns the weighted edges by namespace, as sorted "client>server=calls!errors".
func graphOf(t *testing.T, from rollups.Source) string {
	t.Helper()
	const step = 1 << 26
	a, err := from.Rollups(t.Context(), tenant.Single, &rollups.Request{Subject: rollups.Edges, To: step, Step: step, By: rollups.ByAll | rollups.ByNamespace,
		Weighted: true, HTTPErrors: true, Durations: true})
	if err != nil || !a.Completeness.Complete() {
		t.Fatal(err, a)
	}
	name := func(n rollups.Node) string { return strings.TrimPrefix(n.Namespace+"/"+n.Name, "/") }
	var edges []string
	for _, s := range a.Series {
		p := s.Total()
		if p.Durations.Count() != p.Calls {
			t.Errorf("%v has %v calls and %v durations", s.Key, p.Calls, p.Durations.Count())
		}
		edges = append(edges, strings.TrimSuffix(fmt.Sprintf("%s>%s=%v!%v", name(s.Client), name(s.Server), p.Calls, p.Errors), "!0"))
	}
	slices.Sort(edges)
	return strings.Join(edges, " ")
}

// checkGraph wants the same graph from live spans, from one block, and from a block for each push.
func checkGraph(t *testing.T, pushes [][]byte, want string) {
	t.Helper()
	rng, one, many := rand.New(rand.NewPCG(1, 1)), newMemoryBlocks(nil), newMemoryBlocks(nil)
	one.writeGroups(t, rng, setOf(t, slices.Concat(pushes...)), 0, 0)
	for _, push := range pushes {
		many.writeGroups(t, rng, setOf(t, push), 0, 0)
	}
	for layout, from := range map[string]rollups.Source{
		"live spans": newQuerier(sets{setOf(t, slices.Concat(pushes...))}, newMemoryBlocks(nil)),
		"one block":  newQuerier(sets(nil), one), "many blocks": newQuerier(sets(nil), many),
	} {
		if got := graphOf(t, from); got != want {
			t.Errorf("%s:\n got %s\nwant %s", layout, got, want)
		}
	}
}

func TestGraphRules(t *testing.T) {
	for _, c := range []struct{ name, spans, want string }{
		{"RPC over HTTP", "a client AT=b.svc rpc.system.name=grpc; a client <1 AT=10.0.0.1; b server <2", "a>b=1"},
		{"RPC without an answer", "a client! AT=b.svc; a client! <1 AT=10.0.0.1; a client! <1 AT=10.0.0.2", "a>b.svc=1!1"},
		{"database over HTTP", "a client DB=elasticsearch AT=search; a internal <1; a client <2 AT=search; a client <3 AT=dns", "a>search=1"},
		{"database over its driver", "a client DB=postgresql db.namespace=orders; a client <1 DB=postgresql AT=pg", "a>orders=1"},
		{"wrapper of a database", "a client AT=pg; a client <1 DB=postgresql AT=pg", "a>pg=1"},
		{"cache within a request", "a client AT=pay; a client <1 DB=redis", "a>pay=1 a>redis=1"},
		{"retries", "a client AT=b; a client! <1 AT=b; a client <1; b server <3 http.response.status_code=503; a client <1; b server <5", "a>b=1"},
		{"retries in vain", "a client! AT=b; a client <1; b server! <2; a client <1; b server! <4", "a>b=1!1"},
		{"attempts as internal spans", "a client AT=b.svc; a internal <1; b server <2", "a>b=1"},
		{"pages of a result", "a client AT=b; a client <1; b server <2; a client <1; b server <4", "a>b=2"},
		{"outer span without a peer", "a client; a client! <1 AT=x; a client <1 AT=x; a client <1 AT=b.svc; b server <4", "a>b=1 a>x=1"},
		{"outer span without a status", "a client; a client! <1 AT=x; a client <2", "a>x=1!1"},
		{"queue over HTTP", "a producer Q=q; a client <1 AT=sqs; b consumer <2 Q=q", "a>q=1 q>b=1"},

		{"all five spans", "a producer Q=q OP=create; a client Q=q OP=send ~1; b client Q=q OP=receive ~1; b consumer Q=q OP=process ~1; b client Q=q OP=settle ~1", "a>q=1 q>b=1"},
		{"all as children", "a producer Q=q OP=create; a client <1 Q=q OP=send; b client <1 Q=q OP=receive; b consumer <1 Q=q OP=process; b client <1 Q=q OP=settle", "a>q=1 q>b=1"},
		{"old names", "a producer messaging.destination=q messaging.operation=publish; b consumer messaging.destination=q messaging.operation=receive;" +
			"b consumer <2 ~1 messaging.destination=q messaging.operation=process; b client messaging.destination=q messaging.operation.name=ack", "a>q=1 q>b=1"},
		{"failures of the later spans", "a producer Q=q OP=create; a client! Q=q OP=send ~1; b client Q=q OP=receive ~1; b consumer! Q=q ~1", "a>q=1!1 q>b=1!1"},
		{"create spans that do not say so", "a producer Q=q; a producer Q=q; a client Q=q N=2 ~1 ~2", "a>q=2"},
		{"create beside send", "a internal; a producer <1 Q=q OP=create; a producer <1 Q=q OP=create; a client <1 Q=q OP=send", "a>q=2"},
		{"batches by their size", "a producer Q=q N=5; b consumer! Q=q N=3 ~1; b consumer Q=q N=2", "a>q=5 q>b=5!3"},
		{"batch from two queues", "a producer Q=q; a producer Q=q; a producer Q=r; b consumer messaging.system=kafka ~1 ~2 ~3", "a>q=2 a>r=1 q>b=2 r>b=1"},
		{"one only receives, one only processes", "a producer Q=q; b client Q=q OP=receive ~1; c consumer Q=q OP=process ~1", "a>q=1 q>b=1 q>c=1"},
		{"batch that is partly processed", "a producer Q=q; a producer Q=q; a producer Q=q; b client Q=q OP=receive N=3 ~1 ~2 ~3; b consumer Q=q ~1 +300; b consumer <2 Q=q", "a>q=3 q>b=3"},
		{"process below receive", "b client messaging.system=kafka OP=receive N=2; b consumer <1 Q=q; b consumer <1 Q=q", "q>b=2"},
		{"process links to receive", "b client Q=q OP=receive; b consumer Q=q ~1", "q>b=1"},
		{"empty poll", "b client Q=q OP=receive N=0; b client <1 AT=broker", ""},
		{"link to the context of the consumer", "a producer Q=q; b server; b consumer <1 Q=q ~2", "a>q=1 q>b=1 user>b=1"},
		{"custom creation context", "a internal; a client Q=q OP=send ~1; b consumer Q=q ~1", "a>q=1 q>b=1"},
		{"RabbitMQ", "a producer Q=x:key; b client Q=x:key:q OP=receive ~1; b consumer Q=x:key:q ~1; c consumer <1 Q=x:key:r", "a>x:key=1 x:key>b=1 x:key>c=1"},
		{"SQS", "a client Q=q messaging.system=aws_sqs rpc.method=SendMessage; b client Q=q messaging.system=aws_sqs rpc.method=ReceiveMessage ~1;" +
			"b client Q=q messaging.system=aws_sqs rpc.method=DeleteMessage", "a>q=1 q>b=1"},
		{"weights through links", "a producer Q=q th:8; b consumer Q=q th:c N=2 ~1; a client th:c; c server th:8 ~3 http.status_code=500", "a>c=4!4 a>q=2 q>b=8 user>c=2!2"},

		{"temporary queues", "a producer Q=r1 messaging.system=jms messaging.destination.temporary=true; a producer Q=r2 messaging.system=jms messaging.temp_destination=True;" +
			"a producer Q=_INBOX.x messaging.system=nats; a producer Q=u/1 messaging.destination.template=u/{id} messaging.destination.anonymous=true",
			"a>jms (temporary)=2 a>nats (temporary)=1 a>u/{id}=1"},
		{"URLs", "a client URL=https://me:p@ss@Pay.example.com:8443/@x?u=b@c; a client http.url=http://pay.example.com; a client URL=http://[2001:db8::1]:80/;" +
			"a client URL=https://me:se/cret@host/; a client URL=/next?to=http://x", "a>2001:db8::1=1 a>pay.example.com=2"},
		{"addresses", "a client network.peer.address=10.0.0.1; a client net.sock.peer.addr=10.0.0.1; a client AT=localhost PORT=81; a client URL=http://localhost:81/x; a client AT=localhost PORT=82",
			"a>10.0.0.1=2 a>localhost:81=2 a>localhost:82=1"},
		{"AWS", "a client rpc.system=aws-api rpc.service=S3; a client <1 URL=https://b.s3.amazonaws.com; a client rpc.system.name=aws-api rpc.method=S3/GetObject; a client rpc.system=grpc rpc.service=Cart", "a>S3=2"},
		{"local databases", "a client DB=postgresql AT=localhost PORT=5432 db.namespace=x; b client DB=postgresql AT=127.0.0.1 db.name=x; a client DB=postgresql AT=::1 db.namespace=y;" +
			"a client DB=mysql AT=localhost:3307 db.namespace=x; a client DB=redis AT=localhost PORT=6379 db.namespace=0; a client DB=redis AT=localhost PORT=6380",
			"a>mysql:3307/x=1 a>postgresql/x=1 a>postgresql/y=1 a>redis:6380=1 a>redis=1 b>postgresql/x=1"},
		{"local sockets", "a client DB=postgresql net.peer.ip=127.0.0.1 db.name=x; a client DB=mysql net.peer.ip=127.0.0.1 db.name=x; a client DB=mysql AT=0:0:0:0:0:0:0:1 db.name=x;" +
			"a client DB=redis network.peer.address=::1 PORT=6380; a client DB=redis network.peer.address=10.0.0.1 PORT=6380; a client DB=redis AT=proxy network.peer.address=127.0.0.1;" +
			"a client network.peer.address=0:0:0:0:0:0:0:1 PORT=81", "a>[0:0:0:0:0:0:0:1]:81=1 a>mysql/x=2 a>postgresql/x=1 a>proxy=1 a>redis:6380=1 a>redis=1"},
		{"a parent that never arrives", "a client +1 AT=b-x1.run.app; x internal <1 LOST; b server! <2 +1 *90", "a>b=1!1"},
		{"a chain of them", "a client +1 AT=gw; x internal <1 LOST; b server <2 +1 *90; b client <3 +1 *80 AT=gw; c server <2 +1 *70", "a>b=1 b>c=1"},
		{"a gateway that sends only its server span", "kong server +1 @kong-internal; x internal <1 LOST; b server <2 +1 *90", "kong>b=1 user>kong=1"},
		{"orphans of other calls", "a client +1 AT=gw URL=http://gw/b/1; a client <1 +1 DB=redis; x internal <1 LOST; b server <3 +2 *90; c server <3 +1 *90 url.path=/c/1",
			"a>gw=1 a>redis=1"},
		{"a callee without pods", "gw server HTTP=503 @envoy TO=outbound|80||b.shop.svc FLAGS=UH; gw server HTTP=503 @envoy TO=inbound|80|| FLAGS=UF", "gw>b.shop.svc=1!1 user>gw=2!2"},
		{"a callee without spans", "gw server HTTP=200 @envoy TO=b FLAGS=-; gw server HTTP=500 @envoy TO=b FLAGS=-", "gw>b=2!1 user>gw=2!1"},
		{"its refusals, and clients that leave", "gw server HTTP=404 @envoy TO=b FLAGS=-; gw server HTTP=0 @envoy TO=b FLAGS=DC; gw server HTTP=429 @envoy TO=b FLAGS=RL",
			"gw>b=2 user>gw=3"},
		{"a proxy's own application", "a server HTTP=500 @envoy TO=local_app; a server HTTP=500 @envoy TO=localization", "a>localization=1!1 user>a=2!2"},
		{"a callee that has answered", "gw server HTTP=503 @envoy TO=b FLAGS=-; b server <1 HTTP=503; gw server HTTP=503 @envoy TO=b FLAGS=UF; gw client <3 HTTP=503 @envoy TO=b",
			"gw>b=1!1 gw>b=1!1 user>gw=2!2"},
		{"a proxy's own replies", "gw server HTTP=500 @envoy TO=b FLAGS=RLSE; gw server HTTP=403 @envoy TO=b FLAGS=-; gw client HTTP=503 @envoy TO=b FLAGS=UAEX;" +
			"gw client HTTP=404 @envoy URL=http://shop.example FLAGS=NR", "user>gw=2!1"},
		{"the callees of proxies", "gw client HTTP=503 @envoy TO=outbound|80|v1|b.shop.svc URL=http://shop.example FLAGS=UO; a client @envoy TO=outbound|80||b.shop.svc URL=http://b:80;" +
			"a client @envoy TO=PassthroughCluster URL=http://pay.example", "a>b=1 a>pay.example=1 gw>b.shop.svc=1!1"},
		{"data sources", "a client DB=postgresql SOURCE=jdbc:postgresql://me:pw@db1:5432/x; a client DB=mysql SOURCE=mysql://localhost/x; a client DB=elasticsearch URL=http://es:9200/x;" +
			"a client DB=postgresql db.name=x SOURCE=postgresql://db1/x", "a>db1=1 a>es=1 a>mysql=1 a>x=1"},
		{"namespaces", "eu/a internal; us/a internal <1; us/a internal <2; eu/a consumer Q=q; us/a client Q=q OP=receive ~4", "eu/a>us/a=1 q>eu/a=1 q>us/a=1"},
	} {
		t.Run(c.name, func(t *testing.T) { checkGraph(t, graphSpans(t, c.spans), c.want) })
	}
}

// TestGraphOracle is TestRollupsOracle for many more combinations of spans, in fewer layouts.
func TestGraphOracle(t *testing.T) {
	seed := testseed.New(t)
	for round := range minutesRounds(t) * 2 {
		rng := rand.New(rand.NewPCG(seed, uint64(round)))
		spans := rollupstest.RandomSpans(rng, minutesBegin, 40)
		all, err := trace.AssembleAll(spans...)
		if err != nil {
			t.Fatal(err)
		}
		cut, blocks := rng.IntN(len(spans)), newMemoryBlocks(nil)
		blocks.writeGroups(t, rng, setOf(t, slices.Concat(spans[:cut+1]...)), 0, 0)
		req := &rollups.Request{Subject: rollups.Edges, To: 1 << 25, Step: 1, By: rollups.ByAll | rollups.ByNamespace, Durations: true, Weighted: true, HTTPErrors: true}
		got, err := newQuerier(sets{setOf(t, slices.Concat(spans[cut:]...))}, blocks).Rollups(t.Context(), tenant.Single, req)
		if err != nil {
			t.Fatal(err)
		}
		if how := (&fleet{t: t}).differs(t.Context(), req, got, all); how != "" {
			t.Fatalf("round %d: %s", round, how)
		}
	}
}

// TestGraphOfInstrumentations reads what integration/instrumented/record.sh has recorded: three
// orders, which are then shipped in one batch.
func TestGraphOfInstrumentations(t *testing.T) {
	stock, err := os.ReadFile("testdata/instrumented/stock.pb")
	if err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile("testdata/instrumented/shop.json")
	if err != nil {
		t.Fatal(err)
	}
	shop, err := (&ptrace.JSONUnmarshaler{}).UnmarshalTraces(text)
	if err != nil {
		t.Fatal(err)
	}
	checkGraph(t, [][]byte{stock, marshal(t, shop)}, strings.Join([]string{
		"orders>stock=3", // each has a receive, a process and a settle span, and there is an empty poll
		"rabbitmq (temporary)>shop=3",
		"reservations>stock=3", // Kafka: each has a receive and a process span, and both are CONSUMER spans
		"shipments>shop=3",
		"shop>localhost:25105=3",
		"shop>orders=3",
		"shop>postgresql:25100/orders=3", // the pool has a span for each connection that it lends
		"shop>rabbitmq (temporary)=3",
		"shop>redis:25101=3",
		"shop>stock=3",
		"stock>postgresql:25100/stock=3", // and so has this pool; connecting and preparing are inner spans
		"stock>redis:25101=3",            // three commands, and the dial
		"stock>reservations=3",
		"stock>shipments=3", // three create spans and one send span
		"stock>shop=3",      // the CLIENT spans of httptrace are inner spans
		"user>shop=4",
		"user>stock=1",
	}, " "))
}

// A service whose queues all have different names keeps its total and its busy queue, and the peers of
// other services stay as they are.
func TestGraphOfManyPeers(t *testing.T) {
	const blocks, queues = 3, 5 * rollups.MaxPeers
	rng, stored := rand.New(rand.NewPCG(1, 1)), newMemoryBlocks(nil)
	for b := range blocks {
		td := ptrace.NewTraces()
		rs := td.ResourceSpans().AppendEmpty()
		rs.Resource().Attributes().PutStr("service.name", "noisy")
		spans := rs.ScopeSpans().AppendEmpty().Spans()
		for i := range queues + 10 {
			s := spans.AppendEmpty()
			s.SetTraceID(pcommon.TraceID{byte(b), byte(i), byte(i >> 8), 1})
			s.SetSpanID(pcommon.SpanID{1})
			s.SetKind(ptrace.SpanKindProducer)
			s.SetStartTimestamp(pcommon.Timestamp(base))
			if s.Attributes().PutStr("messaging.destination.name", "busy"); i < queues {
				s.Attributes().PutStr("messaging.destination.name", fmt.Sprint("reply-", b, "-", i))
			}
		}
		stored.writeGroups(t, rng, setOf(t, marshal(t, td)), 0, 0)
	}
	edges := strings.Fields(graphOf(t, newQuerier(sets{setOf(t, graphSpans(t, "quiet producer Q=rare")[0])}, stored)))
	other := fmt.Sprintf("noisy>%s=%d", rollups.OtherPeers, blocks*queues-(rollups.KeptPeers-1))
	if len(edges) != rollups.KeptPeers+2 || !slices.Contains(edges, "noisy>busy=30") || !slices.Contains(edges, "quiet>rare=1") || !slices.Contains(edges, other) {
		t.Errorf("%d edges: %.300s", len(edges), strings.Join(edges, " "))
	}
}

// TestConditionsOfPeers wants the condition of each edge to match as many spans as the edge has calls.
func TestConditionsOfPeers(t *testing.T) {
	spans := graphSpans(t, strings.Join([]string{
		"h client +1 AT=i-x1.run.app", "x internal <1 LOST", "i server <2 +1 *90",
		"a client DB=postgresql AT=localhost PORT=5432 db.name=x", "a client DB=postgresql AT=127.0.0.1 db.name=x", "a client DB=postgresql AT=localhost db.name=y",
		"a client DB=postgresql AT=localhost:5433 db.name=x", "a client DB=redis AT=::1 PORT=6380 db.name=1", "a client DB=redis AT=localhost", "a client DB=Redis",
		"a client DB=mysql net.peer.ip=127.0.0.1 db.name=x", "a client DB=mysql AT=0:0:0:0:0:0:0:1 db.name=x", "a client DB=mysql net.peer.ip=10.0.0.2 db.name=x",
		"a client DB=postgres AT=localhost", "a client DB=postgres AT=postgres",
		"a client DB=redis network.peer.address=::1 PORT=6380", "a client network.peer.address=0:0:0:0:0:0:0:1 PORT=81",
		"a client URL=https://me:pw@Pay.example.com:8443/x", "a client http.url=https://other.example.com/pay.example.com",
		"a client URL=http://localhost:81/x", "a client AT=localhost PORT=81", "a client AT=localhost", "a client network.peer.address=10.0.0.1",
		"a client rpc.system=aws-api rpc.service=S3 URL=https://pay.example.com", "a client rpc.system.name=aws-api rpc.method=S3/GetObject",
		"a producer messaging.system=rabbitmq Q=amq.gen-1", "a producer messaging.system=rabbitmq Q=r1 messaging.destination.temporary=true",
		"a producer Q=u/1 messaging.destination.template=u/{id}", "a producer Q=<default> messaging.rabbitmq.destination.routing_key=q",
		"g client @envoy TO=outbound|80||b.shop.svc URL=http://shop.example", "g server HTTP=503 @envoy TO=outbound|80||b.shop.svc FLAGS=UH",
		"g client HTTP=503 @envoy TO=outbound|80||b.shop.svc FLAGS=UAEX", "g client @envoy TO=outbound|80||b.shop.svc URL=http://b:80",
		"g client @envoy TO=PassthroughCluster URL=http://shop.example", "g server HTTP=200 @envoy TO=outbound|80||b.shop.svc FLAGS=-",
		"g server HTTP=404 @envoy TO=outbound|80||b.shop.svc FLAGS=-", "g server HTTP=403 @envoy TO=outbound|80||b.shop.svc FLAGS=-",
		"g server HTTP=0 @envoy TO=outbound|80||b.shop.svc FLAGS=DC", "g server HTTP=429 @envoy TO=outbound|80||b.shop.svc FLAGS=RL",
		"g client DB=mysql SOURCE=mysql://me:pw@db1/x", "g client DB=mysql SOURCE=mysql://localhost/x", "g client DB=mysql URL=http://db2:80/x",
		"a client Q=q OP=send", "a client Q=q OP=receive", "a client Q=q OP=settle", "a client Q=q messaging.system=aws_sqs rpc.method=ReceiveMessage",
	}, ";"))
	q := newQuerier(sets{setOf(t, slices.Concat(spans...))}, newMemoryBlocks(nil))
	edges, err := q.Rollups(t.Context(), tenant.Single, allMinutes(rollups.Edges))
	if err != nil || len(edges.Series) != 29 {
		t.Fatal(edges, err)
	}
	for _, s := range edges.Series {
		condition, err := spanfilter.EdgeFilter{Client: s.Client.Name, Server: s.Server.Name}.Condition()
		if err != nil {
			t.Fatal(err)
		}
		query, err := traceql.Parse("{ " + condition + " } | count_over_time()")
		if err != nil {
			t.Fatal(err)
		}
		answer, err := q.QueryMetrics(t.Context(), tenant.Single, &traceql.MetricsRequest{Query: query, Start: base, End: base + 100e9, Instant: true, MaxSeries: 1})
		if err != nil {
			t.Fatal(err)
		}
		found := answer.Series
		if len(found) != 1 || found[0].Points[0].Value != s.Total().Calls {
			t.Errorf("%v has %v calls, and its condition matches %+v", s.Key, s.Total().Calls, found)
		}
	}
}
