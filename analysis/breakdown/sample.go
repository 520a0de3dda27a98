package breakdown

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"time"
	"unsafe"

	"github.com/clewtrace/clew/analysis/spans"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/query/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/trace"
)

const (
	// maxTraceSpans is the size of the largest trace that is read. A page must hold a whole trace.
	maxTraceSpans = 100_000
	// probeShare is the share of all traces that the first search looks at, to learn how many match.
	probeShare = 1.0 / 64
	// listedAtOnce is the maximum number of traces that one search lists.
	listedAtOnce = 32_768
	// margin makes an estimated sample a little too large, because one that is too small is listed again.
	margin = 1.15
	// searchedSpans is how many spans of a long time range the first search looks at. A selection that is rare
	// among them gets up to maxWidening times as many in each further search.
	searchedSpans, maxWidening = 8_000_000, 16
	// listingShare is the share of the remaining time that a wider search may take. Reading its traces takes longer.
	listingShare = 0.2
)

// request is a selected span that has no selected ancestor, or else a whole trace.
type request struct {
	span     trace.SpanID
	start    uint64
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
	spans    int
	requests []request
	// oneIn is the number of traces that it stands for because the search has left out row groups. It is at least 1.
	oneIn float64
}

// sample holds all matching traces whose hash is at most maxHash; see spans.ByHash. Of a long time range it
// holds only those in a random sample of the row groups.
type sample struct {
	Selection
	traces  []listedTrace
	maxHash uint64
	// ofSomeRowGroups is set if the search has left out row groups; see traceql.TraceFilter.MaxSpans.
	ofSomeRowGroups bool
	// unread is the share of its requests that there was no time to read.
	unread float64
}

func (s *sample) isSampled() bool { return s.maxHash < math.MaxUint64 || s.ofSomeRowGroups }

// list returns a sample of the matching traces. more is appended to the query. It looks at a limited number of
// spans, so that its time does not grow with the time range. If that leaves the sample less than half full, it
// looks at more, as long as there is time. A sample of some row groups changes when blocks are merged, and slightly
// favours traces that lie in several blocks.
func (j *job) list(ctx context.Context, of Selection, more string, share float64) (*sample, error) {
	for spans := int64(searchedSpans); ; share = 1 {
		began := time.Now()
		s, err := j.listAmong(ctx, of, more, share, spans)
		if err != nil || !s.ofSomeRowGroups || s.maxHash < math.MaxUint64 {
			return s, err
		}
		wider := min(j.shareToFill(s), maxWidening)
		if deadline, ok := ctx.Deadline(); ok {
			wider = min(wider, listingShare*time.Until(deadline).Seconds()/time.Since(began).Seconds())
		}
		if !(wider >= 2*margin) {
			return s, nil
		}
		spans = int64(float64(spans) * wider)
	}
}

// listAmong returns the matching traces with the smallest hashes among about so many spans, as many as the limits
// allow. It starts with a share of all traces, and lists a larger one if that does not fill the sample. The share
// affects the cost, but not the result.
func (j *job) listAmong(ctx context.Context, of Selection, more string, share float64, among int64) (*sample, error) {
	listing := spans.Selection{
		Query:  fmt.Sprintf("(%[1]s) !>> (%[1]s)", of.Spans),
		Within: storage.TimeRange{Start: uint64(of.Start.UnixNano()), End: uint64(of.End.UnixNano())},
		Page:   min(2*j.MaxTraces, listedAtOnce), SpansOfTrace: maxTraceSpans,
	}
	if j.WholeTraces {
		listing.Query, listing.SpansOfTrace = of.Spans.String(), 1
	}
	listing.Query += more + " | select(span:weight)"
	s := &sample{Selection: of}
	charged, isFull := int64(0), false
	add := func(_ context.Context, page *traceql.SearchAnswer) error {
		s.ofSomeRowGroups = s.ofSomeRowGroups || page.Sampled
		for i := range page.Traces {
			j.addTo(s, &page.Traces[i])
		}
		isFull = j.trim(s) || isFull
		listing.Sample = &traceql.TraceFilter{MaxHash: s.maxHash, MaxSpans: among}
		grown := max(s.bytes()-charged, 0)
		charged += grown
		return memory.Of(ctx).Charge(grown)
	}
	for {
		listing.Sample = spans.ByHash(share, among)
		s.maxHash, s.traces = listing.Sample.MaxHash, nil
		if err := j.each(ctx, &listing, add); err != nil {
			return nil, err
		}
		if isFull || s.maxHash == math.MaxUint64 {
			return s, nil
		}
		share = j.shareToFill(s)
	}
}

// addTo adds a matching trace to a sample, if its hash is small enough.
func (j *job) addTo(s *sample, m *traceql.TraceMatch) {
	t := listedTrace{id: m.ID, hash: traceql.SampleHash(&m.ID), start: m.Start, end: m.End, oneIn: max(m.OneIn, 1)}
	if t.hash > s.maxHash {
		return
	}
	if m.Spans <= min(maxTraceSpans, j.MaxSpans) {
		t.spans = m.Spans
		for _, set := range m.Spansets {
			for i := range set.Spans {
				span := &set.Spans[i]
				t.requests = append(t.requests, request{span.ID, span.Start, trace.Duration(span.Start, span.End), spans.Of(span).Weight})
			}
		}
		if j.WholeTraces && len(t.requests) > 0 {
			t.requests = []request{{start: t.requests[0].start, duration: trace.Duration(m.Start, m.End), weight: t.requests[0].weight}}
		}
	}
	s.traces = append(s.traces, t)
}

// shareToFill estimates the share of all traces that would fill a sample to its limits. It may exceed 1.
func (j *job) shareToFill(s *sample) float64 {
	size := 0
	for i := range s.traces {
		size += s.traces[i].spans
	}
	filled := max(float64(len(s.traces))/float64(j.MaxTraces), float64(size)/float64(j.MaxSpans))
	return spans.ShareOf(s.maxHash) * margin / filled
}

// trim drops the traces with the largest hashes until the sample fits the limits. It reports whether it
// dropped any.
func (j *job) trim(s *sample) bool {
	slices.SortFunc(s.traces, func(a, b listedTrace) int { return cmp.Compare(a.hash, b.hash) })
	spans := 0
	for i := range s.traces {
		if spans += s.traces[i].spans; i == j.MaxTraces || spans > j.MaxSpans {
			s.maxHash = max(s.traces[i].hash, 1) - 1
			s.traces = slices.Delete(s.traces, i, len(s.traces))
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
	out := &sample{Selection: s.Selection, maxHash: s.maxHash, ofSomeRowGroups: s.ofSomeRowGroups}
	for _, t := range s.traces {
		t.requests = slices.DeleteFunc(slices.Clone(t.requests), func(r request) bool { return !keep(&r) })
		if len(t.requests) > 0 || t.spans == 0 {
			out.traces = append(out.traces, t)
		}
	}
	return out
}
