package clewapi_test

import (
	"context"
	"fmt"
	"math"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/analysis/servicemap"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
)

func (l *dependencyLab) query(parent *ptrace.Span, service string, at, duration time.Duration, text string) *ptrace.Span {
	return l.span(parent, service, ptrace.SpanKindClient, "query", at, duration, "db.system.name=postgresql", "server.address=store", "db.query.text="+text)
}

func (l *dependencyLab) request(parent *ptrace.Span, service, name string, at time.Duration) *ptrace.Span {
	return l.span(parent, service, ptrace.SpanKindServer, name, at, time.Second)
}

// checkSameAsMap compares a node and its edges with those of the service graph.
func (l *dependencyLab) checkSameAsMap(r *dependencyReply) {
	l.Helper()
	var m servicemap.Map
	l.get("graph?", &m)
	if !slices.ContainsFunc(m.Nodes, func(n servicemap.Node) bool { return reflect.DeepEqual(n, *r.Node) }) {
		l.Errorf("the map lacks %+v", r.Node)
	}
	edges := slices.DeleteFunc(m.Edges, func(e servicemap.Edge) bool { return e.From != r.Node.Name && e.To != r.Node.Name })
	for _, e := range edges {
		list, name := r.Callers, e.From
		if name == r.Node.Name {
			list, name = r.Consumers, e.To
		}
		if len(edges) != len(r.Callers)+len(r.Consumers) || !slices.ContainsFunc(list, func(n servicemap.Neighbour) bool { return n.Name == name && reflect.DeepEqual(n.Health, e.Health) }) {
			l.Errorf("the map has %+v, and the dependency %+v", e, list)
		}
	}
}

func TestStatementsOfDatabase(t *testing.T) {
	const ms = time.Millisecond
	l := newDependencyLab(t)
	l.query(nil, "cron", -10*time.Minute, 5*ms, "VACUUM")
	l.query(l.request(nil, "cart", "GET /carts/1", -time.Minute), "cart", -time.Minute, 30*ms, "SELECT * FROM carts WHERE id IN (1, 2)")
	// This request begins before the time range.
	l.query(l.request(nil, "cart", "GET /carts/2", -time.Second), "cart", 0, 10*ms, "select * from carts where id in (9) -- first")
	web := l.request(nil, "web", "POST /checkout", time.Minute)
	cart := l.request(l.span(web, "web", ptrace.SpanKindClient, "GET", time.Minute, time.Second), "cart", "GET /carts/3", time.Minute)
	l.push(true) // the trace is split between a block and the ingester
	slowest := l.query(l.span(cart, "cart", ptrace.SpanKindInternal, "load", time.Minute, time.Second), "cart", time.Minute, 30*ms, "SELECT * FROM carts WHERE id IN ($1)")
	l.query(slowest, "cart", time.Minute, ms, "SELECT * FROM carts WHERE id IN ($1)") // prepares the same statement
	failed := l.query(web, "web", time.Minute+time.Second, 20*ms, "SELECT * FROM carts WHERE id IN (3, 4, 5)")
	failed.Status().SetCode(ptrace.StatusCodeError)
	l.query(nil, "cron", 2*time.Minute, 25*ms, "DELETE FROM \"<b>\" WHERE at < '2026'").TraceState().FromRaw("ot=th:c")
	l.query(nil, "cron", 10*time.Minute, time.Hour, "TOO LATE")
	l.span(web, "web", ptrace.SpanKindClient, "get", time.Minute, ms, "db.system=redis", "server.address=store", "db.statement=get cart:7")
	l.push(false)

	for _, place := range []string{"one process", "cluster"} {
		r := l.dependency("store", "&kind=Database&lines=true")
		l.expect(place, r.lines(),
			`DELETE FROM "<b>" WHERE at < ? | 4/0 0.1s | cron "" 4`, // one sampled span does not show that it is new
			`SELECT * FROM carts WHERE id IN (?) | 3/1 0.06s x2 | cart "GET /carts/{id}" 2 | web "POST /checkout" 1`,
			`VACUUM | 0/0 0s x0`)
		l.checkSameAsMap(&r)
		s := r.Statements[1]
		if r.Node.Now.Calls != 7 || r.Statements[0].Now.EstimatedFrom != 1 || s.Now.EstimatedFrom != 0 || s.Share != .375 || s.Now.P50 != .02 || s.Now.P95 != .03 || s.Now.Rate != .005 {
			t.Errorf("%s: %+v, %+v", place, r.Node, s)
		}
		if e := s.Examples; len(e) != 3 || e[0].SpanID != slowest.SpanID().String() || e[0].TraceID != web.TraceID().String() || e[2].SpanID != failed.SpanID().String() {
			t.Errorf("%s: examples %+v", place, e)
		}
		l.expect("lines", fmt.Sprint(s.Line[:3], r.Charts.Lines.Rate[:4]), "[0.01 0.05 0] [0.01667 0.03333 0.06667 0]")
		cache := l.dependency("store", "&kind=cache")
		l.expect("the cache at the same address", cache.lines(), `GET cart:{id} | 1/0 0.001s new | web "POST /checkout" 1`)
		l.useCluster()
	}

	if r := l.dependency("store", "&limit=1"); len(r.Statements) != 1 || r.Omitted == nil || r.Omitted.Statements != 1 || r.Omitted.Total != .06 {
		t.Errorf("limit=1: %+v", r.Omitted)
	}
	for query, want := range map[string]string{"": "200 2", "name=web": "200 2", "name=%22&kind=queue": "200 0", "kind=service": "400 0", "limit=0": "400 0", "lines=2": "400 0"} {
		var r dependencyReply
		code := l.get("statements?"+query, &r)
		l.expect(query, fmt.Sprint(code, len(r.Dependencies)), want)
	}
}

