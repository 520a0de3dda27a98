package releasecheck

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/integration/lab"
	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/spans"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/tenant"
)

var began = time.Date(2024, 5, 6, 10, 0, 0, 0, time.UTC)

func minute(n int) time.Time { return began.Add(time.Duration(n) * time.Minute) }

// site makes the spans of the service shop.
type site struct {
	*testing.T
	batch  *spans.Batch
	traces uint64
	// resource and traceState apply to the calls that are added next.
	resource   spans.Attributes
	traceState string
	// sameTrace puts them into one trace.
	sameTrace bool
}

func newSite(t *testing.T) *site { return &site{T: t, batch: spans.New()} }

// serve adds so many calls to each of the minutes [from, to). next gets the number of the call.
func (s *site) serve(version string, from, to, perMinute int, next func(n int) call) {
	for n := range (to - from) * perMinute {
		c := next(n)
		s.traces++
		span := spans.Span{Trace: spans.TraceID(s.traces), ID: spans.ID(s.traces << 8), Service: "shop", Version: version, Resource: s.resource,
			Name: c.operation, Kind: ptrace.SpanKindServer, Start: minute(from).Add(time.Minute * time.Duration(n) / time.Duration(perMinute)),
			Duration: c.took, Status: spans.ErrorIf(c.thrown != ""), TraceState: s.traceState, Attributes: c.attributes}
		if s.sameTrace {
			span.Trace = spans.TraceID(1 << 60)
		}
		added := s.batch.Join(span)
		if c.thrown != "" {
			e := added.Events().AppendEmpty()
			e.SetName("exception")
			spans.Put(e.Attributes(), spans.Attributes{"exception.type": c.thrown, "exception.message": cmp.Or(c.message, fmt.Sprint("order ", n))})
		}
		span.Parent, span.Name, span.Kind, span.Status, span.Duration = span.ID, "SELECT items", ptrace.SpanKindClient, 0, c.took/2
		if c.hasMapper {
			span.Attributes = spans.Attributes{"db.system": "postgresql"}
		}
		for i := range c.queries { // all at once, as with Promise.all
			span.ID = spans.ID(s.traces<<8 + 1 + uint64(i))
			s.batch.Join(span)
			if c.hasMapper {
				s.addMapper(span)
			}
		}
	}
}

// addMapper adds a span around that of a query.
func (s *site) addMapper(query spans.Span) {
	query.ID[0]++
	query.Scope = "mapper"
	query.Duration += time.Millisecond
	s.batch.Join(query)
}

func healthy(n int) call {
	return call{operation: []string{"GET /cart", "POST /pay"}[n%2], took: time.Duration(20+n%11) * time.Millisecond, queries: 1}
}

// unhealthy changes every so many calls.
func unhealthy(every int, change func(*call)) func(int) call {
	return func(n int) call {
		c := healthy(n)
		if n%every == 0 {
			change(&c)
		}
		return c
	}
}

var slow = unhealthy(1, func(c *call) { c.took *= 4 })

func mapping(queries int) func(int) call {
	return unhealthy(1, func(c *call) {
		c.queries = queries
		c.hasMapper = true
	})
}

func throwing(every int, thrown string) func(int) call {
	return unhealthy(every, func(c *call) { c.thrown = thrown })
}

// answering gives every so many calls a status code, and the others 200.
func answering(every int, key string, code any) func(int) call {
	return func(n int) call {
		c := healthy(n)
		c.attributes = map[string]any{httpStatus: 200}
		if n%every == 0 {
			c.attributes = map[string]any{key: code}
		}
		return c
	}
}

const httpStatus = "http.response.status_code"

func (s *site) querier() *querier.Querier {
	return lab.QuerierOver(s.T, querier.DefaultConfig(), lab.SetOf(s.T, s.batch, minute(24*60)))
}

// ask checks version 2 at the end of a minute, unless change says otherwise.
func (s *site) ask(q Querier, end int, change func(*Request)) *Answer {
	s.Helper()
	r := Request{Service: traffic.Service{Name: "shop"}, By: "service.version", Version: "2",
		Earliest: minute(end - 24*60), Start: minute(end - 120), End: minute(end), WarmUp: time.Minute, Customers: []string{"customer.id", "tenant.id"}}
	if change != nil {
		change(&r)
	}
	a, err := Check(s.Context(), q, tenant.Single, r)
	if err != nil {
		s.Fatal(err)
	}
	return a
}

