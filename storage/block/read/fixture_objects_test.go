package read

import (
	"slices"
	"testing"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/storage/block/bloom"
	"github.com/clewtrace/clew/storage/block/formattest"
	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/block/meta"
	"github.com/clewtrace/clew/storage/block/object"
	"github.com/clewtrace/clew/storage/trace"
)

// describe builds the objects other than data.parquet in version 1. That version has no row-group indexes,
// so the file that Arrow wrote is complete.
func (f *fixture) describe(t testing.TB) {
	t.Helper()
	x := f.index
	f.objects[object.Index] = indexObject(x)
	f.meta = &meta.Meta{Format: 1, MinReader: 1, Block: ulid.ULID{1}, Tenant: "tenant", Rows: uint64(x.Rows), Traces: uint64(len(x.Traces.IDs)),
		Normal: formattest.PartOf(x, false), Wild: formattest.PartOf(x, true)}
	for _, part := range []*meta.Part{&f.meta.Normal, &f.meta.Wild} {
		if part.Traces > 0 {
			outOfWindow := part == &f.meta.Wild
			b := bloomObject(x, outOfWindow)
			h, err := bloom.ParseHeader(b)
			if err != nil {
				t.Fatal(err)
			}
			f.objects[object.Bloom(len(f.meta.Blooms))] = b
			f.meta.Blooms = append(f.meta.Blooms, meta.Bloom{IDs: part.IDs, Wild: outOfWindow, Traces: part.Traces, Probe: h.Probe(), Size: uint64(len(b))})
		}
	}
	for name, b := range f.objects {
		f.meta.Objects = append(f.meta.Objects, object.Info{Name: name, Size: uint64(len(b))})
	}
}

// indexObject encodes an index.
func indexObject(x *index.Index) []byte {
	var e index.Encoder
	section := func(id index.Section, fill func()) index.Packed {
		e.B = nil
		fill()
		return index.Pack(id, e.B)
	}
	var traces index.TraceEncoder
	var halfEdges index.HalfEdgeEncoder
	var operations index.OperationEncoder
	tt, edges := &x.Traces, x.HalfEdges
	for _, s := range tt.Strings { // first, so that they keep their numbers
		traces.Text(s)
	}
	for i, id := range tt.IDs {
		root := index.NoRow
		if tt.Root[i] != index.NoRow {
			root = tt.Root[i] - tt.FirstRow[i]
		}
		traces.Add(&index.TraceEntry{ID: id, Rows: tt.FirstRow[i+1] - tt.FirstRow[i], Start: tt.Start[i], End: tt.End[i], Root: root, RootService: tt.RootService[i],
			RootName: tt.RootName[i], Orphans: tt.Orphans[i], Services: tt.Services[tt.SvcFirst[i]:tt.SvcFirst[i+1]], OutOfWindow: i >= tt.Normal})
		for ; len(edges) > 0 && edges[0].Trace == id; edges = edges[1:] {
			h := &edges[0]
			halfEdges.Add(uint32(i), h.Parent, h.Span, h.Server, h.Kind, h.Error, h.Start, h.EndTime)
		}
	}
	for i := range x.Operations {
		operations.Add(x.Operations[i].Service, x.Operations[i].Name, x.Operations[i].Kind, nil)
	}
	return index.Append(nil, []index.Packed{
		section(index.SectionTables, func() { index.AppendTables(&e, &x.Tables, nil) }),
		section(index.SectionShapes, func() { index.AppendShapes(&e, x.Rows, x.Columns, x.Tables.Shapes, nil) }),
		section(index.SectionRowGroups, func() { index.AppendRowGroups(&e, x.RowGroups, x.Columns) }),
		section(index.SectionPages, func() { index.AppendPages(&e, x.RowGroups) }),
		index.Pack(index.SectionTraceIDs, traces.IDs), index.Pack(index.SectionTraces, traces.Finish()),
		index.Pack(index.SectionOperations, operations.Finish()), index.Pack(index.SectionEdges, new(index.EdgeEncoder).Finish()),
		index.Pack(index.SectionHalfEdges, halfEdges.Finish()),
		section(index.SectionLinked, func() { index.AppendLinked(&e, nil) }),
		section(index.SectionNames, func() { index.AppendNames(&e, x.Names) }),
	})
}

// bloomObject builds the bloom object of a part, which covers all its row groups.
func bloomObject(x *index.Index, outOfWindow bool) []byte {
	from, to := formattest.TracesOf(x, outOfWindow)
	first := slices.IndexFunc(x.RowGroups, func(g index.RowGroup) bool { return g.Wild == outOfWindow })
	groups := x.RowGroups[first:]
	if n := slices.IndexFunc(groups, func(g index.RowGroup) bool { return g.Wild != outOfWindow }); n > 0 {
		groups = groups[:n]
	}
	var pageIDs []trace.ID
	for i := range groups {
		for _, p := range groups[i].Pages {
			n, begins := slices.BinarySearch(x.Traces.FirstRow, p.FirstRow)
			if !begins {
				n--
			}
			pageIDs = append(pageIDs, x.Traces.IDs[n])
		}
	}
	all := func(n int) (list []uint32) {
		for i := range n {
			list = append(list, uint32(i))
		}
		return list
	}
	var e index.Encoder
	index.AppendRowGroupIndex(&e, x, first, groups, &index.References{Resources: all(len(x.Tables.Resources)), Scopes: all(len(x.Tables.Scopes)),
		Shapes: all(len(x.Tables.Shapes))}, pageIDs)
	ids := x.Traces.IDs[from:to]
	k, words := bloom.BuildFilter(func(yield func(*trace.ID) bool) {
		for i := range ids {
			if !yield(&ids[i]) {
				return
			}
		}
	}, len(ids))
	return bloom.Append(nil, 1, k, words, len(ids), index.Pack(0, e.B))
}
