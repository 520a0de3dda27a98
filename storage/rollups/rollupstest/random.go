package rollupstest

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/rollups"
)

func pick[T any](rng *rand.Rand, list ...T) T { return list[rng.IntN(len(list))] }

// RandomSpans returns the spans of some traces, each as OTLP by itself, most within minutes after a time.
// They call, queue and link to each other in every way, miss their parents and share their IDs. Some
// prepare calls, and some calls cross environments.
func RandomSpans(rng *rand.Rand, at time.Time, traces int) (out [][]byte) {
	var all []ptrace.Traces
	var spans []ptrace.Span
	environments := newEnvironments(rng)
	for range traces {
		id, n := pcommon.TraceID{0: byte(rng.IntN(256)), 1: byte(rng.IntN(256)), 14: byte(len(all) >> 8), 15: byte(len(all)) | 1}, 1+rng.IntN(9)
		start := at.Add(time.Duration(rng.IntN(240)) * time.Second)
		if rng.IntN(25) == 0 {
			start = pick(rng, time.Unix(0, 0), at.Add(-30*24*time.Hour)) // clocks that are far off
		}
		st := pick(rng, anyStyle, anyStyle, nestedClients, nestedClients, messages, siblings, mappers, missingHops)
		environment := environments.ofTrace()
		for i := range n {
			td := ptrace.NewTraces()
			s := randomSpan(rng, td, start.Add(pick(rng, 0, 0, 0, time.Millisecond, 20*time.Second, 2*time.Minute, 59*time.Minute, 3*time.Hour)))
			st.apply(rng, td, s)
			environments.put(td.ResourceSpans().At(0).Resource().Attributes(), environment)
			if rng.IntN(6) == 0 {
				prepareCall(rng, td.ResourceSpans().At(0).ScopeSpans().At(0).Scope(), s)
			}
			if st == missingHops {
				overlap(rng, s, start)
			}
			giveFacts(rng, s)
			giveMeaning(rng, td.ResourceSpans().At(0).ScopeSpans().At(0).Scope(), s, st)
			s.SetTraceID(id)
			s.SetSpanID(pcommon.SpanID{7: byte(1 + pick(rng, i, i, i, i, i, i, i, rng.IntN(n)))})
			switch {
			case st == missingHops && s.Kind() == server && rng.IntN(4) > 0:
				s.SetParentSpanID(pcommon.SpanID{7: 98})
			case i > 0 && rng.IntN(8) > 0:
				s.SetParentSpanID(pcommon.SpanID{7: byte(1 + rng.IntN(i))})
			case rng.IntN(4) == 0:
				s.SetParentSpanID(pcommon.SpanID{7: byte(1 + rng.IntN(2*n))})
			}
			all, spans = append(all, td), append(spans, s)
		}
	}
	keepApart(spans)
	for i, s := range spans {
		for range pick(rng, 0, 0, 0, 0, 1, 3) {
			to, l := pick(rng, spans[rng.IntN(len(spans))], spans[max(0, i-1-rng.IntN(3))], spans[rng.IntN(min(len(spans), 4))]), s.Links().AppendEmpty()
			l.SetTraceID(to.TraceID())
			l.SetSpanID(pick(rng, to.SpanID(), to.SpanID(), to.SpanID(), pcommon.SpanID{7: 99}))
		}
		b, err := (&ptrace.ProtoMarshaler{}).MarshalTraces(all[i])
		if err != nil {
			panic(err)
		}
		out = append(out, bytes.ReplaceAll(b, []byte(secondPeerService), []byte("peer.service")))
	}
	return out
}

// secondPeerService becomes peer.service, which pdata does not let a span have twice. It is as long.
const secondPeerService = "peer.second_"