func describe(a *Answer) string {
	text := fmt.Sprintf("%s of %s", a.Verdict, a.Reasons[0].Of)
	if a.Verdict == Pass {
		text = "pass"
	}
	if a.Baseline != nil {
		text += " against " + a.Baseline.Name
	}
	if a.SameTime {
		text += " at the same time"
	}
	return text
}

func TestRolloutsThroughStoredSpans(t *testing.T) {
	rng := rand.New(rand.NewPCG(testseed.New(t), 0))
	rollouts := effort.Rounds(t, 6, 40, 1000)
	for name, change := range sorts {
		got := tally(t, rollouts, func(round int) Verdict {
			before, s := randomService(rng, .02*rng.Float64()), newSite(t)
			now := changed(before, change)
			from := 10 * (round % 2) // beside the baseline, or after it
			s.serve("1", 0, 10, 100, func(int) call { return randomCall(rng, before) })
			s.serve("2", from, from+10, 100, func(int) call { return randomCall(rng, now) })
			q := s.querier()
			if round%3 == 0 {
				q = lab.QuerierOver(t, querier.DefaultConfig(), lab.SetOf(t, spans.New(), began), lab.SetOf(t, s.batch, minute(20)))
			}
			return s.ask(q, from+10, nil).Verdict
		})
		want := Fail
		if name == "identical" {
			want = Pass
		}
		if got[want] < rollouts-1-rollouts/10 {
			t.Errorf("%s: %v", name, got)
		}
	}
}

