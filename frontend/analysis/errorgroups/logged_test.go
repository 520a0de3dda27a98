package errorgroups

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/internal/engine/call"
	"github.com/clewtrace/clew/internal/engine/errorcount"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/cache"
	"github.com/clewtrace/clew/storage/record"
	"github.com/clewtrace/clew/storage/storagetest/recordtest"
	"github.com/clewtrace/clew/storage/storagetest/spans"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/limits"
	"github.com/clewtrace/clew/storage/tenant/redact"
)

// logged returns the record of an exception in a span. Like that of many loggers, its resource is not the span's.
func logged(s ptrace.Span, typ, message, stack string) recordtest.Record {
	attributes := map[string]any{"exception.type": typ, "exception.message": message, "exception.stacktrace": stack}
	maps.DeleteFunc(attributes, func(_ string, v any) bool { return v == "" })
	return recordtest.Record{Trace: s.TraceID(), Span: s.SpanID(), Time: s.EndTimestamp().AsTime(), Attributes: attributes,
		Resource: map[string]any{"service.name": "unknown_service"}}
}

func (l *fixture) log(flush bool, records ...recordtest.Record) {
	l.PushOTLP(tenant.ID("a").Logs(), recordtest.Stored(records...), flush)
}

// modelSpan is a span of TestLoggedOracle. Exceptions are known by their messages.
type modelSpan struct {
	id                   string
	parent               *modelSpan // nil for the first span of a request
	at                   time.Duration
	service, environment string
	weight               int
	failed               bool
	events, logs         []string
}

func (m *modelSpan) request() *modelSpan {
	for m.parent != nil {
		m = m.parent
	}
	return m
}

// expectedErrors returns the spans of each group, by brute force.
func expectedErrors(all []*modelSpan, counts func(*modelSpan) bool) map[string][]*modelSpan {
	want := map[string][]*modelSpan{}
	add := func(group string, m *modelSpan) {
		if counts(m) && m.at >= 0 && m.at < time.Hour && !slices.Contains(want[group], m) {
			want[group] = append(want[group], m)
		}
	}
	explained := map[*modelSpan]bool{}
	for _, m := range all {
		for _, message := range m.events {
			add(message, m)
			explained[m] = true
		}
		owner := m
		for owner != nil && !owner.failed {
			owner = owner.parent
		}
		for _, message := range m.logs {
			switch {
			case slices.ContainsFunc(all, func(o *modelSpan) bool { return o.request() == m.request() && slices.Contains(o.events, message) }):
			case owner == nil:
				add("handled "+message, m)
			default:
				add(message, owner)
				explained[owner] = true
			}
		}
	}
	for _, m := range all {
		if m.failed && !explained[m] {
			add("unexplained", m)
		}
	}
	return want
}

// addRandomTrace adds spans and their records to the next pushes.
func (l *fixture) addRandomTrace(rnd *rand.Rand, id uint64, records *[]recordtest.Record) (made []*modelSpan) {
	pick := func(of ...string) string { return of[rnd.IntN(len(of))] }
	begin := time.Duration(rnd.IntN(66)-3) * time.Minute
	weight, environment := 1+3*rnd.IntN(2), pick("live", "test")
	for i := range 1 + rnd.IntN(5) {
		m := &modelSpan{at: begin + time.Duration(i*rnd.IntN(2))*time.Minute, service: pick("cart", "pay"), environment: environment, weight: weight, failed: rnd.IntN(3) == 0}
		described := spans.Span{Trace: spans.TraceID(id), ID: spans.ID(uint64(i + 1)), Name: "get", Kind: ptrace.SpanKindServer, Start: l.start.Add(m.at),
			Duration: time.Duration(rnd.IntN(120)) * time.Second, Service: m.service, Resource: spans.Attributes{"deployment.environment.name": environment}}
		if i > 0 {
			above := rnd.IntN(i)
			described.Parent = spans.ID(uint64(above + 1))
			if made[above].service == m.service && rnd.IntN(4) > 0 {
				m.parent, described.Kind = made[above], ptrace.SpanKindInternal
			}
		}
		if weight > 1 {
			described.TraceState = "ot=th:c"
		}
		s := l.Next.Add(described)
		m.id = s.TraceID().String() + s.SpanID().String()
		if m.failed {
			fail(s, "unexplained")
		}
		if rnd.IntN(4) == 0 {
			m.events = []string{pick("no price", "no stock", "no card")}
			throw(s, "E", m.events[0], "")
		}
		for range rnd.IntN(2) * rnd.IntN(3) {
			message := pick("no price", "no stock", "no card")
			m.logs = append(m.logs, message)
			*records = append(*records, logged(s, "E", message, ""))
		}
		made = append(made, m)
	}
	orphan := recordtest.Record{Trace: spans.TraceID(id + uint64(rnd.IntN(2))<<32), Span: spans.ID(99), Time: l.start.Add(begin), Attributes: map[string]any{"exception.type": "Orphan"}}
	*records = append(*records, orphan)
	return made
}

