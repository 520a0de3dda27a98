package snapshot

import (
	"context"
	"fmt"
	"slices"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/valuefilter"
)

// hidesValuesOf reports whether a block may have values that the query must not see: those of other
// namespaces, or of deleted traces. The query must then ignore the block's value filter, because statistics,
// explain and timing would show whether the block has such a value.
func (s *Snapshot) hidesValuesOf(id ulid.ULID) bool {
	return s.reader != nil || slices.ContainsFunc(s.Manifests, func(m Manifest) bool {
		if len(m.Tombstones) == 0 {
			return false
		}
		e := m.Block(id)
		return e == nil || e.AppliedTombstones < m.Tombstones[len(m.Tombstones)-1].Seq
	})
}

// ValueFilter skips the blocks of a search that lack the values that it requires, before their indexes are
// read. A nil *ValueFilter skips nothing.
type ValueFilter struct {
	s       *Snapshot
	wanted  *valuefilter.Wanted
	checked map[int32]bool
	skipped []int32
	ahead   int                                                        // how many sources Skip checks at least
	needed  func(ctx context.Context, blocks []int32) ([]int32, error) // may be nil
}

// NewValueFilter returns a ValueFilter for the wanted values, or nil if it could skip nothing.
func (s *Snapshot) NewValueFilter(w *valuefilter.Wanted) *ValueFilter {
	if w == nil || s.reader != nil {
		return nil
	}
	return &ValueFilter{s: s, wanted: w, checked: map[int32]bool{}}
}

// KeepIfNeeded has Skip keep those blocks that needed returns, if several values are wanted. The copies of a span may
// have these in different blocks.
func (f *ValueFilter) KeepIfNeeded(needed func(ctx context.Context, blocks []int32) ([]int32, error)) {
	if f != nil && len(f.wanted.Hashes()) > 1 {
		f.needed = needed
	}
}

// FilterStep is what explain calls the lookup in a block's value filter.
const FilterStep = "check value filter"

// Once a block was skipped, the value is probably rare. Skip then checks up to maxChecksAhead sources, with
// checksPerRead times the usual concurrency, because each check reads only a few kilobytes.
const maxChecksAhead, checksPerRead = 256, 4

// Skip checks at least the first n of the unread sources, and returns unread without the blocks that cannot
// match. It may modify unread.
func (f *ValueFilter) Skip(ctx context.Context, unread []int32, n int) ([]int32, error) {
	if f == nil {
		return unread, nil
	}
	var blocks []int32
	for _, i := range unread[:min(max(n, f.ahead), len(unread))] {
		if _, isBlock := f.s.Sources[i].BlockKey(); isBlock && !f.checked[i] {
			blocks, f.checked[i] = append(blocks, i), true
		}
	}
	lacks := make([]bool, len(blocks))
	err := f.s.ReadN(ctx, blocks, max(checksPerRead*f.s.Concurrency, f.s.SmallReadsAtOnce(ctx)), func(ctx context.Context, k int, src storage.Source) (err error) {
		lacks[k], err = f.check(ctx, src.(*block.Part))
		return err
	})
	if err == nil && f.needed != nil {
		err = f.keepNeeded(ctx, blocks, lacks)
	}
	skip := map[int32]bool{}
	for k, i := range blocks {
		if skip[i] = lacks[k] || f.s.Sources[i].Failed; lacks[k] {
			f.skipped, f.ahead = append(f.skipped, i), maxChecksAhead
		}
	}
	return slices.DeleteFunc(unread, func(i int32) bool { return skip[i] }), err
}

// keepNeeded clears lacks for the blocks that are needed nevertheless.
func (f *ValueFilter) keepNeeded(ctx context.Context, blocks []int32, lacks []bool) error {
	var lacking []int32
	for k, i := range blocks {
		if lacks[k] {
			lacking = append(lacking, i)
		}
	}
	needed, err := f.needed(ctx, lacking)
	for _, i := range needed {
		lacks[slices.Index(blocks, i)] = false
	}
	return err
}

// check reports whether a block lacks the wanted values.
func (f *ValueFilter) check(ctx context.Context, p *block.Part) (lacks bool, err error) {
	result := "unfiltered"
	if p.Block().UsesValueFilter(ctx) {
		err = f.s.Step(ctx, FilterStep, p.Name(), func(ctx context.Context, step *traceql.PlanStep) error {
			Expect(ctx, func() int64 { return p.Block().ValueFilterBytes(ctx, f.wanted) })
			groups, err := p.Block().GroupsWith(ctx, f.wanted)
			switch lacks = groups.None(); {
			case groups == nil:
				step.Note = "the filter is damaged or missing, so the block is scanned"
			case lacks:
				result, step.Note = "skipped", "skipped: no span has the value"
			default:
				left, all := groups.Count()
				result, step.Note = "read", fmt.Sprintf("%d of %d row groups may have the value", left, all)
			}
			return err
		})
	}
	if err == nil {
		f.s.Report.filtered.WithLabelValues(result).Inc()
	}
	return lacks, err
}

// Skipped returns the sources that were skipped. The search has covered all of their spans.
func (f *ValueFilter) Skipped() []int32 {
	if f == nil {
		return nil
	}
	return f.skipped
}

// WithoutValueFilters returns a context under which no block's value filter is read.
func WithoutValueFilters(ctx context.Context) context.Context {
	return block.WithoutValueFilters(ctx, func(ulid.ULID) bool { return true })
}