func TestCheck(t *testing.T) {
	in := func(environment string) spans.Attributes {
		return spans.Attributes{"deployment.environment.name": environment}
	}
	replace := func(old, next func(int) call) func(*site) {
		return func(s *site) {
			s.serve("1", 0, 10, 50, old)
			s.serve("2", 10, 20, 50, next)
		}
	}
	coldStart := func(s *site) {
		s.serve("1", 0, 20, 50, healthy)
		s.serve("2", 10, 12, 50, unhealthy(1, func(c *call) { c.took, c.thrown, c.queries = time.Second, "NotReady", 30 }))
		s.serve("2", 12, 20, 50, healthy)
	}
	byAttribute := func(key string, old, next any) func(*site) {
		return func(s *site) {
			s.resource = spans.Attributes{key: old}
			s.serve("1", 0, 10, 50, throwing(10, "Timeout"))
			s.resource = spans.Attributes{key: next}
			s.serve("1", 10, 20, 50, throwing(10, "TypeError"))
		}
	}
	by := func(key, version string) func(*Request) { return func(r *Request) { r.By, r.Version = key, version } }
	twoPlaces := func(first, second spans.Attributes, alsoFirst bool) func(*site) {
		return func(s *site) {
			s.resource = first
			s.serve("0", 0, 20, 50, throwing(5, "TypeError"))
			s.serve("1", 0, 20, 50, throwing(5, "TypeError"))
			if alsoFirst {
				s.serve("2", 10, 20, 50, healthy)
			}
			s.resource = second
			replace(throwing(10, "Timeout"), throwing(10, "TypeError"))(s)
		}
	}
	for name, c := range map[string]struct {
		fill       func(*site)
		end        int
		request    func(*Request)
		want, says string
	}{
		"no change":    {fill: replace(healthy, healthy), want: "pass against 1", says: "Within the limit (+5 points of errors)"},
		"slower":       {fill: replace(healthy, slow), want: "fail of latency against 1", says: "a typical call takes 100 ms, against 25 ms"},
		"more errors":  {fill: replace(throwing(50, "Timeout"), throwing(2, "Timeout")), want: "fail of errors against 1", says: "In “GET /cart”, 100 % of the calls fail, against 4 %"},
		"no calls":     {fill: func(s *site) { s.serve("1", 0, 20, 50, healthy) }, want: "unknown of data", says: "no spans whose service.version is “2”"},
		"few calls":    {fill: func(s *site) { s.serve("1", 0, 20, 50, healthy); s.serve("2", 10, 20, 4, healthy) }, want: "unknown of errors against 1 at the same time"},
		"one version":  {fill: func(s *site) { s.serve("2", 0, 20, 50, healthy) }, want: "unknown of data", says: "k8s.replicaset.name"},
		"no version":   {fill: func(s *site) { s.serve("", 0, 10, 50, healthy); s.serve("2", 10, 20, 50, healthy) }, want: "unknown of data"},
		"bad baseline": {fill: replace(healthy, healthy), request: func(r *Request) { r.Baseline = "7" }, want: "unknown of data", says: "baseline “7”"},
		"another exception at the same error ratio": {fill: replace(throwing(10, "Timeout"), throwing(10, "TypeError")),
			want: "fail of exceptions against 1", says: "“TypeError: order <*>” is in 40 stored spans"},
		"a new exception whose messages all differ": {want: "fail of exceptions against 1", says: "“KeyError” is in 40 stored spans",
			fill: replace(throwing(10, "Timeout"), func(n int) call {
				c := throwing(10, "KeyError")(n)
				c.message = fmt.Sprintf("no user named jo%c%c", 'g'+n/100, 'g'+n/10%10)
				return c
			})},
		"every call gets 404": {fill: replace(answering(1, httpStatus, 200), answering(1, httpStatus, 404)),
			want: "fail of errors against 1", says: "100 % of the calls are refused, against 0 %. The status that has risen most is “404”"},
		"more calls get 401":      {fill: replace(answering(19, "http.status_code", "401"), answering(3, "http.status_code", "401")), want: "fail of errors against 1", says: "“401”"},
		"gRPC refuses calls":      {fill: replace(healthy, answering(3, "rpc.grpc.status_code", 16)), want: "fail of errors against 1", says: "“UNAUTHENTICATED”"},
		"as many calls get 404":   {fill: replace(answering(3, httpStatus, 404), answering(3, httpStatus, 404)), want: "pass against 1"},
		"400 instead of an error": {fill: replace(throwing(5, "Invalid"), answering(5, httpStatus, 400)), want: "pass against 1"},
		"all go to the login":     {fill: replace(healthy, answering(1, httpStatus, 302)), want: "fail of errors against 1", says: "redirected"},
		"a page has moved":        {fill: replace(healthy, answering(4, httpStatus, 301)), want: "pass against 1"},
		"a new operation fails": {fill: replace(healthy, unhealthy(3, func(c *call) { c.operation, c.thrown = "GET /new", "TypeError" })),
			want: "fail of errors against 1", says: "The baseline has not served this operation"},
		"a rare new exception": {fill: replace(healthy, throwing(300, "TypeError")), want: "pass against 1", says: "TypeError"},
		"an exception of the baseline's last hour": {want: "pass against 1 at the same time", fill: func(s *site) {
			s.serve("1", 0, 10, 50, throwing(10, "Timeout"))
			s.serve("1", 10, 20, 100, throwing(30, "Refused"))
			s.serve("2", 10, 20, 100, throwing(30, "Timeout"))
		}},
		"many failures in one trace": {want: "unknown of errors against 1", says: "too few traces", fill: func(s *site) {
			replace(healthy, healthy)(s)
			s.sameTrace = true
			s.serve("2", 15, 16, 50, throwing(1, "Timeout"))
		}},
		"a loop in a short run": {end: 11, want: "fail of calls against 1", says: "“GET /cart” calls “SELECT items” 12 times, against 1.", fill: func(s *site) {
			s.serve("1", 0, 1, 30, healthy)
			s.serve("2", 10, 11, 30, unhealthy(2, func(c *call) { c.queries = 12 }))
		}},
		"a loop in some requests":      {fill: replace(healthy, unhealthy(9, func(c *call) { c.queries = 12 })), want: "fail of calls against 1"},
		"two more queries of a mapper": {fill: replace(mapping(1), mapping(3)), want: "pass against 1"},
		"a loop of a mapper":           {fill: replace(mapping(1), mapping(12)), want: "fail of calls against 1", says: "makes 12 calls, against 1 call"},
		"one more query":               {fill: replace(healthy, unhealthy(1, func(c *call) { c.queries = 2 })), want: "pass against 1"},
		"a cold start":                 {fill: coldStart, want: "pass against 1 at the same time"},
		"without a warm-up":            {fill: coldStart, request: func(r *Request) { r.WarmUp = 0 }, want: "fail of errors against 1 at the same time"},
		"during the warm-up":           {fill: replace(healthy, slow), end: 12, want: "unknown of data against 1", says: "warm-up"},
		"the warm-up confirms a suspicion": {end: 14, want: "fail of errors against 1", fill: func(s *site) {
			s.serve("1", 6, 10, 100, throwing(99, "Timeout"))
			s.serve("2", 10, 14, 100, throwing(13, "Timeout"))
		}},
		"sampled spans": {want: "unknown of errors against 1", fill: func(s *site) {
			s.traceState = "ot=th:ff"
			s.serve("1", 0, 10, 5, healthy)
			s.serve("2", 10, 20, 5, throwing(20, "Timeout"))
		}},
		"the previous version, not the oldest": {want: "fail of latency against 1", fill: func(s *site) {
			s.serve("0", -10, 0, 50, slow)
			replace(healthy, slow)(s)
		}},
		"the version beside it, not the one just replaced": {want: "pass against 0 at the same time", fill: func(s *site) {
			s.serve("0", 0, 20, 30, healthy)
			replace(healthy, healthy)(s)
		}},
		"a rolling update that is over": {want: "fail of latency against 1", fill: func(s *site) {
			s.serve("1", 0, 12, 50, healthy)
			s.serve("2", 10, 20, 50, slow)
		}},
		"old pods that get only health checks": {want: "pass against 1", fill: func(s *site) {
			replace(healthy, healthy)(s)
			s.serve("1", 10, 20, 2, unhealthy(1, func(c *call) { c.operation = "GET /health" }))
		}},
		"after a rollback": {want: "fail of latency against 1", fill: func(s *site) {
			s.serve("1", -20, -10, 50, healthy)
			s.serve("bad", -10, 0, 50, slow)
			replace(healthy, slow)(s)
		}},
		"a second attempt": {want: "pass against 1", fill: func(s *site) {
			s.serve("2", -10, 0, 50, slow)
			replace(healthy, healthy)(s)
		}},
		"a version that was rolled back": {end: 30, want: "fail of latency against 1", fill: func(s *site) {
			replace(healthy, slow)(s)
			s.serve("1", 19, 30, 50, slow) // it is back in the version's last minute
		}},
		"a canary that has stopped": {end: 25, want: "unknown of data against 1 at the same time", says: "no calls since 2024-05-06 10:20 UTC", fill: func(s *site) {
			s.serve("1", 0, 25, 50, healthy)
			s.serve("2", 10, 20, 50, healthy)
		}},
		"silence": {fill: replace(healthy, healthy), end: 60, want: "unknown of data against 1"},
		"a baseline from the morning": {want: "pass against 1", fill: func(s *site) {
			s.serve("1", -400, -390, 50, healthy)
			s.serve("2", 10, 20, 50, healthy)
		}},
		"a named baseline": {request: func(r *Request) { r.Baseline = "0" }, want: "pass against 0", fill: func(s *site) {
			s.serve("0", -10, 0, 50, slow)
			replace(healthy, slow)(s)
		}},
		"by replica set": {fill: byAttribute("k8s.replicaset.name", "shop-a", `shop-"b"`), request: by("k8s.replicaset.name", `shop-"b"`), want: "fail of exceptions against shop-a"},
		"by a number":    {fill: byAttribute("build number", 7, 8), request: by("build number", "8"), want: "fail of exceptions against 7"},
		"by image tags": {fill: byAttribute("container.image.tags", []any{"latest", "1.1"}, []any{"latest", "1.2"}), request: by("container.image.tags", "1.2"),
			want: "fail of exceptions against [latest,1.1]"},
		"in one of two environments": {fill: twoPlaces(in("production"), in("staging"), false), want: "fail of exceptions against 1"},
		"in two environments":        {fill: twoPlaces(in("production"), in("staging"), true), want: "unknown of data", says: "Set environment"},
		"in one of two namespaces":   {fill: twoPlaces(spans.Attributes{"service.namespace": "eu"}, nil, false), want: "fail of exceptions against 1"},
		"in two namespaces":          {fill: twoPlaces(spans.Attributes{"service.namespace": "eu"}, nil, true), want: "unknown of data", says: "Set serviceNamespace"},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t)
			c.fill(s)
			a := s.ask(s.querier(), cmp.Or(c.end, 20), c.request)
			says := func(r Reason) bool { return strings.Contains(r.Text, c.says) }
			if describe(a) != c.want || !slices.ContainsFunc(a.Reasons, says) {
				t.Errorf("%s, want %s and %q: %+v", describe(a), c.want, c.says, a.Reasons)
			}
			for _, r := range a.Reasons {
				if r.Verdict == Fail && (len(r.Examples) != maxExamples || r.Query == "") {
					t.Errorf("no examples: %+v", r)
				}
			}
		})
	}
}

