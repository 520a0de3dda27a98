package tempoapi

import (
	"cmp"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/clewtrace/clew/querier/traceql"
)

// tag is a condition in the parameter tags, the search syntax that predates TraceQL.
type tag struct{ key, value string }

// readTags reads logfmt: key=value, separated by spaces; values may be in quotes.
func readTags(s string) (tags []tag, err error) {
	for rest := strings.TrimLeft(s, " \t"); rest != ""; rest = strings.TrimLeft(rest, " \t") {
		at := len(s) - len(rest) + 1
		end := strings.IndexAny(rest, " \t=\"")
		if end < 0 || rest[end] != '=' || end == 0 {
			return nil, fmt.Errorf("column %d: want key=value", at)
		}
		t := tag{key: rest[:end]}
		rest = rest[end+1:]
		if strings.HasPrefix(rest, `"`) {
			quoted, err := strconv.QuotedPrefix(rest)
			if err != nil {
				return nil, fmt.Errorf("column %d: the value of %.40s lacks its closing quote, or has an escape that does not exist", at, t.key)
			}
			rest = rest[len(quoted):]
			t.value, _ = strconv.Unquote(quoted)
		} else {
			end := strings.IndexAny(rest, " \t")
			if end < 0 {
				end = len(rest)
			}
			t.value, rest = rest[:end], rest[end:]
		}
		if slices.ContainsFunc(tags, func(x tag) bool { return x.key == t.key }) {
			return nil, fmt.Errorf("column %d: %.40s has been set before", at, t.key)
		}
		tags = append(tags, t)
	}
	return tags, nil
}

// knownParams are the parameters that are not tags.
var knownParams = []string{"q", "query", "since", "tags", "minDuration", "maxDuration", "limit", "spss", "start", "end", "next", "explain", "completeness"}

// tagsFromParams treats unknown parameters as tags, as the first version of the API did.
func tagsFromParams(v url.Values) (tags []tag) {
	for k, values := range v {
		if k != "" && values[0] != "" && !slices.Contains(knownParams, k) {
			tags = append(tags, tag{k, values[0]})
		}
	}
	slices.SortFunc(tags, func(a, b tag) int { return cmp.Compare(a.key, b.key) })
	return tags
}

// legacyNames are tags that stand for intrinsic fields.
var legacyNames = map[string]traceql.Intrinsic{
	"name": traceql.SpanName, "status": traceql.SpanStatus, "status.code": traceql.SpanStatus, "kind": traceql.SpanKind, "statusMessage": traceql.SpanStatusMessage,
	"root.name": traceql.TraceRootName, "rootName": traceql.TraceRootName,
	"root.service.name": traceql.TraceRootService, "rootServiceName": traceql.TraceRootService,
}

// unscopedField returns the field that an unscoped key refers to.
func unscopedField(key string) (*traceql.Field, error) {
	if key == "" {
		return nil, fmt.Errorf("is empty")
	}
	if f, ok := legacyNames[key]; ok {
		return &traceql.Field{Intrinsic: f}, nil
	}
	return &traceql.Field{Name: key}, nil
}

// tagQuery returns a span filter that requires all tags.
func tagQuery(tags []tag) *traceql.Filter {
	f := &traceql.Filter{Expr: &traceql.Literal{Value: traceql.Value{Type: traceql.Bool, N: 1}}}
	for i, t := range tags {
		if cond := t.condition(); i == 0 {
			f.Expr = cond
		} else {
			f.Expr = &traceql.Binary{Op: traceql.OpAnd, L: f.Expr, R: cond}
		}
	}
	return f
}

// condition returns a condition for spans whose value, as text, equals the tag's value.
func (t tag) condition() traceql.FieldExpr {
	field, _ := unscopedField(t.key)
	equal := func(v traceql.Value) traceql.FieldExpr {
		return &traceql.Binary{Op: traceql.OpEqual, L: field, R: &traceql.Literal{Value: v}}
	}
	word := func(typ traceql.Type, names ...string) traceql.FieldExpr {
		if i := slices.Index(names, strings.ToLower(t.value)); i >= 0 {
			return equal(traceql.Value{Type: typ, N: int64(i)})
		}
		return equal(traceql.Value{Type: traceql.String, S: t.value}) // TraceQL refuses this comparison
	}
	switch {
	case t.key == "error" && t.value == "true":
		field = &traceql.Field{Intrinsic: traceql.SpanStatus}
		return equal(traceql.Value{Type: traceql.Status, N: 2})
	case field.Intrinsic == traceql.SpanStatus:
		return word(traceql.Status, "unset", "ok", "error")
	case field.Intrinsic == traceql.SpanKind:
		return word(traceql.Kind, "unspecified", "internal", "server", "client", "producer", "consumer")
	}
	cond := equal(traceql.Value{Type: traceql.String, S: t.value})
	if field.Intrinsic != traceql.NotIntrinsic {
		return cond
	}
	or := func(v traceql.Value) traceql.FieldExpr {
		return &traceql.Binary{Op: traceql.OpOr, L: cond, R: equal(v)}
	}
	if n, err := strconv.ParseInt(t.value, 10, 64); err == nil {
		return or(traceql.Value{Type: traceql.Int, N: n})
	}
	if f, err := strconv.ParseFloat(t.value, 64); err == nil && f-f == 0 {
		return or(traceql.Value{Type: traceql.Float, F: f})
	}
	switch t.value {
	case "true":
		return or(traceql.Value{Type: traceql.Bool, N: 1})
	case "false":
		return or(traceql.Value{Type: traceql.Bool})
	}
	return cond
}
