package compare

import (
	"slices"

	"github.com/clewtrace/clew/internal/engine/datum"
	"github.com/clewtrace/clew/internal/engine/scan"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
)

// countSpans counts the attributes, names, kinds, status codes and status messages of spans.
func (c *Counter) countSpans(r *scan.Scan, b *comparedBatch, counted storage.Counted, g *storage.Groups) error {
	c.rowsByGroup(b, g)
	width, keys := 2*c.points, g.Table.Keys
	// c.sums has row counts by cell: first for all rows, then for the rows with each key seen. Each key
	// needs a field, so the limit on fields bounds its size.
	c.sums = scan.Zeroed(c.sums, width)
	c.counters = c.counters[:0]
	defer func() { // these slices refer to the batch
		clear(c.counters)
		clear(c.plain[:cap(c.plain)])
	}()
	isList, sumsAt := make([]bool, len(keys)), make([]int, len(keys)) // sumsAt is 0 for a key not seen
	wanted := c.wantedKeys(g.Table)
	for group, list := range g.Table.Groups {
		cells := c.groups.of(group)
		if len(cells) == 0 {
			continue
		}
		if err := r.Check.Step(scan.CheckSteps(len(cells) * len(list))); err != nil {
			return err
		}
		addCells(c.sums, cells)
		for _, a := range list {
			if wanted != nil && !wanted[a.Key] {
				continue
			}
			switch a.Value.Type {
			case storage.None, storage.Bytes:
			case storage.List:
				isList[a.Key] = true
			default:
				if sumsAt[a.Key] == 0 {
					if _, err := c.fieldOf(traceql.ScopeSpan, g.Table, a.Key); err != nil {
						return err
					}
					sumsAt[a.Key], c.sums = len(c.sums), append(c.sums, make([]uint32, width)...)
				}
				addCells(c.sums[sumsAt[a.Key]:], cells)
			}
		}
	}
	count := &storage.ValueCount{Rows: b.rows, Cells: b.cells, Others: b.others, Width: width, Spans: g, Fields: c.counters}
	for key := range keys {
		if sumsAt[key] == 0 && !isList[key] {
			continue
		}
		f := storage.ValueCounter{Field: storage.Field{Of: storage.OfSpan, Key: keys[key]}, Key: int32(key)}
		if isList[key] {
			f.ByRow = c.byRowOf(r, b, traceql.Field{Scope: traceql.ScopeSpan, Name: keys[key]})
		}
		if at := sumsAt[key]; at > 0 {
			c.addField(&f, c.tables[traceql.ScopeSpan].fields[key], nil, c.sums[at:][:width])
		}
		if f.Places != nil || f.ByRow != nil {
			count.Fields = append(count.Fields, f)
		}
	}
	for _, i := range []traceql.Intrinsic{traceql.SpanName, traceql.SpanKind, traceql.SpanStatus} {
		to, err := c.fieldNamed(traceql.Field{Intrinsic: i})
		if err != nil {
			return err
		}
		from := scan.ColumnsOf(&to.field)
		f := storage.ValueCounter{Field: from.Fields[0], Column: r.Loaded(from.Fields[0])}
		if c.addField(&f, to, from.Convert, c.sums[:width]); f.Places != nil {
			count.Fields = append(count.Fields, f)
		}
	}
	count.Fields = append(count.Fields, storage.ValueCounter{Of: storage.OfStatusMessage, ByRow: c.byRowOf(r, b, traceql.Field{Intrinsic: traceql.SpanStatusMessage})})
	c.counters = count.Fields
	if b.hashes != nil {
		c.offerSpans(r, b, g)
	}
	return r.WhileReading(func() error { return counted.CountValues(r.Ctx, count) })
}

// wantedKeys returns, by key, whether its column must be read. It returns nil if all must.
func (c *Counter) wantedKeys(t *storage.AttributeTable) []bool {
	if !c.rounds {
		return nil
	}
	wanted := make([]bool, len(t.Keys))
	for _, list := range t.Groups {
		for _, a := range list {
			wanted[a.Key] = wanted[a.Key] || a.Value.Type == storage.Int || a.Value.Type == storage.Double
		}
	}
	return wanted
}

