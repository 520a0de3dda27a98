package errorgroups

import (
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"
)

// addLog adds an event with attributes, given as names and values in turn.
func addLog(s ptrace.Span, name string, attributes ...string) {
	e := s.Events().AppendEmpty()
	e.SetName(name)
	for i := 0; i < len(attributes); i += 2 {
		e.Attributes().PutStr(attributes[i], attributes[i+1])
	}
}

func TestErrorLogsOfOpenTracing(t *testing.T) { inEveryWay(t, testErrorLogs) }

func testErrorLogs(t *testing.T, l *fixture) {
	const pythonStack = "  File \"/app/cart.py\", line 9, in save\n    write()\n"
	const nodeStack = "TypeError: no cart\n    at save (/app/cart.js:4:9)\n"
	java := []string{"error", "error.kind", "E", "message", "no price", "stack", priceStack}
	cases := map[string]struct {
		succeeds bool
		events   [][]string // each a name and attributes
		want     string
	}{
		"java":             {events: [][]string{java}, want: "E|no price|Price.java 1"},
		"python":           {events: [][]string{{"error", "error.kind", "OSError", "error.object", "OSError(28)", "message", "disk full", "stack", pythonStack}}, want: "OSError|disk full|cart.py 1"},
		"node":             {events: [][]string{{"error", "error.object", "{}", "message", "no cart", "stack", nodeStack}}, want: "|no cart|cart.js 1"},
		"go":               {events: [][]string{{"error", "error.object", "refused"}}, want: "|refused| 1"},
		"only a message":   {events: [][]string{{"error", "message", "late"}}, want: "|late| 1"},
		"another name":     {events: [][]string{{"", "error.kind", "Timeout", "message", "slow"}}, want: "Timeout|slow| 1"},
		"among other logs": {events: [][]string{{"start"}, {"info", "message", "asking"}, java, {"info", "message", "done"}}, want: "E|no price|Price.java 1"},
		"a foreign text":   {events: [][]string{{"info", "message", "asking"}, {"error", "error.kind", "Silent"}}, want: "Silent|unexplained| 1"},
		"two":              {events: [][]string{{"error", "message", "first"}, java}, want: "E|no price|Price.java 1, |first| 1"},
		"bridged":          {events: [][]string{java, {"exception", "exception.type", "Own"}}, want: "Own|unexplained| 1"},
		"no error log":     {events: [][]string{{"info", "message", "asking"}}, want: "|unexplained| 1"},
		"caught":           {succeeds: true, events: [][]string{java}, want: "E|no price|Price.java 1"},
		"only a word":      {succeeds: true, events: [][]string{{"error", "message", "late", "error.kind", ""}}},
	}
	for service, c := range cases {
		s := l.span(0, time.Minute, service, "", "get")
		if !c.succeeds {
			fail(s, "unexplained")
		}
		for _, e := range c.events {
			addLog(s, e[0], e[1:]...)
		}
	}
	check := func(where string) {
		for service, c := range cases {
			a := l.find(t.Context(), func(f *finder) { f.Service = service })
			if got := summary(a.Groups); got != c.want || len(a.Cut) > 0 {
				t.Errorf("%s, %s: %s, %q; want %s", where, service, got, a.Cut, c.want)
			}
			for _, g := range a.Groups {
				if len(l.spansOf(g.Query)) != 1 || (g.Example.Stack != "") != (g.Place.File != "") {
					t.Errorf("%s, %s: the query %s or the example %+v is wrong", where, service, g.Query, g.Example)
				}
			}
		}
	}
	l.Push("a", false)
	check("live")
	if l.via != Querier(l.Querier) {
		return
	}
	l.span(0, time.Minute, "other", "", "get")
	l.Push("a", true)
	l.Summarize("a")
	l.via = l.Querier
	check("summarized")
}
