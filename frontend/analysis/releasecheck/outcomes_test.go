package releasecheck

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/spans"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/tenant/limits"
)

// answered returns the span of a request for a route, which may be empty. A code of 0 stands for none.
func answered(route string, code int) layer {
	l := newLayer(strings.TrimSpace("GET "+route), ptrace.SpanKindServer, spans.Attributes{"http.request.method": "GET"})
	if route != "" {
		l.Attributes["http.route"] = route
	}
	if code != 0 {
		l.Attributes[httpStatus] = code
	}
	return l
}

func TestOutcomesAndSpansThatAreLeftOut(t *testing.T) {
	cart := func(code int) layer { return answered("/cart", code) }
	good := cart(200)
	rpc := func(code int) layer {
		return newLayer("shop.Cart/Get", ptrace.SpanKindServer, spans.Attributes{"rpc.system": "grpc", "rpc.grpc.status_code": code, httpStatus: 200})
	}
	handler := newLayer("handler", ptrace.SpanKindServer, nil)
	within := func(l layer) layer {
		l.Scope = "@fastify/otel"
		return l
	}
	probe := func(code int) layer { return answered("/healthz", code) }
	socket := answered("/ws", 101)
	poll := func(code int) layer {
		return newLayer("receive", ptrace.SpanKindConsumer, spans.Attributes{"messaging.operation.type": "receive", httpStatus: code})
	}
	step := newLayer("write audit", ptrace.SpanKindInternal, nil)
	denied := newLayer("auth.Keys/Get", ptrace.SpanKindClient, spans.Attributes{"rpc.system": "grpc", "rpc.grpc.status_code": 16})
	report := func(code int) layer { return answered("/report", code) }
	statement := func(name string) layer {
		return newLayer(name, ptrace.SpanKindClient, spans.Attributes{"db.system": "postgresql", "db.statement": name})
	}
	read := statement("SELECT carts")
	onlyReads := []flow{of("1", 60, read)}
	both := func(more ...flow) []flow { return append(more, of("1", 40, good), of("2", 40, good)) }
	for name, c := range map[string]struct {
		flows []flow
		// earlier has the flows of the ten minutes before.
		earlier    []flow
		outcomes   []string
		want, says string
		// counted is the number of spans a minute to which the first reason leads.
		counted int
	}{
		"a 404 with the error status": {want: "pass", flows: both(of("1", 9, cart(404)), of("2", 9, cart(404).failing()))},
		"gRPC fails beside 200":       {want: "fail", says: "of the calls fail", counted: 9, flows: []flow{of("1", 30, rpc(0)), of("2", 9, rpc(13))}},
		"gRPC refuses beside 200":     {want: "fail", says: "UNAUTHENTICATED", counted: 9, flows: []flow{of("1", 30, rpc(0)), of("2", 9, rpc(16))}},
		"only the inner span fails": {want: "fail", says: "GET /cart", counted: 9,
			flows: []flow{of("1", 30, handler, within(good)), of("2", 9, handler, within(cart(500)))}},

		"clients leave":         {want: "fail", says: "get no answer", counted: 9, flows: both(of("2", 9, cart(499)))},
		"requests have no code": {want: "fail", says: "get no answer", counted: 9, flows: both(of("2", 9, cart(0)))},
		"as many clients leave": {want: "pass", flows: both(of("1", 9, cart(499)), of("2", 9, cart(499)))},
		"a route is gone": {want: "fail", says: "are refused", counted: 8,
			flows: both(of("1", 7, answered("/pay", 200)), of("1", 1, answered("", 404)), of("2", 8, answered("", 404)))},
		"a crawler comes with the version": {want: "unknown", says: "clients may differ", counted: 8,
			earlier: []flow{of("1", 40, good)}, flows: []flow{of("2", 40, good), of("2", 8, answered("", 404))}},
		"neither version serves anything": {want: "unknown", says: "None of the version's calls", flows: []flow{of("1", 40, cart(401)), of("2", 40, cart(401))}},

		"the tenant's failures":           {want: "fail", says: "of the calls fail", counted: 2, outcomes: []string{"GET /cart | 429 => failed"}, flows: both(of("2", 2, cart(429)))},
		"the tenant's successes":          {want: "pass", outcomes: []string{"GET /cart | 404 => ok"}, flows: both(of("2", 20, cart(404)))},
		"the tenant excuses an exception": {want: "pass", outcomes: []string{"GET /cart | 501 => refused"}, flows: both(of("2", 1, cart(501).saying("not offered")))},
		"a framework throws to refuse": {want: "pass",
			flows: both(of("1", 20, good, step), of("2", 20, good, step), of("2", 2, cart(429), step.saying("too many requests")))},
		"it throws beside a success": {want: "fail", says: "too many requests",
			flows: both(of("1", 20, good, step), of("2", 20, good, step), of("2", 2, good, step.saying("too many requests")))},
		"a few refusals have a message": {want: "pass", flows: both(of("2", 1, cart(404).saying("no such cart")))},

		"probes fail":         {want: "unknown", says: "of the probes do not succeed", counted: 6, flows: both(of("1", 6, probe(200)), of("2", 6, probe(503)))},
		"a few fail":          {want: "pass", flows: both(of("1", 9, probe(200)), of("2", 9, probe(200)), of("2", 1, probe(503)))},
		"probes are slow":     {want: "unknown", says: "probes typically take", counted: 6, flows: both(of("1", 6, probe(200)), of("2", 6, probe(200).taking(time.Second)))},
		"waits are refused":   {want: "unknown", says: "waits and streams", counted: 6, flows: both(of("1", 6, poll(200)), of("2", 6, poll(403)))},
		"streams last longer": {want: "pass", flows: both(of("1", 20, socket.taking(time.Second)), of("2", 20, socket.taking(50*time.Second)))},
		"repeats are slow": {want: "unknown", says: "repeats typically take", counted: 40,
			flows: []flow{of("1", 40, good, within(good)), of("2", 40, good, within(good).taking(time.Second))}},
		"a step fails":                         {want: "unknown", says: "spans without a role", counted: 6, flows: both(of("1", 6, good, step), of("2", 6, good, step.failing()))},
		"a new step fails":                     {want: "unknown", says: "write audit", counted: 6, flows: both(of("2", 6, good, step.failing()))},
		"a new step is refused":                {want: "unknown", says: "spans without a role", flows: both(of("2", 6, good, denied))},
		"a new layer shows the usual refusals": {want: "pass", flows: both(of("1", 30, cart(401)), of("2", 30, cart(401), within(cart(401))), of("2", 30, good, within(good)), of("1", 30, good))},
		"a new operation hangs":                {want: "unknown", says: "GET /report", flows: both(of("2", 6, report(499).taking(30*time.Second)))},
		"a slow operation hangs": {want: "unknown", says: "GET /report",
			flows: both(of("1", 20, report(200).taking(10*time.Second)), of("2", 20, report(200).taking(3*time.Minute)))},
		"a stream is as before":        {want: "pass", flows: both(of("1", 20, report(499).taking(30*time.Second)), of("2", 20, report(499).taking(30*time.Second)))},
		"a crash loses route and code": {want: "fail", says: "get no answer", flows: both(of("2", 9, answered("", 0)))},
		"only statements, as before":   {want: "pass", earlier: onlyReads, flows: []flow{of("2", 80, read)}},
		"only statements, and slower":  {want: "fail", says: "SELECT carts", earlier: onlyReads, flows: []flow{of("2", 60, read.taking(time.Second))}},
		"only statements, and a slow new one": {want: "unknown", says: "far slower", earlier: onlyReads,
			flows: []flow{of("2", 60, read), of("2", 10, statement("SELECT items").taking(time.Second))}},
		"only statements, and many more": {want: "unknown", says: "260 calls a minute, against 60", earlier: onlyReads, flows: []flow{of("1", 60, read), of("2", 200, read)}},
		"it has always failed":           {want: "pass", flows: both(of("1", 6, good, step.failing()), of("2", 6, good, step.failing()))},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t)
			for _, f := range c.earlier {
				s.add(0, 10, f)
			}
			for _, f := range c.flows {
				s.add(10, 20, f)
			}
			q := s.querier()
			a := s.ask(q, 20, func(r *Request) { r.Rules.Outcomes = (&limits.Metrics{Outcomes: c.outcomes}).OutcomeRules() })
			if string(a.Verdict) != c.want || !strings.Contains(a.Reasons[0].Text, c.says) {
				t.Fatalf("%s, want %s: %+v", a.Verdict, c.want, a.Reasons)
			}
			if c.counted == 0 {
				return
			}
			if n := s.found(q, a, a.Reasons[0]); n != 8*c.counted {
				t.Errorf("%d spans, want %d: %+v", n, 8*c.counted, a.Reasons[0])
			}
		})
	}
}

