package indexer

import (
	"slices"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/block/object"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/trace"
	"github.com/clewtrace/clew/storage/valuefilter"
)

// valueBuilder collects the value filter of a block. It must add every value that
// valuefilter.Covers, or queries miss spans.
type valueBuilder struct {
	l        *Layout
	filter   *valuefilter.Builder
	sections []index.Packed // once finished

	resources, scopes numberSet // those that the open segment has
	// recent holds 1 + the dictionary codes that were added last, so that a frequent value is hashed only
	// once per row group.
	recent  [1024]uint32
	codes   []uint32 // scratch of addCodes
	touched byte     // keeps the compiler from removing the reads of addCodes

	restTypes [][]columns.ValueType // by shape: the types of the values in attrs_rest
}

func newValueBuilder(l *Layout) *valueBuilder {
	return &valueBuilder{l: l, filter: valuefilter.NewBuilder()}
}

// add adds a row group. use lists the table entries that its rows refer to.
func (b *valueBuilder) add(g *RowGroup, use *index.References) error {
	b.addFields(g)
	b.addTables(use)
	for _, raw := range g.Events.Vals {
		columns.EachValueOnWire(storage.OfEvent, raw, b.filter.Add)
	}
	for _, raw := range g.Links.Vals {
		columns.EachValueOnWire(storage.OfLink, raw, b.filter.Add)
	}
	if err := b.addPromoted(g); err != nil {
		return err
	}
	if err := b.addRest(g); err != nil {
		return err
	}
	if b.filter.EndGroup() {
		b.resources.take()
		b.scopes.take()
	}
	return nil
}

// isNew reports whether a code is missing from recent, and puts it there.
func (b *valueBuilder) isNew(code uint32) bool {
	slot := &b.recent[code%uint32(len(b.recent))]
	was := *slot
	*slot = code + 1
	return was != code+1
}

// addFields adds span IDs, names and status messages.
func (b *valueBuilder) addFields(g *RowGroup) {
	clear(b.recent[:])
	for i, op := range g.Fields.Ops {
		b.filter.AddSpanID((*trace.SpanID)(g.Fields.SpanIDs[8*i:]))
		if b.isNew(op) {
			b.filter.Add(columns.String, 0, b.l.Names[b.l.OpName[op]])
		}
	}
	for _, message := range g.Messages.Vals {
		b.filter.Add(columns.String, 0, message)
	}
}

func (b *valueBuilder) addTables(use *index.References) {
	addNew := func(seen *numberSet, n uint32, of storage.FieldOf, raw []byte) {
		before := len(seen.list)
		if seen.add(n); len(seen.list) > before {
			columns.EachValueOnWire(of, raw, b.filter.Add)
		}
	}
	for _, n := range use.Resources {
		addNew(&b.resources, n, storage.OfResource, b.l.Tables.Resources[n].Raw)
	}
	for _, n := range use.Scopes {
		addNew(&b.scopes, n, storage.OfScope, b.l.Tables.Scopes[n])
	}
}

func (b *valueBuilder) addPromoted(g *RowGroup) error {
	for col := range b.l.Columns {
		c := &b.l.Columns[col]
		if !c.Attr || c.Type == columns.Bool {
			continue
		}
		v, err := g.Attribute(col - b.l.FirstAttribute)
		if err != nil {
			return err
		}
		if c.Type.HasDict() {
			b.addCodes(c.Type, v)
		} else {
			b.addNumbers(c.Type, v.Nums)
		}
	}
	return nil
}

func (b *valueBuilder) addNumbers(typ columns.ValueType, numbers []uint64) {
	var recent [256]int32 // 1 + an index into numbers
	for i, bits := range numbers {
		if r := &recent[bits*0x9e3779b97f4a7c15>>56]; *r == 0 || numbers[*r-1] != bits {
			*r = int32(i + 1)
			b.filter.Add(typ, bits, nil)
		}
	}
}

// addCodes adds values of a dictionary. It finds and touches several values before it hashes them, so that
// the CPU can overlap the cache misses.
func (b *valueBuilder) addCodes(typ columns.ValueType, v *AttrValues) {
	clear(b.recent[:])
	b.codes = b.codes[:0]
	for _, code := range v.Codes {
		if b.isNew(code) {
			b.codes = append(b.codes, code)
		}
	}
	var values [64][]byte
	for codes := range slices.Chunk(b.codes, len(values)) {
		for i, code := range codes {
			values[i] = v.Dict.Value(code)
		}
		for _, val := range values[:len(codes)] {
			if len(val) > 0 {
				b.touched += val[0] + val[len(val)-1]
			}
		}
		for _, val := range values[:len(codes)] {
			b.filter.Add(typ, 0, val)
		}
	}
}

func (b *valueBuilder) addRest(g *RowGroup) error {
	for _, shape := range b.l.Tables.Shapes[len(b.restTypes):] { // the table grows during a merge
		var types []columns.ValueType
		for _, a := range shape.Attrs {
			if a.Column < 0 {
				types = append(types, a.Type)
			}
		}
		b.restTypes = append(b.restTypes, types)
	}
	for i, row := range g.Rest.Rows {
		left := g.Rest.Vals[i]
		for _, typ := range b.restTypes[g.Fields.Shapes[row]] {
			bits, val, next, ok := index.NextRestValue(left, typ)
			if !ok {
				return object.Corruptf("attrs_rest: row %d: values do not fit the shape", g.First+int(row))
			}
			b.filter.Add(typ, bits, val)
			left = next
		}
	}
	return nil
}

// finish returns SectionValues and SectionMapValues.
func (b *valueBuilder) finish() []index.Packed {
	if b.sections == nil {
		plain, inMaps := b.filter.Finish()
		b.sections = []index.Packed{index.PackValues(index.SectionValues, plain), index.PackValues(index.SectionMapValues, inMaps)}
	}
	return b.sections
}
