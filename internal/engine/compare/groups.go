package compare

import (
	"github.com/clewtrace/clew/internal/engine/datum"
	"github.com/clewtrace/clew/internal/engine/scan"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
)

// tableFields maps the keys of an attribute table to their fields. An entry is nil until the key is first
// seen.
type tableFields struct {
	table  *storage.AttributeTable
	fields []*comparedField

	// The rest is used for resources and scopes, which recur in every batch of a block.
	values  []groupValue // of the groups seen so far
	byGroup [][2]int32   // each group's range in values, plus 1; 0 if the group has not been seen
}

// groupValue says where one value of a group is counted. A list has one groupValue per element.
type groupValue struct {
	field *comparedField
	place int32
	first bool // it is the first value of its field
}

// tableOf returns the cached fields of a table. Only the latest table of each scope is cached.
func (c *Counter) tableOf(scope traceql.Scope, t *storage.AttributeTable) *tableFields {
	of := c.tables[scope]
	if of == nil || of.table != t {
		of = &tableFields{table: t, fields: make([]*comparedField, len(t.Keys))}
		c.tables[scope] = of
	}
	return of
}

// fieldOf returns the field of an attribute of a table.
func (c *Counter) fieldOf(scope traceql.Scope, t *storage.AttributeTable, key int32) (*comparedField, error) {
	of := c.tableOf(scope, t)
	to := of.fields[key]
	if to == nil {
		var err error
		if to, err = c.fieldNamed(traceql.Field{Scope: scope, Name: t.Keys[key]}); err != nil {
			return nil, err
		}
		of.fields[key] = to
	}
	return to, nil
}

// countByGroups counts the rows that the batch has grouped. It returns the remaining rows, or nil if there
// are none.
func (c *Counter) countByGroups(r *scan.Scan, b *comparedBatch) (rest *comparedBatch, err error) {
	counted, _ := r.Batch.(storage.Counted)
	grouped := b
	if m, ok := r.Batch.(storage.Masked); ok {
		var seen storage.Bitmap
		err := r.WhileReading(func() (err error) {
			counted, seen, err = m.Unmasked(r.Ctx)
			return err
		})
		if err != nil || counted == nil {
			return b, err
		}
		grouped, rest = b.split(r, seen)
	}
	if counted == nil {
		return b, nil
	}
	if done, err := c.countGroups(r, grouped, counted); !done {
		return b, err
	}
	if rest != nil && !rest.rows.Any() {
		rest = nil
	}
	return rest, nil
}

// split divides the batch into the rows that are in set and the rows that are not.
func (b *comparedBatch) split(r *scan.Scan, set storage.Bitmap) (in, out *comparedBatch) {
	in, out = new(*b), new(*b)
	in.rows, in.others, out.rows, out.others = r.Bitmap(), r.Bitmap(), r.Bitmap(), r.Bitmap()
	out.found = nil
	for i, w := range set {
		in.rows[i], in.others[i] = b.rows[i]&w, b.others[i]&w
		out.rows[i], out.others[i] = b.rows[i]&^w, b.others[i]&^w
	}
	return in, out
}

// countGroups counts rows by their groups. done is false after an error, or if the batch has no groups.
func (c *Counter) countGroups(r *scan.Scan, b *comparedBatch, counted storage.Counted) (done bool, err error) {
	var groups [3]*storage.Groups
	for i, of := range []storage.FieldOf{storage.OfSpan, storage.OfResource, storage.OfScope} {
		err := r.WhileReading(func() (err error) {
			groups[i], err = counted.Groups(r.Ctx, of, c.byRow[i])
			return err
		})
		if err != nil {
			return false, err
		}
		if groups[i] == nil {
			return false, nil
		}
		c.byRow[i] = groups[i].ByRow
	}
	spans, resources, scopes := groups[0], groups[1], groups[2]
	if err := c.countAttributes(r, b, traceql.ScopeResource, resources); err != nil {
		return false, err
	}
	if err := c.countAttributes(r, b, traceql.ScopeInstrumentation, scopes); err != nil {
		return false, err
	}
	if err := c.countSpans(r, b, counted, spans); err != nil {
		return false, err
	}
	err = c.countEvents(r, b, counted)
	return err == nil, err
}

// rowsByGroup counts each group's rows by cell into c.groups. It also sets c.best, for each group and
// side, to 1 + the row of the best exemplar.
func (c *Counter) rowsByGroup(b *comparedBatch, g *storage.Groups) {
	c.groups.count(b, g, 2*c.points)
	if b.hashes == nil {
		return
	}
	c.best = scan.Zeroed(c.best, 2*len(g.Table.Groups))
	for row := range b.rows.Each {
		best := &c.best[2*int(g.ByRow[row])+int(b.cells[row])/c.points]
		if *best == 0 || b.hashes[row] < b.hashes[*best-1] {
			*best = int32(row) + 1
		}
	}
}

// offerBest offers a group's best rows as exemplars of a field that the group has.
func (c *Counter) offerBest(r *scan.Scan, b *comparedBatch, group int, of *comparedField) {
	if b.hashes == nil {
		return
	}
	for _, row := range c.best[2*group:][:2] {
		if row > 0 {
			c.offerExemplar(r, b, of, int(row)-1)
		}
	}
}

// countAttributes counts the attributes of resources or of instrumentation scopes.
func (c *Counter) countAttributes(r *scan.Scan, b *comparedBatch, scope traceql.Scope, g *storage.Groups) error {
	if len(g.Table.Keys) == 0 {
		return nil
	}
	c.rowsByGroup(b, g)
	width := 2 * c.points
	for group := range g.Table.Groups {
		cells := c.groups.of(group)
		if len(cells) == 0 {
			continue
		}
		values, err := c.valuesOf(scope, g.Table, group)
		if err != nil {
			return err
		}
		for _, v := range values {
			if err := r.Check.Step(scan.CheckSteps(len(cells))); err != nil {
				return err
			}
			if v.first {
				addCells(v.field.totals, cells)
				c.offerBest(r, b, group, v.field)
			}
			if !v.field.overflowSeen {
				addCells(v.field.counts[int(v.place)*width:], cells)
			}
		}
	}
	return nil
}

// valuesOf returns where the attribute values of one resource or scope are counted.
func (c *Counter) valuesOf(scope traceql.Scope, t *storage.AttributeTable, group int) ([]groupValue, error) {
	of := c.tableOf(scope, t)
	if of.byGroup == nil {
		of.byGroup = make([][2]int32, len(t.Groups))
	}
	if at := of.byGroup[group]; at[0] > 0 {
		return of.values[at[0]-1 : at[1]-1], nil
	}
	from := len(of.values)
	for _, a := range t.Groups[group] {
		v := datum.FromAttribute(&a.Value)
		if !c.countable(&v) {
			continue
		}
		to, err := c.fieldOf(scope, t, a.Key)
		if err != nil {
			return nil, err
		}
		c.places = c.indexesOf(to, &v, c.places[:0])
		for i, p := range c.places {
			of.values = append(of.values, groupValue{to, p, i == 0})
		}
	}
	of.byGroup[group] = [2]int32{int32(from) + 1, int32(len(of.values)) + 1}
	return of.values[from:], nil
}

func addCounts(to []uint64, counts []uint32) {
	to = to[:len(counts)]
	for i, n := range counts {
		to[i] += uint64(n)
	}
}
