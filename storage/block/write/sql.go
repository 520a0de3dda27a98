package write

import (
	"cmp"
	"context"
	"fmt"

	"github.com/clewtrace/clew/internal/grow"
	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/block/indexer"
	"github.com/clewtrace/clew/storage/block/page"
	"github.com/clewtrace/clew/storage/block/parquet"
	"github.com/clewtrace/clew/storage/block/spanjson"
	"github.com/clewtrace/clew/storage/columns"
)

// sqlWriter writes the chunks that only SQL engines read: readable copies, and the columns for SQL. They
// follow the row-group index, so that trace lookups and merges do not have to read them.
type sqlWriter struct {
	// withoutEvents leaves events_json null. The event of a log record is most of its bytes, and no view reads it.
	withoutEvents bool

	m         *chunkWriter
	pageBytes int

	rest              spanjson.Rest
	resources, scopes []bool // by number in the block: an earlier row has its JSON

	present indexer.Presence
	values  []byte // of the current page
}

// rowGroup writes the chunks of the row group whose other columns m has just written.
func (s *sqlWriter) rowGroup(ctx context.Context, l *indexer.Layout, g *indexer.RowGroup) error {
	m := s.m
	for _, i := range m.unreadable {
		if m.convert = spanjson.AppendValid; l.Columns[i].Attr && l.Columns[i].Type == columns.Any {
			m.convert = spanjson.AppendValue
		}
		m.file.BeginCopy(i)
		_, err := m.describedColumn(l, g, i)
		if m.convert = nil; err != nil {
			return fmt.Errorf("column %s: %w", l.Columns[i].Name, err)
		}
	}
	encoders := s.encoders(l, g)
	for _, name := range parquet.SQLColumns {
		if err := cmp.Or(s.column(encoders[name]), m.file.Out.Err, ctx.Err()); err != nil {
			return fmt.Errorf("column %s: %w", name, err)
		}
	}
	return nil
}

// jsonEncoder calls add with each row that has a value, in order. add takes a function that appends the
// value.
type jsonEncoder func(add func(row int, value func(dst []byte) []byte))

// encoders returns an encoder for each of parquet.SQLColumns.
func (s *sqlWriter) encoders(l *indexer.Layout, g *indexer.RowGroup) map[string]jsonEncoder {
	f, t, events := s.m.fields, &l.Tables, &g.Events
	if s.withoutEvents {
		events = new(indexer.Blobs)
	}
	return map[string]jsonEncoder{
		"resource_json": firstUses(f.Resources, &s.resources, len(t.Resources), func(dst []byte, n uint32) []byte {
			return spanjson.AppendResource(dst, t.Resources[n].Raw)
		}),
		"scope_json": firstUses(f.Scopes, &s.scopes, len(t.Scopes), func(dst []byte, n uint32) []byte {
			return spanjson.AppendScope(dst, t.Scopes[n])
		}),
		"attrs_json": s.attributes(t.Shapes, &g.Rest),
		"events_json": eachBlob(events, func(dst []byte, row int, raw []byte) []byte {
			return spanjson.AppendEvents(dst, raw, f.Starts[row])
		}),
		"links_json": eachBlob(&g.Links, func(dst []byte, _ int, raw []byte) []byte { return spanjson.AppendLinks(dst, raw) }),
	}
}

// firstUses encodes each entry of a table at the first row of the block that refers to it.
func firstUses(byRow []uint32, done *[]bool, entries int, encode func(dst []byte, n uint32) []byte) jsonEncoder {
	return func(add func(int, func([]byte) []byte)) {
		*done = append(*done, make([]bool, entries-len(*done))...) // the tables grow during a merge
		for row, n := range byRow {
			if !(*done)[n] {
				(*done)[n] = true
				add(row, func(dst []byte) []byte { return encode(dst, n) })
			}
		}
	}
}

func eachBlob(b *indexer.Blobs, encode func(dst []byte, row int, raw []byte) []byte) jsonEncoder {
	return func(add func(int, func([]byte) []byte)) {
		var i int
		value := func(dst []byte) []byte { return encode(dst, int(b.Rows[i]), b.Vals[i]) }
		for i = range b.Rows {
			add(int(b.Rows[i]), value)
		}
	}
}

// attributes encodes attrs_rest. A row whose attributes are all empty values has JSON but no attrs_rest.
func (s *sqlWriter) attributes(shapes []index.Shape, rest *indexer.Blobs) jsonEncoder {
	return func(add func(int, func([]byte) []byte)) {
		var shape uint32
		var raw []byte
		value := func(dst []byte) []byte { return s.rest.Append(dst, shape, raw) }
		next := 0
		for row, n := range s.m.fields.Shapes {
			if shape, raw = n, nil; next < len(rest.Rows) && int(rest.Rows[next]) == row {
				raw = rest.Vals[next]
				next++
			}
			if s.rest.Has(shapes, n) {
				add(row, value)
			}
		}
	}
}

// usualJSON is enough bytes for most values.
const usualJSON = 4 << 10

// column writes one column of JSON. It holds one page at a time.
func (s *sqlWriter) column(encode jsonEncoder) error {
	m, w := s.m, s.m.file.Pages
	s.present = resized(s.present, (m.rows+7)/8)
	clear(s.present)
	w.Begin(0)
	first, values := 0, 0 // the first row of the page; the values of the chunk
	endPage := func(end int) {
		m.levels, _ = s.present.AppendRange(m.levels[:0], first, end)
		w.Body = append(page.AppendLevels(w.Body[:0], m.levels, end-first), s.values...)
		w.Data(page.EncodingPlain, end-first)
		first, s.values = end, s.values[:0]
	}
	encode(func(row int, value func([]byte) []byte) {
		if len(s.values) >= s.pageBytes {
			endPage(row)
		}
		s.present.Set(row)
		s.values = page.AppendPlainFunc(grow.Doubling(s.values, usualJSON), value)
		values++
	})
	endPage(m.rows)
	_, err := m.file.EndChunk(m.rows)
	m.file.Describe(m.rows-values, nil, nil)
	return err
}