var randomAttributes = []struct {
	key    string
	values []any
}{
	{"peer.service", []any{"b", "billing", "", int64(3)}}, {secondPeerService, []any{"ledger"}},
	{"db.name", []any{"orders"}}, {"db.namespace", []any{"0"}},
	{"db.system", []any{"postgresql", "Redis"}}, {"messaging.system", []any{"kafka", "aws_sqs"}}, {"rpc.system", []any{"grpc", "aws-api"}},
	{"messaging.destination.name", []any{"jobs", "mails"}}, {"server.address", []any{"example.com", "localhost", "::1"}},
	{"server.port", []any{int64(5432), "8080"}}, {"network.peer.address", []any{"10.0.0.1", "127.0.0.1"}},
	{"url.full", []any{"https://me:secret@Example.com:8443/a@b", "http://localhost:81", "/path"}},
	{"db.connection_string", []any{"jdbc:postgresql://me:secret@db.example:5432/orders", "redis://localhost"}},
	{"rpc.service", []any{"S3"}}, {"rpc.method", []any{"ReceiveMessage", "SendMessage", "DeleteMessage"}},
	{"http.response.status_code", []any{int64(200), int64(503), "500", "soon"}}, {"http.status_code", []any{int64(404), 502.0}},
	{"http.route", []any{"/users/:id", "/", int64(1)}}, {"SampleRate", []any{int64(10), "4", 0.25, 2.5, int64(0), "often"}},
	{"code", []any{int64(200), "200", true, 1.5, []any{"x", int64(7)}}},
}

// environments is how the resources of some traces name their environments.
type environments struct {
	rng   *rand.Rand
	names []string // nil: each service has one, as in most blocks
	many  bool     // most spans have their own, so that blocks fold them
}

func newEnvironments(rng *rand.Rand) environments {
	names := []string{"production", "production", "staging", "", "<other>"}
	return pick(rng, environments{rng, names, false}, environments{rng, names, false}, environments{rng, names, true}, environments{rng, nil, false})
}

func (e environments) ofTrace() string {
	if e.names == nil {
		return ""
	}
	return pick(e.rng, e.names...)
}

func (e environments) put(resource pcommon.Map, ofTrace string) {
	name := ofTrace
	switch {
	case e.names == nil:
		name = map[string]string{"a": "production", "b": "staging"}[text(resource, "service.name")]
	case e.many && e.rng.IntN(8) > 0:
		name = fmt.Sprint("preview-", e.rng.IntN(200))
	case e.rng.IntN(5) == 0:
		name = e.ofTrace()
	}
	if name != "" {
		resource.PutStr(pick(e.rng, "deployment.environment.name", "deployment.environment"), name)
	}
}

// prepareCall gives a span a name that has a stage, always or with some attributes, scopes and kinds.
func prepareCall(rng *rand.Rand, scope pcommon.InstrumentationScope, s ptrace.Span) {
	s.SetName(pick(rng, "pg-pool.connect", "pg.connect", "dns.lookup", "tls.connect", "connect", "connect"))
	s.SetKind(pick(rng, client, client, ptrace.SpanKindInternal, s.Kind()))
	scope.SetName(pick(rng, "", "opentelemetry.instrumentation.sqlalchemy"))
}

// overlap lets the spans of a trace often enclose each other.
func overlap(rng *rand.Rand, s ptrace.Span, start time.Time) {
	start = start.Add(time.Duration(rng.IntN(20)) * time.Millisecond)
	s.SetStartTimestamp(pcommon.NewTimestampFromTime(start))
	s.SetEndTimestamp(pcommon.NewTimestampFromTime(start.Add(time.Duration(rng.Int64N(1e8)))))
}

// giveFacts makes some spans probes, waits or those of a proxy. Their names show only a part of that.
func giveFacts(rng *rand.Rand, s ptrace.Span) {
	s.SetFlags(pick[uint32](rng, 0, 0x101, 0x301))
	switch a := s.Attributes(); rng.IntN(16) {
	case 0:
		s.SetName(pick(rng, "GET /healthz", "BRPOP", "grpc.health.v1.Health/Check"))
	case 1:
		a.PutStr("user_agent.original", "kube-probe/1.30")
	case 2:
		s.SetName("GET")
		a.PutStr(pick(rng, "url.path", "http.route"), "/healthz")
	case 3, 4:
		a.PutStr("component", "proxy")
		a.PutStr("response_flags", pick(rng, "-", "-", "UH", "UT", "NR", "RL"))
		a.PutStr("upstream_cluster", pick(rng, "", "b", "outbound|80|v1|example.com.svc", "inbound|80||", "PassthroughCluster"))
		fallthrough
	case 5:
		a.PutStr("istio.canonical_revision", pick(rng, "v1", "v2", "latest"))
	}
}

