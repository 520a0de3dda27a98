package main

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/clewtrace/clew/integration/bench/harness"
	"github.com/clewtrace/clew/integration/bench/host"
)

// figure is one line of the table.
type figure struct {
	name, what string
	// target is the target as text, such as "≤ 4 CPU-s". limit is its number, and atLeast its direction.
	target  string
	limit   float64
	atLeast bool
	measure func(*lab) (measured, error)
}

// measured holds the values of a figure's runs. Their median is reported.
type measured struct {
	values []float64
	of     string // what was repeated; empty means "runs"
	format string // of one value, with its unit
	note   string
	// invalid, if set, explains why the measurement does not count.
	invalid string
}

func (m measured) median() float64 { return harness.Median(m.values) }

type row struct{ what, target, measured, verdict, note string }

type table struct {
	machine host.Machine
	rows    []row
}

func (t *table) add(f figure, m measured, err error) {
	r := row{what: f.what, target: f.target, note: m.note}
	if err != nil {
		r.measured, r.verdict, r.note = "not measured", "–", harness.FirstLine(err.Error())
		t.rows = append(t.rows, r)
		return
	}
	v := m.median()
	r.measured = fmt.Sprintf(m.format, v)
	if n := len(m.values); n > 1 {
		of := cmp.Or(m.of, "runs")
		r.note = join(fmt.Sprintf("%d %s, "+m.format+" to "+m.format, n, of, slices.Min(m.values), slices.Max(m.values)), r.note)
	}
	missed := v - f.limit
	if f.atLeast {
		missed = f.limit - v
	}
	r.verdict = "met"
	if missed > 0 {
		r.verdict = fmt.Sprintf("misses by %.0f %%", 100*missed/f.limit)
	}
	if m.invalid != "" {
		r.verdict, r.note = "does not count", join(m.invalid, r.note)
	}
	t.rows = append(t.rows, r)
}

func (t *table) markdown(o *harness.Options) string {
	var b strings.Builder
	fmt.Fprintf(&b, "Machine: %s. Server and generator share it. Traffic: seed %d, %d spans a write run, %d in blocks for searches.\n\n", t.machine, o.Seed, o.Spans, 4*o.Spans)
	b.WriteString("| figure | target | measured (median) | | notes |\n|---|---|---|---|---|\n")
	for _, r := range t.rows {
		cells := []string{r.what, r.target, r.measured, r.verdict, r.note}
		for i, c := range cells {
			cells[i] = strings.ReplaceAll(c, "|", "\\|")
		}
		fmt.Fprintf(&b, "| %s |\n", strings.Join(cells, " | "))
	}
	return b.String()
}

// join concatenates the non-empty texts.
func join(texts ...string) string {
	return strings.Join(slices.DeleteFunc(texts, func(s string) bool { return s == "" }), "; ")
}
