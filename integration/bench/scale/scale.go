// Package scale measures queries and pages over growing time ranges, and checks the answers against the
// generated spans. The spans are either a day of traffic that a server has received, or 14 days that package
// fortnight has written into blocks.
package scale

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/clewtrace/clew/integration/bench/harness"
	"github.com/clewtrace/clew/integration/bench/host"
)

// WholeDay runs the 24-hour benchmark.
func WholeDay(l *harness.Rig, out io.Writer) error {
	return OnDay(func(d *Day, out io.Writer) error {
		return errors.Join(d.Metrics(out), d.Curves(out), d.Searches(out), d.Memory(out), d.Duplicates(out))
	})(l, out)
}

// OnDay creates or opens the 24-hour dataset, and then runs measure. A fault only shows in its row, because
// some checks need more spans than a small -spans gives.
func OnDay(measure func(*Day, io.Writer) error) func(*harness.Rig, io.Writer) error {
	return func(l *harness.Rig, out io.Writer) error {
		d, err := newDay(l)
		if err != nil {
			return err
		}
		defer d.Close()
		checked := "Answers are compared with what was sent."
		if d.Truth == nil {
			checked = "What was sent is not known: answers are not checked."
		}
		fmt.Fprintf(out, "\nMachine: %s. %s\n\n%s\n", host.Describe(l.Dir), checked, legend)
		return measure(d, out)
	}
}

// Metrics runs queries that must examine every span.
func (d *Day) Metrics(out io.Writer) error {
	return d.queries(out, Questions(), false)
}

// Curves runs the heavy queries in newly started processes. In a single process each column of the table
// would hit the caches of the previous columns, which hides how the cost grows.
func (d *Day) Curves(out io.Writer) error {
	some := slices.DeleteFunc(Questions(), func(q Question) bool { return !q.Heavy })
	for i := range some {
		some[i].times = 3
	}
	fmt.Fprint(out, "\nEach time in a process that has just started:\n")
	return d.queries(out, some, true)
}

// Searches runs queries that match few spans.
func (d *Day) Searches(out io.Writer) error {
	if err := d.restart(); err != nil {
		return err
	}
	some, err := d.lookups(d.Length)
	if err != nil {
		return err
	}
	return d.queries(out, some, false)
}

// shares are the table's columns, as fractions of the day. One hour is the default range of dashboards.
var shares = []float64{0.01, 0.03, 1.0 / 24, 0.1, 0.3, 1}

// queries runs each query over 1, 3, 10, 30 and 100 % of the day, and over one hour. The cost of a query
// should grow no faster than the data.
func (d *Day) queries(out io.Writer, some []Question, cold bool) error {
	t := &queryTable{day: d, title: "query", cold: cold}
	for _, share := range shares {
		t.columns = append(t.columns, d.Newest(time.Duration(share*float64(d.Length))))
	}
	var visits []visit
	for _, q := range some {
		visits = append(visits, repeated(q))
	}
	return t.run(out, visits)
}
