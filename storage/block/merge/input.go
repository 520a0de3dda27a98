package merge

import (
	"context"

	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/block/object"
	"github.com/clewtrace/clew/storage/block/read"
)

// mergeSections is the set of index sections that a merge reads from each input.
var mergeSections = index.Sections(index.SectionTables, index.SectionShapes, index.SectionRowGroups, index.SectionPages)

// inputBlock is one input of a merge.
type inputBlock struct {
	b       *read.Block
	fetcher *groupFetcher
	x       *index.Index
	fixed   index.FixedColumns
	// resources and scopes map numbers in the input to numbers in mergedTables.
	resources, scopes []uint32
	shapes            inputShapes
	// column maps each output column to the input's column, or to -1.
	column []int
	// promoted maps each attribute of mergedTables to the input's column, or to -1.
	promoted []int
	// moved marks the input's shapes that have an attribute that moves from a promoted column to
	// attrs_rest, or the other way.
	moved  []bool
	groups []*inputGroup
}

// openInput reads the tables of an input and adds them to those of the merge.
func (m *merger) openInput(ctx context.Context, b *read.Block) (*inputBlock, error) {
	in := &inputBlock{b: b, fetcher: m.fetcher}
	raw, err := b.Sections(ctx, mergeSections)
	if err == nil {
		err = in.parse(raw, m.tables)
	}
	if err == nil && uint64(in.x.Rows) != b.Meta().Rows {
		err = object.Corruptf("%d rows: %s says %d", in.x.Rows, object.Meta, b.Meta().Rows)
	}
	if err == nil {
		in.fixed, err = in.x.Fixed()
	}
	if err != nil {
		return nil, b.IndexError(err)
	}
	for g := range in.x.RowGroups {
		in.groups = append(in.groups, &inputGroup{in: in, n: g, rg: &in.x.RowGroups[g]})
	}
	return in, nil
}

// parse decodes the index sections. It keeps only the table entries that are new to the merge.
func (in *inputBlock) parse(raw *index.RawSections, t *mergedTables) error {
	x := &index.Index{}
	for id := index.SectionTables; id <= index.SectionPages; id++ {
		if raw[id] == nil {
			return object.Corruptf("section %d is missing", id)
		}
		p := index.Parser{B: raw[id]}
		switch id {
		case index.SectionTables:
			x.Tables.Resources, x.Tables.Scopes = index.ParseTables(&p)
		case index.SectionShapes:
			in.shapes.parse(&p, x, t)
			x.Tables.Shapes = make([]index.Shape, len(in.shapes.at)) // ParseRowGroups needs only their count
		case index.SectionRowGroups:
			index.ParseRowGroups(&p, x)
		case index.SectionPages:
			index.ParsePages(&p, x.RowGroups)
		}
		if !p.End() {
			return object.Corruptf("section %d", id)
		}
	}
	in.x = x
	t.add(in)
	x.Tables = index.Tables{}
	for i := range x.RowGroups {
		for k := range x.RowGroups[i].Chunks {
			c := &x.RowGroups[i].Chunks[k]
			c.Small, c.Ints = nil, nil // they would keep the section in memory
		}
	}
	return nil
}

// place maps the output columns to the input's columns. The output columns must have been chosen.
func (in *inputBlock) place(t *mergedTables) {
	in.promoted = make([]int, len(t.attrs))
	for i := range in.promoted {
		in.promoted[i] = -1
	}
	byName := map[string]int{}
	for i := range in.x.Columns {
		if c := &in.x.Columns[i]; c.Attr {
			if n, ok := t.attrNumber[attrKind{c.Key, c.Type}]; ok {
				in.promoted[n] = i
			}
		} else if _, ok := byName[c.Name]; !ok {
			byName[c.Name] = i
		}
	}
	in.column = make([]int, len(t.cols))
	for i := range t.cols {
		c := &t.cols[i]
		if c.Attr {
			in.column[i] = in.promoted[t.attrNumber[attrKind{c.Key, c.Type}]]
		} else if n, ok := byName[c.Name]; ok {
			in.column[i] = n
		} else {
			in.column[i] = -1 // the input has an older format
		}
	}
	in.shapes.rows, in.shapes.out = nil, make([]uint32, len(in.shapes.at))
	in.moved = make([]bool, len(in.shapes.at))
	for i := range in.moved {
		t.entries = in.shapes.read(t.entries[:0], i, t)
		for _, e := range t.entries {
			if e&1 != 0 && (in.promoted[e>>1] >= 0) != (t.attrs[e>>1].column >= 0) {
				in.moved[i] = true
			}
		}
	}
}
