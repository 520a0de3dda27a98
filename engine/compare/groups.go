package compare

import (
	"github.com/clewtrace/clew/engine/datum"
	"github.com/clewtrace/clew/engine/scan"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
)

// tableFields are the fields that the attributes of a table are, by key; nil: not met yet.
type tableFields struct {
	table  *storage.AttributeTable
	fields []*comparedField

	// Of resources and scopes, which each batch of a block has anew.
	values  []groupValue // of the groups that were met
	byGroup [][2]int32   // where those of a group begin and end, from 1; 0: it was not met
}

// groupValue is where a value of a group is counted. A list has several.
type groupValue struct {
	field *comparedField
	place int32
	first bool // of its field
}

// tableOf returns what is known of a table. That of the one before is forgotten.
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

// countByGroups counts the rows of a batch that have groups. It returns the others; nil if there are none.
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
		grouped, rest = b.divided(r, seen)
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

// divided returns the batch with the rows of a set, and with the others.
func (b *comparedBatch) divided(r *scan.Scan, set storage.Bitmap) (in, out *comparedBatch) {
	in, out = new(*b), new(*b)
	in.rows, in.others, out.rows, out.others = r.Bitmap(), r.Bitmap(), r.Bitmap(), r.Bitmap()
	out.found = nil
	for i, w := range set {
		in.rows[i], in.others[i] = b.rows[i]&w, b.others[i]&w
		out.rows[i], out.others[i] = b.rows[i]&^w, b.others[i]&^w
	}
	return in, out
}

// countGroups counts rows by their groups. done is false after an error, or if the batch has none.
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

// rowsByGroup puts the rows of each group into c.groups, by cell, and into c.best 1 + the row that is
// to be shown, by side.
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

// showBest considers the rows of a group for the exemplars of a field that it has.
func (c *Counter) showBest(r *scan.Scan, b *comparedBatch, group int, of *comparedField) {
	if b.hashes == nil {
		return
	}
	for _, row := range c.best[2*group:][:2] {
		if row > 0 {
			c.show(r, b, of, int(row)-1)
		}
	}
}

// countAttributes counts the attributes of resources, or of instrumentation scopes.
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
				c.showBest(r, b, group, v.field)
			}
			if !v.field.full {
				addCells(v.field.counts[int(v.place)*width:], cells)
			}
		}
	}
	return nil
}

// valuesOf returns where the attributes of a resource or a scope are counted.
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
		if !hasElement(&v) {
			continue
		}
		to, err := c.fieldOf(scope, t, a.Key)
		if err != nil {
			return nil, err
		}
		c.places = c.placesOf(to, &v, c.places[:0])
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
