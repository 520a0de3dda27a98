package derived

import (
	"context"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
)

// factExamples has one span a line: its kind and name, and then its other fields, separated by " | ". A span has a
// parent ID unless it is marked as a root.
var factExamples = map[Facts]string{
	0: `Server GET /orders/{id}/status
		Server GET /patients/7/health
		Server GET /health/records
		Server GET /cars/{id}/health-check
		Server GET /status | user_agent.original=curl/8
		Server GET /live
		Server GET /api/metrics
		Server GET /v/ready
		Server POST /ping
		Server /ping | http.method=POST
		Server GET | http.route=/:page | url.path=/health
		Server GET | url.path=/search?q=/healthz
		Client GET | url.full=http://health/
		Server POST /api/v1/write | user_agent.original=Prometheus/3.1
		Server otlp.Traces/Export | user_agent.original=Alloy/v1.5
		Server clinic.Health/Check
		Consumer /health
		Server GET /a | root | flags=257
		Server GET /a | flags=769
		Server GET /a | flags=257 | resource.telemetry.sdk.language=php
		Server request | flags=769 | fastify.root=@fastify/otel
		Internal request | flags=257 | scope=@fastify/otel | http.route=/healthz
		Server GET /a | response_flags=UF | istio.namespace=shop | resource.service.name=web.shop
		Client xreadgroup | db.statement=xreadgroup GROUP g c COUNT 5 STREAMS block >
		Client redis | db.statement=GET brpop
		Server BRPOP
		Client chat.Rooms/ReceiveMessage | rpc.service=chat.Rooms | rpc.method=ReceiveMessage
		Client poll status
		Consumer orders receive | messaging.operation=receive | scope=opentelemetry.instrumentation.pika
		Consumer orders receive | messaging.operation=receive | messaging.kafka.message.offset=7
		Consumer orders receive | messaging.system=rabbitmq | spring.rabbit.listener.id=a
		Consumer orders receive | messaging.system=kafka | messaging.operation.type=process | messaging.operation.name=receive
		Consumer process orders | messaging.batch.message_count=0
		Internal graphql.validate | graphql.operation.type=query
		Internal graphql.execute_query_lazy | graphql.operation.type=query
		Internal query users
		Client query Cart | graphql.operation.type=query | url.full=https://shop/graphql
		Internal graphql.resolve | graphql.field.path=items.0.price
		Internal step | resource.k8s.cronjob.name=nightly
		Internal tcp.connect
		Server handler | faas.coldstart=false`,
	HealthPath: `Server GET /healthz
		Server get /Health/
		Server HEAD /api/v1/health
		Server GET /shop/actuator/health/readiness
		Server GET /actuator/health/**
		Server GET /q/health/live
		Server /-/ready
		Server GET /app-health/web/readyz
		Server GET /metrics
		Server GET | http.target=/health?full=1
		Server GET /* | http.route=/* | url.path=/ping
		Client GET | url.full=http://cart:8080/readyz
		Unspecified GET /healthz`,
	ProberAgent: `Server GET / | user_agent.original=ELB-HealthChecker/2.0
		Server GET /status | http.user_agent=kube-probe/1.33
		Server HEAD | user_agent.original=Mozilla/5.0+(compatible; UptimeRobot/2.0)
		Server stats | http.request.method=GET | user_agent.original=Prometheus/3.1`,
	HealthRPC: `Server grpc.health.v1.Health/Check
		Client grpc.grpc.health.v1.Health/Watch
		Server POST /grpc.health.v1.Health/Check
		Server Check | rpc.service=grpc.health.v1.Health`,
	LocalParent: `Server GET /a | flags=257
		Consumer process orders | flags=256
		Server Item/price | gql.resolver.path=items[0].price`,
	RemoteParent:            `Consumer process mail | flags=769`,
	Framework | LocalParent: `Server request | flags=257 | fastify.root=@fastify/otel`,
	Framework:               `Server GET /items/[id] | scope=next.js`,
	Proxy: `Server ingress | component=proxy | response_flags=DC
		Server ingress | component=proxy | response_flags=UT,UC | istio.namespace=shop | resource.service.name=web.workshop
		Client egress | resource.telemetry.sdk.name=envoy`,
	Proxy | MeshName: `Server ingress | component=proxy | istio.namespace=shop | resource.service.name=web.shop | istio.canonical_revision=v2
		Server web.shop.svc.cluster.local:80/* | resource.service.name=web.shop | istio.canonical_revision=latest`,
	Proxy | LocalReply:               `Server ingress | component=proxy | response_flags=URX,UF`,
	Proxy | ProberAgent | HealthPath: `Server ingress | component=proxy | user_agent=Envoy/HC | http.url=http://10.0.0.1:80/ready`,
	Proxy | HealthRPC:                `Server ingress | component=proxy | http.method=POST | grpc.path=/grpc.health.v1.Health/Check`,
	Proxy | 1<<20:                    `Server /a | resource.service.name=linkerd-proxy`,
	Proxy | 3<<20:                    `Client ReverseProxy | scope=github.com/traefik/traefik`,
	Proxy | 6<<20:                    `Server handler | resource.webengine.name=Caddy`,
	Blocking: `Client brpop
		Client redis-BRPOP
		Client next job | db.operation.name=bzpopmin
		Client redis.command | db.statement=BLMOVE a b LEFT LEFT 0
		Client xreadgroup | db.query.text=xreadgroup GROUP g c BLOCK 1000 STREAMS s >
		Client XREADGROUP | db.statement=XREADGROUP ? ? ? ?
		Client Sqs.ReceiveMessage
		Client POST | user_agent.original=aws-sdk-js/3.1 lang/js api/sqs#3.1
		Client GET | url.full=https://k8s/api/v1/pods?resourceVersion=7&watch=true
		Server temporal.api.workflowservice.v1.WorkflowService/PollActivityTaskQueue`,
	Blocking | Receive | NoMessage: `Consumer a | rpc.service=SQS | rpc.method=ReceiveMessage | messaging.operation.type=receive | messaging.batch.message_count=0`,
	Receive: `Consumer orders | messaging.operation=receive | messaging.batch.message_count=1 | messaging.kafka.offset=7
		Client poll orders | messaging.system=kafka
		Consumer recv`,
	Settle: `Client ack orders | messaging.operation.type=settle`,
	GraphQLOperation: `Internal query Cart | graphql.operation.type=query
		Internal graphql.execute_query
		Server GraphQL Query: Cart
		Server Cart | gql.request.query={cart}`,
	GraphQLPath:     `Server POST | url.path=/graphql`,
	GraphQLResolver: `Internal graphql.resolve cart | graphql.field.path=cart.line2`,
	Scheduled: `Internal Report.run | root | scope=io.opentelemetry.spring-scheduling-3.1
		Internal main | root | resource.k8s.cronjob.name=nightly`,
	ColdStart: `Server handler | faas.coldstart=true`,
	Staged: `Internal tcp.connect | root
		Client connect | root | db.system=redis`,
}