// inShards divides each count of errors and each request for stamps as a frontend does among its queriers: here, by service.
func inShards(q Querier) call.Runner {
	return call.RunnerFunc(func(ctx context.Context, c call.Call) (any, error) {
		req, isCount := c.Request.(*errorcount.Request)
		if c.Kind != call.StampTraces && (!isCount || len(req.Except) == 0) {
			return call.To(q).Run(ctx, c)
		}
		var parts []any
		for _, is := range []string{"=", "!="} {
			own := c
			own.Request = c.Kind.Copy(c.Request)
			where := c.Kind.FieldsOf(own.Request).Condition
			*where = fmt.Sprintf(`(%s) && resource.service.name %s "cart"`, *where, is)
			part, err := call.To(q).Run(ctx, own)
			if err != nil {
				return nil, err
			}
			parts = append(parts, part)
		}
		split, err := c.Kind.SplitOf(c.Request, call.Limits{})
		if err != nil {
			return nil, err
		}
		return split.Merge(ctx, parts, traceql.Completeness{})
	})
}

func TestLoggedOracle(t *testing.T) { inEveryWay(t, testLoggedOracle) }

func testLoggedOracle(t *testing.T, l *fixture) {
	rnd := rand.New(rand.NewPCG(testseed.New(t), 0))
	var all []*modelSpan
	var records []recordtest.Record
	for i := range 120 {
		all = append(all, l.addRandomTrace(rnd, uint64(i+1), &records)...)
		if i%40 == 39 {
			l.Push("a", i < 100)
		}
	}
	joined := cache.New(1<<20, nil)
	l.find(t.Context(), nil) // caches the errors of the blocks as they are without records
	l.log(true, records[:len(records)/2]...)
	l.find(t.Context(), func(f *finder) { f.Cache = joined })
	l.log(false, records[len(records)/2:]...)

	inTest, err := frontend.SelectEnvironment(t.Context(), url.Values{"environment": {"test"}})
	if err != nil {
		t.Fatal(err)
	}
	every := func(*modelSpan) bool { return true }
	for name, c := range map[string]struct {
		ctx    context.Context
		change func(*finder)
		counts func(*modelSpan) bool
	}{
		"all":         {t.Context(), nil, every},
		"small pages": {t.Context(), func(f *finder) { f.MaxTraces = 17 }, every},
		"shards":      {t.Context(), func(f *finder) { f.q = call.Methods{Runner: inShards(l.Querier)} }, every},
		"service":     {t.Context(), func(f *finder) { f.Service = "pay" }, func(m *modelSpan) bool { return m.service == "pay" }},
		"condition":   {t.Context(), func(f *finder) { f.Where = `resource.service.name = "cart"` }, func(m *modelSpan) bool { return m.service == "cart" }},
		"environment": {inTest, func(f *finder) { f.q = frontend.InEnvironment(call.To(l.Querier)) }, func(m *modelSpan) bool { return m.environment == "test" }},
	} {
		want := expectedErrors(all, c.counts)
		l.compareWithModel(name, l.find(c.ctx, c.change), want)
		l.compareWithModel(name+", with what the others have cached", l.find(c.ctx, func(f *finder) {
			f.Cache = joined
			if c.change != nil {
				c.change(f)
			}
		}), want)
	}
}

