package breakdown

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"time"
	"unsafe"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/trace"
)

const (
	// maxTraceSpans is the size of the largest trace that is read. A page must hold a whole trace.
	maxTraceSpans = 100_000
	// minTraceSpans is the size below which a trace is not left out for want of memory.
	minTraceSpans = 1000
	// probeShare is the share of all traces that the first search looks at, to learn how many match.
	probeShare = 1.0 / 64
	// listedAtOnce is the maximum number of traces that one search lists.
	listedAtOnce = 32_768
	// surplus makes an estimated sample a little too large, because one that is too small is listed again.
	surplus = 1.15
	// repeatSurplus does the same for a sample whose size is known from an earlier breakdown.
	repeatSurplus = 1.03
	// searchedSpans is how many spans of a long time range the first search looks at. A selection that is rare
	// among them gets up to maxWidening times as many in each further search.
	searchedSpans, maxWidening = 8_000_000, 16
	// For Request.Quick, the first search looks at quickSpans, and a further one aims at quickTraces.
	quickSpans  = 1_500_000
	quickTraces = 1200
	// listingShare is the share of the remaining time that a wider search may take. Reading its traces takes longer.
	listingShare = 0.2
)

// request is a selected span that has no selected ancestor, or else a whole trace.
type request struct {
	// A request of a brief search has left, its nested set number, in place of span and start.
	span     trace.SpanID
	start    uint64
	left     int32
	failed   bool
	duration int64
	// weight is the number of requests that this one stands for, if a sampler was in front of Clew.
	weight float64
}

// listedTrace is a trace with its requests.
type listedTrace struct {
	id         trace.ID
	hash       uint64
	start, end uint64
	// spans is 0 and requests is nil if the trace is too large to read.
	spans     int
	requests  []request
	hasErrors bool
	// oneIn is the number of traces that it stands for. It is at least 1.
	oneIn float64
	// version is traceql.SearchAnswer.Version of the search that listed it.
	version uint64
	// rank orders the traces of a stratum, and period numbers its part of the sample's time.
	rank   uint64
	period uint8
	// stratum is nil unless the trace was drawn from one.
	stratum *stratumDraw
}

// totals returns the number and the total duration of the requests that a trace stands for.
func (t *listedTrace) totals() (weight, time float64) {
	for _, r := range t.requests {
		weight += t.oneIn * r.weight
		time += t.oneIn * r.weight * float64(r.duration)
	}
	return weight, time
}

func totalsOf(traces []listedTrace) (weight, time float64) {
	for i := range traces {
		ownWeight, ownTime := traces[i].totals()
		weight += ownWeight
		time += ownTime
	}
	return weight, time
}

// pointersTo returns a list that is cheaper to sort than the traces.
func pointersTo(traces []listedTrace) []*listedTrace {
	out := make([]*listedTrace, len(traces))
	for i := range traces {
		out[i] = &traces[i]
	}
	return out
}

// sample holds all matching traces whose hash is at most maxHash; see spans.ByHash. Of a long time range it
// holds only those in a random sample of the row groups. addOutliers adds others.
type sample struct {
	Selection
	// more is appended to the query, and among is about how many spans the search looks at.
	more   string
	among  int64
	limits Limits

	traces  []listedTrace
	maxHash uint64
	// ofSomeRowGroups is set if the search has left out row groups; see traceql.TraceFilter.MaxSpans.
	ofSomeRowGroups bool

	// limit is the Side.Limit that has kept traces out of the list.
	limit string

	// isReadInPart is set if only some of the traces were drawn.
	isReadInPart bool
	// unread is the share of its requests that there was no time to read.
	unread float64
	margin float64
}

func (s *sample) isSampled() bool {
	return s.maxHash < math.MaxUint64 || s.ofSomeRowGroups || s.isReadInPart
}

// scale makes each trace stand for so many times more.
func (s *sample) scale(by float64) {
	for i := range s.traces {
		s.traces[i].oneIn *= by
	}
}

