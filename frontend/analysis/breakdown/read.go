package breakdown

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"math"
	"math/bits"
	"slices"
	"time"

	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/trace"
)

const (
	// pageSpans is the maximum number of spans that one search reads, unless a single trace has more.
	pageSpans = 1 << 16
	// spanBytes estimates the memory of a span in the answer to a search.
	spanBytes = 1 << 10
	// outlying is how far a trace may extend beyond the selected time range and still share pages with
	// the others. The range of a page covers all of its traces, and a long range touches more blocks.
	outlying = uint64(time.Hour)
	// pageMargin is how many times the slowest page so far must fit into the remaining time to read another.
	pageMargin = 3
)

// read adds some traces of a sample to one side of the tree. If a sample of row groups cannot be read before until,
// read leaves out some of its pages, which makes the sample smaller. A zero until means no limit.
func (j *job) read(ctx context.Context, side int, s *sample, traces []listedTrace, until time.Time) error {
	pages := j.pagesOf(ctx, s, traces)
	if s.ofSomeRowGroups {
		pages = spread(pages)
	}
	var longest time.Duration
	for n, page := range pages {
		if !until.IsZero() && s.ofSomeRowGroups && n > 0 && pageMargin*longest > time.Until(until) {
			unread, _ := totalsOf(slices.Concat(pages[n:]...))
			all, _ := totalsOf(traces)
			s.unread = unread / all
			break
		}
		pageBegan := time.Now()
		if err := j.readPage(ctx, side, s, page); err != nil {
			return err
		}
		longest = max(longest, time.Since(pageBegan))
	}
	return nil
}

// spread reorders a list so that any number of its first elements come from all of it.
func spread[T any](list []T) (out []T) {
	width := bits.Len(uint(len(list)))
	for i := range uint(1) << width {
		if at := bits.Reverse(i) >> (bits.UintSize - width); at < uint(len(list)) {
			out = append(out, list[at])
		}
	}
	return out
}

// pagesOf divides some traces of a sample into lists that one search reads, each sorted by ID.
func (j *job) pagesOf(ctx context.Context, s *sample, traces []listedTrace) (pages [][]listedTrace) {
	from, to := uint64(s.Start.UnixNano()), uint64(s.End.UnixNano())
	var near, far []listedTrace
	for _, t := range traces {
		if t.start+outlying < from || t.end > to+outlying || s.ofSomeRowGroups && t.end > t.start+outlying {
			far = append(far, t)
		} else {
			near = append(near, t)
		}
	}
	for _, list := range slices.Concat(j.withinMaxRange(near, from), j.withinMaxRange(far, from)) {
		// Blocks are sorted by trace ID, so pages in that order read different row groups. A sample of row groups
		// has only a few of each block, so pages in the order of time read different blocks.
		if s.ofSomeRowGroups {
			slices.SortFunc(list, func(a, b listedTrace) int { return cmp.Or(cmp.Compare(a.start, b.start), byID(a, b)) })
		} else {
			slices.SortFunc(list, byID)
		}
		for len(list) > 0 {
			most := memory.Of(ctx).AtOnce(pageSpans, spanBytes)
			n, spans := 1, list[0].spans
			for ; n < len(list) && spans+list[n].spans <= most; n++ {
				spans += list[n].spans
			}
			slices.SortFunc(list[:n], byID)
			pages, list = append(pages, list[:n]), list[n:]
		}
	}
	return pages
}

func byID(a, b listedTrace) int { return compareIDs(a, b.id) }

func compareIDs(t listedTrace, id trace.ID) int { return bytes.Compare(t.id[:], id[:]) }

// extent returns the time range in which the spans of some traces start.
func extent(list []listedTrace) (start, end uint64) {
	start = math.MaxUint64
	for i := range list {
		start, end = min(start, list[i].start), max(end, list[i].end, list[i].end+1)
	}
	return start, end
}

// withinMaxRange divides traces into groups that one search each may cover. A trace that is too long by
// itself is cut to the time from its first request, which is not before from.
func (j *job) withinMaxRange(list []listedTrace, from uint64) (groups [][]listedTrace) {
	most := uint64(j.MaxRange)
	if most == 0 {
		return [][]listedTrace{list}
	}
	for i := range list {
		if t := &list[i]; t.end-t.start >= most || t.start == 0 {
			t.start = max(t.start, t.requests[0].start, from)
			t.end = min(t.end, t.start+most-1)
		}
	}
	slices.SortFunc(list, func(a, b listedTrace) int { return cmp.Compare(a.start, b.start) })
	for len(list) > 0 {
		n := 1
		for n < len(list) && list[n].end-list[0].start < most {
			n++
		}
		groups, list = append(groups, list[:n]), list[n:]
	}
	return groups
}

// readPage adds some traces, which are sorted by ID. It adds them in that order, so that the answer does not depend on
// which of them were cached. It leaves out a trace that does not fit into memory by itself.
func (j *job) readPage(ctx context.Context, side int, s *sample, page []listedTrace) error {
	before := j.tree.bytes
	step, done := memory.Step(ctx)
	found, err := j.spansOf(step, page)
	if err == nil && !j.WholeTraces {
		err = j.identifyRequests(step, s, page, found)
	}
	if at := blamedFor(err, page); at >= 0 {
		done()
		return j.readApart(ctx, side, s, page, at)
	}
	var loaded spanTree
	for i := 0; i < len(page) && err == nil; i++ {
		if found[i].spans != nil {
			loaded.load(found[i].spans, s.Overrules)
			j.addTrace(side, &page[i], &loaded)
			j.tree.endTrace(&page[i])
		}
	}
	done()
	return cmp.Or(err, ctx.Err(), memory.Of(ctx).Grown(j.tree.bytes-before))
}

