package metrics

import (
	"github.com/clewtrace/clew/engine/datum"
	"github.com/clewtrace/clew/engine/scan"
	"github.com/clewtrace/clew/querier/traceql"
)

// multiValued counts rows that have several values: in what is measured, or in by(). Lists are
// combined element by element, see elementAt. A span counts once for each number that is measured, or if
// that is one, or none, once for each group.
type multiValued struct {
	measured    scan.Reader   // nil: spans are counted
	by          []scan.Reader // in the order of by()
	elementwise []bool        // by field of by(): see countsElements

	rows   []int32          // those at hand
	of     []*traceql.Value // what a row has in the fields of by()
	values []traceql.Value  // of a group
	key    []byte
	seen   map[string]struct{} // keys of the groups that a row counts for
}

func (t *seriesCounter) multiValued(r *scan.Scan) (*multiValued, error) {
	s := &multiValued{of: make([]*traceql.Value, len(t.By)), values: make([]traceql.Value, len(t.By)), seen: map[string]struct{}{}}
	if t.Attr != nil {
		var err error
		if s.measured, err = r.Reader(*t.Attr); err != nil {
			return nil, err
		}
	}
	for _, f := range t.By {
		read, err := r.Reader(*f)
		if err != nil {
			return nil, err
		}
		s.by, s.elementwise = append(s.by, read), append(s.elementwise, scan.IsPerEvent(f))
	}
	return s, nil
}

// countMultiValued counts rows, row by row, so that it does not matter which ones came
// together. put counts what is in the chunk, at most most.
func (t *seriesCounter) countMultiValued(r *scan.Scan, s *multiValued, rows []int32, most int, put func(n int) error) error {
	c, n := t.chunk, 0
	s.rows = append(s.rows[:0], rows...) // the chunk is filled anew
	for _, row := range s.rows {
		places := s.read(int(row))
		add := func(v amount) error {
			c.rows[n], c.values[n], c.series[n] = row, v, t.groupOf(s.key, s.values, ownedAll)
			if n++; n < most {
				return nil
			}
			n = 0
			return put(most)
		}
		v, single := datum.None, amount{}
		if s.measured != nil {
			v = s.measured(int(row))
			single = amountOf(v)
		}
		if err := r.Check.Step(1 + max(places, datum.Len(v))); err != nil {
			return err
		}
		if v.Type == traceql.Array {
			var err error
			for place := range v.A {
				s.group(place)
				datum.EachNumber(&v.A[place], func(v *traceql.Value) {
					if a := amountOf(v); err == nil && a.value == a.value {
						err = add(a)
					}
				})
			}
			if err != nil {
				return err
			}
			continue
		}
		if single.value != single.value {
			continue
		}
		clear(s.seen)
		for place := range places + 1 { // behind all, lists have nothing
			if place < places && !s.any(place) || place == places && len(s.seen) > 0 {
				continue
			}
			s.group(place)
			if _, seen := s.seen[string(s.key)]; seen {
				continue
			}
			if places > 0 {
				s.seen[string(s.key)] = struct{}{}
			}
			if err := add(single); err != nil {
				return err
			}
		}
	}
	return put(n)
}

// read reads the fields of by() of a row, and returns how many places their lists have.
func (s *multiValued) read(row int) (places int) {
	for i, read := range s.by {
		if s.of[i] = read(row); s.elementwise[i] {
			places = max(places, datum.Len(s.of[i]))
		}
	}
	return places
}

// any reports whether a list has an element in a place.
func (s *multiValued) any(place int) bool {
	for i, v := range s.of {
		if s.elementwise[i] && v.Type == traceql.Array && !datum.IsMissing(datum.ElementAt(v, place)) {
			return true
		}
	}
	return false
}

// group sets values and key to those of the group that the row counts for in a place.
func (s *multiValued) group(place int) {
	for i, v := range s.of {
		if s.elementwise[i] {
			v = datum.ElementAt(v, place)
		}
		s.values[i] = datum.Expressible(v)
	}
	s.key = datum.AppendKeys(s.key[:0], s.values)
}
