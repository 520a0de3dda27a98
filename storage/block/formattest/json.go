package formattest

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"math"
	"strings"
	"testing"
	"unicode/utf8"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/columns"
)

// This file computes what the columns for SQL must hold, with the Collector's decoder instead of Clew's.

// jsonObject is a decoded JSON object. Its numbers are int64 or float64.
type jsonObject = map[string]any

func validText(s string) string { return strings.ToValidUTF8(s, "\uFFFD") }

// parseJSON decodes a value. Unlike json.Unmarshal it refuses invalid UTF-8 and repeated keys, and keeps
// ints apart from doubles.
func parseJSON(t *testing.T, text string) any {
	t.Helper()
	if !json.Valid([]byte(text)) || !utf8.ValidString(text) {
		t.Fatalf("%q is not JSON", text)
	}
	d := json.NewDecoder(strings.NewReader(text))
	d.UseNumber()
	var next func() any
	next = func() any {
		token, _ := d.Token() // the text is valid
		switch token {
		case json.Delim('['):
			list := []any{}
			for d.More() {
				list = append(list, next())
			}
			next()
			return list
		case json.Delim('{'):
			out := jsonObject{}
			for d.More() {
				key := next().(string)
				if _, repeated := out[key]; repeated {
					t.Fatalf("%s repeats the key %q", text, key)
				}
				out[key] = next()
			}
			next()
			return out
		}
		if n, ok := token.(json.Number); ok {
			if i, err := n.Int64(); err == nil {
				return i
			}
			f, _ := n.Float64()
			return f
		}
		return token
	}
	return next()
}

func valueJSON(v pcommon.Value) any {
	switch v.Type() {
	case pcommon.ValueTypeStr:
		return validText(v.Str())
	case pcommon.ValueTypeBytes:
		return base64.StdEncoding.EncodeToString(v.Bytes().AsRaw())
	case pcommon.ValueTypeDouble:
		if f := v.Double(); math.IsNaN(f) || math.IsInf(f, 0) {
			return map[string]string{"NaN": "NaN", "+Inf": "Infinity", "-Inf": "-Infinity"}[fmt.Sprint(f)]
		}
	case pcommon.ValueTypeMap:
		return mapJSON(v.Map())
	case pcommon.ValueTypeSlice:
		list := []any{}
		for _, e := range v.Slice().All() {
			list = append(list, valueJSON(e))
		}
		return list
	}
	return v.AsRaw()
}

func mapJSON(m pcommon.Map) jsonObject {
	out := jsonObject{}
	for key, v := range m.All() {
		if _, repeated := out[validText(key)]; !repeated {
			out[validText(key)] = valueJSON(v)
		}
	}
	return out
}

// message returns an object with attributes and pairs of names and strings, without those that are empty.
func message(attributes pcommon.Map, texts ...string) jsonObject {
	out := jsonObject{}
	if attributes.Len() > 0 {
		out["attributes"] = mapJSON(attributes)
	}
	for i := 0; i < len(texts); i += 2 {
		if texts[i+1] != "" {
			out[texts[i]] = validText(texts[i+1])
		}
	}
	return out
}

// nested wraps bytes in length-delimited fields, the outermost first.
func nested(b []byte, fields ...protowire.Number) []byte {
	if len(fields) == 0 {
		return b
	}
	return protowire.AppendBytes(protowire.AppendTag(nil, fields[0], protowire.BytesType), nested(b, fields[1:]...))
}

// decoded decodes bytes that are nested in a ResourceSpans at the given fields.
func decoded(t *testing.T, b []byte, fields ...protowire.Number) ptrace.ResourceSpans {
	t.Helper()
	td, err := (&ptrace.ProtoUnmarshaler{}).UnmarshalTraces(nested(nested(b, fields...), 1))
	if err != nil {
		t.Fatal(err)
	}
	return td.ResourceSpans().At(0)
}

// anyJSON returns the expected JSON of an AnyValue.
func anyJSON(t *testing.T, value []byte) (out any) {
	t.Helper()
	for _, v := range decoded(t, value, 1, 1, 2).Resource().Attributes().All() {
		out = valueJSON(v)
	}
	return out
}

// sqlTruth computes the columns for SQL of consecutive rows.
type sqlTruth struct {
	s                 *columns.Set
	x                 *index.Index
	resources, scopes map[uint32]bool // of earlier rows
}

// row returns the values of row k that are not null, given the values of its other columns.
func (q *sqlTruth) row(t *testing.T, k int, cells map[string]cell) jsonObject {
	t.Helper()
	row, out := q.s.Row(q.s.Order().Rows[k]), jsonObject{}
	if !q.resources[row.Resource] {
		r := decoded(t, q.s.Resource(row.Resource))
		q.resources[row.Resource], out["resource_json"] = true, message(r.Resource().Attributes(), "schema_url", r.SchemaUrl())
	}
	if !q.scopes[row.Scope] {
		s := decoded(t, q.s.Scope(row.Scope), 2).ScopeSpans().At(0)
		q.scopes[row.Scope], out["scope_json"] = true, message(s.Scope().Attributes(), "name", s.Scope().Name(), "version", s.Scope().Version(), "schema_url", s.SchemaUrl())
	}
	span := decoded(t, []byte(cells["events"].Val+cells["links"].Val), 2, 2).ScopeSpans().At(0).Spans().At(0)
	var events, links []any
	for _, e := range span.Events().All() {
		m := message(e.Attributes(), "name", e.Name())
		m["offset_ns"] = int64(uint64(e.Timestamp()) - row.Start)
		events = append(events, m)
		out["events_json"] = events
	}
	for _, l := range span.Links().All() {
		links = append(links, message(l.Attributes(), "trace_id", l.TraceID().String(), "span_id", l.SpanID().String(), "trace_state", l.TraceState().AsRaw()))
		out["links_json"] = links
	}
	if rest := q.rest(t, row, cells); len(rest) > 0 {
		out["attrs_json"] = rest
	}
	return out
}

// rest returns the attributes of a row whose keys have no value in a promoted column.
func (q *sqlTruth) rest(t *testing.T, row *columns.Row, cells map[string]cell) jsonObject {
	t.Helper()
	out, slots, seen := jsonObject{}, q.s.SlotsOf(row), map[string]bool{}
	for _, e := range q.s.Shape(row.Shape).Attrs {
		a := q.s.Attr(e.Attr)
		key := validText(a.Key)
		c, promoted := cells["s."+a.Key]
		repeated := seen[key]
		if seen[key] = true; repeated || promoted && !c.Null {
			continue
		}
		v := pcommon.NewValueEmpty()
		switch a.Type {
		case columns.Any:
			out[key] = anyJSON(t, a.Dict.Value(slots[e.Slot]))
			continue
		case columns.String:
			v.SetStr(string(a.Dict.Value(slots[e.Slot])))
		case columns.Bytes:
			v.SetEmptyBytes().FromRaw(a.Dict.Value(slots[e.Slot]))
		case columns.Bool:
			v.SetBool(slots[e.Slot] != 0)
		case columns.Int:
			v.SetInt(int64(slots[e.Slot]) | int64(slots[e.Slot+1])<<32)
		case columns.Double:
			v.SetDouble(math.Float64frombits(uint64(slots[e.Slot]) | uint64(slots[e.Slot+1])<<32))
		}
		out[key] = valueJSON(v)
	}
	return out
}
