package index

import (
	"cmp"
	"slices"
	"sort"
	"unsafe"

	"github.com/clewtrace/clew/storage/block/object"
)

// Cost estimates the memory of a search index in bytes. It excludes the texts of Chunk.Small, which alias
// SectionRowGroups.
func (x *Index) Cost() int64 {
	n := int64(4096)
	for i := range x.Tables.Resources {
		n += int64(len(x.Tables.Resources[i].Raw)) + 80
	}
	for _, s := range x.Tables.Scopes {
		n += int64(len(s)) + 24
	}
	for i := range x.Tables.Shapes {
		n += int64(len(x.Tables.Shapes[i].Attrs))*24 + 32
	}
	ints, small, texts := map[*int64]bool{}, map[*uint32]bool{}, 0
	for i := range x.RowGroups {
		g := &x.RowGroups[i]
		n += 200 + int64(len(g.Pages))*40 + int64(len(g.Shapes))*4
		for k := range g.Chunks {
			c := &g.Chunks[k]
			n += int64(unsafe.Sizeof(*c)) + int64(len(c.Pages))*16 + 8*int64(len(firstSeen(ints, c.Ints)))
			if t := c.Small; t != nil {
				n, texts = n+int64(unsafe.Sizeof(*t))+4*int64(len(firstSeen(small, t.numbers))), len(t.all)
			}
		}
	}
	return n + int64(texts)*24 + int64(len(x.Names))*64
}

// firstSeen returns list the first time it is passed, and nil afterwards, so that a list shared by several
// chunks is counted once.
func firstSeen[T any](seen map[*T]bool, list []T) []T {
	if len(list) == 0 || seen[&list[0]] {
		return nil
	}
	seen[&list[0]] = true
	return list
}

// GroupOf returns the row group that contains a row, or the number of row groups if there is no such row.
func (x *Index) GroupOf(row uint32) int {
	return sort.Search(len(x.RowGroups), func(i int) bool { return x.RowGroups[i].FirstRow+x.RowGroups[i].Rows > row })
}

// WholeTraces returns the smallest range [from, to) of row groups that includes group and contains only
// whole traces.
func (x *Index) WholeTraces(group int, h *TraceTable) (from, to int) {
	cut := func(g int) bool {
		if g == 0 || g == len(x.RowGroups) {
			return false
		}
		_, begins := slices.BinarySearch(h.FirstRow, x.RowGroups[g].FirstRow)
		return !begins
	}
	for from = group; cut(from); {
		from--
	}
	for to = group + 1; cut(to); {
		to++
	}
	return from, to
}

// Named reports whether the block has an attribute.
func (x *Index) Named(scope AttrScope, key string) bool {
	_, found := slices.BinarySearchFunc(x.Names, key, func(n AttrName, key string) int {
		return cmp.Or(cmp.Compare(n.Scope, scope), cmp.Compare(n.Key, key))
	})
	return found
}

// HasService reports whether any resource belongs to the named service.
func (x *Index) HasService(name string) bool {
	for i := range x.Tables.Resources {
		if x.Tables.Resources[i].Service == name {
			return true
		}
	}
	return false
}

// Join adds the row count of part to x, along with the table entries that x lacks. Entries that no row
// refers to are empty.
func (x *Index) Join(part *Index) error {
	if x.Columns == nil {
		x.Columns = part.Columns
	}
	if !slices.Equal(x.Columns, part.Columns) {
		return object.Corruptf("its columns differ from those of earlier row groups")
	}
	x.Rows += part.Rows
	t, p := &x.Tables, &part.Tables
	t.Resources = joinTable(t.Resources, p.Resources, func(r *Resource) bool { return r.Raw == nil })
	t.Scopes = joinTable(t.Scopes, p.Scopes, func(raw *[]byte) bool { return *raw == nil })
	t.Shapes = joinTable(t.Shapes, p.Shapes, func(s *Shape) bool { return s.Attrs == nil })
	return nil
}

func joinTable[T any](table, part []T, empty func(*T) bool) []T {
	table = append(table, make([]T, max(len(part)-len(table), 0))...)
	for i := range part {
		if empty(&table[i]) {
			table[i] = part[i]
		}
	}
	return table
}
