package zipkinapi

import (
	"strconv"
	"strings"

	"github.com/clewtrace/clew/querier/traceql"
)

// intrinsicTags are tags that stand for intrinsic fields of TraceQL.
var intrinsicTags = map[string]string{
	"otel.status_description": "statusMessage", "otel.scope.name": "instrumentation:name", "otel.scope.version": "instrumentation:version",
	"otel.library.name": "instrumentation:name", "otel.library.version": "instrumentation:version",
}

// enumTags are tags whose values have conditions of their own.
var enumTags = map[string]map[string]string{
	"otel.status_code": {"STATUS_CODE_ERROR": "status = error", "ERROR": "status = error", "STATUS_CODE_OK": "status = ok", "OK": "status = ok"},
	"span.kind":        {"internal": "kind = internal"},
}

// attribute returns the TraceQL syntax of an attribute.
func attribute(scope traceql.Scope, key string) string {
	return (&traceql.Field{Scope: scope, Name: key}).String()
}

// fieldsOfTag returns the fields that may have the value of a tag.
func fieldsOfTag(key string) []string {
	list := []string{attribute(traceql.ScopeNone, key), attribute(traceql.ScopeInstrumentation, key)}
	if key == "http.status_code" { // newer semantic conventions use another name
		list = append(list, attribute(traceql.ScopeNone, "http.response.status_code"))
	}
	return list
}

// hasKey returns the condition for spans with a tag or an annotation of that name.
func hasKey(key string) string {
	all := []string{"event:name = " + strconv.Quote(key)}
	switch field := intrinsicTags[key]; {
	case key == "error":
		all = append(all, "status = error")
	case key == "otel.status_code":
		all = append(all, "status != unset")
	case key == "span.kind":
		all = append(all, "kind = internal")
	case field != "":
		all = append(all, field+" != nil")
	default:
		for _, p := range fieldsOfTag(key) {
			all = append(all, p+" != nil")
		}
	}
	return strings.Join(all, " || ")
}

// hasTag returns the condition for spans with a tag of that value, compared as text.
func hasTag(key, value string) string {
	text := strconv.Quote(value)
	if condition := enumTags[key][value]; condition != "" {
		return condition
	}
	switch field := intrinsicTags[key]; {
	case key == "error" && value == "true":
		return "status = error"
	case field != "":
		return field + " = " + text
	}
	values := []string{text}
	if n, err := strconv.ParseInt(value, 10, 64); err == nil {
		values = append(values, traceql.Value{Type: traceql.Int, N: n}.String())
	} else if f, err := strconv.ParseFloat(value, 64); err == nil && f-f == 0 {
		values = append(values, traceql.Value{Type: traceql.Float, F: f}.String())
	} else if value == "true" || value == "false" {
		values = append(values, value)
	}
	var all []string
	for _, p := range fieldsOfTag(key) {
		for _, v := range values {
			all = append(all, p+" = "+v)
		}
	}
	return strings.Join(all, " || ")
}