func TestFilterOfStatements(t *testing.T) {
	l := newDependencyLab(t)
	l.query(nil, "cart", time.Minute, 90*time.Millisecond, "SELECT * FROM carts")
	l.query(nil, "cart", time.Minute, 6*time.Millisecond, "SELECT * FROM coupons")
	l.query(l.request(nil, "cron", "Nightly", time.Minute), "cron", time.Minute, 4*time.Millisecond, "VACUUM")
	l.push(false)
	for contains, want := range map[string]string{"COUPON": "SELECT * FROM coupons 0.06", "cron+night": "VACUUM 0.04"} {
		r := l.dependency("store", "&limit=1&contains="+contains)
		if len(r.Statements) != 1 || fmt.Sprint(r.Statements[0].Text, " ", r.Statements[0].Share) != want || r.Omitted != nil {
			t.Errorf("%s: %q, %+v", contains, r.lines(), r.Omitted)
		}
	}
}

// TestNamesThatAreNotUTF8 asks for a service, an operation and a dependency by the names that clients see.
func TestNamesThatAreNotUTF8(t *testing.T) {
	l := newDependencyLab(t)
	request := l.request(nil, "caf\xe9", "pay \xe2\x82", time.Minute)
	l.span(request, "caf\xe9", ptrace.SpanKindClient, "query", time.Minute, time.Millisecond, "db.system.name=postgresql", "server.address=st\xf6re", "db.query.text=VACUUM")
	l.push(true)
	if r := l.dependency("st\uFFFDre", ""); len(r.Statements) != 1 {
		t.Errorf("statements %q", r.lines())
	}
	var totals struct{ Spans int }
	l.get("totals?service=caf\uFFFD", &totals)
	var found struct{ Traces []any }
	l.get("search?service=caf\uFFFD&operation=pay+\uFFFD\uFFFD", &found)
	if totals.Spans != 2 || len(found.Traces) != 1 {
		t.Errorf("%d spans and %d traces, want 2 and 1", totals.Spans, len(found.Traces))
	}
}

