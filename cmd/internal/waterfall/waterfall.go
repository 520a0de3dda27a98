// Package waterfall draws a trace in a terminal. Each row ends with the span's name, so that no name can move a bar,
// and a pipe can have whole names.
package waterfall

import (
	"bufio"
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/cmd/internal/status"
	"github.com/clewtrace/clew/frontend/analysis/origin"
	"github.com/clewtrace/clew/frontend/analysis/outline"
	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/internal/plural"
	"github.com/clewtrace/clew/internal/terminal"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/semconv"
	"github.com/clewtrace/clew/storage/trace"
)

// Options say what to draw.
type Options struct {
	Screen terminal.Screen
	Limit  int         // the most spans to draw; 0 means all, and folds none
	Focus  *trace.Span // one of the trace's spans to show in detail, or nil
	Logs   bool        // show the errors and log records of all spans
	// Outcomes, if not nil, has by their IDs the spans that are not ok under the tenant's rules.
	Outcomes map[string]derived.Outcome
}

const (
	durationColumns = 9
	minBar, maxBar  = 10, 40
	maxIndent       = 40 // levels
	// The summary names at most maxParts of the critical path, each with at least minShare of it.
	maxParts = 5
	minShare = 0.01
)

// serviceStyles lack red, which marks failures.
var serviceStyles = []terminal.Style{terminal.Blue, terminal.Green, terminal.Magenta, terminal.Cyan, terminal.Yellow}

type picture struct {
	Options
	*outline.Tree
	out    *bufio.Writer
	trace  *trace.Trace
	focus  *outline.Node
	begin  time.Time
	length time.Duration
	styles map[string]terminal.Style // by service
	// bar is the width of the bars in columns, and depth the deepest level that is indented.
	bar, depth int
}

// Draw writes a trace, which must have a span: a summary, the waterfall, and the details of the failed spans.
func Draw(w io.Writer, t *trace.Trace, o Options) error {
	p := &picture{Options: o, Tree: outline.New(t, nil, endingsIn(t, o.Outcomes)), out: bufio.NewWriter(w), trace: t, styles: map[string]terminal.Style{}}
	p.measure()
	p.Choose(p.focus, o.Limit)
	p.summary()
	p.criticalPath()
	total := short(p.length)
	axis := "0" + strings.Repeat(" ", p.bar-1-min(terminal.Width(total), p.bar-1)) + total
	p.line()
	p.line(piece{terminal.Faint, strings.Repeat(" ", durationColumns+1) + axis})
	p.rows(p.Roots, "", 0)
	p.notes()
	p.details()
	return p.out.Flush()
}

// endingsIn takes the outcomes that are known, except for the spans that share their ID.
func endingsIn(t *trace.Trace, known map[string]derived.Outcome) origin.Ending {
	own := traffic.Overrules{}.InTrace(t)
	if known == nil {
		return own
	}
	uses := map[trace.SpanID]int{}
	for i := range t.Spans {
		uses[t.Spans[i].ID]++
	}
	return func(i int, s ptrace.Span) (derived.Outcome, derived.Code) {
		outcome, code := own(i, s)
		if id := t.Spans[i].ID; uses[id] == 1 {
			outcome = cmp.Or(known[id.String()], derived.OutcomeOK)
		}
		return outcome, code
	}
}

func (p *picture) measure() {
	for _, n := range p.All {
		if n.Span == p.Focus {
			p.focus = n
		}
		if p.styles[n.Service] == "" {
			p.styles[n.Service] = serviceStyles[len(p.styles)%len(serviceStyles)]
		}
	}
	p.begin, p.length = p.Bounds()
	p.bar = min(max(p.Screen.Columns/4, minBar), maxBar)
	p.depth = min(max((p.Screen.Columns-durationColumns-p.bar)/5, 1), maxIndent)
}

func (p *picture) summary() {
	failures, records := 0, 0
	for _, n := range p.All {
		failures += oneIf(n.Failed)
		records += n.Records
	}
	facts := []string{short(p.length), plural.Of(len(p.All), "span"), plural.Of(len(p.styles), "service")}
	if failures > 0 {
		facts = append(facts, plural.Of(failures, "error"))
	}
	if records > 0 {
		facts = append(facts, plural.Of(records, "log record"))
	}
	environments := map[string]bool{}
	for _, r := range p.trace.Resources {
		environments[cmp.Or(trace.ResourceText(r.Raw, semconv.Environment), trace.ResourceText(r.Raw, semconv.OldEnvironment))] = true
	}
	delete(environments, "")
	when := status.Time(p.begin).Text
	if len(environments) > 0 {
		when += " in " + strings.Join(slices.Sorted(maps.Keys(environments)), ", ")
	}
	title := p.Roots[0].Service + " " + p.Roots[0].Name()
	if r := p.Request.BelowRoot(); r != nil {
		title = r.Service + " " + r.Operation
		facts = append(facts, strings.TrimSpace(string(r.Outcome)+" "+r.Status))
	}
	p.line(piece{terminal.Bold, title})
	p.paragraph("trace " + p.trace.ID.String())
	p.paragraph(when)
	p.paragraph(strings.Join(facts, ", "))
}