func TestCrashInTheWarmUp(t *testing.T) {
	s := newSite(t)
	s.serve("1", 0, 20, 50, healthy)
	s.serve("2", 14, 15, 300, throwing(1, "Boom"))
	a := s.ask(s.querier(), 20, nil)
	tells := func(r Reason) bool { return strings.Contains(r.Text, "100 % of the calls fail") && len(r.Examples) > 0 }
	decides := func(r Reason) bool { return r.Verdict != Unknown }
	if a.Version.Calls != 300 || a.Baseline.Calls != 50 || !slices.ContainsFunc(a.Reasons, tells) || slices.ContainsFunc(a.Reasons, decides) {
		t.Errorf("%+v against %+v: %+v", a.Version, a.Baseline, a.Reasons)
	}
}

// The examples are traces of the version that show the worsening.
func TestExamples(t *testing.T) {
	for of, change := range map[string]func(*call){
		"errors":  func(c *call) { c.thrown = "TypeError" },
		"latency": func(c *call) { c.took *= 10 },
		"calls":   func(c *call) { c.queries = 12 },
	} {
		s := newSite(t)
		s.serve("1", 0, 10, 50, healthy)
		s.serve("2", 10, 20, 50, unhealthy(5, change))
		var bad []string
		for n := uint64(501); n <= 1000; n += 5 {
			bad = append(bad, fmt.Sprintf("%x", spans.TraceID(n)))
		}
		a := s.ask(s.querier(), 20, nil)
		for _, r := range a.Reasons {
			if slices.ContainsFunc(r.Examples, func(id string) bool { return !slices.Contains(bad, id) }) {
				t.Errorf("%s: other traces in %+v", of, r)
			}
		}
		if describe(a) != "fail of "+of+" against 1" {
			t.Errorf("%s: %s", of, describe(a))
		}
	}
}