func TestStatementsOfExternalService(t *testing.T) {
	l := newDependencyLab(t)
	const host = `pay "\ example`
	call := func(parent *ptrace.Span, path string) *ptrace.Span {
		return l.span(parent, "web", ptrace.SpanKindClient, "GET", 0, time.Millisecond, "server.address="+host, "http.method=GET", "http.url=https://a:b@x"+path)
	}
	root := l.request(nil, "web", "job", 0)
	for i := range 150 {
		call(root, fmt.Sprintf("/users/%c%cy/cards?key=%d", 'g'+i/15, 'g'+i%15, i))
	}
	call(call(root, "/charges/123456"), "/redirected")
	l.request(call(root, "/answered"), "other", "GET", 0)
	l.push(false)
	r := l.dependency(host, "")
	l.expect("statements", r.lines(), `GET /users/*/cards | 150/0 0.15s | web "job" 150`, `GET /charges/{id} | 1/0 0.001s | web "job" 1`)
	if l.checkSameAsMap(&r); r.Node.Now.Calls != 151 || r.Compared {
		t.Errorf("%+v, compared: %v", r.Node, r.Compared)
	}
}

func TestStatementsBeyondTheBound(t *testing.T) {
	l := newDependencyLab(t)
	for i := range 5000 {
		at := time.Duration(i) * 100 * time.Millisecond
		root := l.request(nil, "web", "GET /", at)
		l.query(root, "web", at, time.Millisecond, fmt.Sprintf("SELECT a FROM t WHERE id = %d /* %d */", i, i))
		if i%1000 == 0 {
			l.query(root, "web", at, 10*time.Second, "SELECT report()")
			l.query(root, "web", at, time.Microsecond, "SELEKT").Status().SetCode(ptrace.StatusCodeError)
		}
	}
	l.push(true)
	rare := []string{`SELECT report() | 5/0 50s | web "GET /" 5`, `SELEKT | 5/5 5e-06s | web "GET /" 5`}
	r := l.dependency("store", "")
	l.expect("all spans, in several pages", r.lines(), rare[0], `SELECT a FROM t WHERE id = ? | 5000/0 5s | web "GET /" 5000`, rare[1])

	l.cfg.MaxStatementSpans = 1000
	r = l.dependency("store", "")
	if s := r.Statements[1]; r.OneIn < 8 || r.Spans > 1000 || math.Abs(float64(s.Now.Calls)-5000) > 750 || s.Now.EstimatedFrom != r.Spans-10 {
		t.Errorf("one in %v, %d spans: %+v", r.OneIn, r.Spans, s.Now)
	}
	r.Statements = slices.Delete(r.Statements, 1, 2)
	l.expect("slow and failed calls are exact in a sample", r.lines(), rare...)

	l.cfg, l.q = frontend.DefaultConfig(), truncating{l.q}
	if r = l.dependency("store", ""); len(r.Cut) != 1 || !strings.Contains(r.Cut[0], "Only the newest calls were counted: a limit.") || r.Spans >= 5000 {
		t.Errorf("%d spans: %q", r.Spans, r.Cut)
	}
}

// A search that never ends must not take the figures of the service graph with it.
func TestStatementsWhenSearchesTakeTooLong(t *testing.T) {
	l := newDependencyLab(t)
	l.query(nil, "web", 0, time.Millisecond, "SELECT 1")
	l.push(false)
	graph, err := l.q.Rollups(t.Context(), tenant.Single, &rollups.Request{Subject: rollups.Edges, From: rollups.Of(l.start), To: rollups.Of(l.start) + 10, Step: 10, By: rollups.ByAll})
	if err != nil {
		t.Fatal(err)
	}
	l.q = stalled{graph: graph, from: rollups.Of(l.start)}
	synctest.Test(t, func(t *testing.T) {
		l.T = t
		if r := l.dependency("store", ""); r.Node.Now.Calls != 1 || len(r.Cut) != 1 || !strings.Contains(r.Cut[0], "frontend.query_timeout") {
			t.Errorf("%+v: %q", r.Node, r.Cut)
		}
	})
}