// criticalPath says where the time went. A span that only waits for its children gets none of it.
func (p *picture) criticalPath() {
	services, operations := p.CriticalPath()
	if len(p.All) == 1 || len(services) == 0 {
		return
	}
	var shares []string
	for _, part := range largest(services) {
		shares = append(shares, fmt.Sprintf("%s %.0f %%", part.Longest.Service, 100*part.Share))
	}
	p.paragraph("critical path: " + strings.Join(shares, ", "))
	for _, part := range largest(operations) {
		n := part.Longest
		count := ""
		if part.Spans > 1 {
			count = " (" + plural.Of(part.Spans, "span") + ")"
		}
		p.line(piece{terminal.Plain, fmt.Sprintf("%*s %3.0f %% ", durationColumns, short(part.Time), 100*part.Share)},
			piece{p.styles[n.Service], n.Service + " "}, piece{terminal.Plain, n.Name()}, piece{terminal.Faint, count})
	}
}

func largest(parts []outline.Part) []outline.Part {
	n := 1
	for n < min(len(parts), maxParts) && parts[n].Share >= minShare {
		n++
	}
	return parts[:n]
}

// rows draws siblings and their descendants. guides has the lines of their ancestors.
func (p *picture) rows(siblings []*outline.Node, guides string, depth int) {
	var shown []*outline.Node
	var hidden, failures int
	for _, n := range siblings {
		if n.Shown {
			shown = append(shown, n)
		} else if n.FoldedInto == nil || !n.FoldedInto.Shown {
			hidden += n.Spans
			failures += n.Failures
		}
	}
	for i, n := range shown {
		last := i == len(shown)-1 && hidden == 0
		branch, below := p.branch(depth, last && n.Repeats == nil)
		p.row(n, guides+branch)
		if !isCollapsed(n) {
			p.rows(n.Children, guides+below, depth+1)
		}
		if n.Repeats != nil {
			branch, _ = p.branch(depth, last)
			p.repeats(n, guides+branch)
		}
	}
	if hidden > 0 {
		branch, _ := p.branch(depth, true)
		p.line(piece{terminal.Faint, strings.Repeat(" ", durationColumns+p.bar+2) + guides + branch + "… " + spansAndErrors(hidden, "more span", failures)})
	}
}

// isCollapsed reports whether a span has children, of which none is drawn. Its own row then counts them.
func isCollapsed(n *outline.Node) bool {
	return len(n.Children) > 0 && !slices.ContainsFunc(n.Children, func(c *outline.Node) bool { return c.Shown })
}

func spansAndErrors(count int, noun string, failures int) string {
	if failures == 0 {
		return plural.Of(count, noun)
	}
	return plural.Of(count, noun) + ", " + plural.Of(failures, "error")
}

// repeats draws one row for the siblings that are like n: the sum of their durations, and when they ran.
func (p *picture) repeats(n *outline.Node, guides string) {
	bar := []rune(strings.Repeat(" ", p.bar))
	for _, r := range n.Repeats {
		if !r.Timed() {
			continue
		}
		for i, column := range []rune(p.barOf(r)) {
			if column != ' ' {
				bar[i] = '░'
			}
		}
	}
	_, failures, total := n.Folded()
	each := slices.Compact([]string{short(n.Repeats[0].Duration()), short(n.Repeats[len(n.Repeats)-1].Duration())})
	text := fmt.Sprintf(" %s… %s, %s each: %s", guides, spansAndErrors(len(n.Repeats), "repeat", failures), strings.Join(each, " to "), n.Name())
	p.line(piece{terminal.Faint, fmt.Sprintf("%*s ", durationColumns, short(total))}, piece{p.styles[n.Service], string(bar)}, piece{terminal.Faint, text})
}

// branch returns the guide before a span, and the one before its descendants. Deep levels have a number instead.
func (p *picture) branch(depth int, last bool) (own, below string) {
	switch {
	case depth == 0:
		return "", ""
	case depth > p.depth:
		return fmt.Sprintf("[%d] ", depth), ""
	case last:
		return "└ ", "  "
	}
	return "├ ", "│ "
}

