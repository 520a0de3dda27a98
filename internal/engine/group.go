package engine

import (
	"slices"

	"github.com/clewtrace/clew/internal/engine/datum"
	"github.com/clewtrace/clew/internal/engine/scan"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
)

// grouping is the by() stage. Spans with equal values form a spanset, and spansets are ordered by their
// first span. Values of different types are not equal. A span with several values joins the spanset of
// each.
type grouping struct {
	name        string // as written in the query
	scope       scope
	x           expr
	elementwise bool // see countsElements
}

func (g *grouping) apply(r *scan.Scan, s *spansets) error {
	if err := s.toList(r); err != nil {
		return err
	}
	defer r.Release(r.Mark())
	rows := r.Bitmap()
	s.addTo(rows)

	c, err := classify(r, g, rows)
	if err != nil {
		return err
	}
	// The groups' sizes are counted first, so that their rows can share one slice.
	total := 0
	for i := range s.list {
		total += c.count(s.list[i].rows)
	}
	rest := make([]uint32, total)
	out := newList()
	var sizes []uint32                  // of the current spanset's groups
	at := make([]uint32, len(c.values)) // for each value, 1 + the index of its group in out
	var members, classes []uint32
	if c.several != nil {
		s.order = slices.Clone(s.order)
	}
	for i := range s.list {
		x := &s.list[i]
		first := len(out)
		sizes = sizes[:0]
		members, classes = c.of(x.rows, members, classes)
		shared := x.shared || len(members) > len(x.rows)
		if shared && s.order != nil {
			for _, row := range x.rows {
				s.order[row] = 0
			}
		}
		for _, class := range classes {
			if int(at[class]) <= first {
				one := spanset{trace: x.trace, shared: shared}
				if s.attributes {
					one.attributes = withAttribute(x.attributes, g.name, c.values[class])
				}
				out, sizes = append(out, one), append(sizes, 0)
				at[class] = uint32(len(out))
			}
			sizes[int(at[class])-1-first]++
		}
		for k, n := range sizes {
			out[first+k].rows, rest = rest[:0:n], rest[n:]
		}
		for k, row := range members {
			group := &out[at[classes[k]]-1]
			group.rows = append(group.rows, row)
		}
	}
	recycle(s.list)
	s.list = out
	return r.Check.Step(total >> 3)
}

// classes are the distinct values of an expression over some rows.
type classes struct {
	values []traceql.Value
	byRow  []uint32 // an index into values, or severalClasses + an index into several
	// several has the distinct value indexes of each row that has several values.
	several [][]uint32
}

const severalClasses = 1 << 31

// count returns the total number of group memberships of the rows.
func (c *classes) count(rows []uint32) int {
	n := len(rows)
	if c.several != nil {
		for _, row := range rows {
			if k := c.byRow[row]; k >= severalClasses {
				n += len(c.several[k-severalClasses]) - 1
			}
		}
	}
	return n
}

// of returns the rows and the indexes of their values. A row with several values is repeated. It reuses
// the slices members and places.
func (c *classes) of(rows, members, places []uint32) ([]uint32, []uint32) {
	places = places[:0]
	if c.several == nil {
		for _, row := range rows {
			places = append(places, c.byRow[row])
		}
		return rows, places
	}
	members = members[:0]
	for _, row := range rows {
		k := c.byRow[row]
		if k < severalClasses {
			members, places = append(members, row), append(places, k)
			continue
		}
		for _, place := range c.several[k-severalClasses] {
			members, places = append(members, row), append(places, place)
		}
	}
	return members, places
}

// classify evaluates a grouping's expression for a set of rows.
func classify(r *scan.Scan, g *grouping, rows storage.Bitmap) (*classes, error) {
	value, err := exprReader(r, &g.scope, g.x)
	if err != nil {
		return nil, err
	}
	out := &classes{byRow: make([]uint32, r.Rows)}
	seen := map[string]uint32{}
	var key []byte
	one := func(v *traceql.Value) uint32 {
		key = datum.AppendKey(key[:0], v)
		n, ok := seen[string(key)]
		if !ok {
			n = uint32(len(out.values))
			seen[string(key)] = n
			out.values = append(out.values, datum.Expressible(v))
		}
		return n
	}
	class := func(v *traceql.Value) uint32 {
		if !g.elementwise || v.Type != traceql.Array {
			return one(v)
		}
		var all []uint32
		for i := range v.A {
			if e := &v.A[i]; !datum.IsMissing(e) {
				if k := one(e); !slices.Contains(all, k) {
					all = append(all, k)
				}
			}
		}
		switch len(all) {
		case 0:
			return one(datum.None)
		case 1:
			return all[0]
		}
		out.several = append(out.several, all)
		return severalClasses + uint32(len(out.several)-1)
	}
	f, field := g.x.(fieldExpr)
	if !field {
		for row := range rows.Each {
			if err := r.Check.Step(1); err != nil {
				return nil, err
			}
			out.byRow[row] = class(value(row))
		}
		return out, nil
	}
	// Each value number is classified once, at its first row.
	numbers := make([]int32, r.Rows)
	n, err := r.Numbers(&g.scope.fields[f], rows, numbers)
	if err != nil {
		return nil, err
	}
	known := make([]uint32, n+1) // 1 + the class, indexed by 1 + the value number
	for row := range rows.Each {
		c := &known[numbers[row]+1]
		if *c == 0 {
			if err := r.Check.Step(1); err != nil {
				return nil, err
			}
			*c = class(value(row)) + 1
		}
		out.byRow[row] = *c - 1
	}
	return out, r.Check.Step(r.Rows >> 3)
}

// withAttribute returns a copy of list in which the named attribute is added or replaced.
func withAttribute(list []traceql.Attribute, name string, v traceql.Value) []traceql.Attribute {
	i := slices.IndexFunc(list, func(a traceql.Attribute) bool { return a.Name == name })
	if i < 0 {
		return append(list[:len(list):len(list)], traceql.Attribute{Name: name, Value: v})
	}
	list = slices.Clone(list)
	list[i].Value = v
	return list
}

// countsElements reports whether each element of a list counts separately when spans are grouped or
// distinct values are counted. As in Tempo, an array attribute counts as one value.
func countsElements(e traceql.FieldExpr) bool {
	f, field := e.(*traceql.Field)
	return !field || scan.IsPerEvent(f)
}