type stalled struct {
	frontend.FullQuerier
	graph *rollups.Answer
	from  rollups.Minute
}

func (q stalled) Rollups(_ context.Context, _ tenant.ID, r *rollups.Request) (*rollups.Answer, error) {
	if r.Subject == rollups.Edges && r.From == q.from {
		return q.graph, nil
	}
	return &rollups.Answer{}, nil
}

func (stalled) SearchTraceQL(ctx context.Context, _ tenant.ID, _ *traceql.SearchRequest) (*traceql.SearchAnswer, error) {
	<-ctx.Done()
	return nil, ctx.Err()
}

type truncating struct{ frontend.FullQuerier }

func (q truncating) SearchTraceQL(ctx context.Context, id tenant.ID, r *traceql.SearchRequest) (*traceql.SearchAnswer, error) {
	a, err := q.FullQuerier.SearchTraceQL(ctx, id, r)
	if err == nil {
		a.Truncated = "a limit"
	}
	return a, err
}

func (l *dependencyLab) message(parent *ptrace.Span, service, operation, queue string, at time.Duration, links ...*ptrace.Span) *ptrace.Span {
	kind := map[string]ptrace.SpanKind{"send": ptrace.SpanKindProducer, "process": ptrace.SpanKindConsumer, "receive": ptrace.SpanKindClient, "settle": ptrace.SpanKindClient}[operation]
	s := l.span(parent, service, kind, operation+" "+queue, at, time.Second, "messaging.operation.type="+operation, "messaging.destination.name="+queue)
	for _, to := range links {
		link := s.Links().AppendEmpty()
		link.SetTraceID(to.TraceID())
		link.SetSpanID(to.SpanID())
	}
	return s
}

func TestLagOfQueue(t *testing.T) {
	const s = time.Second
	l := newDependencyLab(t)
	send := func(at time.Duration) *ptrace.Span {
		return l.message(l.request(nil, "orders", "POST /orders", at), "orders", "send", "orders", at)
	}
	l.message(send(-5*time.Minute), "child", "process", "orders", -5*time.Minute+s)
	first, second, old := send(0), send(10*s), send(-3*time.Hour)
	l.push(true)
	l.message(first, "child", "process", "orders", 2*s, first)
	l.message(old, "backlog", "process", "orders", 0)
	l.message(nil, "batch", "process", "orders", 30*s, first, second)
	l.message(nil, "batch", "receive", "orders", 20*s, first, second)
	l.message(nil, "batch", "settle", "orders", 40*s, first, second)
	l.message(nil, "poller", "receive", "orders", 14*s, second)
	l.message(nil, "subscriber", "process", "subscription", 17*s, second)
	l.message(nil, "subscriber", "process", "subscription", 50*s, l.message(nil, "orders", "send", "refunds", 0))
	l.message(second, "skewed", "process", "orders", 9*s)
	l.message(l.message(nil, "silent", "send", "", 0), "named", "process", "orders", 3*s)
	l.message(nil, "lost", "process", "orders", 3*s)
	l.push(false)

	for _, place := range []string{"one process", "cluster"} {
		r := l.dependency("orders", "&lines=true")
		var got []string
		for _, c := range r.Lag.Consumers {
			got = append(got, fmt.Sprint(c.Service, " ", c.Now.Calls, " ", c.Now.P50, " ", c.Now.Max))
		}
		l.expect(place, strings.Join(got, "\n"), "backlog 1 10800 10800", "batch 2 20 30", "subscriber 1 7 7", "poller 1 5 5", "named 1 3 3", "child 1 2 2", "skewed 1 0 0")
		if lag := r.Lag; lag.Now.Calls != 8 || lag.Skewed != 1 || lag.Before == nil || lag.Before.Max != 1 || lag.Lines.P50[0] != 5 {
			t.Errorf("%s: %+v", place, lag)
		}
		if want := `send orders | 2/0 2s x1 | orders "POST /orders" 2`; !strings.Contains(r.lines(), want) || strings.Contains(r.lines(), "settle") {
			t.Errorf("%s: %s", place, r.lines())
		}
		l.checkSameAsMap(&r)
		l.useCluster()
	}
}