// blamedFor returns the index of the largest trace of a page, if an error may be due to its size, and otherwise -1.
func blamedFor(err error, page []listedTrace) int {
	least := minTraceSpans
	if errors.As(err, new(*memory.FullError)) { // other queries may have taken the memory
		least = pageSpans / 2
	} else if !traceql.IsMemoryError(err) {
		return -1
	}
	largest := slices.MaxFunc(page, func(a, b listedTrace) int { return cmp.Compare(a.spans, b.spans) })
	if largest.spans < least {
		return -1
	}
	return slices.IndexFunc(page, func(t listedTrace) bool { return t.id == largest.id })
}

// readApart reads a page that has not fit into memory in parts, one of which is the trace at an index.
func (j *job) readApart(ctx context.Context, side int, s *sample, page []listedTrace, at int) error {
	if len(page) == 1 {
		j.tree.sides[side].tooLarge++
		return nil
	}
	for _, part := range [][]listedTrace{page[:at], page[at : at+1], page[at+1:]} {
		if len(part) == 0 {
			continue
		}
		if err := j.readPage(ctx, side, s, part); err != nil {
			return err
		}
	}
	return nil
}

// spansOf returns the spans of each trace of a page, or none for a trace that is gone.
func (j *job) spansOf(ctx context.Context, page []listedTrace) ([]readTrace, error) {
	out := make([]readTrace, len(page))
	var ids []trace.ID
	for i := range page {
		cached, ok := cachedTraces.Get(j.Cache, j.keyOf(&page[i]))
		out[i] = cached
		if !ok {
			ids = append(ids, page[i].id)
		}
	}
	left := len(ids)
	if left == 0 {
		return out, nil
	}
	whole := spans.Selection{Query: allSpans + " | select(" + spans.OutcomeFields + ")", Sample: spans.ByID(ids), Page: len(ids)}
	whole.Sample.Once = j.Cache != nil
	whole.Within.Start, whole.Within.End = extent(page)
	return out, j.each(ctx, &whole, func(step context.Context, found *traceql.SearchAnswer) error {
		staged, err := j.findStages(step, found.Traces, whole.Within)
		for i := 0; i < len(found.Traces) && err == nil; i++ {
			at, wanted := slices.BinarySearchFunc(page, found.Traces[i].ID, compareIDs)
			if wanted && out[at].spans == nil {
				left--
				read := newReadTrace(&found.Traces[i], staged)
				out[at] = read
				j.keep(&page[at], read, found.Version)
				err = memory.Of(ctx).Grown(read.bytes)
			}
		}
		if err == nil && left == 0 {
			return spans.ErrStop
		}
		return err
	})
}

// identifyRequests finds the span IDs of the requests in the traces that have changed since a brief search listed them,
// because a late span shifts nested set numbers. found has the spans of each trace of the page.
func (j *job) identifyRequests(ctx context.Context, s *sample, page []listedTrace, found []readTrace) error {
	var ids []trace.ID
	for i := range page {
		if t := &page[i]; found[i].spans != nil && found[i].stored != t.spans && t.requests[0].left > 0 {
			ids = append(ids, t.id)
		}
	}
	if len(ids) == 0 {
		return nil
	}
	changed := spans.Selection{Query: s.Spans.String() + requestFields, Within: s.within(), Sample: spans.ByID(ids), Page: len(ids), SpansOfTrace: maxTraceSpans}
	return j.each(ctx, &changed, func(_ context.Context, selected *traceql.SearchAnswer) error {
		for _, m := range selected.Traces {
			if at, ok := slices.BinarySearchFunc(page, m.ID, compareIDs); ok {
				page[at].findRequestsIn(m.Spansets)
			}
		}
		return nil
	})
}

// findRequestsIn replaces the requests by the selected spans of the same durations. Others are late, or belong to the
// other side of a comparison.
func (t *listedTrace) findRequestsIn(selected []traceql.Spanset) {
	listed := map[int64]bool{}
	for _, r := range t.requests {
		listed[r.duration] = true
	}
	same := slices.DeleteFunc(requestsOf(selected), func(r request) bool { return !listed[r.duration] })
	if len(same) > 0 {
		t.requests = same
	}
}

// addTrace adds the requests of one trace to the tree.
func (j *job) addTrace(side int, t *listedTrace, spans *spanTree) {
	sums := &j.tree.sides[side]
	sums.traces++
	if len(spans.list) < t.spans {
		sums.cut++
	}
	add := func(roots []int32, r *request) {
		sums.weighted = sums.weighted || r.weight > 1
		j.tree.add(side, t.id, spans, roots, r.weight*t.oneIn)
	}
	if j.WholeTraces {
		add(spans.roots, &t.requests[0])
		return
	}
	// Zipkin's client and server spans share an ID, so the times must match too.
	order := func(a, b request) int {
		return cmp.Or(cmp.Compare(a.left, b.left), cmp.Compare(a.start, b.start), cmp.Compare(a.duration, b.duration), bytes.Compare(a.span[:], b.span[:]))
	}
	slices.SortFunc(t.requests, order)
	var visit []int32
	for visit = append(visit, spans.roots...); len(visit) > 0; {
		i := visit[len(visit)-1]
		visit = visit[:len(visit)-1]
		s := &spans.list[i]
		sought := request{span: s.id, start: s.start, duration: s.duration}
		if t.requests[0].left > 0 {
			sought = request{left: int32(s.left), duration: s.duration}
		}
		if at, ok := slices.BinarySearchFunc(t.requests, sought, order); ok {
			add([]int32{i}, &t.requests[at])
			if j.OnRequest != nil {
				j.OnRequest(spans.observe(side, t.id, i))
			}
		} else {
			visit = append(visit, s.children...)
		}
	}
}
