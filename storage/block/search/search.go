// Package search finds the traces of a block that match a storage.Query. It prunes row groups by the index, and
// then scans only the columns in which a tag can match.
//
// engine.NewSearch evaluates the same queries, and does so where attributes may be redacted. This package stays because
// it skips pages by their times and durations, and fetches a column only once a row needs it. With the engine, a
// repeated search for a service and a duration takes 2.7 to 3 times the CPU, and requests the unused columns from the
// bucket each time. Eleven typical searches together take 1.1 times the CPU at first, and 1.7 times when repeated. That
// is 1.05 and 1.1 times if their traces are fetched too. See BenchmarkTwoSearches in package querier.
package search

import (
	"cmp"
	"context"
	"slices"
	"sort"
	"sync"
	"sync/atomic"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/block/load"
	"github.com/clewtrace/clew/storage/block/object"
	"github.com/clewtrace/clew/storage/valuefilter"
)

// Matches returns the matches in one part of the block. Each goroutine needs memory for three row group
// bitmaps and for the columns that it scans. The numbers of the matching traces are kept too.
func Matches(ctx context.Context, b *load.Block, x *index.Index, outOfWindow bool, q *storage.Query) ([]storage.Match, error) {
	p, err := newPlan(x, q)
	if err != nil {
		return nil, b.IndexError(err)
	}
	if p == nil {
		return nil, nil
	}
	with, err := b.GroupsWith(ctx, valuefilter.Search(q))
	if err != nil {
		return nil, err
	}
	var groups []int
	for g := range x.RowGroups {
		if rg := &x.RowGroups[g]; rg.Wild == outOfWindow && rg.Rows > 0 && !with.Lacks(g) && !p.prune(rg) {
			groups = append(groups, g)
		}
	}
	if len(groups) == 0 {
		return nil, nil
	}
	p.traces = load.ReadOnce(ctx, func() (*traces, error) { return readTraces(ctx, b, with != nil) })
	var (
		found = make([][]uint32, len(groups)) // ordinals, ascending
		errs  = make([]error, len(groups))
		next  atomic.Int64
		stop  atomic.Bool
		wg    sync.WaitGroup
	)
	worker := func() {
		var s searcher
		for !stop.Load() {
			i := int(next.Add(1)) - 1
			if i >= len(groups) {
				return
			}
			if errs[i] = ctx.Err(); errs[i] == nil {
				found[i], errs[i] = s.group(ctx, b, p, groups[i])
			}
			if errs[i] != nil {
				stop.Store(true)
			}
		}
	}
	for range min(len(groups), load.RowGroups(ctx)) - 1 {
		wg.Go(worker)
	}
	worker()
	wg.Wait()
	for _, err := range errs {
		if err != nil {
			return nil, err
		}
	}
	return p.matches(found, q.Newest)
}

// matches converts the results of all row groups to matches. If newest is positive, it keeps only that
// many of the newest traces. A trace in several row groups is one match.
func (p *plan) matches(found [][]uint32, newest int) ([]storage.Match, error) {
	n := 0
	for _, f := range found {
		n += len(f)
	}
	if n == 0 {
		return nil, nil
	}
	t, err := p.traces()
	if err != nil {
		return nil, err
	}
	if newest <= 0 || newest > n {
		newest = n
	}
	// Buffer twice as many as needed, so that sorting is rare.
	kept, cut := make([]uint32, 0, min(2*newest, n)), uint64(0)
	trim := func() {
		if len(kept) > newest {
			slices.SortFunc(kept, func(a, b uint32) int { return cmp.Compare(t.start(b), t.start(a)) })
			kept = kept[:newest]
			cut = t.start(kept[newest-1])
		}
	}
	last := index.NoRow
	for _, f := range found {
		for _, i := range f {
			if i == last || t.start(i) < cut {
				continue
			}
			if last = i; len(kept) == cap(kept) {
				trim()
			}
			kept = append(kept, i)
		}
	}
	trim()
	out := make([]storage.Match, len(kept))
	for k, i := range kept {
		out[k] = t.match(i)
	}
	return out, nil
}

// searcher is the scratch space of one worker.
type searcher struct {
	live, hits, left storage.Bitmap
	traces           []uint32
}

