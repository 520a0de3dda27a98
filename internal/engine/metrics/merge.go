package metrics

import (
	"context"

	"github.com/clewtrace/clew/internal/engine/cellindex"
	"github.com/clewtrace/clew/internal/engine/groupkeys"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
)

// merge adds another counter of the same pipeline, which must not be used again.
func (t *seriesCounter) merge(ctx context.Context, o *seriesCounter) error {
	if o.exemplars == nil {
		t.dropExemplars()
	}
	if err := t.narrow(ctx, o.groups.Last); err != nil {
		return err
	}
	m := merging{seriesCounter: t, from: &o.counts, within: pointRange{to: t.points}, mayMove: true}
	m.mergeExemplars = func(to, from int32) { t.exemplars.merge(int(to), o.exemplars, int(from)) }
	return m.run(ctx, func() error { return t.enforceLimit(ctx) })
}

// pointRange selects the points [from, to) of other counts of the same pipeline. Point from corresponds to
// point at of this counter.
type pointRange struct{ from, to, at int }

// merging adds other counts to a counter.
type merging struct {
	*seriesCounter
	from    *counts
	within  pointRange
	isPart  bool // within leaves out points
	mayMove bool // from is not used again
	// mergeExemplars is called for each series, if the counter has exemplars.
	mergeExemplars func(to, from int32)

	cellBuffer, seriesBuffer []cellindex.Cell
}

// run adds all groups that the counter selects, and calls grown after each.
func (m *merging) run(ctx context.Context, grown func() error) error {
	check := storage.NewCancelCheck(ctx)
	for g, key := range m.from.keys.All {
		if g%groupkeys.MaxPrefetched == 0 {
			m.prefetch(g)
		}
		work := 1
		if m.groups.Has(key.Hash) {
			work += m.addGroup(int32(g), key)
			if err := grown(); err != nil {
				return err
			}
		}
		if err := check.Step(work); err != nil {
			return err
		}
	}
	return nil
}

// prefetch prepares the lookups of the groups from one on.
func (m *merging) prefetch(from int) {
	var keys [groupkeys.MaxPrefetched]groupkeys.Key
	n := min(len(keys), m.from.keys.Len()-from)
	for i := range n {
		keys[i] = m.from.keys.At(from + i)
	}
	m.keys.Prefetch(keys[:n])
}

// addGroup returns the number of cells that it has added.
func (m *merging) addGroup(from int32, key groupkeys.Key) (cells int) {
	if m.inBuckets() {
		m.seriesBuffer = m.from.buckets.AppendRow(m.seriesBuffer[:0], from)
	}
	if m.Func == traceql.HistogramOverTime {
		for _, s := range m.seriesBuffer {
			if list, exists := m.cellsWithin(s.Number); exists {
				to := m.inBucket(m.groupOf(key), s.Column)
				cells += m.addCells(to, list)
				m.addExemplars(to, s.Number)
			}
		}
		return cells
	}
	list, exists := m.cellsWithin(from)
	if !exists {
		return 0
	}
	to := m.groupOf(key)
	if !m.hasBins {
		m.addExemplars(to, from)
	} else if m.exemplars != nil {
		for _, s := range m.seriesBuffer {
			m.addExemplars(m.inBucket(to, s.Column), s.Number)
		}
	}
	return m.addCells(to, list)
}

// cellsWithin returns the selected cells of a row. A row whose spans are all at other points does not exist.
func (m *merging) cellsWithin(row int32) (list []cellindex.Cell, exists bool) {
	m.cellBuffer = m.from.cellsOf(row, m.cellBuffer)
	list = m.cellBuffer
	for len(list) > 0 && int(list[0].Column) < m.within.from {
		list = list[1:]
	}
	for len(list) > 0 && int(list[len(list)-1].Column) >= m.within.to {
		list = list[:len(list)-1]
	}
	return list, len(list) > 0 || !m.isPart
}

func (m *merging) addCells(to int32, list []cellindex.Cell) (cells int) {
	shift := int32(m.within.at - m.within.from)
	for _, c := range list {
		m.mergeCell(m.cellOf(to, c.Column+shift), m.from, c.Number, m.mayMove)
	}
	return len(list)
}

func (m *merging) addExemplars(to, from int32) {
	if m.exemplars != nil {
		m.mergeExemplars(to, from)
	}
}