// A span without its usual code has failed if its caller says so. Otherwise its client has left.
func TestExceptionsOfUnansweredRequests(t *testing.T) {
	for callersCode, want := range map[int]Verdict{499: Pass, 502: Fail} {
		s := newSite(t)
		s.add(10, 20, of("1", 80, answered("/cart", 200)))
		s.add(10, 20, of("2", 80, answered("/cart", 200)))
		s.add(10, 20, of("1", 2, answered("/cart", 500)))
		for n := range uint64(14) {
			caller := spans.Span(calling(spans.Attributes{httpStatus: callersCode}))
			request := spans.Span(answered("/cart", 0))
			request.Version = "2"
			request.Parent = spans.ID(1)
			for i, span := range []*spans.Span{&caller, &request} {
				span.Trace = spans.TraceID(1<<40 + n)
				span.ID = spans.ID(uint64(i + 1))
				span.Start = minute(13 + int(n)/2)
			}
			s.batch.Join(caller)
			thrown := s.batch.Join(request).Events().AppendEmpty()
			thrown.SetName("exception")
			spans.Put(thrown.Attributes(), spans.Attributes{"exception.type": "Aborted"})
		}
		if a := s.ask(s.querier(), 20, nil); a.Verdict != want || says(a, "Aborted") != (want == Fail) {
			t.Errorf("the caller got %d: %s, want %s: %+v", callersCode, a.Verdict, want, a.Reasons)
		}
	}
}