// meanings are attributes on which outcomes depend, or that make a span stand for another kind or for a part of a call.
var meanings = []map[string]any{
	{"http.request.method": "GET"},
	{"http.request.method": "GET", "http.route": "/items/{id}"},
	{"http.response.status_code": 404},
	{"http.response.status_code": 499},
	{"http.response.status_code": 502},
	{"http.response.status_code": 504},
	{"http.response.status_code": 101},
	{"rpc.system": "grpc", "rpc.grpc.status_code": 1},
	{"rpc.system": "grpc", "server.address": "127.0.0.1"},
	{"user_agent.original": "grpc-go/1.70"},
	{"messaging.operation.type": "process", "messaging.destination.name": "jobs"},
	{"openinference.span.kind": "LLM"},
	{"db.system": "postgresql"},
	{"gen_ai.system": "Anthropic"},
	{"jdbc.datasource.name": "orders", "jdbc.datasource.driver": "org.postgresql.Driver"},
}

func giveMeaning(rng *rand.Rand, scope pcommon.InstrumentationScope, s ptrace.Span, st style) {
	meaning := pick(rng, meanings...)
	if st == mappers {
		meaning = map[string]any{"db.system": pick(rng, "postgresql", "postgres"), "db.statement": pick(rng, "SELECT 1", "SELECT 1", "SELECT 2", "")}
		scope.SetName(pick(rng, "mapper", "driver"))
	} else if st == siblings {
		meaning = pick(rng, meanings[len(meanings)-3:]...)
		s.SetName("query")
		scope.SetName(pick(rng, "mapper", "driver"))
	} else if rng.IntN(3) > 0 {
		return
	}
	for _, key := range slices.Sorted(maps.Keys(meaning)) {
		_ = s.Attributes().PutEmpty(key).FromRaw(meaning[key]) // of types that it knows
	}
}

// A style makes the spans of a trace alike, so that the rules for several spans apply often.
type style int

const (
	anyStyle style = iota
	nestedClients
	messages
	siblings    // calls to databases and models
	mappers     // calls to databases within each other
	missingHops // servers whose parents never arrive
)

func (st style) apply(rng *rand.Rand, td ptrace.Traces, s ptrace.Span) {
	if st == anyStyle || rng.IntN(8) == 0 {
		return
	}
	resource, a := td.ResourceSpans().At(0).Resource().Attributes(), s.Attributes()
	if st != messages {
		if s.SetKind(pick(rng, client, client, client, ptrace.SpanKindInternal, server, server)); rng.IntN(2) == 0 {
			a.Clear()
		}
		if s.Kind() == server || st == missingHops {
			return
		}
	}
	resource.Remove("service.namespace")
	resource.PutStr("service.name", "a")
	resource.PutStr("service.version", "1")
	if st != messages {
		return
	}
	s.SetKind(pick(rng, client, client, producer, consumer))
	a.PutStr(pick(rng, "messaging.destination.name", "messaging.destination.name", "messaging.destination", "messaging.system"), pick(rng, "jobs", "mails", "amq.gen-1"))
	a.PutStr(pick(rng, "messaging.operation.type", "messaging.operation", "messaging.operation.name"), pick(rng, "create", "send", "publish", "receive", "poll", "process", "ack", "peek"))
	switch rng.IntN(12) {
	case 0, 1, 2:
		a.PutInt("messaging.batch.message_count", int64(rng.IntN(4)))
	case 3:
		a.PutStr("messaging.destination.template", "jobs/{id}")
	case 4:
		a.PutBool("messaging.destination.temporary", rng.IntN(3) > 0)
	}
}