func (s *spans) addLine(t testing.TB, line string) {
	fields := strings.Split(strings.TrimSpace(line), " | ")
	kind, name, _ := strings.Cut(fields[0], " ")
	span := s.add(t, name, nil, nil)
	for span.Kind().String() != kind {
		span.SetKind(span.Kind() + 1)
	}
	span.SetParentSpanID([8]byte{2})
	rs := s.td.ResourceSpans().At(s.td.ResourceSpans().Len() - 1)
	for _, field := range fields[1:] {
		key, text, _ := strings.Cut(field, "=")
		number, err := strconv.Atoi(text)
		switch {
		case key == "root":
			span.SetParentSpanID([8]byte{})
		case key == "flags":
			span.SetFlags(uint32(number))
		case key == "scope":
			rs.ScopeSpans().At(0).Scope().SetName(text)
		case strings.HasPrefix(key, "resource."):
			rs.Resource().Attributes().PutStr(strings.TrimPrefix(key, "resource."), text)
		case text == "true" || text == "false":
			span.Attributes().PutBool(key, text == "true")
		case err == nil:
			span.Attributes().PutInt(key, int64(number))
		default:
			span.Attributes().PutStr(key, text)
		}
	}
}

func spansOfLines(t testing.TB, lines ...string) *spans {
	all := newSpans()
	for _, line := range lines {
		all.addLine(t, line)
	}
	return all
}

