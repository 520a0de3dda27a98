package indexer

import (
	"slices"

	"github.com/clewtrace/clew/storage/block/index"
)

// references finds the table entries that the rows of a row group refer to.
type references struct {
	l                         *Layout
	resources, scopes, shapes numberSet
}

// numberSet collects distinct numbers.
type numberSet struct {
	seen []bool
	list []uint32
}

func (m *numberSet) add(n uint32) {
	if int(n) >= len(m.seen) { // the tables grow during a merge
		m.seen = append(m.seen, make([]bool, max(int(n)+1-len(m.seen), len(m.seen)))...)
	}
	if !m.seen[n] {
		m.seen[n] = true
		m.list = append(m.list, n)
	}
}

// take returns the numbers in sorted order and empties the set.
func (m *numberSet) take() []uint32 {
	slices.Sort(m.list)
	out := slices.Clone(m.list)
	for _, n := range m.list {
		m.seen[n] = false
	}
	m.list = m.list[:0]
	return out
}

func newReferences(l *Layout) *references {
	t := &l.Tables
	return &references{l: l, resources: numberSet{seen: make([]bool, len(t.Resources))},
		scopes: numberSet{seen: make([]bool, len(t.Scopes))}, shapes: numberSet{seen: make([]bool, len(t.Shapes))}}
}

func (m *references) of(g *RowGroup) index.References {
	f := &g.Fields
	for i := range f.Shapes {
		m.resources.add(f.Resources[i])
		m.scopes.add(f.Scopes[i])
		m.shapes.add(f.Shapes[i])
	}
	return index.References{Resources: m.resources.take(), Scopes: m.scopes.take(), Shapes: m.shapes.take()}
}
