// Package rollupstest computes rollups by brute force, from whole traces in pdata. It follows the words of
// storage/rollups/rollups.go, and shares no counting with package rollups.
package rollupstest

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/dialect"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/redact"
	"github.com/clewtrace/clew/storage/trace"
	"github.com/clewtrace/clew/storage/trace/weight"
)

// Traces are a rollups.Source, the same for all tenants.
type Traces []*trace.Trace

// span is one as a reader sees it.
type span struct {
	ptrace.Span
	service  string
	resource pcommon.Map
	scope    pcommon.InstrumentationScope
	stage    derived.Stage
	facts    derived.Facts
	ownFacts derived.Facts
	hidden   bool
	rules    *derived.Rules
	parent   *span
	meant    dialect.Getter
	// isError begins as the status, and facts as the span's own. Other spans of the trace may change both.
	isError bool
}

// Rollups implements rollups.Source. It stands for a querier whose tenants have no settings, unless the context has derived.Rules.
func (all Traces) Rollups(ctx context.Context, _ tenant.ID, req *rollups.Request) (*rollups.Answer, error) {
	if err := req.Check(); err != nil {
		return nil, err
	}
	var spans []*span
	for _, t := range all {
		spans = append(spans, spansOf(t, redact.FromContext(ctx))...)
	}
	rules, _ := derived.FromContext(ctx)
	for _, s := range spans {
		s.rules = rules
		s.stage = s.findStage()
		s.findMeaning()
	}
	sum := &sum{req, map[rollups.Key]map[rollups.Minute]*rollups.Point{}, nil}
	if req.Subject == rollups.Edges {
		sum.edges(spans)
	} else {
		sum.operations(spans)
	}
	if req.Exemplars > 0 {
		return &rollups.Answer{Exemplars: sum.longest()}, nil
	}
	return &rollups.Answer{Series: sum.series()}, nil
}

func spansOf(t *trace.Trace, reader *redact.Reader) (out []*span) {
	for _, rs := range trace.Decode(t).ResourceSpans().All() {
		resource := rs.Resource().Attributes()
		hidden := reader != nil && (text(resource, "k8s.namespace.name") == "" || !slices.Contains(strings.Split(reader.String(), ","), text(resource, "k8s.namespace.name")))
		for _, ss := range rs.ScopeSpans().All() {
			for _, s := range ss.Spans().All() {
				s.SetParentSpanID(pcommon.SpanID(trace.ParentOf(s)))
				out = append(out, &span{Span: s, service: t.Service(&t.Spans[len(out)]), resource: resource, scope: ss.Scope(), hidden: hidden})
			}
		}
	}
	for i, parent := range t.Parents() {
		if parent != trace.NoParent {
			out[i].parent = out[parent]
		}
	}
	return out
}

// text returns the first of some attributes that is a text and not empty.
func text(m pcommon.Map, keys ...string) string {
	for _, key := range keys {
		if v, ok := m.Get(key); ok && v.Str() != "" {
			return v.Str()
		}
	}
	return ""
}

// outcome is never derived.OutcomeUnknown.
func (s *span) outcome() derived.Outcome {
	return (s.facts &^ derived.NoCode).Outcome()
}

func (s *span) failed() bool { return s.outcome() == derived.OutcomeFailed }

// result is how a span or a call has ended.
type result struct {
	isError bool // by the status
	outcome derived.Outcome
	dropped bool
}

func (s *span) result() result { return result{isError: s.isError, outcome: s.outcome()} }

// and combines two results. A failure counts before the outcome of r, and that before the outcome of o.
func (r result) and(o result) result {
	r.isError = r.isError || o.isError
	if r.outcome == derived.OutcomeOK || o.outcome == derived.OutcomeFailed {
		r.outcome = o.outcome
	}
	return r
}

func (s *span) duration() int64 { return int64(s.EndTimestamp() - s.StartTimestamp()) }

// weight returns how many spans a span stands for.
func (s *span) weight() float64 {
	if s.hidden {
		return s.statedWeight()
	}
	if w, hasThreshold := weight.Lookup([]byte(s.TraceState().AsRaw())); hasThreshold {
		return w
	}
	c := s.rules.Config()
	scope, key, _ := strings.Cut(c.WeightAttribute, ".")
	v, ok := s.Attributes().Get(key)
	if scope == "resource" || scope == "" && !ok {
		v, ok = s.resource.Get(key)
	}
	if !ok || c.WeightAttribute == "" {
		return s.statedWeight()
	}
	n, err := strconv.ParseFloat(strings.TrimSpace(v.AsString()), 64)
	if c.WeightAttributeIs == derived.Probability {
		n = 1 / n
	}
	if err != nil || math.IsNaN(n) || n < 1 || n > 1<<56 {
		return 1
	}
	return math.Round(n*(1<<32)) / (1 << 32)
}

