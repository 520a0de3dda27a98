package metrics

import (
	"strings"

	"github.com/clewtrace/clew/internal/engine/datum"
	"github.com/clewtrace/clew/internal/engine/groupkeys"
	"github.com/clewtrace/clew/internal/engine/scan"
	"github.com/clewtrace/clew/querier/traceql"
)

// multiValued counts rows that have several values in the measured field or in a by() field. Lists are
// combined element by element; see datum.ElementAt. If the measured field is a list, a span counts once
// for each of its numbers. Otherwise it counts once for each distinct group.
type multiValued struct {
	measured    scan.Reader   // nil if the function only counts spans
	by          []scan.Reader // in the order of by()
	elementwise []bool        // for each by() field, whether the elements of a list count separately

	rows []int32             // the rows being counted
	of   []*traceql.Value    // the current row's by() values
	key  groupkeys.Builder   // of the current group
	seen map[string]struct{} // keys of the groups for which the current row has counted
}

func (t *seriesCounter) multiValued(r *scan.Scan) (*multiValued, error) {
	s := &multiValued{of: make([]*traceql.Value, len(t.By)), seen: map[string]struct{}{}}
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
		s.by, s.elementwise = append(s.by, read), append(s.elementwise, scan.IsElementwise(f))
	}
	return s, nil
}

// countMultiValued counts one row at a time, so that the result does not depend on which rows share a
// chunk. It calls put to count the chunk whenever that has most entries, and at the end.
func (t *seriesCounter) countMultiValued(r *scan.Scan, s *multiValued, rows []int32, most int, put func(n int) error) error {
	c, n := t.chunk, 0
	amountOf := amountOf
	if t.countsDistinct() {
		amountOf = new(hasher).amountOf
	}
	s.rows = append(s.rows[:0], rows...) // copied, because the chunk is overwritten
	for _, row := range s.rows {
		places := s.read(int(row))
		add := func(v amount) error {
			c.rows[n] = row
			c.values[n] = v
			c.series[n] = t.groupIfCounted(s.key.Key())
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
				eachElement(&v.A[place], func(v *traceql.Value) {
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
		for place := range places + 1 { // the last iteration is for a row whose lists have no elements
			if place < places && !s.any(place) || place == places && len(s.seen) > 0 {
				continue
			}
			s.group(place)
			if _, seen := s.seen[s.key.Key().Text]; seen {
				continue
			}
			if places > 0 {
				s.seen[strings.Clone(s.key.Key().Text)] = struct{}{}
			}
			if err := add(single); err != nil {
				return err
			}
		}
	}
	return put(n)
}

// read reads the by() fields of a row, and returns the length of the longest list.
func (s *multiValued) read(row int) (places int) {
	for i, read := range s.by {
		if s.of[i] = read(row); s.elementwise[i] {
			places = max(places, datum.Len(s.of[i]))
		}
	}
	return places
}

// any reports whether any list has an element at an index.
func (s *multiValued) any(place int) bool {
	for i, v := range s.of {
		if s.elementwise[i] && v.Type == traceql.Array && !datum.IsMissing(datum.ElementAt(v, place)) {
			return true
		}
	}
	return false
}

// group sets s.key to the row's group at a list index.
func (s *multiValued) group(place int) {
	s.key.Reset()
	for i, v := range s.of {
		if s.elementwise[i] {
			v = datum.ElementAt(v, place)
		}
		s.key.Add(v)
	}
}