func (l *fixture) compareWithModel(name string, a *Answer, want map[string][]*modelSpan) {
	got := map[string]*Group{}
	withErrors := map[*modelSpan]bool{}
	for _, g := range a.Groups {
		got[g.Message] = g
		for _, m := range want[g.Message] {
			withErrors[m] = true
		}
	}
	for _, g := range a.Handled {
		got["handled "+g.Message] = g
	}
	if len(a.Groups)+len(a.Handled) != len(want) || a.Spans != len(withErrors) || len(a.Cut) > 0 {
		l.Fatalf("%s: %d spans in %v, cut %q; want %d in %v", name, a.Spans, slices.Sorted(maps.Keys(got)), a.Cut, len(withErrors), slices.Sorted(maps.Keys(want)))
	}
	for group, g := range got {
		count, points, last, example := 0, make([]int, 60), time.Duration(0), time.Duration(-1)
		found := l.spansOf(g.Query)
		for _, m := range want[group] {
			count += m.weight
			points[m.at/time.Minute] += m.weight
			last = max(last, m.at)
			if m.id == g.Example.Trace+g.Example.Span {
				example = m.at
			}
			if !found[m.id] {
				l.Errorf("%s: %s does not find %s", name, g.Query, m.id)
			}
		}
		if g.Count != count || storedCount(g) != len(want[group]) || !slices.Equal(g.Points, points) || example != last {
			l.Errorf("%s: %s is %+v, want %d, %v, and an example at %v", name, group, g, count, points, last)
		}
	}
}

func (l *fixture) spansOf(text string) map[string]bool {
	query, err := traceql.Parse(text)
	if err != nil {
		l.Fatalf("%s: %v", text, err)
	}
	found, err := l.Querier.SearchTraceQL(l.Context(), "a", &traceql.SearchRequest{Query: query, Limit: 1000})
	if err != nil {
		l.Fatal(err)
	}
	ids := map[string]bool{}
	for _, tr := range found.Traces {
		for _, s := range tr.Spansets[0].Spans {
			ids[tr.ID.String()+s.ID.String()] = true
		}
	}
	return ids
}

func summary(groups []*Group) string {
	var all []string
	for _, g := range groups {
		all = append(all, fmt.Sprintf("%s|%s|%s %d", g.Type, g.Message, g.Place.File, g.Count))
	}
	slices.Sort(all)
	return strings.Join(all, ", ")
}

const priceStack = "E\n\tat com.shop.Price.run(Price.java:4)\n"

func TestEachAttemptGetsItsLoggedStack(t *testing.T) {
	l := newLab(t)
	request := l.span(1, 0, "cart", "", "get")
	for range 3 {
		attempt := l.span(1, time.Second, "cart", "", "ask")
		attempt.SetParentSpanID(request.SpanID())
		throw(attempt, "E", "gone", "")
		l.log(false, logged(attempt, "E", "gone", priceStack))
	}
	l.Push("a", false)
	if got := summary(l.find(t.Context(), nil).Groups); got != "E|gone|Price.java 3" {
		t.Error(got)
	}
}

// An operation has the same groups as it has within its service, whichever span of the request has logged.
func TestPartOfARequestKeepsItsLoggedExceptions(t *testing.T) {
	l := newLab(t)
	request, helper := l.span(1, 0, "cart", "", "get"), l.span(1, time.Second, "cart", "", "price")
	helper.SetParentSpanID(request.SpanID())
	fail(request, "")
	l.log(false, logged(helper, "E", "gone", priceStack))
	l.Push("a", false)
	for name, want := range map[string]string{"get": "E|gone|Price.java 1", "price": ""} {
		found := l.find(t.Context(), func(f *finder) { f.Part = fmt.Sprintf("name = %q", name) })
		got := summary(found.Groups)
		if got != want || len(found.Handled) > 0 {
			t.Errorf("%s: groups %q, want %q; handled %q", name, got, want, summary(found.Handled))
		}
	}
}

func TestLookbackFindsRecordsInOtherWords(t *testing.T) {
	l := newLab(t)
	for _, at := range []time.Duration{-5 * time.Hour, time.Minute} {
		s := l.span(0, at, "cart", "", "get")
		throw(s, "ENOENT", "gone", "")
		l.log(false, logged(s, "Error", "gone", priceStack))
	}
	l.Push("a", false)
	a := l.find(t.Context(), nil)
	if summary(a.Groups) != "ENOENT|gone|Price.java 1" || a.Groups[0].State == New || a.Groups[0].LastBefore == 0 {
		t.Errorf("%s: %s", summary(a.Groups), states(a))
	}
}

