package scale

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/clewtrace/clew/integration/bench/harness"
)

const (
	// narrowed is the longest range that is never refused for its time.
	narrowed = 24 * time.Hour
	// cellTime limits how long the visit of one cell is repeated.
	cellTime = 3 * time.Second
)

// queryTable measures visits over several time ranges, on one binary or on two.
type queryTable struct {
	day      *Day
	title    string
	columns  []Interval
	settings []string
	cold     bool // restart the server for each cell, except in a row that continues the previous one
	narrows  bool // repeat a visit over the range narrowed if the last column is not answered completely
	rounds   int  // without -against, if more than one

	spans []float64  // in each column
	rows  []queryRow // that run has measured
}

// queryRow holds the measurements of a visit: a cell for each column, and one for the range narrowed.
type queryRow struct {
	visit
	cells []cell
}

// cell holds the measurements of one visit over one time range.
type cell struct {
	ours, theirs samples // theirs is empty without -against
	difference   string  // the first difference between the answers of the two binaries
}

// run prints each row as soon as its last round is complete.
func (t *queryTable) run(out io.Writer, visits []visit) error {
	days := []*Day{t.day}
	rounds := max(t.rounds, 1)
	if other := t.day.other; other != nil {
		defer other.Close()
		days, rounds = append(days, other), t.day.l.Rounds
	}
	groups := t.groups(visits)
	if len(groups) == 0 {
		return nil
	}
	for round := range rounds {
		for _, d := range days {
			if err := t.prepare(d); err != nil {
				return err
			}
		}
		last := round == rounds-1
		if last {
			t.printHead(out)
		}
		for _, group := range groups {
			if err := t.measureGroup(group, days); err != nil {
				return err
			}
			if last {
				t.report(out, group)
			}
		}
		slices.Reverse(days) // so that neither binary always goes first
	}
	t.rows = slices.Concat(groups...)
	if t.day.other != nil {
		printComparison(out, t.rows, t.ranges())
	}
	return nil
}

// ranges returns the time range of each cell of a row.
func (t *queryTable) ranges() []Interval {
	if !t.narrows {
		return t.columns
	}
	return append(slices.Clone(t.columns), t.day.Newest(narrowed))
}

// groups returns the rows that -rows selects, each with the rows that continue it.
func (t *queryTable) groups(visits []visit) (groups [][]queryRow) {
	for _, v := range visits {
		if !v.continues() || len(groups) == 0 {
			groups = append(groups, nil)
		}
		last := len(groups) - 1
		groups[last] = append(groups[last], queryRow{v, make([]cell, len(t.ranges()))})
	}
	only := t.day.l.Rows
	return slices.DeleteFunc(groups, func(g []queryRow) bool { return only != nil && !only.MatchString(g[0].what) })
}

// prepare restarts the server of d, and counts and verifies the spans of each column.
func (t *queryTable) prepare(d *Day) error {
	if err := d.startAfresh(nil); err != nil {
		return err
	}
	t.spans = nil
	for _, in := range t.columns {
		n, _, err := d.countIn(in)
		if err != nil {
			return err
		}
		if want := d.Truth.last(in.Length); want != nil {
			if err := about("spans", n, want.Spans); err != nil {
				return err
			}
		}
		t.spans = append(t.spans, n)
	}
	return nil
}

// measureGroup adds one round to the cells of a group.
func (t *queryTable) measureGroup(group []queryRow, days []*Day) error {
	for column, in := range t.ranges() {
		rows := slices.Clone(group)
		if column == len(t.columns) {
			rows = slices.DeleteFunc(rows, func(r queryRow) bool { return !r.cells[column-1].ours.partial })
		}
		if err := t.measureColumn(rows, column, in, days); err != nil {
			return err
		}
	}
	return t.day.l.Ctx.Err()
}

func (t *queryTable) measureColumn(rows []queryRow, column int, in Interval, days []*Day) error {
	for i, row := range rows {
		c := &row.cells[column]
		answers := map[*Day][]answer{}
		for _, d := range days {
			o, err := t.repeat(d, &row.visit, in, t.cold && i == 0)
			if err != nil {
				return err
			}
			answers[d] = o.answers
			if d == t.day {
				c.ours.add(o)
			} else {
				c.theirs.add(o)
			}
		}
		if t.day.other != nil && c.difference == "" {
			c.difference = differenceOf(answers[t.day], answers[t.day.other])
		}
	}
	return nil
}

// repeat returns the median time and the mean CPU time of the repetitions of a visit, and its last answers.
func (t *queryTable) repeat(d *Day, v *visit, in Interval, restart bool) (outcome, error) {
	var all samples
	var last outcome
	var cpu time.Duration
	began := time.Now()
	for len(all.times) == 0 || len(all.times) < v.times && time.Since(began) < cellTime {
		if restart {
			if err := d.startAfresh(t.settings); err != nil {
				return outcome{}, err
			}
		}
		last = d.visit(v, in)
		all.add(last)
		cpu += last.cpu
	}
	o := all.outcome
	o.took, o.cpu, o.answers = all.medianTime(), cpu/time.Duration(len(all.times)), last.answers
	d.l.Progress("%s: %s, %s: %v, %v CPU", d.l.Binary, v.what, shortTime(in.Length), o.took, o.cpu)
	return o, nil
}

// samples holds several outcomes of one visit.
type samples struct {
	outcome               // the highest peak, the first fault, and the advice of all
	times, cpus []float64 // in nanoseconds
}

func (s *samples) add(o outcome) {
	s.times = append(s.times, float64(o.took))
	s.cpus = append(s.cpus, float64(o.cpu))
	s.peak = max(s.peak, o.peak)
	s.checked = s.checked || o.checked
	s.refused = s.refused || o.refused
	s.partial = s.partial || o.partial
	s.advice = append(s.advice, o.advice...)
	s.fault = cmp.Or(s.fault, o.fault)
}

func (s *samples) medianTime() time.Duration { return time.Duration(harness.Median(s.times)) }
func (s *samples) medianCPU() time.Duration  { return time.Duration(harness.Median(s.cpus)) }

// report prints the rows of a group, and records their faults.
func (t *queryTable) report(out io.Writer, group []queryRow) {
	for _, row := range group {
		t.printRow(out, row)
		for _, c := range row.cells {
			if c.ours.fault != nil {
				t.day.faults = append(t.day.faults, fmt.Errorf("%s: %w", row.what, c.ours.fault))
			}
		}
	}
}