// Some set-ups put all requests of a process into one trace. They are independent all the same.
func TestRequestsOfOneTraceCanFail(t *testing.T) {
	s := newSite(t)
	for n := range uint64(600) {
		request := answered("/cart", []int{200, 500}[n%2])
		request.Kind = ptrace.SpanKindInternal
		request.Scope = "opentelemetry.instrumentation.fastapi"
		request.Version = []string{"1", "2"}[n%2]
		request.Trace = spans.TraceID(1 + n%2)
		request.ID = spans.ID(2 + n)
		request.Parent = spans.ID(1)
		request.Start = minute(10).Add(time.Duration(n) * time.Second)
		s.batch.Join(spans.Span(request))
	}
	if a := s.ask(s.querier(), 20, nil); a.Verdict != Fail {
		t.Errorf("%s: %+v", a.Verdict, a.Reasons)
	}
}

// mixedOperation has spans of one role, and the shares of those that fail, are refused and are cancelled.
type mixedOperation struct {
	key    rollups.Key
	shares [3]float64
}

func randomOperations(rng *rand.Rand) (all []mixedOperation) {
	for i, role := range slices.Concat(derived.Roles, derived.Roles, []derived.Role{derived.RoleRequest}) {
		key := rollups.Key{Operation: string(rune('a' + i)), Role: role}
		all = append(all, mixedOperation{key, [3]float64{.02 * rng.Float64(), .3 * rng.Float64(), .1 * rng.Float64()}})
	}
	return all
}

// addTo adds so many spans to the series of a side, which has one for each outcome of the operation.
func (o *mixedOperation) addTo(series []rollups.Series, rng *rand.Rand, spans int) {
	for range spans {
		at := 0
		for left := rng.Float64(); at < len(o.shares) && left >= o.shares[at]; at++ {
			left -= o.shares[at]
		}
		one := rollups.Point{Calls: 1}
		if at == 0 {
			one.Errors = 1
		}
		one.Durations.Observe(int64(100e6 * rng.ExpFloat64()))
		series[at].Key = o.key
		series[at].Facts = []derived.Facts{derived.Failed, derived.Refused, derived.Cancelled, 0}[at]
		if series[at].Points == nil {
			series[at].Points = make([]rollups.Point, 1)
		}
		series[at].Points[0].Add(&one)
	}
}

// Identical versions refuse many calls, and have spans of all roles. They are asked every minute for an hour.
func TestChanceRarelyStopsARelease(t *testing.T) {
	rng := rand.New(rand.NewPCG(testseed.New(t), 0))
	rollouts := effort.Rounds(t, 40, 1000, 10_000)
	got := tally(t, rollouts, func(round int) Verdict {
		operations := randomOperations(rng)
		sides := [2][]rollups.Series{make([]rollups.Series, 4*len(operations)), make([]rollups.Series, 4*len(operations))}
		hasSpans := func(s rollups.Series) bool { return s.Points != nil }
		var all *calls
		for range 60 {
			for i := range operations {
				operations[i].addTo(sides[0][4*i:], rng, 1+round%5)
				operations[i].addTo(sides[1][4*i:], rng, 10)
			}
			all = newCalls(where(sides[0], hasSpans), where(sides[1], hasSpans), true)
			if hasFailure(all.judgeAllStatuses()) {
				return Fail
			}
		}
		if len(all.judgeLeftOut()) > 0 {
			return Unknown
		}
		return Pass
	})
	if max(got[Fail], got[Unknown]) >= max(rollouts/100, 3) {
		t.Errorf("%v: want under 1 %% of identical versions to fail, and as few to be held up", got)
	}
}
