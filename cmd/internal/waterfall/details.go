package waterfall

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/frontend/analysis/outline"
	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/internal/engine/errorkind"
	"github.com/clewtrace/clew/internal/plural"
	"github.com/clewtrace/clew/internal/terminal"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/semconv"
	"github.com/clewtrace/clew/storage/trace"
)

// These limit the details, unless all are asked for.
const (
	maxFailures = 5
	maxEvents   = 10
	maxMessage  = 500 // columns
)

// levels are the names of OTLP's severities, each for four numbers.
var levels = []string{"TRACE", "DEBUG", "INFO", "WARN", "ERROR", "FATAL"}

func oneIf(holds bool) int {
	if holds {
		return 1
	}
	return 0
}

func isRecord(e ptrace.SpanEvent) bool { return textOf(e.Attributes(), semconv.LogKind) != "" }

func textOf(attributes pcommon.Map, key string) string {
	v, ok := attributes.Get(key)
	if !ok {
		return ""
	}
	return spans.AsString(v)
}

// details describes the failed spans, origins first, and then the focus.
func (p *picture) details() {
	var listed []*outline.Node
	for _, n := range p.All {
		if n != p.focus && (n.Failed || n.IsOrigin || p.Logs && n.Records > 0) {
			listed = append(listed, n)
		}
	}
	// Of repeated failures only one is shown, so the shown spans have the most different ones.
	slices.SortStableFunc(listed, func(a, b *outline.Node) int { return cmp.Compare(oneIf(!a.Shown), oneIf(!b.Shown)) })
	slices.SortStableFunc(listed, func(a, b *outline.Node) int { return cmp.Compare(oneIf(!a.IsOrigin), oneIf(!b.IsOrigin)) })
	slices.SortStableFunc(listed, func(a, b *outline.Node) int { return cmp.Compare(oneIf(a != p.Origin), oneIf(b != p.Origin)) })
	for i, n := range listed {
		if i == maxFailures && !p.Logs {
			p.line()
			p.paragraph(fmt.Sprintf("… %s. --logs shows all.", plural.Of(len(listed)-i, "more failed span")))
			break
		}
		p.describe(n)
	}
	if p.focus != nil {
		p.describe(p.focus)
	}
}

func (p *picture) describe(n *outline.Node) {
	heading := piece{terminal.Bold, n.Service + " " + n.Name()}
	if n.Failed {
		heading = piece{terminal.Red, "✗ " + heading.text}
	}
	p.line()
	p.line(heading)
	p.line(piece{terminal.Faint, "  span " + n.ID.String()})
	if n.IsOrigin && !n.Failed && n.Outcome != derived.OutcomeRefused {
		p.paragraph("  A failure above arises here.")
	}
	for _, s := range trace.DecodeSpans(p.trace, []int32{n.Index}) {
		p.message(n, "  ", s.Status().Message())
		if n.Failed || n.IsOrigin || n == p.focus {
			said := spans.SaidBy(s)
			p.message(n, "  ", said.Sentence())
		}
		if n == p.focus {
			p.attributes("  ", trace.DecodeResource(p.trace, int(n.Resource)).Resource().Attributes())
			p.attributes("  ", s.Attributes())
		} else if n.Failed || n.IsOrigin {
			p.code(n, s)
		}
		p.events(n, s)
	}
}

// code prints the code of HTTP or gRPC, which for many failed spans is all that they say.
func (p *picture) code(n *outline.Node, s ptrace.Span) {
	if n.Code != 0 {
		p.paragraph("  " + n.Code.Label())
		return
	}
	for _, key := range semconv.HTTPStatus {
		code := textOf(s.Attributes(), key)
		if code != "" && code != "0" { // a proxy writes 0 if there was no response
			p.paragraph("  HTTP " + code)
			return
		}
	}
}

// events prints the exceptions and log records of a span. Of the focus, it prints all events with their attributes.
func (p *picture) events(n *outline.Node, s ptrace.Span) {
	var events []ptrace.SpanEvent
	for _, e := range s.Events().All() {
		if n == p.focus || isRecord(e) || e.Name() == "exception" {
			events = append(events, e)
		}
	}
	slices.SortStableFunc(events, func(a, b ptrace.SpanEvent) int { return cmp.Compare(a.Timestamp(), b.Timestamp()) })
	earlier := len(events) - maxEvents
	if earlier > 0 && n != p.focus && !p.Logs { // the last ones are nearest to the failure
		p.paragraph(fmt.Sprintf("  … %s. --logs shows all.", plural.Of(earlier, "earlier log record")))
		events = events[earlier:]
	}
	for _, e := range events {
		when := "?"
		if e.Timestamp() != 0 {
			when = short(n.At(uint64(e.Timestamp())).Sub(p.begin))
		}
		p.message(n, fmt.Sprintf("  at %s %s ", when, labelOf(e)), summaryOf(e))
		p.message(n, "    caused by ", errorkind.RootCause(textOf(e.Attributes(), semconv.ExceptionStack)))
		if n == p.focus {
			p.attributes("      ", e.Attributes())
		}
	}
}

// labelOf returns the severity of a log record, or else what kind of event it is.
func labelOf(e ptrace.SpanEvent) string {
	severity, ok := e.Attributes().Get(semconv.LogSeverity)
	if ok && severity.Int() >= 1 && severity.Int() <= int64(4*len(levels)) {
		return levels[(severity.Int()-1)/4]
	}
	if e.Name() == "exception" {
		return e.Name()
	}
	return cmp.Or(textOf(e.Attributes(), semconv.LogSeverityText), textOf(e.Attributes(), semconv.LogKind), "event")
}

func summaryOf(e ptrace.SpanEvent) string {
	text := func(key string) string { return textOf(e.Attributes(), key) }
	thrown := errorkind.Exception{Type: text(semconv.ExceptionType), Stack: text(semconv.ExceptionStack)}
	exception := strings.Trim(thrown.ShownType()+": "+text(semconv.ExceptionMessage), ": ")
	body := text(semconv.LogBody)
	if strings.Contains(exception, body) {
		return cmp.Or(exception, e.Name(), "-")
	}
	return strings.TrimSuffix(body+" · "+exception, " · ")
}

func (p *picture) message(n *outline.Node, prefix, text string) {
	if text == "" {
		return
	}
	if n != p.focus {
		text = terminal.Cut(terminal.Safe(text), maxMessage)
	}
	p.paragraph(prefix + text)
}

// attributes keeps the lines of a value, such as a stack trace. They are indented, so none can pass for a row.
func (p *picture) attributes(indent string, all pcommon.Map) {
	for key, value := range all.All() {
		prefix := indent + key + " = "
		for line := range strings.SplitSeq(strings.TrimRight(spans.AsString(value), "\r\n"), "\n") {
			p.paragraph(prefix + line)
			prefix = indent + "    "
		}
	}
}