// byRowOf returns a callback that counts row by row. It is for fields where the groups do not say whether
// a value is countable.
func (c *Counter) byRowOf(r *scan.Scan, b *comparedBatch, f traceql.Field) func(*storage.Value) (func(row int), error) {
	return func(value *storage.Value) (func(row int), error) {
		v := datum.FromAttribute(value)
		if !c.countable(&v) {
			return func(int) {}, nil
		}
		to, err := c.fieldNamed(f)
		if err != nil {
			return nil, err
		}
		places := c.indexesOf(to, &v, nil)
		return func(row int) {
			cell := int(b.cells[row])
			to.totals[cell]++
			if b.hashes != nil {
				c.offerExemplar(r, b, to, row)
			}
			if !to.overflowSeen {
				for _, p := range places {
					to.counts[int(p)*2*c.points+cell]++
				}
			}
		}, nil
	}
}

// addField adds a field's totals, which are known without reading its column. Unless the field has
// overflowed, it also sets up f to count the values. convert is nil for an attribute.
func (c *Counter) addField(f *storage.ValueCounter, to *comparedField, convert func(*storage.Value) traceql.Value, rows []uint32) {
	addCounts(to.totals, rows)
	if !to.keepsValues() {
		return
	}
	f.Rows, f.Counts = rows, &to.counts
	f.Places = func(values []storage.Value, places []int32) bool {
		c.plain = slices.Grow(c.plain[:0], len(values))[:len(values)]
		for k := range values {
			if v := &values[k]; convert == nil {
				c.plain[k].setAttribute(v)
			} else {
				x := convert(v)
				c.plain[k] = plain(&x)
			}
		}
		return c.indexAll(to, c.plain, places)
	}
}

// offerSpans offers the spans of each group as exemplars.
func (c *Counter) offerSpans(r *scan.Scan, b *comparedBatch, g *storage.Groups) {
	named := []*comparedField{c.fields[traceql.Field{Intrinsic: traceql.SpanName}], c.fields[traceql.Field{Intrinsic: traceql.SpanKind}], c.fields[traceql.Field{Intrinsic: traceql.SpanStatus}]}
	fields := c.tables[traceql.ScopeSpan]
	for group, list := range g.Table.Groups {
		if c.best[2*group] == 0 && c.best[2*group+1] == 0 {
			continue
		}
		for _, to := range named {
			c.offerBest(r, b, group, to)
		}
		for _, a := range list {
			if t := a.Value.Type; t != storage.None && t != storage.Bytes && t != storage.List {
				c.offerBest(r, b, group, fields.fields[a.Key])
			}
		}
	}
}

// countEvents counts the attributes of events. A span counts once for each distinct value.
func (c *Counter) countEvents(r *scan.Scan, b *comparedBatch, counted storage.Counted) error {
	type counts struct {
		to    *comparedField
		place int32 // -1 stands for the total
	}
	var seen storage.Seen[counts] // what the current span has already counted for
	last := -1
	return r.WhileReading(func() error {
		return counted.EachEventAttribute(r.Ctx, b.rows, func(row int, key string, value *storage.Value) error {
			v := datum.FromAttribute(value)
			if !c.countable(&v) {
				return nil
			}
			if row != last {
				last = row
				seen.Clear()
			}
			to := c.events[key]
			if to == nil {
				var err error
				if to, err = c.fieldNamed(traceql.Field{Scope: traceql.ScopeEvent, Name: key}); err != nil {
					return err
				}
				c.events[to.field.Name] = to
			}
			if !seen.Again(counts{to, -1}) {
				to.totals[b.cells[row]]++
				if b.hashes != nil {
					c.offerExemplar(r, b, to, row)
				}
			}
			if !to.keepsValues() {
				return nil
			}
			c.places = c.indexesOf(to, &v, c.places[:0])
			for _, p := range c.places {
				if !to.overflowSeen && !seen.Again(counts{to, p}) {
					to.counts[int(p)*2*c.points+int(b.cells[row])]++
				}
			}
			return nil
		})
	})
}
