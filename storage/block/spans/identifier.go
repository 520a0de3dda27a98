package spans

import (
	"context"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/block/load"
	"github.com/clewtrace/clew/storage/block/object"
	"github.com/clewtrace/clew/storage/redaction"
	"github.com/clewtrace/clew/storage/trace"
)

// identifier computes the identities of rows.
type identifier struct {
	*traceReader
	traces  *storage.TraceRows
	trace   int // of the last row
	parents storage.Column
	at      []uint32 // for each index of Out, the row in parents
	ids     redaction.Identities
	Out     [][32]byte
}

// Page adds the identities of rows of page i, which begins at row first of the batch.
func (m *identifier) Page(ctx context.Context, r *load.RowGroupReader, c *index.FixedColumns, i int, first uint32, rows []uint32) error {
	f := m.traceReader
	f.grow(r.Index)
	clear(f.loaded)
	if r.Block.Local() {
		defer r.Release()
	}
	f.inPage = f.inPage[:0]
	for _, row := range rows {
		f.inPage = append(f.inPage, int(row-first))
	}
	if err := f.loadSpans(ctx, r, c, i); err != nil {
		return err
	}
	return load.WithSlot(ctx, func() error {
		for _, row := range rows {
			for m.traces.First[m.trace+1] <= row {
				m.trace++
			}
			f.id = m.traces.IDs[m.trace]
			var parent trace.SpanID
			if n := m.parents.Number(int(m.at[len(m.Out)])); n >= 0 {
				copy(parent[:], m.parents.Value(n).Text)
			}
			f.em.Reset(nil)
			res, scope, err := f.emit(r, c, i, int(row-first), parent)
			if err != nil {
				return err
			}
			id, err := m.ids.Of(res, r.Index.Tables.Resources[res].Raw, scope, r.Index.Tables.Scopes[scope], f.em.Span())
			if err != nil {
				return r.GroupError(object.Corruptf("page %d: row %d: %v", i, row-first, err))
			}
			m.Out = append(m.Out, id)
		}
		return ctx.Err()
	})
}

// NewIdentifier returns an identifier for len(at) rows of the traces in t. The parent ID of the i-th is in row
// at[i] of parents. The caller must call Close.
func NewIdentifier(ctx context.Context, by trace.Likeness, t *storage.TraceRows, parents storage.Column, at []uint32) *identifier {
	f := traceReaders.Get().(*traceReader)
	return &identifier{traceReader: f, traces: t, parents: parents, at: at, ids: redaction.NewIdentities(ctx, by), Out: make([][32]byte, 0, len(at))}
}

// Close gives up the scratch space. The identities stay valid.
func (m *identifier) Close() { traceReaders.Put(m.traceReader) }
