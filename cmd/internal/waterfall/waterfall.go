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

	"github.com/clewtrace/clew/cmd/internal/status"
	"github.com/clewtrace/clew/internal/plural"
	"github.com/clewtrace/clew/internal/terminal"
	"github.com/clewtrace/clew/storage/semconv"
	"github.com/clewtrace/clew/storage/trace"
)

// Options say what to draw.
type Options struct {
	Screen terminal.Screen
	Limit  int         // the most spans to draw; 0 means all
	Focus  *trace.Span // one of the trace's spans to show in detail, or nil
	Logs   bool        // show the errors and log records of all spans
}

const (
	durationColumns = 9
	minBar, maxBar  = 10, 40
	maxIndent       = 40 // levels
)

// serviceStyles lack red, which marks failures.
var serviceStyles = []terminal.Style{terminal.Blue, terminal.Green, terminal.Magenta, terminal.Cyan, terminal.Yellow}

type picture struct {
	Options
	out        *bufio.Writer
	trace      *trace.Trace
	all, roots []*node
	focus      *node
	begin      time.Time
	length     time.Duration
	styles     map[string]terminal.Style // by service
	// bar is the width of the bars in columns, and depth the deepest level that is indented.
	bar, depth int
}

// Draw writes a trace, which must have a span: a summary, the waterfall, and the details of the failed spans.
func Draw(w io.Writer, t *trace.Trace, o Options) error {
	p := &picture{Options: o, out: bufio.NewWriter(w), trace: t, styles: map[string]terminal.Style{}}
	p.all, p.roots = buildTree(t)
	p.measure()
	choose(p.all, p.focus, cmp.Or(o.Limit, len(p.all)))
	p.summary()
	total := short(p.length)
	axis := "0" + strings.Repeat(" ", p.bar-1-min(terminal.Width(total), p.bar-1)) + total
	p.line()
	p.line(piece{terminal.Faint, strings.Repeat(" ", durationColumns+1) + axis})
	p.rows(p.roots, "", 0)
	p.notes()
	p.details()
	return p.out.Flush()
}

func (p *picture) measure() {
	var end time.Time
	for _, n := range p.all {
		if n.Span == p.Focus {
			p.focus = n
		}
		if p.styles[n.service] == "" {
			p.styles[n.service] = serviceStyles[len(p.styles)%len(serviceStyles)]
		}
		if !n.timed() {
			continue
		}
		if p.begin.IsZero() || n.begin().Before(p.begin) {
			p.begin = n.begin()
		}
		over := n.begin().Add(n.duration())
		if over.After(end) {
			end = over
		}
	}
	p.length = end.Sub(p.begin)
	p.bar = min(max(p.Screen.Columns/4, minBar), maxBar)
	p.depth = min(max((p.Screen.Columns-durationColumns-p.bar)/5, 1), maxIndent)
}

func (p *picture) summary() {
	failures, records := 0, 0
	for _, n := range p.all {
		failures += oneIf(n.failed)
		records += n.records
	}
	facts := []string{short(p.length), plural.Of(len(p.all), "span"), plural.Of(len(p.styles), "service")}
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
	p.line(piece{terminal.Bold, p.roots[0].service + " " + p.roots[0].Name()})
	p.paragraph("trace " + p.trace.ID.String())
	p.paragraph(when)
	p.paragraph(strings.Join(facts, ", "))
}

// rows draws siblings and their descendants. guides has the lines of their ancestors.
func (p *picture) rows(siblings []*node, guides string, depth int) {
	var shown []*node
	hidden, failures := 0, 0
	for _, n := range siblings {
		if n.shown {
			shown = append(shown, n)
			continue
		}
		hidden += n.spans
		failures += n.failures
	}
	for i, n := range shown {
		branch, below := p.branch(depth, i == len(shown)-1 && hidden == 0)
		p.row(n, guides+branch)
		p.rows(n.children, guides+below, depth+1)
	}
	if hidden == 0 {
		return
	}
	branch, _ := p.branch(depth, true)
	text := "… " + plural.Of(hidden, "more span")
	if failures > 0 {
		text += ", " + plural.Of(failures, "error")
	}
	p.line(piece{terminal.Faint, strings.Repeat(" ", durationColumns+p.bar+2) + guides + branch + text})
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

func (p *picture) row(n *node, guides string) {
	duration, bar := "?", strings.Repeat(" ", p.bar)
	if n.timed() {
		duration, bar = short(n.duration()), p.barOf(n)
	}
	barStyle, nameStyle, marks := p.styles[n.service], terminal.Plain, ""
	if n == p.focus {
		nameStyle, marks = terminal.Bold, "► "
	}
	if n.failed {
		barStyle, nameStyle, marks = terminal.Red, terminal.Red, marks+"✗ "
	}
	service := n.service + " "
	if n.parent != nil && n.parent.service == n.service {
		service = ""
	}
	p.line(piece{terminal.Plain, fmt.Sprintf("%*s ", durationColumns, duration)}, piece{barStyle, bar}, piece{terminal.Faint, " " + guides + remarkOn(n)},
		piece{nameStyle, marks}, piece{p.styles[n.service], service}, piece{nameStyle, n.Name()})
}

// remarkOn says why a span may not be where one expects it. A moved span stands for its descendants.
func remarkOn(n *node) string {
	switch {
	case n.isOrphan():
		return "(parent missing) "
	case n.shift == 0 || n.parent != nil && n.shift == n.parent.shift:
		return ""
	case n.shift > 0:
		return "(moved +" + short(n.shift) + ") "
	}
	return "(moved " + short(n.shift) + ") "
}

// barOf returns the bar of a span with the space around it. One that is shorter than half a column is a thin line.
func (p *picture) barOf(n *node) string {
	scale := float64(p.bar) / float64(max(p.length, 1))
	from, width := float64(n.begin().Sub(p.begin))*scale, float64(n.duration())*scale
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
	for _, n := range p.all {
		hidden += oneIf(!n.shown)
		moved += oneIf(n.shift != 0)
	}
	if hidden+moved > 0 {
		p.line()
	}
	if hidden > 0 {
		p.paragraph(fmt.Sprintf("Not drawn: %s. --limit 0 draws all.", plural.Of(hidden, "span")))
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
func short(d time.Duration) string {
	if d < 0 {
		return "-" + status.Duration(d.Abs()).Text
	}
	return status.Duration(d).Text
}