// group evaluates one row group and returns the traces that match.
func (s *searcher) group(ctx context.Context, b *load.Block, p *plan, g int) ([]uint32, error) {
	load.CountRowGroup(ctx)
	r := b.Group(p.x, g, 0)
	defer r.Release()
	r.Want = p.want
	rows := int(r.Group.Rows)
	s.live, s.hits, s.left = emptied(s.live, rows), emptied(s.hits, rows), emptied(s.left, rows)
	checkStart, checkDuration := s.pages(p, r.Group)
	for _, c := range [...]struct {
		col  int
		text string
	}{{p.f.Service, p.service}, {p.f.Name, p.name}} {
		if c.text == "" || !s.live.Any() {
			continue
		}
		clear(s.hits)
		if err := scanText(ctx, r, c.col, c.text, s.live, s.hits); err != nil {
			return nil, err
		}
		s.live, s.hits = s.hits, s.live
	}
	// Evaluate the cheap tags first, then durations and starts (eight bytes per row), then the other tags.
	for pass := range 2 {
		for i := range p.tags {
			if t := &p.tags[i]; t.cheap() == (pass == 0) && s.live.Any() {
				if err := s.tag(ctx, r, p, t); err != nil {
					return nil, err
				}
			}
		}
		if pass == 1 {
			break
		}
		if checkDuration && s.live.Any() {
			if err := s.numbers(ctx, r, p.f.Duration, uint64(p.durLo), uint64(p.durHi)-uint64(p.durLo)); err != nil {
				return nil, err
			}
		}
		if checkStart && s.live.Any() {
			if err := s.numbers(ctx, r, p.f.Start, p.startLo, p.startHi-p.startLo); err != nil {
				return nil, err
			}
		}
	}
	if !s.live.Any() {
		return nil, nil
	}
	t, err := p.traces()
	if err != nil {
		return nil, err
	}
	return s.tracesOf(t.First, r.Group), nil
}

// pages sets s.live to the rows of the pages whose zone maps allow a match. It reports whether starts and
// durations must still be checked per row.
func (s *searcher) pages(p *plan, rg *index.RowGroup) (checkStart, checkDuration bool) {
	for i := range rg.Pages {
		z := &rg.Pages[i]
		if z.MaxStart < p.startLo || z.MinStart > p.startHi || z.MaxDur < p.durLo || z.MinDur > p.durHi {
			continue
		}
		from := int(z.FirstRow - rg.FirstRow)
		s.live.SetRange(from, from+int(z.Rows))
		checkStart = checkStart || z.MinStart < p.startLo || z.MaxStart > p.startHi
		checkDuration = checkDuration || z.MinDur < p.durLo || z.MaxDur > p.durHi
	}
	return checkStart, checkDuration
}

func (s *searcher) numbers(ctx context.Context, r *load.RowGroupReader, col int, lo, span uint64) error {
	v, err := r.Vector(ctx, col)
	if err != nil {
		return err
	}
	if v.Dict != nil || v.Present != nil {
		return r.ColumnError(col, object.Corruptf("want plain numbers without nulls"))
	}
	clear(s.hits)
	v.ScanRange(lo, span, s.live, s.hits)
	s.live, s.hits = s.hits, s.live
	return nil
}

// tracesOf returns the traces of the live rows, ascending.
func (s *searcher) tracesOf(first []uint32, rg *index.RowGroup) []uint32 {
	out := s.traces[:0]
	t, end := 0, uint32(0) // the last trace found, and the row after its end
	for i := range s.live.Each {
		row := rg.FirstRow + uint32(i)
		if row < end {
			continue
		}
		for step := 1; ; step *= 2 { // matches tend to be near each other
			if t+step >= len(first) || first[t+step] > row {
				lo, hi := t+step/2, min(t+step, len(first)-1)
				t = lo + sort.Search(hi-lo, func(k int) bool { return first[lo+k+1] > row })
				break
			}
		}
		out = append(out, uint32(t))
		end = first[t+1]
	}
	s.traces = out
	return slices.Clone(out)
}

// emptied returns an empty bitmap for n rows. It reuses m if m is large enough.
func emptied(m storage.Bitmap, n int) storage.Bitmap {
	words := (n + 63) / 64
	if cap(m) < words {
		return make(storage.Bitmap, words)
	}
	m = m[:words]
	clear(m)
	return m
}