// list returns a sample of the matching traces. more is appended to the query. It looks at a limited number of
// spans, so that its time does not grow with the time range. If that leaves the sample less than half full, it
// looks at more, as long as there is time. A sample of some row groups changes when blocks are merged, and slightly
// favours traces that lie in several blocks.
func (j *job) list(ctx context.Context, of Selection, more string, share float64) (*sample, error) {
	spans := int64(searchedSpans)
	if j.Quick {
		spans = quickSpans
	}
	for ; ; share = 1 {
		began := time.Now()
		s := &sample{Selection: of, more: more, among: spans, limits: j.Limits}
		err := j.fill(ctx, s, share)
		if err != nil || !s.ofSomeRowGroups || s.maxHash < math.MaxUint64 {
			return s, err
		}
		wider := min(s.shareToFill(), maxWidening)
		if j.Quick {
			wider = min(wider, quickTraces/float64(len(s.traces)))
		}
		if deadline, ok := ctx.Deadline(); ok {
			wider = min(wider, listingShare*time.Until(deadline).Seconds()/time.Since(began).Seconds())
		}
		if !(wider >= 2*surplus) {
			return s, nil
		}
		spans = int64(float64(spans) * wider)
	}
}

// listedPage is the number of traces that one search lists.
func (j *job) listedPage() int { return min(2*j.MaxTraces, listedAtOnce) }

// fill lists the matching traces with the smallest hashes, as many as the sample's limits allow. It starts with a
// share of all traces, and lists a larger one if that does not fill the sample. The share affects the cost, but not
// the result.
func (j *job) fill(ctx context.Context, s *sample, share float64) error {
	of := s.Selection
	listing := spans.Selection{
		Query:  fmt.Sprintf("(%[1]s) !>> (%[1]s)", of.Spans),
		Within: of.within(),
		Page:   j.listedPage(), SpansOfTrace: j.traceSpans,
	}
	if j.WholeTraces {
		listing.Query, listing.SpansOfTrace = of.Spans.String(), 1
	}
	listing.Query += s.more + requestFields
	charged, isFull := int64(0), false
	add := func(_ context.Context, page *traceql.SearchAnswer) error {
		s.ofSomeRowGroups = s.ofSomeRowGroups || page.Sampled
		s.traces = slices.Grow(s.traces, len(page.Traces))
		for i := range page.Traces {
			j.addTo(s, &page.Traces[i], page.Version)
		}
		isFull = s.trim() || isFull
		listing.Sample = &traceql.TraceFilter{MaxHash: s.maxHash, MaxSpans: s.among, Brief: true}
		grown := max(s.bytes()-charged, 0)
		charged += grown
		return memory.Of(ctx).Charge(grown)
	}
	if known, ok := cachedShares.Get(j.Cache, j.keyOfShare(s)); ok {
		share = known
	}
	for {
		listing.Sample = spans.ByHash(share, s.among)
		listing.Sample.Brief = true
		s.maxHash, s.traces = listing.Sample.MaxHash, nil
		err := j.each(ctx, &listing, add)
		if traceql.IsMemoryError(err) && listing.SpansOfTrace >= 2*minTraceSpans { // one trace has too many requests
			j.traceSpans /= 2
			listing.SpansOfTrace, listing.Page, listing.Within = j.traceSpans, j.listedPage(), of.within()
			isFull = false
			continue
		}
		if err != nil {
			return err
		}
		if isFull || s.maxHash == math.MaxUint64 {
			cachedShares.Put(j.Cache, j.keyOfShare(s), spans.ShareOf(s.maxHash)*repeatSurplus)
			s.scale(1 / spans.ShareOf(s.maxHash))
			return nil
		}
		share = s.shareToFill()
	}
}

