package otlpjson

import (
	"fmt"
	"maps"
	"slices"

	"github.com/clewtrace/clew/distributor/lenient"
	"github.com/clewtrace/clew/internal/shorten"
)

// whyEmpty explains why a request with content has no spans. It returns "" if the request is simply empty.
func whyEmpty(body []byte) string {
	doc, err := objectOf(body)
	if err != nil || len(doc) == 0 {
		return ""
	}
	nothing := func(what string) string { return "nothing was kept: " + what }
	if _, ok := doc["resourceLogs"]; ok {
		return nothing("the request has logs: send them to /v1/logs")
	}
	for name, signal := range map[string]string{"resourceMetrics": "metrics", "resourceProfiles": "profiles"} {
		if _, ok := doc[name]; ok {
			return nothing(fmt.Sprintf("the request has %s, and Clew accepts only traces and their log records: switch their exporter off, or send them elsewhere", signal))
		}
	}
	if _, ok := doc["spanId"]; ok {
		return nothing(`the request is one span: put it into {"resourceSpans":[{"scopeSpans":[{"spans":[…]}]}]}`)
	}
	if name := doc.unknown(requestFields); name != "" {
		return nothing(fmt.Sprintf("OTLP has no %q here: name the list resourceSpans", name))
	}
	for _, rs := range doc.children(requestFields, "resourceSpans") {
		if name := rs.unknown(resourceFields); name != "" {
			return nothing(fmt.Sprintf("OTLP has no %q in resourceSpans: spans belong in its scopeSpans", name))
		}
		for _, ss := range rs.children(resourceFields, "scopeSpans", oldScopeSpans) {
			if name := ss.unknown(scopeFields); name != "" {
				return nothing(fmt.Sprintf("OTLP has no %q in scopeSpans: name the list spans", name))
			}
		}
	}
	return ""
}

// children returns the objects in some lists of o. It skips what cannot be read.
func (o object) children(f *lenient.Fields, lists ...string) (out []object) {
	o = lenient.Rename(o, f, new(lenient.Report))
	for _, name := range lists {
		list, _ := o.list(name)
		for _, raw := range list {
			child, _ := objectOf(raw)
			out = append(out, child)
		}
	}
	return out
}

// unknown returns the name of an unknown field in o, or "".
func (o object) unknown(f *lenient.Fields) string {
	for _, name := range slices.Sorted(maps.Keys(o)) {
		if !f.Has(name) {
			return shorten.Prefix(name, 60)
		}
	}
	return ""
}
