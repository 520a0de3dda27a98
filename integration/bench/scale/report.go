package scale

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/clewtrace/clew/integration/bench/harness"
)

const legend = "Each cell: time to the last answer, CPU time and peak resident memory of the server. " +
	"Growth: by how much more than the data the CPU time grows from one column to the next, at most."

func (t *queryTable) printHead(out io.Writer) {
	names := []string{t.title}
	for i, in := range t.columns {
		names = append(names, fmt.Sprintf("%.3g M spans (%s)", t.spans[i]/1e6, shortTime(in.Length)))
	}
	if t.narrows {
		names = append(names, shortTime(narrowed)+", if that is too much")
	}
	names = append(names, "growth", "answers")
	fmt.Fprintf(out, "\n| %s |\n|%s\n", strings.Join(names, " | "), strings.Repeat("---|", len(names)))
}

// printRow prints the medians of all rounds.
func (t *queryTable) printRow(out io.Writer, row queryRow) {
	texts := []string{row.what}
	var costs []time.Duration
	var spans []float64
	for i, c := range row.cells {
		text := c.text()
		if i < len(row.aim) {
			text += "; aim " + harness.Seconds(row.aim[i])
		}
		texts = append(texts, text)
		// Noise would dominate a step that does not even double the range.
		if i == 0 || i < len(t.columns) && t.columns[i].Length >= 2*t.columns[i-1].Length {
			costs, spans = append(costs, c.ours.medianCPU()), append(spans, t.spans[i])
		}
	}
	texts = append(texts, growth(costs, spans), row.verdict())
	for i, text := range texts {
		texts[i] = strings.ReplaceAll(text, "|", `\|`)
	}
	fmt.Fprintf(out, "| %s |\n", strings.Join(texts, " | "))
}

func (c *cell) text() string {
	s := &c.ours
	if len(s.times) == 0 {
		return ""
	}
	text := fmt.Sprintf("%s (%s%s, %.1f GiB)", harness.Seconds(s.medianTime()), harness.Seconds(s.medianCPU()), c.comparison(), float64(s.peak)/(1<<30))
	switch {
	case s.refused:
		return text + ", refused"
	case s.partial:
		return text + ", partial"
	}
	return text
}

// verdict says whether the answers are right, and what they advise to narrow.
func (r *queryRow) verdict() string {
	notes := []string{"not checked"}
	var fault error
	for _, c := range r.cells {
		if c.ours.checked {
			notes[0] = "right"
		}
		fault = cmp.Or(fault, c.ours.fault)
		for _, advice := range c.ours.advice {
			quoted := "“" + advice + "”"
			if !slices.Contains(notes, quoted) {
				notes = append(notes, quoted)
			}
		}
	}
	if fault != nil {
		notes[0] = "FAULT: " + harness.FirstLine(fault.Error())
	}
	return strings.Join(notes, "; ")
}

// shortTime formats a duration in hours or minutes.
func shortTime(d time.Duration) string {
	if d >= 2*time.Hour {
		return fmt.Sprintf("%.3g h", d.Hours())
	}
	return fmt.Sprintf("%.0f min", d.Minutes())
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