// statedWeight returns the weight by the tenant's sampling ratios.
func (s *span) statedWeight() float64 {
	ratios := s.rules.Config().SamplingRatios
	for _, p := range slices.Backward(s.rules.Config().EarlierRatios) {
		if uint64(s.StartTimestamp()) < uint64(p.Until)*1e6 {
			ratios = p.Ratios
		}
	}
	var ofApplication float64
	if dot := strings.LastIndex(s.service, "."); dot > 0 && text(s.shown().Attributes(), "component") == "proxy" {
		ofApplication = ratios[s.service[:dot]]
	}
	return math.Round(1/cmp.Or(ratios[s.service], ofApplication, ratios[derived.AllServices], 1)*(1<<32)) / (1 << 32)
}

func (s *span) namespace() string {
	if s.hidden {
		return ""
	}
	return text(s.resource, "service.namespace")
}

// shown returns as much of the span as operations, stages and facts may depend on.
func (s *span) shown() ptrace.Span {
	if !s.hidden {
		return s.Span
	}
	shown := ptrace.NewSpan()
	shown.SetName(s.Name())
	shown.SetKind(s.Kind())
	shown.SetParentSpanID(s.ParentSpanID())
	shown.Status().SetCode(s.Status().Code())
	return shown
}

func (s *span) operation() string { return derived.SpanOperation(s.rules, s.shown()) }

func (s *span) findStage() derived.Stage {
	if s.hidden {
		return derived.SpanStage(s.shown(), pcommon.NewInstrumentationScope())
	}
	return derived.SpanStage(s.Span, s.scope)
}

func (s *span) findMeaning() {
	resource := pcommon.NewResource()
	scope := s.scope
	s.resource.CopyTo(resource.Attributes())
	if s.hidden {
		resource.Attributes().RemoveIf(func(key string, _ pcommon.Value) bool { return key != "service.name" && key != "k8s.namespace.name" })
		scope = pcommon.NewInstrumentationScope()
	}
	s.facts = derived.SpanFacts(s.shown(), scope, resource)
	s.ownFacts = s.facts
	s.meant = derived.ConventionalSpan(s.shown(), scope, resource)
	s.isError = s.Status().Code() == ptrace.StatusCodeError
}

// factsAsEnd returns the facts of a span that edges depend on.
func (s *span) factsAsEnd() derived.Facts {
	facts := s.facts & (derived.ProbeFacts | derived.Proxy | derived.OutcomeFacts | derived.CodeFacts | derived.RPC | derived.CarriesRPC | derived.Wraps)
	class := derived.ClassOf(s.facts, int32(s.Kind()), !s.ParentSpanID().IsEmpty())
	if class == derived.ClassWait || class == derived.ClassStream {
		facts |= derived.Blocking
	}
	return facts
}

func (s *span) environment() string {
	return s.rules.EnvironmentOf(func(key string) storage.Value {
		if s.hidden && key != "service.name" && key != "k8s.namespace.name" {
			return storage.Value{}
		}
		return storage.Value{Type: storage.Text, Text: text(s.resource, key)}
	})
}

// label returns an attribute as the value of a label.
func (s *span) label(f storage.Field) string {
	from, shown := s.Attributes(), !s.hidden
	if f.Of == storage.OfResource {
		from, shown = s.resource, shown || f.Key == "service.name" || f.Key == "k8s.namespace.name"
	}
	v, ok := from.Get(f.Key)
	switch {
	case !ok || !shown:
		return ""
	case v.Type() == pcommon.ValueTypeSlice:
		return strings.ReplaceAll(v.AsString(), `"`, "")
	}
	return v.AsString()
}

// sum is an answer while it is counted.
type sum struct {
	req    *rollups.Request
	points map[rollups.Key]map[rollups.Minute]*rollups.Point
	spans  []rollups.Exemplar // all that count, if some are asked for
}