func TestMissingLagHasAReason(t *testing.T) {
	l := newDependencyLab(t)
	l.message(nil, "web", "send", "unlinked", 0)
	l.message(nil, "worker", "process", "unlinked", time.Second)
	l.message(nil, "worker", "process", "linked", time.Second, l.message(nil, "web", "send", "linked", 0))
	l.message(nil, "web", "send", "idle", 0)
	l.message(nil, "worker", "process", "idle", -5*time.Minute)
	unsent := ptrace.NewSpan()
	unsent.SetTraceID([16]byte{1})
	unsent.SetSpanID([8]byte{1})
	l.message(nil, "worker", "process", "lost", time.Second, &unsent)
	l.push(true)
	for queue, want := range map[string]string{"unlinked": "context propagation", "lost": "were not found", "linked": "", "idle": ""} {
		if got := l.dependency(queue, "").Lag.Missing; !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("%s: got %q, want %q", queue, got, want)
		}
	}
}

func TestLagOfJobs(t *testing.T) {
	const s = time.Second
	l := newDependencyLab(t)
	// run adds a job, and an attempt after each wait.
	run := func(queue, system string, sent time.Duration, waits ...time.Duration) {
		added := l.message(nil, "web", "send", queue, sent)
		for _, wait := range waits {
			a := l.message(nil, "worker", "process", queue, sent+wait, added).Attributes()
			a.PutStr("messaging.system", system)
			a.PutStr("messaging.message_id", fmt.Sprint(sent))
		}
	}
	for i := range time.Duration(20) {
		at := 2 * i * s
		wait, backlog := s, 30*s
		if i%8 == 1 {
			wait, backlog = 10*s, 0
		}
		run("delays", "sidekiq", at, wait)
		run("partitions", "kafka", at, wait)
		run("urgent", "sidekiq", at, backlog)
	}
	run("retries", "sidekiq", 0, 2*s, 20*s, 50*s)
	l.push(true)
	for queue, want := range map[string]string{
		"delays":     "17 of up to 1 s, 3 held",
		"partitions": "20 of up to 10 s, 0 held",
		"urgent":     "19 of up to 30 s, 1 held", // only urgent jobs began while the first one waited
		"retries":    "1 of up to 2 s, 2 held",
	} {
		lag := l.dependency(queue, "").Lag
		l.expect(queue, fmt.Sprintf("%d of up to %v s, %d held", lag.Now.Calls, lag.Now.Max, lag.Held), want)
	}
}

// Empty polls are not in the service graph, so the sample must shrink while it is read.
func TestLagBeyondTheBound(t *testing.T) {
	l := newDependencyLab(t)
	for i := range 2000 {
		at := time.Duration(i) * 100 * time.Millisecond
		sent := l.message(nil, "web", "send", "jobs", at)
		l.message(nil, "worker", "process", "jobs", at+4*time.Second, sent)
		for range 2 {
			l.message(nil, "worker", "receive", "jobs", at).Attributes().PutInt("messaging.batch.message_count", 0)
		}
	}
	l.push(true)
	l.cfg.MaxStatementSpans = 1000
	r := l.dependency("jobs", "")
	if lag := r.Lag.Now; r.Lag.OneIn < 4 || lag.EstimatedFrom > 500 || math.Abs(float64(lag.Calls)-2000) > 400 || lag.P50 != 4 || lag.Max != 4 {
		t.Errorf("one in %v: %+v", r.Lag.OneIn, lag)
	}
	if s := r.Statements[2]; s.Text != "receive jobs" || !s.Wait || r.Spans > 1000 || math.Abs(float64(s.Now.Calls)-4000) > 800 || r.Cut != nil {
		t.Errorf("%d spans: %s", r.Spans, r.lines())
	}
}
