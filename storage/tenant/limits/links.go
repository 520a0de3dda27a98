package limits

import (
	"fmt"
	"slices"

	"github.com/clewtrace/clew/internal/setting"
	"github.com/clewtrace/clew/storage/tenant/linkpattern"
)

// Links are links from the web app to other tools, such as logs, metrics and code.
type Links struct {
	// Trace lists up to 50 links to show above a trace. Each is a label followed by a URL, such as "Logs
	// https://logs.example.com/?q=#{traceID}".
	Trace []string `yaml:"trace"`
	// Span lists up to 50 links to show on spans, in the same form. A placeholder such as #{k8s.pod.name}
	// is replaced by that attribute. A span shows a link only if it has a value for every placeholder.
	Span []string `yaml:"span"`
}

// maxLinks bounds each list.
const maxLinks = 50

// Patterns returns the links as they were read, in their order.
func (l *Links) Patterns() (trace, span []linkpattern.Pattern) {
	trace, _ = parseLinks("links.trace", l.Trace) // a Source returns only valid limits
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
		return nil, &setting.Violation{Key: key, Problem: fmt.Sprintf("has %d entries, but at most %d are allowed", len(list), maxLinks)}
	}
	out := make([]linkpattern.Pattern, len(list))
	for i, text := range list {
		var err error
		if out[i], err = linkpattern.Parse(text); err != nil { // omit the link's text, which may contain a password
			return nil, &setting.Violation{Key: key, Problem: fmt.Sprintf("link %d: %v", i+1, err)}
		}
	}
	return out, nil
}

// shared keeps only the links that o also has, so that one tenant's values are never sent to another
// tenant's tools.
func (l *Links) shared(o *Links) {
	both := func(a, b []string) []string {
		return slices.DeleteFunc(slices.Clone(a), func(s string) bool { return !slices.Contains(b, s) })
	}
	l.Trace, l.Span = both(l.Trace, o.Trace), both(l.Span, o.Span)
}