func randomSpan(rng *rand.Rand, td ptrace.Traces, start time.Time) ptrace.Span {
	rs := td.ResourceSpans().AppendEmpty()
	if rng.IntN(20) > 0 {
		service := pick(rng, "a", "b", "c")
		rs.Resource().Attributes().PutStr("service.name", service)
		rs.Resource().Attributes().PutStr("service.version", map[string]string{"a": "1", "b": "2", "c": pick(rng, "1", "3")}[service])
	}
	if rng.IntN(4) == 0 {
		rs.Resource().Attributes().PutStr("service.namespace", pick(rng, "shop", "bank"))
	}
	if rng.IntN(3) > 0 {
		rs.Resource().Attributes().PutStr("k8s.namespace.name", pick(rng, "n1", "n2"))
		rs.Resource().Attributes().PutStr("pod", pick(rng, "p1", "p2"))
	}
	if rng.IntN(8) == 0 {
		rs.Resource().Attributes().PutDouble("SampleRate", pick(rng, 0.5, 3))
	}
	s := rs.ScopeSpans().AppendEmpty().Spans().AppendEmpty()
	s.SetName(pick(rng, "get", "put", "", "get", "put", "GET /users/alice", "GET /users/7", "send jobs", "job 17", "job 18"))
	s.TraceState().FromRaw(pick(rng, "", "", "", "ot=th:c", "ot=th:4", "ot=th:0", "a=b"))
	s.SetKind(ptrace.SpanKind(rng.IntN(6)))
	if s.Status().SetCode(ptrace.StatusCode(rng.IntN(3))); rng.IntN(200) == 0 {
		s.Status().SetCode(7)
	}
	s.SetStartTimestamp(pcommon.NewTimestampFromTime(start))
	s.SetEndTimestamp(pcommon.NewTimestampFromTime(start.Add(time.Duration(rng.Int64N(1 << rng.IntN(36))))))
	if rng.IntN(30) == 0 {
		s.SetEndTimestamp(pick[pcommon.Timestamp](rng, 0, 0, 1<<63-1)) // never ended, or much too late
	}
	if rng.IntN(8) == 0 {
		s.Attributes().PutStr("service.peer.name", pick(rng, "mysql", "b", ""))
	}
	for _, a := range randomAttributes {
		if rng.IntN(6) == 0 {
			_ = s.Attributes().PutEmpty(a.key).FromRaw(pick(rng, a.values...)) // of types that it knows
		}
	}
	return s
}

// RandomRequest returns one for RandomSpans.
func RandomRequest(rng *rand.Rand, at time.Time) *rollups.Request {
	r := &rollups.Request{Subject: pick(rng, rollups.Operations, rollups.Edges), Step: pick[uint32](rng, 1, 1, 2, 5, 600), Durations: rng.IntN(3) > 0,
		By: pick(rng, rollups.ByAll, rollups.ByAll, rollups.ByService|rollups.ByServer, rollups.Fields(rng.IntN(128)))}
	if rng.IntN(2) == 0 {
		r.Percentiles, r.Weighted, r.HTTPErrors = rng.IntN(2) == 0, rng.IntN(2) == 0, rng.IntN(2) == 0
		if r.Subject == rollups.Operations {
			r.By |= pick(rng, 0, rollups.ByOperation, rollups.ByNamespace, rollups.ByOperation|rollups.ByNamespace)
		} else {
			r.By |= pick(rng, 0, rollups.ByNamespace)
		}
	}
	if rng.IntN(2) == 0 {
		r.By |= pick(rng, 0, rollups.ByEnvironment) | pick(rng, 0, rollups.ByStage, rollups.ByStage|rollups.ByServer) | pick(rng, 0, 0, rollups.ByNoParent)
	}
	if rng.IntN(3) == 0 {
		r.By |= rollups.ByFacts
	}
	r.ExactFacts = rng.IntN(2) == 0
	if rng.IntN(4) == 0 {
		r.Environment = new(pick(rng, "production", "staging", "", fmt.Sprint("preview-", rng.IntN(200))))
	}
	r.From = rollups.Of(at.Add(pick(rng, -time.Hour, 0, time.Minute, 3*time.Minute, time.Hour)))
	if r.Step == 600 && rng.IntN(2) == 0 {
		r.From -= r.From % 60
	}
	r.To = r.From + rollups.Minute(r.Step*pick[uint32](rng, 1, 2, 300))
	if rng.IntN(5) == 0 {
		r.From, r.To = 0, rollups.Minute(r.Step*(1<<25/r.Step))
	}
	if rng.IntN(4) == 0 {
		r.Services = pick(rng, []string{"a"}, []string{"b", "jobs"})
	}
	if r.Subject == rollups.Operations && rng.IntN(3) == 0 {
		r.Attributes = []storage.Field{{Of: storage.OfSpan, Key: "code"}, {Of: storage.OfResource, Key: pick(rng, "pod", "k8s.namespace.name")}, {Of: storage.OfResource, Key: "service.version"}}[rng.IntN(3):]
	}
	return r
}