// addTo adds a matching trace to a sample, if its hash is small enough.
func (j *job) addTo(s *sample, m *traceql.TraceMatch, version uint64) {
	t := listedTrace{id: m.ID, hash: traceql.SampleHash(&m.ID), start: m.Start, end: m.End, oneIn: max(m.OneIn, 1), hasErrors: m.Errors > 0, version: version}
	if t.hash > s.maxHash {
		return
	}
	if m.Spans <= min(j.traceSpans, j.MaxSpans) {
		t.spans = m.Spans
		t.requests = requestsOf(m.Spansets)
		if j.WholeTraces && len(t.requests) > 0 {
			t.requests = t.requests[:1]
			t.requests[0].duration = trace.Duration(m.Start, m.End)
		}
	}
	s.traces = append(s.traces, t)
}

// requestFields selects what requestOf reads. The status is cheaper than the outcome, and only decides how often a request
// is drawn.
const requestFields = " | select(span:weight, status)"

func requestsOf(selected []traceql.Spanset) (out []request) {
	for _, set := range selected {
		for i := range set.Spans {
			out = append(out, requestOf(&set.Spans[i]))
		}
	}
	return out
}

func requestOf(m *traceql.SpanMatch) request {
	of := spans.Of(m)
	r := request{span: m.ID, start: m.Start, duration: trace.Duration(m.Start, m.End), weight: of.Weight, failed: of.Status == ptrace.StatusCodeError}
	if m.ID.IsZero() && m.Start == 0 {
		r.left = int32(of.Left)
	}
	return r
}

// filledBy returns the part of the limits that some traces take.
func (l Limits) filledBy(traces []listedTrace) float64 {
	size := 0
	for i := range traces {
		size += traces[i].spans
	}
	return max(float64(len(traces))/float64(l.MaxTraces), float64(size)/float64(max(l.MaxSpans, 1)))
}

// shareToFill estimates the share of all traces that would fill a sample to its limits. It may exceed 1.
func (s *sample) shareToFill() float64 {
	return spans.ShareOf(s.maxHash) * surplus / s.limits.filledBy(s.traces)
}

// trim drops the traces with the largest hashes until the sample fits the limits. It reports whether it
// dropped any.
func (s *sample) trim() bool {
	slices.SortFunc(s.traces, func(a, b listedTrace) int { return cmp.Compare(a.hash, b.hash) })
	spans := 0
	for i := range s.traces {
		spans += s.traces[i].spans
		if i == s.limits.MaxTraces || spans > s.limits.MaxSpans {
			s.maxHash = max(s.traces[i].hash, 1) - 1
			s.traces = slices.Delete(s.traces, i, len(s.traces))
			s.limit = "spans"
			if i == s.limits.MaxTraces {
				s.limit = "traces"
			}
			return true
		}
	}
	return false
}

func (s *sample) bytes() int64 {
	n := cap(s.traces) * int(unsafe.Sizeof(listedTrace{}))
	for i := range s.traces {
		n += cap(s.traces[i].requests) * int(unsafe.Sizeof(request{}))
	}
	return int64(n)
}

// threshold returns the shortest duration that at most a share of the requests exceed. If none would, as
// with few requests or a timeout that many reach, it returns the next shorter one.
func (s *sample) threshold(share float64) int64 {
	var all []request
	total := 0.0
	for i := range s.traces {
		for _, r := range s.traces[i].requests {
			r.weight *= max(s.traces[i].oneIn, 1)
			all, total = append(all, r), total+r.weight
		}
	}
	if len(all) == 0 {
		return 0
	}
	slices.SortFunc(all, func(a, b request) int { return cmp.Compare(b.duration, a.duration) })
	const rounding = 1 + 1e-9
	slower := 0.0
	for _, r := range all {
		if slower += r.weight; slower > share*total*rounding && r.duration < all[0].duration {
			return r.duration
		}
	}
	return all[len(all)-1].duration
}

// filter returns a sample with the requests that keep accepts. Traces that are too large stay in it.
func (s *sample) filter(keep func(*request) bool) *sample {
	out := new(*s)
	out.traces = nil
	for _, t := range s.traces {
		t.requests = slices.DeleteFunc(slices.Clone(t.requests), func(r request) bool { return !keep(&r) })
		if len(t.requests) > 0 || t.spans == 0 {
			out.traces = append(out.traces, t)
		}
	}
	return out
}
