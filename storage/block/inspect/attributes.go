package inspect

import (
	"cmp"
	"context"
	"slices"

	"github.com/cespare/xxhash/v2"
	"github.com/klauspost/compress/zstd"

	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/block/indexer"
	"github.com/clewtrace/clew/storage/block/load"
	"github.com/clewtrace/clew/storage/block/object"
	"github.com/clewtrace/clew/storage/block/page"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/trace"
)

// AttributeReport describes one attribute key with one value type.
type AttributeReport struct {
	Scope string `json:"scope"` // span, event or link
	Key   string `json:"key"`
	Type  string `json:"type"`
	// Column is the column that stores the values. Own is set if it is a dedicated column. Otherwise Bytes
	// is an estimate: the column's size, divided among its attributes according to how well their values
	// compress.
	Column   string `json:"column"`
	Own      bool   `json:"own_column"`
	Bytes    uint64 `json:"bytes"`
	Values   uint64 `json:"values"`
	Distinct uint64 `json:"distinct"` // see ColumnReport.Distinct
	// OtherBytes estimates what the attribute takes outside its column: in the JSON for SQL engines, and in
	// the value filter. It is 0 before format 4.
	OtherBytes uint64 `json:"other_bytes"`
}

// TotalBytes estimates how much smaller the block would be without the attribute.
func (a *AttributeReport) TotalBytes() uint64 { return a.Bytes + a.OtherBytes }

// attrCosts estimates the stored size of attributes that have no dedicated column.
type attrCosts struct {
	x      *index.Index
	byName map[attrName]*attrCost
	shapes [][]*attrCost // by shape: its attributes in attrs_rest, in order
	other  [index.ScopeLink + 1]uint64

	sql      map[string]uint64 // the bytes of the chunks for SQL, by column
	filtered bool              // the block has a value filter
}

type attrName struct {
	scope index.AttrScope
	key   string
	typ   columns.ValueType
}

type attrCost struct {
	attrName
	values, raw uint64
	distinct    distinct
	sample      []byte
}

// costSample is how many bytes of an attribute's values are compressed to estimate its compression ratio.
const costSample = 4 << 10

func newAttrCosts(x *index.Index) *attrCosts {
	c := &attrCosts{x: x, sql: map[string]uint64{}, byName: map[attrName]*attrCost{}, shapes: make([][]*attrCost, len(x.Tables.Shapes))}
	for i := range x.Tables.Shapes {
		for _, a := range x.Tables.Shapes[i].Attrs {
			if a.Column < 0 {
				c.shapes[i] = append(c.shapes[i], c.of(attrName{index.ScopeSpan, a.Key, a.Type}))
			}
		}
	}
	return c
}

func (c *attrCosts) of(n attrName) *attrCost {
	a := c.byName[n]
	if a == nil {
		a = &attrCost{attrName: n}
		c.byName[n] = a
	}
	return a
}

func (a *attrCost) add(value []byte) {
	a.values++
	a.raw += uint64(len(value))
	a.distinct.add(xxhash.Sum64(value))
	if free := costSample - len(a.sample); free > 0 {
		a.sample = append(a.sample, value[:min(len(value), free)]...)
	}
}

// group adds a row group.
func (c *attrCosts) group(ctx context.Context, r *load.RowGroupReader, f *index.FixedColumns) error {
	if err := c.rest(ctx, r, f); err != nil {
		return err
	}
	for _, m := range []struct {
		col          int
		scope        index.AttrScope
		outer, attrs uint32
	}{{f.Events, index.ScopeEvent, 11, 3}, {f.Links, index.ScopeLink, 13, 4}} {
		v, err := r.Vector(ctx, m.col)
		if err != nil {
			return err
		}
		for i := range v.N {
			b := v.Bytes(i)
			left := uint64(len(b))
			trace.EachAttribute(b, m.outer, m.attrs, func(key, value []byte) bool {
				c.of(attrName{m.scope, string(key), indexer.AnyType(value)}).add(value)
				left -= min(left, uint64(len(value)))
				return true
			})
			c.other[m.scope] += left
		}
	}
	return nil
}