// count counts a call in the minute of a span, with the durations of a caller unless that is nil. The call
// has the largest weight of s, caller and other, which may be nil too.
func (t *sum) count(k rollups.Key, s, caller, other *span, ended result) {
	r, at := t.req, rollups.OfNanos(uint64(s.StartTimestamp()))
	wanted := len(r.Services) == 0 || slices.ContainsFunc(r.Services, func(name string) bool {
		return name != "" && (name == k.Service || r.Subject == rollups.Edges && (name == k.Client.Name || name == k.Server.Name))
	})
	k.Environment = s.environment()
	if k.Client.Name != "" && k.Client.Kind == rollups.Service {
		k.Environment = cmp.Or(caller, other).environment()
	}
	if r.Subject == rollups.Edges {
		k.Facts = factsOfEdge(cmp.Or(caller, other), s, k.Client == k.Server, ended)
	}
	if !wanted || r.Environment != nil && k.Environment != *r.Environment || at < r.From || at >= r.To {
		return
	}
	k, at = k.Only(r.By), at-(at-r.From)%rollups.Minute(r.Step)
	if r.Exemplars > 0 {
		t.spans = append(t.spans, rollups.Exemplar{Key: k, Trace: trace.ID(s.TraceID()), Start: uint64(s.StartTimestamp()), Duration: max(s.duration(), 0)})
	}
	w := s.weight()
	for _, end := range []*span{caller, other} {
		if end != nil {
			w = max(w, end.weight())
		}
	}
	one := rollups.Point{}
	if w > 1 {
		one.Sampled = 1
	}
	if !r.Weighted {
		w = 1
	}
	one.Calls = w
	one.Extrapolated = w - 1
	if !r.HTTPErrors && ended.isError || r.HTTPErrors && ended.outcome == derived.OutcomeFailed {
		one.Errors, one.ExtrapolatedErrors = w, w-1
	}
	if r.Durations || r.Percentiles {
		if one.Durations = histogramOf(s, w); caller != nil {
			one.ClientDurations = histogramOf(caller, w)
		}
	}
	t.point(k, at).Add(&one)
}

func factsOfEdge(from, to *span, toItself bool, ended result) derived.Facts {
	facts := (from.factsAsEnd() | to.factsAsEnd()) & (derived.ProbeFacts | derived.Blocking | derived.Wraps)
	if toItself {
		facts |= from.facts & derived.Proxy
	}
	if ended.dropped {
		facts |= derived.Dropped
	}
	return facts.WithOutcome(ended.outcome) &^ derived.Failed
}

func (t *sum) point(k rollups.Key, at rollups.Minute) *rollups.Point {
	if t.points[k] == nil {
		t.points[k] = map[rollups.Minute]*rollups.Point{}
	}
	p := cmp.Or(t.points[k][at], &rollups.Point{Minute: at})
	t.points[k][at] = p
	return p
}

func histogramOf(s *span, weight float64) (h rollups.Histogram) {
	h.Observe(s.duration())
	if h.Counts[0].Count = weight; weight != 1 {
		high, low := math.Modf(float64(h.SumLow) * weight / (1 << 64))
		h.SumHigh, h.SumLow = uint64(high), uint64(low*(1<<64))
	}
	return h
}

// Comparable returns a copy of the series that answer a request. It takes from want what may depend on the
// layout of blocks: the count of sampled spans if the request is not weighted, and else the last digits of sums.
// If the series are what blocks may make of want by folding environments, it returns want.
func Comparable(req *rollups.Request, list []rollups.Series, want []rollups.Series) []rollups.Series {
	list = withoutLayoutFacts(req, list)
	if req.Subject == rollups.Operations && req.Environment == nil && foldsEnvironments(req, list, want) {
		return want
	}
	list = slices.Clone(list)
	for i := range list[:min(len(list), len(want))] {
		list[i].Points = slices.Clone(list[i].Points)
		for k := range list[i].Points[:min(len(list[i].Points), len(want[i].Points))] {
			p, q := &list[i].Points[k], &want[i].Points[k]
			if !req.Weighted {
				p.Sampled = q.Sampled
				continue
			}
			for _, h := range [][2]*rollups.Histogram{{&p.Durations, &q.Durations}, {&p.ClientDurations, &q.ClientDurations}} {
				if math.Abs(h[0].Seconds()-h[1].Seconds()) <= 1e-12*h[1].Seconds()+1e-5 {
					h[0].SumHigh, h[0].SumLow = h[1].SumHigh, h[1].SumLow
				}
			}
		}
	}
	return list
}

// byLayout has the facts that depend on the layout of blocks, and that the oracle does not give.
const byLayout = derived.Late | derived.Delivered

// ExemplarsWithoutLayout returns what the oracle gives for the exemplars of all operations.
func ExemplarsWithoutLayout(list []rollups.Exemplar) []rollups.Exemplar {
	if !slices.ContainsFunc(list, func(e rollups.Exemplar) bool { return e.Facts.Has(byLayout) }) {
		return list
	}
	merged := sum{spans: slices.Clone(list)}
	for i := range merged.spans {
		merged.spans[i].Facts &^= byLayout
	}
	return merged.longest()
}

