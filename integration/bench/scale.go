package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// scale runs the 24-hour benchmark.
func scale(l *lab, out io.Writer) error {
	return onDay(func(d *day, out io.Writer) error {
		return errors.Join(d.metrics(out), d.curves(out), d.searches(out), d.memory(out), d.duplicates(out))
	})(l, out)
}

// onDay creates or opens the 24-hour dataset, and then runs measure.
func onDay(measure func(*day, io.Writer) error) func(*lab, io.Writer) error {
	return func(l *lab, out io.Writer) error {
		d, err := l.newDay()
		if err != nil {
			return err
		}
		defer d.close()
		return measure(d, out)
	}
}

// metrics runs queries that must examine every span.
func (d *day) metrics(out io.Writer) error {
	return d.queries(out, questions(), false)
}

// curves runs the heavy queries in newly started processes. In a single process each column of the table
// would hit the caches of the previous columns, which hides how the cost grows.
func (d *day) curves(out io.Writer) error {
	some := slices.DeleteFunc(questions(), func(q question) bool { return !q.heavy })
	for i := range some {
		some[i].times = 3
	}
	fmt.Fprint(out, "\nEach time in a process that has just started:\n")
	return d.queries(out, some, true)
}

// searches runs queries that match few spans.
func (d *day) searches(out io.Writer) error {
	if err := d.restart(); err != nil {
		return err
	}
	some, err := d.lookups()
	if err != nil {
		return err
	}
	return d.queries(out, some, false)
}

// queries runs each query over 1, 3, 10, 30 and 100 % of the day, and over one hour. The cost of a query
// should grow no faster than the data.
func (d *day) queries(out io.Writer, some []question, cold bool) error {
	t := &scaleTable{day: d, out: out, cold: cold}
	days, rounds := []*day{d}, 1
	if d.other != nil {
		defer d.other.close()
		days, rounds = append(days, d.other), d.l.rounds
	}

	rows := make([]scaleRow, len(some))
	for round := range rounds {
		for _, each := range days {
			if err := t.prepare(each); err != nil {
				return err
			}
		}
		last := round == rounds-1
		if last {
			t.printHead()
		}
		for i, q := range some {
			if t.measure(&rows[i], q, days); d.l.ctx.Err() != nil {
				return d.l.ctx.Err()
			}
			if last {
				t.printRow(rows[i], q)
			}
		}
		slices.Reverse(days) // so that neither binary always goes first
	}
	if d.other != nil {
		printSlower(out, some, t.columns, rows)
	}
	return nil
}

// shares are the table's columns, as fractions of the day. One hour is the default range of dashboards.
var shares = []float64{0.01, 0.03, hourShare, 0.1, 0.3, 1}

const hourShare = 1.0 / 24

// scaleTable measures queries, and prints each row as soon as its last round is complete.
type scaleTable struct {
	day     *day
	out     io.Writer
	cold    bool // restart the server for each query
	columns []interval
	spans   []float64 // spans in each column
}

// scaleRow holds the measurements of one query, by column.
type scaleRow []scaleCell

// scaleCell holds the measurements of one query over one time range.
type scaleCell struct {
	ours, theirs samples // theirs is empty without -against
}

// samples holds one measurement for each round, in nanoseconds.
type samples struct {
	took, cpu []float64
	err       error // the first error of any round
}

func (s *samples) add(took, cpu time.Duration, err error) {
	s.took, s.cpu, s.err = append(s.took, float64(took)), append(s.cpu, float64(cpu)), cmp.Or(s.err, err)
}

func (s *samples) medianCPU() time.Duration { return time.Duration(median(s.cpu)) }

// prepare restarts the server of d, and counts and verifies the spans of each column.
func (t *scaleTable) prepare(d *day) error {
	if err := d.restart(); err != nil {
		return err
	}
	t.columns, t.spans = nil, nil
	for _, share := range shares {
		in := d.newest(time.Duration(share * float64(d.length)))
		r, err := d.server.ask(d.l.ctx, portTempo, ranged(countAll)(in))
		if err != nil {
			return err
		}
		all, err := seriesOf(r.body)
		if err != nil {
			return err
		}
		n := sumOf(all)
		if want := d.truth.last(in.length); want != nil {
			if err := about("spans", n, want.Spans); err != nil {
				return err
			}
		}
		t.columns, t.spans = append(t.columns, in), append(t.spans, n)
	}
	return nil
}