func TestExceptionsUnderAnyName(t *testing.T) {
	l := newLab(t)
	for _, message := range []string{"stored today", "stored as an event"} {
		s := l.span(0, time.Minute, "cart", "", "get")
		fail(s, "")
		r := logged(s, "E", message, "")
		r.Name = "UnhandledException"
		stored, err := new(ptrace.ProtoUnmarshaler).UnmarshalTraces(recordtest.Stored(r))
		if err != nil {
			t.Fatal(err)
		}
		if message == "stored as an event" { // by 0.4.0
			old := stored.ResourceSpans().At(0).ScopeSpans().At(0).Spans().At(0)
			old.SetName(string(record.Event))
			old.Status().SetCode(ptrace.StatusCodeUnset)
			old.Events().At(0).SetName(r.Name)
		}
		wire, err := new(ptrace.ProtoMarshaler).MarshalTraces(stored)
		if err != nil {
			t.Fatal(err)
		}
		l.PushOTLP(tenant.ID("a").Logs(), wire, true)
	}
	l.Push("a", false)
	got := summary(l.find(t.Context(), nil).Groups)
	if strings.Count(got, "E|stored") != 2 || strings.Contains(got, ", |") {
		t.Errorf("groups: %s", got)
	}
}

func TestLoggedAndRecordedCountOnce(t *testing.T) {
	for name, c := range map[string]struct {
		event, record [3]string
		want          string
	}{
		"alike":                   {[3]string{"E", "gone", priceStack}, [3]string{"E", "gone", priceStack}, "E|gone|Price.java 1"},
		"Node's code as the type": {[3]string{"ENOENT", "gone"}, [3]string{"Error", "gone"}, "ENOENT|gone| 1"},
		"causes in the message":   {[3]string{"E", "gone"}, [3]string{"E", "gone: disk full"}, "E|gone| 1"},
		"colons before causes":    {[3]string{"E", "open: gone"}, [3]string{"E", "open: gone: disk: full"}, "E|open: gone| 1"},
		"only the same beginning": {[3]string{"E", "open: gone"}, [3]string{"E", "open: late"}, "E|open: gone| 1, E|open: late| 1"},
		"a stack only in the log": {[3]string{"E", "gone"}, [3]string{"E", "gone", priceStack}, "E|gone|Price.java 1"},
		"no message on the span":  {[3]string{"E"}, [3]string{"E", "gone"}, "E|| 1"},
		"no message in the log":   {[3]string{"E", "gone"}, [3]string{"E"}, "E|gone| 1"},
		"another exception":       {[3]string{"E", "gone"}, [3]string{"E", "late"}, "E|gone| 1, E|late| 1"},
	} {
		l := newLab(t)
		s := l.span(0, time.Minute, "cart", "", "get")
		fail(s, "")
		throw(s, c.event[0], c.event[1], c.event[2])
		l.log(false, logged(s, c.record[0], c.record[1], c.record[2]))
		l.Push("a", false)
		a := l.find(t.Context(), nil)
		if got := summary(a.Groups); got != c.want || a.Spans != 1 || a.Handled != nil {
			t.Errorf("%s: %s in %d spans, handled %s; want %s", name, got, a.Spans, summary(a.Handled), c.want)
		}
	}
}

// failAndLog adds a failed span whose exception is only logged.
func (l *fixture) failAndLog(at time.Duration, service, message string) ptrace.Span {
	s := l.span(0, at, service, "", "get")
	fail(s, "unexplained")
	r := logged(s, "E", message, "")
	r.Resource = map[string]any{"k8s.namespace.name": service}
	l.log(false, r)
	return s
}

func TestLoggedExceptionsHaveStatesAndEchoes(t *testing.T) {
	l := newLab(t)
	l.failAndLog(-5*time.Hour, "pay", "old in order 7")
	l.failAndLog(time.Minute, "pay", "old in order 8")
	l.log(false, logged(l.span(0, -time.Hour, "pay", "", "get"), "E", "fresh", "")) // it did no harm then
	callee := l.failAndLog(2*time.Minute, "pay", "fresh")
	caller := l.span(0, 2*time.Minute, "cart", "", "get")
	caller.SetTraceID(callee.TraceID())
	callee.SetParentSpanID(caller.SpanID())
	fail(caller, "echo")
	l.Push("a", true)
	a := l.find(t.Context(), func(f *finder) { f.Echoes = true })
	by := map[string]*Group{}
	for _, g := range a.Groups {
		by[g.Message] = g
	}
	old, fresh, echo := by["old in order <*>"], by["fresh"], by["echo"]
	if len(by) != 3 || old.State == New || old.LastBefore == 0 || fresh.State != New || !fresh.Logged || echo.Logged || a.Untraced > 0 {
		t.Fatalf("%s, %d untraced", states(a), a.Untraced)
	}
	if len(echo.EchoOf) != 1 || echo.EchoOf[0].Group != fresh.ID {
		t.Errorf("the echo is of %v, want %s", echo.EchoOf, fresh.ID)
	}
}

