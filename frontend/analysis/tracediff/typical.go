package tracediff

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/internal/figure"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/semconv"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// Typical is a typical call of an operation, with an account of how it was chosen.
type Typical struct {
	// How explains the choice in one sentence.
	How string `json:"how"`
	// Calls is the number of successful calls from Start to End, which are milliseconds since the Unix
	// epoch.
	Calls int   `json:"calls"`
	Start int64 `json:"start"`
	End   int64 `json:"end"`
	// Query is the TraceQL that selects these calls.
	Query string `json:"query"`

	Trace trace.ID     `json:"-"`
	Span  trace.SpanID `json:"-"`
}

// Finder finds typical calls among the spans of a tenant.
type Finder struct {
	Querier spans.TraceQL
	Tenant  tenant.ID
	// MaxRange and MaxResults limit each query. 0 means no limit.
	MaxRange   time.Duration
	MaxResults int
	// RestsOn is called with the completeness of each query.
	RestsOn func(*storage.Completeness)
	// Overrules returns those of a service in a time range.
	Overrules func(within storage.TimeRange, service string) (traffic.Overrules, error)
}

const (
	// enoughCalls is the number of calls that gives a meaningful median.
	enoughCalls = 10
	// candidates is how many traces near the median are considered.
	candidates = 100
)

// window is a time range to search for calls, with a histogram of their durations.
type window struct {
	conditions string // select the calls that have not failed
	words      string
	start, end uint64
	calls      int
	buckets    []bucket // ascending
}

// bucket counts the durations in (upTo/2, upTo] seconds.
type bucket struct {
	upTo  float64
	count float64
}

func countOf(buckets []bucket) (n float64) {
	for _, b := range buckets {
		n += b.count
	}
	return n
}

// probeCondition returns the condition that a span is a probe just if the request is one. Probes and requests can share an
// operation, such as GET.
func (tr *Tree) probeCondition(resource pcommon.Resource) string {
	call := tr.span(tr.request)
	scope := trace.DecodeScope(tr.t, int(call.Scope)).Scope()
	s, err := spans.Decode(tr.t, int(tr.order[tr.request]))
	if err == nil && derived.ClassOf(derived.SpanFacts(s, scope, resource), call.Kind, !call.Parent.IsZero()) == derived.ClassProbe {
		return traffic.OfClasses(derived.ClassProbe)
	}
	return traffic.ExceptProbes
}

// pathCondition returns the condition that a span has the path of a request that names no endpoint, or "".
func (tr *Tree) pathCondition() string {
	s, err := spans.Decode(tr.t, int(tr.order[tr.request]))
	if err != nil || !tr.chosen.IsUnnamed {
		return ""
	}
	for _, key := range semconv.Target {
		if v, ok := s.Attributes().Get(key); ok && v.Str() != "" {
			return "span." + semconv.Quoted(key) + " = " + text(v.Str())
		}
	}
	return ""
}

// environmentOf returns the environment that a resource names, or "".
func (tr *Tree) environmentOf(resource pcommon.Resource) string {
	return tr.rules.EnvironmentOf(func(key string) storage.Value {
		v, ok := resource.Attributes().Get(key)
		if !ok {
			return storage.Value{}
		}
		return storage.Value{Type: storage.Text, Text: v.Str()}
	})
}

func text(s string) string { return traceql.Value{Type: traceql.String, S: s}.String() }

// successCondition also admits the spans without a code, because some operations never have one.
func (f *Finder) successCondition(service string, w *window) (string, error) {
	is := derived.OutcomeCondition
	own := "!(" + is(derived.OutcomeFailed) + " || " + is(derived.OutcomeRefused) + " || " + is(derived.OutcomeCancelled) + ")"
	overrules, err := f.Overrules(storage.TimeRange{Start: w.start, End: w.end}, service)
	return overrules.Correct(own, derived.OutcomeOK), err
}