// damaged changes the completeness of rollups.
type damaged struct {
	*querier.Querier
	storage.Completeness
}

func (d damaged) Rollups(ctx context.Context, id tenant.ID, r *rollups.Request) (*rollups.Answer, error) {
	a, err := d.Querier.Rollups(ctx, id, r)
	if err == nil {
		a.Completeness = storage.MergeCompleteness(&a.Completeness, &d.Completeness)
	}
	return a, err
}

func TestIncompleteAnswersNeverPass(t *testing.T) {
	s := newSite(t)
	s.serve("1", 0, 10, 50, healthy)
	s.serve("2", 10, 20, 50, healthy)
	q := s.querier()
	for _, c := range []storage.Completeness{{Replaying: true}, {Estimated: true}, {Failed: []storage.FailedSource{{Name: "a block"}}}} {
		if got := describe(s.ask(damaged{q, c}, 20, nil)); got != "unknown of data against 1" {
			t.Errorf("%+v: %s", c, got)
		}
	}
}

// charging says that each request for rollups has read from the store once.
type charging struct {
	*querier.Querier
	reads *atomic.Int64
}

func (c charging) Rollups(ctx context.Context, id tenant.ID, r *rollups.Request) (*rollups.Answer, error) {
	c.reads.Add(1)
	return damaged{c.Querier, storage.Completeness{Gets: 1}}.Rollups(ctx, id, r)
}

// On cold caches, the survey before the first comparison makes most of the reads.
func TestAllReadsAreCounted(t *testing.T) {
	s := newSite(t)
	s.serve("1", 0, 10, 50, healthy)
	s.serve("2", 10, 20, 50, healthy)
	q := charging{s.querier(), new(atomic.Int64)}
	if a := s.ask(q, 20, nil); a.Completeness.Gets != q.reads.Load() {
		t.Errorf("it reports %d of %d reads", a.Completeness.Gets, q.reads.Load())
	}
}