func (p *picture) row(n *outline.Node, guides string) {
	duration, bar := "?", strings.Repeat(" ", p.bar)
	if n.Timed() {
		duration = short(n.Duration())
		bar = p.barOf(n)
	}
	barStyle := p.styles[n.Service]
	nameStyle := terminal.Plain
	marks := ""
	if n == p.focus {
		nameStyle, marks = terminal.Bold, "► "
	}
	if n.Failed {
		barStyle, nameStyle, marks = terminal.Red, terminal.Red, marks+"✗ "
	}
	if n.Outlier {
		marks += "▲ "
	}
	below := ""
	if isCollapsed(n) {
		below = " (+" + spansAndErrors(n.Spans-1, "span", n.Failures-oneIf(n.Failed)) + ")"
	}
	service := n.Service + " "
	if n.Above != nil && n.Above.Service == n.Service {
		service = ""
	}
	p.line(piece{terminal.Plain, fmt.Sprintf("%*s ", durationColumns, duration)}, piece{barStyle, bar}, piece{terminal.Faint, " " + guides + remarkOn(n)},
		piece{nameStyle, marks}, piece{p.styles[n.Service], service}, piece{nameStyle, n.Name()}, piece{terminal.Faint, endingOf(n) + below})
}

// endingOf says that a span was refused or cancelled, which is no error.
func endingOf(n *outline.Node) string {
	switch {
	case n.Outcome != derived.OutcomeRefused && n.Outcome != derived.OutcomeCancelled:
		return ""
	case n.Code == 0:
		return " (" + string(n.Outcome) + ")"
	}
	return " (" + string(n.Outcome) + ": " + n.Code.Label() + ")"
}

// remarkOn says why a span may not be where one expects it. A moved span stands for its descendants.
func remarkOn(n *outline.Node) string {
	switch {
	case n.IsOrphan():
		return "(parent missing) "
	case n.Shift == 0 || n.Above != nil && n.Shift == n.Above.Shift:
		return ""
	case n.Shift > 0:
		return "(moved +" + short(n.Shift) + ") "
	}
	return "(moved " + short(n.Shift) + ") "
}

// barOf returns the bar of a span with the space around it. One that is shorter than half a column is a thin line.
func (p *picture) barOf(n *outline.Node) string {
	scale := float64(p.bar) / float64(max(p.length, 1))
	from := float64(n.Begin().Sub(p.begin)) * scale
	width := float64(n.Duration()) * scale
	first := min(int(from), p.bar-1)
	if width < 0.5 {
		return strings.Repeat(" ", first) + "▏" + strings.Repeat(" ", p.bar-first-1)
	}
	first = min(int(from+0.5), p.bar-1)
	end := min(max(int(from+width+0.5), first+1), p.bar)
	return strings.Repeat(" ", first) + strings.Repeat("█", end-first) + strings.Repeat(" ", p.bar-end)
}

// notes explain where the picture differs from the trace.
func (p *picture) notes() {
	hidden, moved := 0, 0
	for _, n := range p.All {
		hidden += oneIf(!n.Shown)
		moved += oneIf(n.Shift != 0)
	}
	if hidden+moved > 0 {
		p.line()
	}
	if hidden > 0 {
		p.paragraph(fmt.Sprintf("Not drawn: %s. --limit 0 draws all.", plural.Of(hidden, "span")))
	}
	if slices.ContainsFunc(p.All, func(n *outline.Node) bool { return n.Shown && n.Outlier }) {
		p.paragraph("▲ takes much longer than the siblings that do the same.")
	}
	if moved > 0 {
		p.paragraph(fmt.Sprintf("Moved because their clocks differ from those of their callers: %s.", plural.Of(moved, "span")))
	}
}

// piece is a part of a line. Its text may come from a span.
type piece struct {
	style terminal.Style
	text  string
}

// line writes one line, cut to the screen. All text goes through line or paragraph, which make it safe.
func (p *picture) line(pieces ...piece) {
	left := p.Screen.Columns
	for _, part := range pieces {
		if left <= 0 {
			break
		}
		text := terminal.Cut(terminal.Safe(part.text), left)
		left -= terminal.Width(text)
		fmt.Fprint(p.out, p.Screen.Paint(part.style, text))
	}
	fmt.Fprintln(p.out)
}

// paragraph writes text that must stay whole. The terminal wraps it.
func (p *picture) paragraph(text string) { fmt.Fprintln(p.out, terminal.Safe(text)) }

// short returns a duration with three significant digits.
func short(d time.Duration) string { return status.Duration(d).Text }