// FindTypical returns a successful call of about median duration that has the same operation and environment as
// a's request, and is in another trace. It returns nil if there is none. If the request names no endpoint, as that
// of a proxy whose application is down, it prefers a call with the same path.
//
// It searches the hour before a, because a's problem may also affect the calls around a. It widens the
// search only if that hour has few calls. If ago is positive, it searches only the hour that ended that
// long before a.
func (f *Finder) FindTypical(ctx context.Context, a *Tree, ago time.Duration) (*Typical, error) {
	if path := a.pathCondition(); path != "" {
		if found, err := f.find(ctx, a, ago, path); found != nil || err != nil {
			return found, err
		}
	}
	return f.find(ctx, a, ago, "")
}

// find is FindTypical among the calls that meet a condition, which may be empty.
func (f *Finder) find(ctx context.Context, a *Tree, ago time.Duration, among string) (*Typical, error) {
	call := a.span(a.request)
	conditions := "resource.service.name = " + text(a.service(a.request)) + " && span:operation = " + text(a.operation(a.request).name)
	resource := trace.DecodeResource(a.t, int(a.t.Scopes[call.Scope].Resource)).Resource()
	conditions += " && span:environment = " + text(a.environmentOf(resource))
	if namespace, ok := resource.Attributes().Get(semconv.ServiceNamespace); ok && namespace.Str() != "" {
		conditions += " && " + traffic.InNamespace(namespace.Str())
	}
	if call.Kind >= 0 && call.Kind <= trace.KindConsumer {
		conditions += " && kind = " + traceql.Value{Type: traceql.Kind, N: int64(call.Kind)}.String()
	}
	probes := ""
	if call.Kind == int32(ptrace.SpanKindServer) {
		probes = a.probeCondition(resource)
	}

	var best window
	for _, w := range f.windows(call.Start, ago) {
		succeeded, err := f.successCondition(a.service(a.request), &w)
		if err != nil {
			return nil, err
		}
		w.conditions = traffic.And(conditions, succeeded, probes, among)
		if w.buckets, err = f.histogram(ctx, w.conditions, &w, ""); err != nil {
			return nil, err
		}
		w.calls = int(countOf(w.buckets))
		if w.calls > best.calls {
			best = w
		}
		if best.calls >= enoughCalls {
			break
		}
	}
	if best.calls == 0 {
		return nil, nil
	}
	conditions = best.conditions
	// A sampler that keeps slow traces would move the median. Without weights, the stored calls will do.
	if weighted, err := f.histogram(ctx, conditions, &best, " with (extrapolate=true)"); err == nil && len(weighted) > 0 {
		best.buckets = weighted
	}
	// Find the bucket that holds the median, and the median's rank within the bucket.
	at, place := 0, countOf(best.buckets)/2
	for ; place > best.buckets[at].count; at++ {
		place -= best.buckets[at].count
	}
	b := best.buckets[at]
	near := fmt.Sprintf("%s && duration >= %.0fns && duration <= %.0fns", conditions, math.Floor(b.upTo*1e9/2), math.Ceil(b.upTo*1e9))
	how := "near the median"
	list, err := f.search(ctx, near, &best, a.t.ID)
	share := place / b.count
	if err == nil && len(list) == 0 { // a itself is the median
		list, err = f.search(ctx, conditions, &best, a.t.ID)
		how, share = "from the middle", 0.5
	}
	if err != nil || len(list) == 0 {
		return nil, err
	}
	c := pick(list, share, a)
	t := &Typical{
		Calls: best.calls, Start: int64(best.start / 1e6), End: int64(best.end / 1e6), Query: "{ " + conditions + " }", Trace: c.trace.ID, Span: c.span.ID,
		How: figure.Sprintf("B is typical: its duration is %s of the %d calls of this operation that did not fail %s.", how, best.calls, best.words),
	}
	if best.calls == 1 {
		t.How = "B is the only call of this operation that did not fail " + best.words + "."
	}
	return t, nil
}

