package read

import (
	"bytes"
	"cmp"
	"slices"
	"testing"

	"github.com/apache/arrow-go/v18/parquet/file"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block/blocktest"
	"github.com/clewtrace/clew/storage/block/cache"
	"github.com/clewtrace/clew/storage/block/formattest"
	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/block/meta"
	"github.com/clewtrace/clew/storage/block/object"
	"github.com/clewtrace/clew/storage/block/page"
	"github.com/clewtrace/clew/storage/block/vector"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/trace"
)

// fixture makes a block of a Set with arrow's plain writer, and its index by
// hand: the reader is tested against the format, not against our writer.
type fixture struct {
	objects blocktest.Memory
	index   *index.Index
	meta    *meta.Meta
}

func (f *fixture) parts(t testing.TB, c *cache.Cache) []storage.Source {
	t.Helper()
	b, err := Open(t.Context(), f.objects, f.meta, c)
	if err != nil {
		t.Fatal(err)
	}
	parts, err := b.Parts(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return parts
}

type attrID struct {
	key string
	typ columns.ValueType
}

func newFixture(t testing.TB, s *columns.Set, groupRows, pageRows int, promote float64) *fixture {
	t.Helper()
	s.Seal()
	o := s.Order()
	rows := len(o.Rows)
	x := &index.Index{Rows: uint32(rows)}
	for i := range uint32(s.NumResources()) {
		x.Tables.Resources = append(x.Tables.Resources, index.Resource{Raw: s.Resource(i), Service: s.ResourceService(i)})
	}
	for i := range uint32(s.NumScopes()) {
		x.Tables.Scopes = append(x.Tables.Scopes, s.Scope(i))
	}
	fixed := func(name string, p page.Physical, optional, dict, delta bool) *formattest.TestColumn {
		x.Columns = append(x.Columns, index.Column{Name: name, Physical: p, Optional: optional})
		return &formattest.TestColumn{Name: name, Physical: p, Optional: optional, Dict: dict, Delta: delta,
			Null: make([]bool, rows), Num: make([]uint64, rows), Str: make([][]byte, rows)}
	}
	cols := []*formattest.TestColumn{
		fixed("start_unix_nano", page.Int64, false, false, true), fixed("duration_ns", page.Int64, false, false, false),
		fixed("resource_id", page.Int32, false, true, false), fixed("service", page.ByteArray, false, true, false),
		fixed("name", page.ByteArray, false, true, false), fixed("kind", page.Int32, false, true, false),
		fixed("status_code", page.Int32, false, true, false), fixed("scope_id", page.Int32, false, true, false),
		fixed("attr_shape", page.Int32, false, true, false), fixed("subtree", page.Int32, false, true, false),
		fixed("parent_delta", page.Int32, false, true, false),
	}
	promoted := map[attrID]int32{}
	for i := range uint32(s.NumAttrs()) {
		a, values := s.Attr(i), s.AttrCount(i)
		if a.Type == columns.Empty || float64(values) < promote*float64(rows) {
			continue
		}
		p := page.ByteArray
		switch a.Type {
		case columns.Int:
			p = page.Int64
		case columns.Double:
			p = page.Double
		case columns.Bool:
			p = page.Boolean
		}
		promoted[attrID{a.Key, a.Type}] = int32(len(cols))
		cols = append(cols, fixed("s."+a.Key, p, true, p != page.Boolean && i%3 != 0, false))
		c := &x.Columns[len(cols)-1]
		c.Attr, c.Key, c.Type = true, a.Key, a.Type
		for r := range rows {
			cols[len(cols)-1].Null[r] = true
		}
	}
	tail := len(cols)
	cols = append(cols,
		fixed("trace_id", page.Fixed16, false, false, false), fixed("span_id", page.Fixed8, false, false, false),
		fixed("parent_span_id", page.Fixed8, true, false, false), fixed("flags", page.Int32, false, true, false),
		fixed("status_message", page.ByteArray, true, true, false), fixed("attrs_rest", page.ByteArray, true, false, false),
		fixed("events", page.ByteArray, true, false, false), fixed("links", page.ByteArray, true, false, false),
		fixed("span_rest", page.ByteArray, true, false, false))
	for i := range uint32(s.NumShapes()) {
		var sh index.Shape
		seen := map[string]bool{}
		for _, e := range s.Shape(i).Attrs {
			a := s.Attr(e.Attr)
			col := int32(-1)
			if c, ok := promoted[attrID{a.Key, a.Type}]; ok && !seen[a.Key] {
				col = c
			}
			seen[a.Key] = true
			sh.Attrs = append(sh.Attrs, index.ShapeAttr{Key: a.Key, Type: a.Type, Column: col})
		}
		x.Tables.Shapes = append(x.Tables.Shapes, sh)
	}
	var em columns.Emitter
	em.Reset(nil)
	eventKeys := map[attrID]bool{}
	for k, r := range o.Rows {
		row := s.Row(r)
		op := s.Op(row.Op)
		num := func(c int, v uint64) { cols[c].Num[k] = v }
		num(0, row.Start)
		num(1, row.End-row.Start)
		num(2, uint64(row.Resource))
		cols[3].Str[k], cols[4].Str[k] = []byte(op.Service), []byte(op.Name)
		num(5, uint64(op.Kind))
		num(6, uint64(row.Status))
		num(7, uint64(row.Scope))
		num(8, uint64(row.Shape))
		num(9, uint64(o.Subtree[k]))
		optional := func(c int, v []byte) { cols[c].Null[k], cols[c].Str[k] = len(v) == 0, v }
		cols[tail+2].Null[k] = true
		linked := trace.SpanID{}
		if o.Parent[k] != 0 {
			num(10, uint64(k)-uint64(o.Parent[k]-1))
			linked = s.Row(o.Rows[o.Parent[k]-1]).SpanID
		}
		if row.Parent != linked {
			optional(tail+2, row.Parent[:])
		}
		id := s.TraceAt(row.Trace).ID
		cols[tail].Str[k], cols[tail+1].Str[k] = id[:], row.SpanID[:]
		num(tail+3, uint64(int32(row.Flags)))
		events, links, rest, msg := columns.SplitExtra(s.ExtraOf(row))
		optional(tail+4, msg)
		optional(tail+6, events)
		optional(tail+7, links)
		optional(tail+8, rest)
		trace.EachAttribute(events, 11, 3, func(key, _ []byte) bool {
			for typ := columns.String; typ <= columns.Double; typ++ {
				eventKeys[attrID{string(key), typ}] = true
			}
			return true
		})
		var unpromoted []byte
		slots := s.SlotsOf(row)
		for i, e := range s.Shape(row.Shape).Attrs {
			a := s.Attr(e.Attr)
			var bits uint64
			var val []byte
			switch a.Type {
			case columns.String, columns.Bytes, columns.Any:
				val = a.Dict.Value(slots[e.Slot])
			case columns.Int, columns.Double:
				bits = uint64(slots[e.Slot]) | uint64(slots[e.Slot+1])<<32
			case columns.Bool:
				bits = uint64(slots[e.Slot])
			}
			if c := x.Tables.Shapes[row.Shape].Attrs[i].Column; c >= 0 {
				cols[c].Null[k], cols[c].Num[k], cols[c].Str[k] = false, bits, val
			} else {
				unpromoted = index.AppendRestValue(unpromoted, a.Type, bits, val)
			}
		}
		optional(tail+5, unpromoted)
	}
	for id := range eventKeys {
		x.Names = append(x.Names, index.AttrName{Scope: index.ScopeEvent, Key: id.key, Type: id.typ})
	}
	slices.SortFunc(x.Names, func(a, b index.AttrName) int { return cmp.Or(cmp.Compare(a.Key, b.Key), cmp.Compare(a.Type, b.Type)) })
	formattest.FixtureTraces(s, o, x)
	// Row groups: whole traces, those out of window in their own; a large one is cut.
	cuts, outOfWindow := []int{0}, []bool{}
	for i, tr := range o.Traces {
		if first := int(tr.First); first > cuts[len(cuts)-1] && (first-cuts[len(cuts)-1] >= groupRows || i == o.Normal) {
			cuts = append(cuts, first)
		}
		for int(tr.First+tr.Rows)-cuts[len(cuts)-1] > 4*groupRows {
			cuts = append(cuts, cuts[len(cuts)-1]+4*groupRows)
		}
	}
	if rows > cuts[len(cuts)-1] {
		cuts = append(cuts, rows)
	}
	normalRows := rows
	if o.Normal < len(o.Traces) {
		normalRows = int(o.Traces[o.Normal].First)
	}
	for g := range len(cuts) - 1 {
		outOfWindow = append(outOfWindow, cuts[g] >= normalRows)
	}
	data := formattest.WriteGroups(t, cols, cuts, pageRows)
	f := &fixture{objects: blocktest.Memory{object.Data: data}, index: x}
	f.groups(t, cols, cuts, outOfWindow, pageRows)
	f.describe(t)
	return f
}

// groups fills in the row groups from what arrow has written.
func (f *fixture) groups(t testing.TB, cols []*formattest.TestColumn, cuts []int, outOfWindow []bool, pageRows int) {
	data := f.objects[object.Data]
	var out []byte
	pf, err := file.NewParquetReader(bytes.NewReader(data))
	if err != nil {
		t.Fatal(err)
	}
	for g := range len(cuts) - 1 {
		from, to := cuts[g], cuts[g+1]
		rg := index.RowGroup{FirstRow: uint32(from), Rows: uint32(to - from), Wild: outOfWindow[g], Offset: 1 << 60}
		start, dur := cols[0].Num, cols[1].Num
		for at := from; at < to; at += pageRows {
			end := min(at+pageRows, to)
			z := index.PageZone{FirstRow: uint32(at), Rows: uint32(end - at), MinStart: slices.Min(start[at:end]), MaxStart: slices.Max(start[at:end])}
			z.MinDur, z.MaxDur = signedBounds(dur[at:end])
			rg.Pages = append(rg.Pages, z)
		}
		rg.MinStart, rg.MaxStart = slices.Min(start[from:to]), slices.Max(start[from:to])
		rg.MinDuration, rg.MaxDuration = signedBounds(dur[from:to])
		shapes := map[uint32]bool{}
		for k := from; k < to; k++ {
			if cols[6].Num[k] == storage.StatusError {
				rg.Errors++
			}
			rg.MaxEnd = max(rg.MaxEnd, start[k]+dur[k])
			shapes[uint32(cols[8].Num[k])] = true
		}
		for s := range shapes {
			rg.Shapes = append(rg.Shapes, s)
		}
		slices.Sort(rg.Shapes)
		last := uint64(0)
		for i, c := range cols {
			m, err := pf.MetaData().RowGroup(g).ColumnChunk(i)
			if err != nil {
				t.Fatal(err)
			}
			at := m.DataPageOffset()
			if m.HasDictionaryPage() {
				at = m.DictionaryPageOffset()
			}
			var ch index.Chunk
			var n int
			ch.Dict, n, ch.Pages, _ = formattest.ChunkPages(t, data, at, m.TotalCompressedSize(), &out)
			ch.DictValues = uint32(n)
			for k := from; k < to; k++ {
				if c.Null[k] {
					ch.Nulls++
				}
			}
			first, end := ch.Extent()
			rg.Offset, last = min(rg.Offset, first), max(last, end)
			if ch.Nulls == rg.Rows {
				ch.Dict, ch.DictValues, ch.Pages = page.Place{}, 0, nil
			}
			if c.Physical == page.Int32 || c.Physical == page.Int64 {
				ch.Min, ch.Max = signedBounds(c.Num[from:to])
			}
			if c.Physical == page.ByteArray && ch.Dict.Size > 0 && n <= 256 {
				d, err := vector.DecodeDictionary(out[ch.Dict.Offset:ch.Dict.Offset+uint64(ch.Dict.Size)], ch.Dict, page.ByteArray, n)
				if err != nil {
					t.Fatal(err)
				}
				ch.Small = index.NewTexts(n, d.Bytes)
			}
			rg.Chunks = append(rg.Chunks, ch)
		}
		rg.Bytes = last - rg.Offset
		f.index.RowGroups = append(f.index.RowGroups, rg)
	}
	f.objects[object.Data] = out
}

func signedBounds(v []uint64) (lo, hi int64) {
	lo, hi = int64(v[0]), int64(v[0])
	for _, x := range v {
		lo, hi = min(lo, int64(x)), max(hi, int64(x))
	}
	return lo, hi
}
