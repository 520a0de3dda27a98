package read

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/block/meta"
	"github.com/clewtrace/clew/storage/block/object"
	"github.com/clewtrace/clew/storage/trace"
)

// traces is the trace table of a block. IDs, rows and times are decoded. The details, which only summaries
// need, stay encoded. That takes a third of the memory, and a sparse index of positions is enough to find
// any trace.
type traces struct {
	table   index.TraceTable // Normal, IDs, FirstRow, Start, End and Strings are set
	section index.TraceSection
	firsts  batchRows

	once      sync.Once
	positions []index.TracePosition // of every positionEvery-th trace
	err       error

	rootsOnce sync.Once
	roots     *index.TraceRoots // nil: damaged
}

const positionEvery = 16

// findPositions builds t.positions on the first call, in one pass over the section.
func (t *traces) findPositions() error {
	t.once.Do(func() {
		w := t.section.Iterate(&t.table)
		var services []index.TraceService
		for i := range t.table.IDs {
			if i%positionEvery == 0 {
				t.positions = append(t.positions, w.TracePosition)
			}
			e, ok := w.Next(services[:0])
			if !ok {
				t.err = object.Corruptf("section %d: trace %d", index.SectionTraces, i)
				return
			}
			services = e.Services
		}
		if !w.End() {
			t.err = object.Corruptf("section %d", index.SectionTraces)
		}
	})
	return t.err
}

// seek moves w to a trace. It continues from the current position if the trace is close ahead.
// findPositions must have succeeded.
func (t *traces) seek(w *index.TraceIterator, trace int, scratch []index.TraceService) []index.TraceService {
	if at := t.positions[trace/positionEvery]; w.Trace > trace || w.Trace < at.Trace {
		w.TracePosition = at
	}
	for w.Trace < trace {
		e, _ := w.Next(scratch[:0])
		scratch = e.Services
	}
	return scratch
}

// traces returns the trace table.
func (b *Block) traces(ctx context.Context) (*traces, error) {
	t, err := load(ctx, b.cache, b.key(partTraces, 0, 0), func() (*traces, int64, error) {
		ids, err := b.ids(ctx)
		if err != nil {
			return nil, 0, err
		}
		raw, err := b.Sections(ctx, 1<<index.SectionTraces)
		if err != nil {
			return nil, 0, b.IndexError(err)
		}
		t := &traces{table: index.TraceTable{IDs: ids}}
		err = withSlot(ctx, func() error {
			p := index.Parser{B: raw[index.SectionTraces]}
			t.section = index.OpenTraces(&p, &t.table)
			if !p.End() || !t.section.DecodeTimes(&t.table) {
				return b.IndexError(object.Corruptf("section %d", index.SectionTraces))
			}
			return nil
		})
		if err != nil {
			return nil, 0, err
		}
		if h := &t.table; uint64(h.FirstRow[len(ids)]) != b.meta.Rows || uint64(h.Normal) != b.meta.Normal.Traces {
			return nil, 0, b.IndexError(object.Corruptf("%d rows, %d normal traces: %s says %d, %d", h.FirstRow[len(ids)], h.Normal, object.Meta, b.meta.Rows, b.meta.Normal.Traces))
		}
		return t, int64(len(ids))*(24+40/positionEvery) + int64(len(raw[index.SectionTraces])), nil
	})
	return t, err
}

// normal returns the number of normal traces in the block.
func (b *Block) normal() int {
	return int(b.meta.Normal.Traces)
}

// Summaries implements storage.Source. It reads only the index, unless some spans end before they start.
func (p *Part) Summaries(ctx context.Context, ordinals []uint32) ([]storage.Summary, error) {
	out, _, err := p.summaries(ctx, ordinals)
	return out, err
}

// summaries is like Summaries, but also returns the row of each root, or NoRow for a trace without a root.
func (p *Part) summaries(ctx context.Context, ordinals []uint32) (out []storage.Summary, roots []uint32, err error) {
	t, err := p.b.traces(ctx)
	if err != nil {
		return nil, nil, err
	}
	if err := t.findPositions(); err != nil {
		return nil, nil, p.b.IndexError(err)
	}
	order := make([]int, len(ordinals)) // by ordinal, so that the table is walked once at most
	for k, i := range ordinals {
		if int(i) >= len(t.table.IDs) {
			return nil, nil, fmt.Errorf("block %s: no trace %d of %d", p.b.id, i, len(t.table.IDs))
		}
		order[k] = k
	}
	slices.SortFunc(order, func(a, b int) int { return cmp.Compare(ordinals[a], ordinals[b]) })
	out, roots = make([]storage.Summary, len(ordinals)), make([]uint32, len(ordinals))
	w := t.section.Iterate(&t.table)
	var services []index.TraceService
	var counts []storage.ServiceCount // one allocation serves several traces
	for n, k := range order {
		if n%4096 == 0 && ctx.Err() != nil {
			return nil, nil, ctx.Err()
		}
		i := int(ordinals[k])
		services = t.seek(&w, i, services)
		e, _ := w.Next(services[:0])
		services = e.Services
		if len(counts) < len(e.Services) {
			counts = make([]storage.ServiceCount, max(min(8*(len(order)-n), 1024), len(e.Services)))
		}
		out[k], roots[k] = t.table.Summary(i, e, counts[:len(e.Services):len(e.Services)]), e.Root
		counts = counts[len(e.Services):]
	}
	return out, roots, p.b.correctEnds(ctx, &t.table, ordinals, out)
}

// seek returns the first index in [from, to) whose ID is not less than id. It gallops forward from from,
// so a sequence of sorted IDs is found as in a merge join.
func seek(ids []trace.ID, id *trace.ID, from, to int) int {
	step := 1
	for from+step < to && meta.CompareIDs(&ids[from+step], id) < 0 {
		from, step = from+step, 2*step
	}
	end := min(from+step, to)
	for from < end {
		if mid := int(uint(from+end) >> 1); meta.CompareIDs(&ids[mid], id) < 0 {
			from = mid + 1
		} else {
			end = mid
		}
	}
	return from
}