// facts returns the facts of the spans, and checks that a batch gives the same facts and revisions.
func (s *spans) facts(t *testing.T, rules *Rules) []Facts {
	t.Helper()
	b, places := s.batch(t)
	byRow, err := ReadFacts(NewContext(t.Context(), rules), b)
	if err != nil {
		t.Fatal(err)
	}
	revisions, err := Revisions(t.Context(), b)
	if err != nil {
		t.Fatal(err)
	}
	byKind := map[ptrace.SpanKind][]Facts{}
	for kind := range ptrace.SpanKind(8) {
		byKind[kind-1], err = ReadFactsOfKind(NewContext(t.Context(), rules), plainBatch{b}, int32(kind-1))
		if err != nil {
			t.Fatal(err)
		}
	}
	outcomes, err := ReadOutcomes(t.Context(), plainBatch{b})
	if err != nil {
		t.Fatal(err)
	}
	refused := outcomes.Having(Refused, len(places))
	all := make([]Facts, len(places))
	for row, place := range places {
		rs := s.td.ResourceSpans().At(place)
		scope := rs.ScopeSpans().At(0)
		span := scope.Spans().At(0)
		all[place] = SpanFacts(span, scope.Scope(), rs.Resource())
		if some := byKind[ptrace.SpanKind(KindOf(all[place], int32(span.Kind())))]; some == nil && all[place] != 0 || some != nil && some[row] != all[place] {
			t.Fatalf("%v %q with %v differs among its kind", span.Kind(), span.Name(), span.Attributes().AsRaw())
		}
		differs := (outcomes.At(row) ^ all[place]).Has(OutcomeFacts|CodeFacts) || refused.Has(row) != all[place].Has(Refused)
		get := ConventionalSpan(span, scope.Scope(), rs.Resource())
		if differs || firstSigns(span, get).tested(outcomeTests, get).ending() != all[place]&(OutcomeFacts|CodeFacts) {
			t.Fatalf("%v %q with %v differs among the outcomes", span.Kind(), span.Name(), span.Attributes().AsRaw())
		}
		if byRow != nil && byRow[row] != all[place] || storage.ValueAt(revisions, row).Text != SpanRevision(span) {
			t.Fatalf("%v %q with %v differs in a batch", span.Kind(), span.Name(), span.Attributes().AsRaw())
		}
	}
	if byRow == nil && slices.Max(all) != 0 {
		t.Fatalf("a batch has the facts %x, and its spans %x", byRow, all)
	}
	return all
}

func allFactExamples() (lines []string) {
	for _, some := range factExamples {
		lines = append(lines, strings.Split(some, "\n")...)
	}
	slices.Sort(lines)
	return lines
}

func TestFactsOfInstrumentations(t *testing.T) {
	for want, lines := range factExamples {
		for line := range strings.SplitSeq(lines, "\n") {
			if got := spansOfLines(t, line).facts(t, nil)[0] & (Failed - 1); got != want {
				t.Errorf("%s: got %#x, want %#x", line, got, want)
			}
		}
	}
}

func TestFactsOfBatchesAreThoseOfSpans(t *testing.T) {
	rng := rand.New(rand.NewPCG(testseed.New(t), 0))
	lines := allFactExamples()
	odd := []any{nil, "", 0, true, 0.0, []byte("proxy"), map[string]any{}, []any{}, []any{"kube-probe/1"}, "/", "http://", "/?"}
	for _, size := range []int{5, 20, 100, 1500} { // the size decides which values count as few
		all := newSpans()
		for i := range size {
			line := lines[rng.IntN(len(lines))]
			for range rng.IntN(3) {
				line += " | " + lines[rng.IntN(len(lines))]
			}
			all.addLine(t, line)
			span := all.td.ResourceSpans().At(i).ScopeSpans().At(0).Spans().At(0)
			if rng.IntN(3) == 0 {
				span.SetKind(ptrace.SpanKind(rng.IntN(8) - 1))
				span.SetFlags(rng.Uint32())
			}
			key := factFields[rng.IntN(len(factFields))].Key
			if err := span.Attributes().PutEmpty(key).FromRaw(odd[rng.IntN(len(odd))]); err != nil {
				t.Fatal(err)
			}
		}
		all.facts(t, nil)
	}
}

func TestLiveBatchesKeepTheirFacts(t *testing.T) {
	b, _ := spansOfLines(t, "Client brpop").batch(t)
	first, _ := ReadFacts(t.Context(), b)
	second, err := ReadFacts(t.Context(), b)
	if err != nil || &first[0] != &second[0] {
		t.Errorf("the facts were computed twice: %v", err)
	}
}

func TestIsFactKey(t *testing.T) {
	for key, want := range map[string]bool{"user_agent": true, "istio.namespace": true, "istio.canonical_revision": true, "node_id": false, "": false} {
		if IsFactKey(key) != want {
			t.Errorf("%q: want %t", key, want)
		}
	}
}