func (t *scaleTable) printHead() {
	var names []string
	for i, in := range t.columns {
		names = append(names, fmt.Sprintf("%.3g M spans (%s)", t.spans[i]/1e6, shortTime(in.length)))
	}
	checked := "What was sent is not known: answers are not checked."
	if t.day.truth != nil {
		checked = "Answers are compared with what was sent."
	}
	if !t.day.described {
		t.day.described = true
		fmt.Fprintf(t.out, "\nMachine: %s. %s\n\nEach cell: time to the answer, and CPU time of the server. Growth: by how much more than the data the CPU time grows from one column to the next, at most.\n",
			describeMachine(t.day.l.dir), checked)
	}
	fmt.Fprintf(t.out, "\n| query | %s | growth | answers |\n|---|%s---|---|\n",
		strings.Join(names, " | "), strings.Repeat("---|", len(names)))
}

// shortTime formats a duration in hours or minutes.
func shortTime(d time.Duration) string {
	if d >= 2*time.Hour {
		return fmt.Sprintf("%.3g h", d.Hours())
	}
	return fmt.Sprintf("%.0f min", d.Minutes())
}

// measure runs one query for all columns on each of the servers, and adds the results to row.
func (t *scaleTable) measure(row *scaleRow, q question, days []*day) {
	if *row == nil {
		*row = make(scaleRow, len(t.columns))
	}
	for i, in := range t.columns {
		for _, d := range days {
			took, cpu, err := t.cell(d, q, in)
			t.day.l.progress("%s: %s, %.3g M spans: %v, %v CPU", filepath.Base(d.l.binary), q.what, t.spans[i]/1e6, took, cpu)
			if err != nil {
				t.day.l.progress("%v", err)
			}
			if d == t.day {
				(*row)[i].ours.add(took, cpu, err)
			} else {
				(*row)[i].theirs.add(took, cpu, err)
			}
		}
	}
}

// printRow prints the medians of all rounds.
func (t *scaleTable) printRow(row scaleRow, q question) {
	var cells []string
	var costs []time.Duration
	var spans []float64
	var failed error
	verdict := "complete"
	if q.check != nil && t.day.truth != nil {
		verdict = "right"
	}
	for i, c := range row {
		if c.ours.err != nil && failed == nil {
			failed = fmt.Errorf("from %.3g M on: %w", t.spans[i]/1e6, c.ours.err)
			verdict = firstLine(failed.Error())
		}
		cpu := c.ours.medianCPU()
		cells = append(cells, fmt.Sprintf("%s (%s%s)", seconds(time.Duration(median(c.ours.took))), seconds(cpu), c.comparison()))
		if shares[i] != hourShare { // the step to one hour is so small that noise would dominate
			costs, spans = append(costs, cpu), append(spans, t.spans[i])
		}
	}
	cells = append(append([]string{q.what}, cells...), growth(costs, spans), verdict)
	for i, c := range cells {
		cells[i] = strings.ReplaceAll(c, "|", "\\|")
	}
	fmt.Fprintf(t.out, "| %s |\n", strings.Join(cells, " | "))
}

// cellTime limits how long the query of one cell is repeated.
const cellTime = 3 * time.Second

// cell returns the median time and the mean CPU time.
func (t *scaleTable) cell(d *day, q question, in interval) (took, cpu time.Duration, err error) {
	var times []float64
	for began := time.Now(); len(times) == 0 || len(times) < q.times && time.Since(began) < cellTime; {
		if t.cold {
			if err := d.restart(); err != nil {
				return 0, 0, err
			}
		}
		r, failed := d.server.ask(d.l.ctx, q.port, q.path(in))
		if r == nil {
			return 0, 0, failed
		}
		times, cpu = append(times, float64(r.took)), cpu+r.cpu
		switch {
		case failed != nil:
			err = failed
		case !r.whole:
			err = errIncomplete
		case q.check != nil:
			err = q.check(r.body, in, d.truth)
		}
	}
	return time.Duration(median(times)), cpu / time.Duration(len(times)), err
}

// measurable is the smallest CPU time that is not dominated by noise.
const measurable = 100 * time.Millisecond

// growth returns the worst ratio of cost growth to span growth between adjacent columns.
func growth(costs []time.Duration, spans []float64) string {
	worst := 0.0
	for i := 1; i < len(costs); i++ {
		if costs[i] > measurable && spans[i-1] > 0 {
			worst = max(worst, float64(costs[i])/float64(max(costs[i-1], measurable))/(spans[i]/spans[i-1]))
		}
	}
	if worst == 0 {
		return "none"
	}
	return fmt.Sprintf("%.2g ×", worst)
}

// seconds formats a duration with two or three digits.
func seconds(d time.Duration) string {
	value, unit := d.Seconds(), "s"
	if d < time.Second {
		value, unit = 1000*value, "ms"
	}
	if value < 10 {
		return fmt.Sprintf("%.1f %s", value, unit)
	}
	return fmt.Sprintf("%.0f %s", value, unit)
}