func withoutLayoutFacts(req *rollups.Request, list []rollups.Series) []rollups.Series {
	if !slices.ContainsFunc(list, func(s rollups.Series) bool { return s.Facts.Has(byLayout) }) {
		return list
	}
	list = slices.Clone(list)
	for i := range list {
		list[i].Facts &^= byLayout
	}
	return sumOver(0, req, list)
}

// FoldsRemovedEdges reports whether an answer differs from want only by the rare environments of removed edges. No scan
// can tell those apart, so the answer must say that it is an estimate.
func FoldsRemovedEdges(req *rollups.Request, got *rollups.Answer, want []rollups.Series) bool {
	mayFold := req.Subject == rollups.Edges && req.Environment == nil && got.Completeness.Estimated
	return mayFold && foldsEnvironments(req, got.Series, want)
}

// foldsEnvironments reports whether some series have other environments, and differ from want only by calls that
// have moved there.
func foldsEnvironments(req *rollups.Request, list, want []rollups.Series) bool {
	isOther := func(s rollups.Series) bool { return s.Environment == derived.OtherEnvironments }
	if !slices.ContainsFunc(list, isOther) {
		return false
	}
	calls := map[rollups.Key]float64{}
	for _, s := range want {
		calls[s.Key] = s.Total().Calls
	}
	for _, s := range list {
		if !isOther(s) && s.Total().Calls > calls[s.Key] {
			return false
		}
	}
	return agreeWithout(rollups.ByEnvironment, req, list, want)
}

// agreeWithout reports whether two answers have the same sums over some fields.
func agreeWithout(fields rollups.Fields, req *rollups.Request, list, want []rollups.Series) bool {
	want = sumOver(fields, req, want)
	return fmt.Sprint(Comparable(req, sumOver(fields, req, list), want)) == fmt.Sprint(want)
}

func sumOver(fields rollups.Fields, req *rollups.Request, list []rollups.Series) []rollups.Series {
	t := &sum{req: req, points: map[rollups.Key]map[rollups.Minute]*rollups.Point{}}
	for _, s := range list {
		s.Key = s.Only(^fields)
		for i := range s.Points {
			t.point(s.Key, s.Points[i].Minute).Add(&s.Points[i])
		}
	}
	return t.series()
}

func (t *sum) operations(spans []*span) {
	for _, s := range spans {
		var values []string
		for _, f := range t.req.Attributes {
			values = append(values, s.label(f))
		}
		k := rollups.Key{Service: s.service, Namespace: s.namespace(), Name: s.Name(), Operation: s.operation(), Kind: int32(s.Kind()), Attributes: rollups.JoinAttributes(values...)}
		if code := s.Status().Code(); code == ptrace.StatusCodeOk || code == ptrace.StatusCodeError {
			k.Status = int32(code)
		}
		if s.ParentSpanID().IsEmpty() {
			k.State = rollups.NoParent
		}
		if s.stage != derived.NoStage {
			k.Stage, k.Server = s.stage, s.asClient().callee()
		}
		k.Facts = s.facts
		if s.facts.Has(derived.Proxy) {
			k.Revision = derived.SpanRevision(s.shown())
		}
		t.count(k, s, nil, nil, s.result())
	}
}

func (t *sum) series() []rollups.Series {
	out := []rollups.Series{}
	for k, points := range t.points {
		s := rollups.Series{Key: k}
		for _, p := range points {
			if !t.req.Percentiles {
				p.Durations.Coarsen()
				p.ClientDurations.Coarsen()
			}
			s.Points = append(s.Points, *p)
		}
		slices.SortFunc(s.Points, func(a, b rollups.Point) int { return cmp.Compare(a.Minute, b.Minute) })
		out = append(out, s)
	}
	slices.SortFunc(out, func(a, b rollups.Series) int { return a.Compare(&b.Key) })
	return out
}

// longest returns the exemplars of all operations, however many these are.
func (t *sum) longest() []rollups.Exemplar {
	slices.SortFunc(t.spans, func(a, b rollups.Exemplar) int {
		return cmp.Or(a.Compare(&b.Key), cmp.Compare(b.Duration, a.Duration), slices.Compare(a.Trace[:], b.Trace[:]), cmp.Compare(a.Start, b.Start))
	})
	return slices.CompactFunc(t.spans, func(a, b rollups.Exemplar) bool { return a.Key == b.Key })
}
