package read

import (
	"context"
	"fmt"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/block/object"
)

// roots returns the root reader of a trace table and an empty result for n traces.
func (b *Block) roots(t *traces, n int) (*index.TraceRoots, *storage.Roots, error) {
	t.rootsOnce.Do(func() { t.roots = t.section.Roots(&t.table) })
	if t.roots == nil {
		return nil, nil, b.IndexError(object.Corruptf("section %s: roots", index.SectionTraces))
	}
	return t.roots, &storage.Roots{Service: make([]int32, n), Name: make([]int32, n), Texts: t.table.Strings}, nil
}

// Roots implements storage.Counted. It reads the roots from the trace table.
func (b *batch) Roots(ctx context.Context) (*storage.Roots, error) {
	t, err := b.traceTable(ctx)
	if err != nil {
		return nil, err
	}
	from, to, err := b.tracesIn(t.table.FirstRow)
	if err != nil {
		return nil, err
	}
	all, out, err := b.b.roots(t, to-from)
	if err == nil {
		all.Read(from, out.Service, out.Name)
	}
	return out, err
}

// Roots returns the roots of the given traces. It is cheaper than Summaries.
func (p *Part) Roots(ctx context.Context, ordinals []uint32) (*storage.Roots, error) {
	t, err := p.b.traces(ctx)
	if err != nil {
		return nil, err
	}
	all, out, err := p.b.roots(t, len(ordinals))
	if err != nil {
		return nil, err
	}
	check := storage.NewCancelCheck(ctx)
	for k, i := range ordinals {
		if int(i) >= len(t.table.IDs) {
			return nil, fmt.Errorf("block %s: no trace %d of %d", p.b.id, i, len(t.table.IDs))
		}
		if err := check.Step(1); err != nil {
			return nil, err
		}
		all.Read(int(i), out.Service[k:k+1], out.Name[k:k+1])
	}
	return out, nil
}
