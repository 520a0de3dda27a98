package write

import (
	"cmp"
	"context"
	"fmt"

	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/block/indexer"
	"github.com/clewtrace/clew/storage/block/page"
	"github.com/clewtrace/clew/storage/columns"
)

// rowGroup writes the columns of a row group that the index lists, and returns its index entry, without Shapes.
func (m *chunkWriter) rowGroup(ctx context.Context, l *indexer.Layout, g *indexer.RowGroup) (index.RowGroup, error) {
	rg := index.RowGroup{FirstRow: uint32(g.First), Rows: uint32(len(g.Rows)), Wild: g.OutOfWindow,
		Offset: m.file.Out.Size, Chunks: make([]index.Chunk, 0, len(l.Columns))}
	g.Zones(&rg)
	m.rows, m.pages = len(g.Rows), g.Pages
	g.ReadFields(l)
	m.fields = &g.Fields
	var err error
	if m.weightRows, m.weights, err = g.Weights(ctx); err != nil {
		return rg, err
	}
	m.unreadable = m.unreadable[:0]
	m.file.BeginGroup(len(g.Rows))
	for i := range l.Columns {
		c, err := m.describedColumn(l, g, i)
		if err == nil {
			err = cmp.Or(m.file.Out.Err, ctx.Err())
		}
		if err != nil {
			return rg, fmt.Errorf("column %s: %w", l.Columns[i].Name, err)
		}
		rg.Chunks = append(rg.Chunks, c)
	}
	rg.Bytes = m.file.Out.Size - rg.Offset
	return rg, nil
}

// column writes column i of l.Columns.
func (m *chunkWriter) column(l *indexer.Layout, g *indexer.RowGroup, i int) (index.Chunk, error) {
	if col := &l.Columns[i]; !col.Attr {
		return columnWriters[col.Name](m, l, g)
	}
	return m.attribute(l, g, i-l.FirstAttribute)
}

// columnWriter writes a fixed column of a row group.
type columnWriter func(m *chunkWriter, l *indexer.Layout, g *indexer.RowGroup) (index.Chunk, error)

// columnWriters has a writer for each entry of index.ColumnList.
var columnWriters = map[string]columnWriter{
	index.StartColumn: func(m *chunkWriter, _ *indexer.Layout, _ *indexer.RowGroup) (index.Chunk, error) {
		return m.starts(m.fields.Starts)
	},
	"duration_ns": func(m *chunkWriter, _ *indexer.Layout, _ *indexer.RowGroup) (index.Chunk, error) {
		return m.delta(nil, m.fields.Durations)
	},
	"resource_id": number(func(f *indexer.Fields) []uint32 { return f.Resources }),
	"service": func(m *chunkWriter, l *indexer.Layout, _ *indexer.RowGroup) (index.Chunk, error) {
		return m.operation(l.OpService, l.ServiceBytes)
	},
	"name": func(m *chunkWriter, l *indexer.Layout, _ *indexer.RowGroup) (index.Chunk, error) {
		return m.operation(l.OpName, l.Names)
	},
	"kind": func(m *chunkWriter, l *indexer.Layout, _ *indexer.RowGroup) (index.Chunk, error) {
		m.global = translated(m.global, m.fields.Ops, l.OpKind)
		return m.int32s(m.global)
	},
	"status_code": number(func(f *indexer.Fields) []uint32 { return f.Statuses }),
	"scope_id":    number(func(f *indexer.Fields) []uint32 { return f.Scopes }),
	"attr_shape":  number(func(f *indexer.Fields) []uint32 { return f.Shapes }),
	"subtree": func(m *chunkWriter, _ *indexer.Layout, g *indexer.RowGroup) (index.Chunk, error) {
		return m.int32s(g.Subtree)
	},
	"parent_delta": func(m *chunkWriter, _ *indexer.Layout, g *indexer.RowGroup) (index.Chunk, error) {
		m.global = resized(m.global, len(g.Parents))
		deltas, next := m.global, uint32(g.First+1)
		for i, p := range g.Parents {
			if p != 0 {
				p = next + uint32(i) - p
			}
			deltas[i] = p
		}
		return m.int32s(deltas)
	},
	"trace_id": func(m *chunkWriter, _ *indexer.Layout, g *indexer.RowGroup) (index.Chunk, error) {
		m.fixed = resized(m.fixed, 16*len(g.Rows))
		ids := m.fixed
		for i := range g.Traces {
			for range g.Traces[i].Rows {
				*(*[16]byte)(ids), ids = g.Traces[i].ID, ids[16:]
			}
		}
		return m.fixedSize(nil, m.fixed, 16)
	},
	"span_id": func(m *chunkWriter, _ *indexer.Layout, _ *indexer.RowGroup) (index.Chunk, error) {
		return m.fixedSize(nil, m.fields.SpanIDs, 8)
	},
	"parent_span_id": func(m *chunkWriter, _ *indexer.Layout, g *indexer.RowGroup) (index.Chunk, error) {
		return m.fixedSize(m.rowsOf(m.parents(g)), m.fixed, 8)
	},
	"flags":          number(func(f *indexer.Fields) []uint32 { return f.Flags }),
	"status_message": blobs(func(g *indexer.RowGroup) *indexer.Blobs { return &g.Messages }, true),
	"attrs_rest":     blobs(func(g *indexer.RowGroup) *indexer.Blobs { return &g.Rest }, false),
	"events":         blobs(func(g *indexer.RowGroup) *indexer.Blobs { return &g.Events }, false),
	"links":          blobs(func(g *indexer.RowGroup) *indexer.Blobs { return &g.Links }, false),
	"span_rest":      blobs(func(g *indexer.RowGroup) *indexer.Blobs { return &g.SpanRest }, false),
	"weight": func(m *chunkWriter, _ *indexer.Layout, _ *indexer.RowGroup) (index.Chunk, error) {
		return m.numbers(page.Double, m.rowsOf(m.weightRows), m.weights)
	},
}

