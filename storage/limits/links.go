package limits

import (
	"fmt"
	"slices"

	"github.com/clewtrace/clew/storage/linkpattern"
	"github.com/clewtrace/clew/storage/setting"
)

// Links lead from the web app to other tools: logs, metrics, code.
type Links struct {
	// Trace are up to 50 links above a trace, each a text and then an address, such as
	// "Logs https://logs.example.com/?q=#{traceID}".
	Trace []string `yaml:"trace"`
	// Span are up to 50 links of spans, in the same form. #{k8s.pod.name} stands for that
	// attribute; a span has the links for which it has all values.
	Span []string `yaml:"span"`
}

// maxLinks bounds each list.
const maxLinks = 50

// Patterns returns the links as they were read, in their order.
func (l *Links) Patterns() (trace, span []linkpattern.Pattern) {
	trace, _ = parseLinks("links.trace", l.Trace) // a Source has no limits that are wrong
	span, _ = parseLinks("links.span", l.Span)
	return trace, span
}

func (l *Links) check() *setting.Violation {
	_, bad := parseLinks("links.trace", l.Trace)
	if bad == nil {
		_, bad = parseLinks("links.span", l.Span)
	}
	return bad
}

func parseLinks(key string, list []string) ([]linkpattern.Pattern, *setting.Violation) {
	if len(list) > maxLinks {
		return nil, &setting.Violation{Key: key, Problem: fmt.Sprintf("there are %d: name %d at most", len(list), maxLinks)}
	}
	out := make([]linkpattern.Pattern, len(list))
	for i, text := range list {
		var err error
		if out[i], err = linkpattern.Parse(text); err != nil { // not with its text, which may hold a password
			return nil, &setting.Violation{Key: key, Problem: fmt.Sprintf("link %d: %v", i+1, err)}
		}
	}
	return out, nil
}

// shared leaves the links that another tenant has too: values of one tenant do not go to the tools of another.
func (l *Links) shared(o *Links) {
	both := func(a, b []string) []string {
		return slices.DeleteFunc(slices.Clone(a), func(s string) bool { return !slices.Contains(b, s) })
	}
	l.Trace, l.Span = both(l.Trace, o.Trace), both(l.Span, o.Span)
}
