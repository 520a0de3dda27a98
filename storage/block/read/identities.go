package read

import (
	"context"
	"slices"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block/object"
	"github.com/clewtrace/clew/storage/redaction"
	"github.com/clewtrace/clew/storage/trace"
)

var _ storage.Identifier = (*batch)(nil)

// Identities implements storage.Identifier. Apart from the IDs of all spans, it decodes only the pages
// that contain the given rows.
func (b *batch) Identities(ctx context.Context, by trace.Likeness, rows []uint32) ([][32]byte, error) {
	parents, err := b.parentIDs(ctx)
	if err != nil {
		return nil, err
	}
	t, err := b.TraceIDs(ctx)
	if err != nil {
		return nil, err
	}
	return b.identities(ctx, by, t, rows, parents, rows)
}

// identities is like Identities, but takes the parent ID of rows[i] from row at[i] of parents. t must
// include the traces of all the rows.
func (b *batch) identities(ctx context.Context, by trace.Likeness, t *storage.TraceRows, rows []uint32, parents storage.Column, at []uint32) ([][32]byte, error) {
	f := traceReaders.Get().(*traceReader)
	defer traceReaders.Put(f)
	m := identifier{traceReader: f, traces: t, parents: parents, at: at, ids: redaction.NewIdentities(ctx, by), out: make([][32]byte, 0, len(rows))}
	first := uint32(0) // first row of the current page, relative to the batch
	for _, g := range b.groups {
		r := b.b.pooledGroup(b.x, g.number)
		for i := range g.group.Pages {
			end := first + g.group.Pages[i].Rows
			n, _ := slices.BinarySearch(rows, end)
			if n > 0 {
				if !b.b.Local() && r.ranges == nil { // one request rather than one for each column
					if err := r.ReadAll(ctx); err != nil {
						return nil, err
					}
				}
				if err := m.page(ctx, r, b, i, first, rows[:n]); err != nil {
					return nil, err
				}
			}
			rows, first = rows[n:], end
		}
		r.release()
	}
	return m.out, nil
}

// identifier computes the identities of rows.
type identifier struct {
	*traceReader
	traces  *storage.TraceRows
	trace   int // of the last row
	parents storage.Column
	at      []uint32 // for each index of out, the row in parents
	ids     redaction.Identities
	out     [][32]byte
}

// page adds the identities of rows of page i, which begins at row first of the batch.
func (m *identifier) page(ctx context.Context, r *RowGroupReader, b *batch, i int, first uint32, rows []uint32) error {
	f := m.traceReader
	f.grow(r.index)
	clear(f.loaded)
	if b.b.Local() {
		defer r.release()
	}
	f.inPage = f.inPage[:0]
	for _, row := range rows {
		f.inPage = append(f.inPage, int(row-first))
	}
	if err := f.loadSpans(ctx, r, &b.f, i); err != nil {
		return err
	}
	return withSlot(ctx, func() error {
		for _, row := range rows {
			for m.traces.First[m.trace+1] <= row {
				m.trace++
			}
			f.id = m.traces.IDs[m.trace]
			var parent trace.SpanID
			if n := m.parents.Number(int(m.at[len(m.out)])); n >= 0 {
				copy(parent[:], m.parents.Value(n).Text)
			}
			f.em.Reset(nil)
			res, scope, err := f.emit(r, &b.f, i, int(row-first), parent)
			if err != nil {
				return err
			}
			id, err := m.ids.Of(res, b.x.Tables.Resources[res].Raw, scope, b.x.Tables.Scopes[scope], f.em.Span())
			if err != nil {
				return r.GroupError(object.Corruptf("page %d: row %d: %v", i, row-first, err))
			}
			m.out = append(m.out, id)
		}
		return ctx.Err()
	})
}