// rest adds the values in attrs_rest.
func (c *attrCosts) rest(ctx context.Context, r *load.RowGroupReader, f *index.FixedColumns) error {
	shapes, err := r.Vector(ctx, f.Shape)
	if err != nil {
		return err
	}
	values, err := r.Vector(ctx, f.Rest)
	if err != nil {
		return err
	}
	for row := range shapes.Rows {
		at, ok := shapes.Index(row)
		if !ok || shapes.Number(at) >= uint64(len(c.shapes)) {
			return r.ColumnError(f.Shape, object.Corruptf("row %d: no such shape", row))
		}
		shape := shapes.Number(at)
		var b []byte
		if at, ok := values.Index(row); ok {
			b = values.Bytes(at)
		}
		for _, a := range c.shapes[shape] {
			_, _, next, ok := index.NextRestValue(b, a.typ)
			if !ok {
				return r.ColumnError(f.Rest, object.Corruptf("row %d: values do not fit shape %d", row, shape))
			}
			a.add(b[:len(b)-len(next)])
			b = next
		}
	}
	return nil
}

// inFilter estimates the bytes of an attribute in the value filter, which has 10 bits for each distinct value.
func (c *attrCosts) inFilter(typ columns.ValueType, distinct uint64) uint64 {
	if !c.filtered || typ == columns.Bool || typ == columns.Empty {
		return 0
	}
	return distinct * 10 / 8
}

// finish reports all attributes, the largest first. cols are in file order.
func (c *attrCosts) finish(cols []ColumnReport, f *index.FixedColumns) []AttributeReport {
	var out []AttributeReport
	for i := range c.x.Columns {
		if col := &c.x.Columns[i]; col.Attr {
			r := &cols[i]
			out = append(out, AttributeReport{"span", col.Key, col.Type.String(), col.Name, true, r.Bytes, r.Values, r.Distinct,
				c.sql[col.Name] + c.inFilter(col.Type, r.Distinct)})
		}
	}
	places := [...]int{index.ScopeSpan: f.Rest, index.ScopeEvent: f.Events, index.ScopeLink: f.Links}
	repeatedIn := [...]string{index.ScopeSpan: "attrs_json", index.ScopeEvent: "events_json", index.ScopeLink: "links_json"}
	z := page.Compressors.Get().(*zstd.Encoder)
	defer page.Compressors.Put(z)
	weights := map[*attrCost]float64{}
	var total [index.ScopeLink + 1]float64
	for _, a := range c.byName {
		packed := min(len(z.EncodeAll(a.sample, nil)), len(a.sample))
		weights[a] = float64(a.raw) * float64(packed) / float64(max(len(a.sample), 1))
		total[a.scope] += weights[a]
	}
	for _, a := range c.byName {
		col := &cols[places[a.scope]]
		// Assume that names, times and keys compress as well as the whole column.
		all := total[a.scope] + float64(c.other[a.scope])*float64(col.Bytes)/float64(max(col.RawBytes, 1))
		share := func(bytes uint64) uint64 {
			if all == 0 {
				return 0
			}
			return uint64(float64(bytes) * weights[a] / all)
		}
		distinct := a.distinct.count(a.values)
		out = append(out, AttributeReport{a.scope.String(), a.key, a.typ.String(), col.Name, false, share(col.Bytes), a.values, distinct,
			share(c.sql[repeatedIn[a.scope]]) + c.inFilter(a.typ, distinct)})
	}
	slices.SortFunc(out, func(a, b AttributeReport) int {
		return cmp.Or(cmp.Compare(b.TotalBytes(), a.TotalBytes()), cmp.Compare(b.Values, a.Values), cmp.Compare(a.Scope, b.Scope), cmp.Compare(a.Key, b.Key), cmp.Compare(a.Type, b.Type))
	})
	return out
}