func TestRevisions(t *testing.T) {
	for sent, want := range map[any]string{"v2": "v2", "latest": "", "unknown": "", strings.Repeat("v", 64): "", 2: ""} {
		if got := SpanRevision(newSpans().add(t, "ingress", attrs{"istio.canonical_revision": sent}, nil)); got != want {
			t.Errorf("%v gives the revision %q", sent, got)
		}
	}
}

func TestGuessFacts(t *testing.T) {
	for _, c := range []struct {
		name, operation string
		kind            ptrace.SpanKind
		want            Facts
	}{
		{"GET", "GET /healthz", ptrace.SpanKindServer, HealthPath},
		{"/ping", "POST /ping", ptrace.SpanKindServer, 0},
		{"", "grpc.health.v1.Health/Check", ptrace.SpanKindClient, HealthRPC},
		{"", "web.shop.svc.cluster.local:{id}/*", ptrace.SpanKindServer, Proxy},
		{"brpop", "brpop", ptrace.SpanKindClient, Blocking},
		{"", "orders receive", ptrace.SpanKindClient, Receive},
		{"", "orders receive", ptrace.SpanKindConsumer, 0},
		{"", "poll status", ptrace.SpanKindClient, 0},
		{"", Other, ptrace.SpanKindServer, 0},
	} {
		if got := GuessFacts(c.name, c.operation, int32(c.kind)); got != c.want {
			t.Errorf("%+v: got %#x", c, got)
		}
	}
}

// plainBatch has none of the shortcuts of live spans.
type plainBatch struct{ storage.Batch }

func (b plainBatch) Column(_ context.Context, f storage.Field) (storage.Column, error) {
	return b.Batch.Column(context.Background(), f)
}

// refusingBatch fails to read some attributes.
type refusingBatch struct {
	storage.Batch
	keys []string
}

func (b refusingBatch) Column(ctx context.Context, f storage.Field) (storage.Column, error) {
	if slices.Contains(b.keys, f.Key) {
		return nil, context.DeadlineExceeded
	}
	return b.Batch.Column(ctx, f)
}

func TestFactsReadLargeColumnsOnDemand(t *testing.T) {
	for line, reads := range map[string]bool{
		"Server GET | http.route=/users/{id} | url.path=/users/7": false,
		"Server GET | url.path=/users/7":                          true,
		"Client SELECT | db.statement=SELECT 1":                   false,
		"Client XREAD | db.statement=XREAD STREAMS s 0":           true,
	} {
		b, _ := spansOfLines(t, line).batch(t)
		_, err := ReadFacts(t.Context(), refusingBatch{b, []string{"url.path", "db.statement"}})
		if (err != nil) != reads {
			t.Errorf("%s: %v", line, err)
		}
	}
}

func TestFactsOfOneKindReadNoColumnsOfOthers(t *testing.T) {
	b, _ := spansOfLines(t, "Server GET | url.path=/users/7", "Producer send").batch(t)
	for kind, reads := range map[ptrace.SpanKind]bool{ptrace.SpanKindServer: true, ptrace.SpanKindProducer: false} {
		_, err := ReadFactsOfKind(t.Context(), refusingBatch{b, []string{"url.path"}}, int32(kind))
		if (err != nil) != reads {
			t.Errorf("%v: %v", kind, err)
		}
	}
}

// The values of a live column are those of all batches.
func TestFactsWithMoreValuesThanRows(t *testing.T) {
	all := newSpans()
	for i := range 100 {
		all.addLine(t, "Server GET | url.path=/"+strings.Repeat("a", i+1)+[]string{"/healthz", "/cart"}[i%2])
		all.td.ResourceSpans().At(i).ScopeSpans().At(0).Spans().At(0).SetTraceID([16]byte(slices.Repeat([]byte{byte(2*i + 1)}, 16)))
	}
	whole, _ := all.batch(t)
	shards, _ := columns.ShardOf([]storage.Batch{whole}, storage.Shard{Of: 2})
	b := shards[0].Build()
	got, err := ReadFacts(t.Context(), b)
	want, _ := ReadFacts(t.Context(), plainBatch{b})
	if err != nil || b.Rows() == whole.Rows() || !slices.Contains(got, HealthPath) || !slices.Equal(got, want) {
		t.Errorf("got %x, %v; want %x", got, err, want)
	}
}