// number returns a writer for a required Int32 column.
func number(of func(f *indexer.Fields) []uint32) columnWriter {
	return func(m *chunkWriter, _ *indexer.Layout, _ *indexer.RowGroup) (index.Chunk, error) {
		return m.int32s(of(m.fields))
	}
}

// blobs returns a writer for an optional column of byte strings. If coded is set, the column may use a
// dictionary.
func blobs(of func(g *indexer.RowGroup) *indexer.Blobs, coded bool) columnWriter {
	return func(m *chunkWriter, _ *indexer.Layout, g *indexer.RowGroup) (index.Chunk, error) {
		b := of(g)
		return m.texts(m.rowsOf(b.Rows), b.Vals, coded)
	}
}

// operation writes a column that is derived from each row's operation, such as its service or name.
func (m *chunkWriter) operation(number []uint32, values [][]byte) (index.Chunk, error) {
	m.global = translated(m.global, m.fields.Ops, number)
	return m.coded(nil, m.global, len(values), func(c uint32) []byte { return values[c] })
}

// attribute writes promoted attribute i.
func (m *chunkWriter) attribute(l *indexer.Layout, g *indexer.RowGroup, i int) (index.Chunk, error) {
	v, err := g.Attribute(i)
	if err != nil {
		return index.Chunk{}, err
	}
	switch l.Columns[l.FirstAttribute+i].Type {
	case columns.Int:
		return m.numbers(page.Int64, v.Present, v.Nums)
	case columns.Double:
		return m.numbers(page.Double, v.Present, v.Nums)
	case columns.Bool:
		return m.bools(v.Present, v.Codes)
	}
	if v.Dict.Distinct() {
		return m.coded(v.Present, v.Codes, v.Dict.Len(), v.Dict.Value)
	}
	if len(v.Codes) <= minPlainValues {
		vals := make([][]byte, len(v.Codes))
		for k, c := range v.Codes {
			vals[k] = v.Dict.Value(c)
		}
		return m.texts(v.Present, vals, true)
	}
	return m.plainCoded(v.Present, v.Codes, v.Dict.Value)
}

// parents returns the rows whose parent ID cannot be derived from parent_delta, and puts those parent IDs
// into m.fixed.
func (m *chunkWriter) parents(g *indexer.RowGroup) []uint32 {
	m.fixed = m.fixed[:0]
	var rows []uint32
	for i := range g.Rows {
		r := &g.Rows[i]
		p := g.Parents[i]
		switch {
		case p == 0:
			if r.Parent.IsZero() {
				continue
			}
		case int(p) > g.First: // in this row group
			if g.Rows[int(p)-1-g.First].SpanID == r.Parent {
				continue
			}
		default:
			if g.Before(p-1).ID == r.Parent {
				continue
			}
		}
		rows = append(rows, uint32(i))
		m.fixed = append(m.fixed, r.Parent[:]...)
	}
	return rows
}
