package breakdown

import (
	"bytes"
	"cmp"
	"context"
	"math"
	"math/bits"
	"slices"
	"time"

	"github.com/clewtrace/clew/analysis/spans"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/query/traceql"
	"github.com/clewtrace/clew/storage/trace"
)

const (
	// pageSpans is the maximum number of spans that one search reads, unless a single trace has more.
	pageSpans = 1 << 15
	// spanBytes estimates the memory of a span in the answer to a search.
	spanBytes = 1 << 10
	// outlying is how far a trace may extend beyond the selected time range and still share pages with
	// the others. The range of a page covers all of its traces, and a long range touches more blocks.
	outlying = uint64(time.Hour)
	// pageMargin is how many times the slowest page so far must fit into the remaining time to read another.
	pageMargin = 3
)

// read adds the requests of a sample to one side of the tree. A sample of row groups may take only a share of the
// time that is left. If that is too little, read leaves out some of its pages, which makes the sample smaller.
func (j *job) read(ctx context.Context, side int, s *sample, timeShare float64) error {
	pages, began := j.pagesOf(ctx, side, s), time.Now()
	if s.ofSomeRowGroups {
		pages = spread(pages)
	}
	var longest time.Duration
	for n, page := range pages {
		if deadline, ok := ctx.Deadline(); ok && s.ofSomeRowGroups && n > 0 &&
			(time.Since(began)+pageMargin*longest).Seconds() > timeShare*deadline.Sub(began).Seconds() {
			s.unread = weightOfPages(pages[n:]) / weightOfPages(pages)
			break
		}
		pageBegan := time.Now()
		if err := j.readPage(ctx, side, page); err != nil {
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

// weightOfPages returns the number of requests that some pages stand for.
func weightOfPages(pages [][]listedTrace) (weight float64) {
	for _, page := range pages {
		for i := range page {
			for _, r := range page[i].requests {
				weight += r.weight * page[i].oneIn
			}
		}
	}
	return weight
}

// pagesOf divides a sample into lists of traces that one search reads, each sorted by ID. It counts the traces
// that are too large to read.
func (j *job) pagesOf(ctx context.Context, side int, s *sample) (pages [][]listedTrace) {
	from, to := uint64(s.Start.UnixNano()), uint64(s.End.UnixNano())
	var near, far []listedTrace
	for _, t := range s.traces {
		switch {
		case t.spans == 0:
			j.tree.sides[side].tooLarge++
		case t.start+outlying < from || t.end > to+outlying || s.ofSomeRowGroups && t.end > t.start+outlying:
			far = append(far, t)
		default:
			near = append(near, t)
		}
	}
	for _, list := range slices.Concat(j.withinMaxRange(near), j.withinMaxRange(far)) {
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
// itself is cut to the time from its first request.
func (j *job) withinMaxRange(list []listedTrace) (groups [][]listedTrace) {
	most := uint64(j.MaxRange)
	if most == 0 {
		return [][]listedTrace{list}
	}
	for i := range list {
		if t := &list[i]; t.end-t.start >= most || t.start == 0 {
			t.start = t.requests[0].start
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

// readPage reads some traces, which are sorted by ID.
func (j *job) readPage(ctx context.Context, side int, page []listedTrace) error {
	ids := make([]trace.ID, len(page))
	for i := range page {
		ids[i] = page[i].id
	}
	whole := spans.Selection{Query: allSpans, Sample: spans.ByID(ids), Page: len(page)}
	whole.Within.Start, whole.Within.End = extent(page)
	var loaded spanTree
	left := len(page)
	return j.each(ctx, &whole, func(step context.Context, found *traceql.SearchAnswer) error {
		staged, err := j.findStages(step, found.Traces, whole.Within)
		if err != nil {
			return err
		}
		before := j.tree.bytes
		for i := range found.Traces {
			at, wanted := slices.BinarySearchFunc(page, found.Traces[i].ID, compareIDs)
			if wanted {
				left--
				loaded.load(&found.Traces[i], staged)
				j.addTrace(side, &page[at], &loaded)
			}
		}
		err = cmp.Or(ctx.Err(), memory.Of(ctx).Grown(j.tree.bytes-before))
		if err == nil && left == 0 {
			return spans.ErrStop
		}
		return err
	})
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
		return cmp.Or(cmp.Compare(a.start, b.start), cmp.Compare(a.duration, b.duration), bytes.Compare(a.span[:], b.span[:]))
	}
	slices.SortFunc(t.requests, order)
	var visit []int32
	for visit = append(visit, spans.roots...); len(visit) > 0; {
		i := visit[len(visit)-1]
		visit = visit[:len(visit)-1]
		s := &spans.list[i]
		if at, ok := slices.BinarySearchFunc(t.requests, request{span: s.id, start: s.start, duration: s.duration}, order); ok {
			add([]int32{i}, &t.requests[at])
			if j.OnRequest != nil {
				j.OnRequest(spans.observe(side, t.id, i))
			}
		} else {
			visit = append(visit, s.children...)
		}
	}
}