func (f *Finder) windows(start uint64, ago time.Duration) []window {
	start = min(start, math.MaxInt64/2)
	around := func(words string, before, after time.Duration) window {
		if f.MaxRange > 0 && before+after > f.MaxRange {
			after = min(after, f.MaxRange/2)
			before, words = f.MaxRange-after, "in the time that this tenant may ask for"
		}
		end := max(int64(start)-int64(ago)+int64(after), 3)
		return window{words: words, start: uint64(max(end-int64(before+after), 1)), end: uint64(end)}
	}
	if ago > 0 {
		return []window{around("in the hour that ended "+spanOfTime(ago)+" before A", time.Hour, 0)}
	}
	return []window{around("in the hour before A", time.Hour, 0), around("within an hour of A", time.Hour, time.Hour), around("in the day up to an hour after A", 23*time.Hour, time.Hour)}
}

func spanOfTime(d time.Duration) string {
	for _, u := range []struct {
		size      time.Duration
		one, many string
	}{{24 * time.Hour, "a day", "days"}, {time.Hour, "an hour", "hours"}} {
		if d == u.size {
			return u.one
		} else if d%u.size == 0 {
			return fmt.Sprintf("%d %s", d/u.size, u.many)
		}
	}
	return d.String()
}

// histogram returns the durations of the matching calls in a window.
func (f *Finder) histogram(ctx context.Context, conditions string, w *window, hints string) (buckets []bucket, err error) {
	q, err := traceql.Parse("{ " + conditions + " } | histogram_over_time(duration)" + hints)
	if err != nil {
		return nil, err
	}
	a, err := f.Querier.QueryMetrics(ctx, f.Tenant, &traceql.MetricsRequest{Query: q, Start: w.start, End: w.end - 1, Instant: true})
	if err != nil {
		return nil, err
	}
	f.RestsOn(&a.Completeness.Completeness)
	for _, s := range a.Series {
		for _, l := range s.Labels {
			if l.Name == traceql.LabelBucket && len(s.Points) > 0 && s.Points[0].Value > 0 {
				buckets = append(buckets, bucket{l.Value.F, s.Points[0].Value})
			}
		}
	}
	slices.SortFunc(buckets, func(a, b bucket) int { return cmp.Compare(a.upTo, b.upTo) })
	return buckets, nil
}

type candidate struct {
	trace *storage.Summary
	span  *traceql.SpanMatch
}

func (c candidate) duration() int64 { return trace.Duration(c.span.Start, c.span.End) }

// search returns matching calls from the newest traces, except the trace not.
func (f *Finder) search(ctx context.Context, conditions string, w *window, not trace.ID) (list []candidate, err error) {
	r := spans.Reader{Source: f.Querier, Tenant: f.Tenant, MaxTraces: f.MaxResults, OnRead: f.RestsOn}
	a, err := r.First(ctx, spans.Selection{Query: "{ " + conditions + " }", Within: storage.TimeRange{Start: w.start, End: w.end}, Page: candidates, SpansOfTrace: 3})
	if err != nil {
		return nil, err
	}
	for i := range a.Traces {
		if t := &a.Traces[i]; t.ID != not && len(t.Spansets) > 0 {
			for j := range t.Spansets[0].Spans {
				list = append(list, candidate{&t.Summary, &t.Spansets[0].Spans[j]})
			}
		}
	}
	return list, nil
}

// pick returns the candidate whose duration is nearest to the quantile share of all candidates. It prefers
// traces that have no errors, no missing spans, and the same root operation as a's trace.
func pick(list []candidate, share float64, a *Tree) candidate {
	slices.SortStableFunc(list, func(a, b candidate) int { return cmp.Compare(a.duration(), b.duration()) })
	median := list[min(max(int(math.Ceil(share*float64(len(list))))-1, 0), len(list)-1)].duration()
	whole := a
	if !a.whole() {
		whole = NewTree(a.t, a.rules, a.overrules)
	}
	service, name := whole.service(whole.root), whole.span(whole.root).Name()
	flaws := func(c candidate) (n int) {
		for _, flawed := range []bool{c.trace.Errors > 0, c.trace.Orphans > 0, c.trace.RootService != service || c.trace.RootName != name} {
			if n *= 2; flawed {
				n++
			}
		}
		return n
	}
	off := func(c candidate) int64 { return max(c.duration()-median, median-c.duration()) }
	return slices.MinFunc(list, func(a, b candidate) int { return cmp.Or(flaws(a)-flaws(b), cmp.Compare(off(a), off(b))) })
}