// withoutRecords answers queries of a companion with an error.
func withoutRecords(q Querier, err error) Querier {
	return call.Methods{Runner: call.RunnerFunc(func(ctx context.Context, c call.Call) (any, error) {
		if c.Tenant.IsLogs() {
			return nil, err
		}
		return call.To(q).Run(ctx, c)
	})}
}

func TestLoggedBounds(t *testing.T) { inEveryWay(t, testLoggedBounds) }

func testLoggedBounds(t *testing.T, l *fixture) {
	for i := range 10 {
		s := l.failAndLog(time.Duration(i)*time.Minute, "cart", "gone")
		if i == 0 {
			l.span(0, 0, "cart", "", "more").SetTraceID(s.TraceID())
		}
	}
	l.Push("a", false)
	for _, c := range []struct {
		change    func(*finder)
		want, cut string
	}{
		{func(*finder) {}, "E|gone| 10", ""},
		{func(f *finder) { f.joinedTraces = 4 }, "E|gone| 4, |unexplained| 6", "Only the logged exceptions of the newest 4 traces"},
		{func(f *finder) { f.joinedSpans, f.MaxTraces = 3, 3 }, "E|gone| 3, |unexplained| 7", "Only the logged exceptions of the newest 3 traces"},
		{func(f *finder) { f.joinedOfTrace = 1 }, "E|gone| 9, |unexplained| 1", "The logged exceptions of 1 traces are left out"},
		{func(f *finder) { f.q = withoutRecords(f.q, &traceql.MemoryError{}) }, "|unexplained| 10", "Some logged exceptions could not be read"},
	} {
		a := l.find(t.Context(), c.change)
		if cut := strings.Join(a.Cut, ""); summary(a.Groups) != c.want || !strings.HasPrefix(cut, c.cut) || (cut == "") != (c.cut == "") {
			t.Errorf("%s; %s\nwant %s; %s", summary(a.Groups), cut, c.want, c.cut)
		}
	}
}

func TestLongestRangeKeepsItsMargins(t *testing.T) {
	l := newLab(t)
	s := l.span(0, 59*time.Minute, "cart", "", "get")
	fail(s, "unexplained")
	late := logged(s, "E", "gone", "")
	late.Time = l.start.Add(time.Hour + time.Second)
	l.log(false, late)
	l.Push("a", false)
	cfg := limits.DefaultConfig()
	cfg.Query.MaxRange = time.Hour
	source, err := limits.New(cfg, limits.Options{})
	if err != nil {
		t.Fatal(err)
	}
	l.via = frontend.WithLimits(call.Methods{Runner: call.To(l.Querier)}, frontend.Options{Limits: source})
	a := l.find(t.Context(), func(f *finder) { f.Before = time.Hour })
	if summary(a.Groups) != "E|gone| 1" || len(a.Cut) > 0 {
		t.Errorf("%s; %q", summary(a.Groups), a.Cut)
	}
	for _, id := range []tenant.ID{"a", tenant.ID("a").Logs()} {
		tooLong := &traceql.SearchRequest{Start: uint64(l.start.Add(-time.Hour).UnixNano()), End: uint64(l.start.Add(time.Hour).UnixNano())}
		if _, err := l.via.SearchTraceQL(t.Context(), id, tooLong); err == nil || !strings.Contains(err.Error(), "max_range") {
			t.Errorf("two hours of %s: %v", id, err)
		}
	}
}

func TestLoggedExceptionsOfOtherNamespacesAreHidden(t *testing.T) {
	l := newLab(t)
	l.failAndLog(0, "cart", "own")
	l.failAndLog(0, "pay", "mArKeR")
	l.Push("a", false)
	text, err := json.Marshal(l.find(redact.NewContext(t.Context(), redact.Parse("cart")), nil))
	if err != nil || strings.Contains(string(text), "mArKeR") || !strings.Contains(string(text), `"message":"own"`) {
		t.Errorf("%s, %v", text, err)
	}
}
