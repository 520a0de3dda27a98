package tempopb

import (
	"bytes"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/clewtrace/clew/frontend/frontendtest"
	"github.com/clewtrace/clew/querier/traceql"
)

// answers is one of each message.
func answers() map[string]Answer {
	found, counted, partial := frontendtest.SampleSearch(), frontendtest.SampleMetrics(), frontendtest.Partial()
	names := []string{"a", "b"}
	return map[string]Answer{
		"SearchResponse":            Search{SearchAnswer: found, Extra: Extra{Next: "x", Plan: found.Plan}},
		"QueryRangeResponse":        Range{MetricsAnswer: counted},
		"QueryInstantResponse":      Instant{MetricsAnswer: counted},
		"SearchTagsResponse":        TagNames{names, &partial},
		"SearchTagsV2Response":      TagNamesV2{[]ScopedNames{{"span", names}, {"resource", names}}, &partial},
		"SearchTagValuesResponse":   TagValues{names, &partial},
		"SearchTagValuesV2Response": TagValuesV2{&traceql.TagValuesAnswer{Values: frontendtest.Values(), Completeness: partial}},
	}
}

// Both forms of a message are the same for a reader that knows Tempo's schema, and
// refuses JSON with names that are not in it.
func TestFormsAgree(t *testing.T) {
	for name, a := range answers() {
		t.Run(name, func(t *testing.T) {
			wire := decode(t, name, Marshal(a))
			var text bytes.Buffer
			WriteJSON(&text, a)
			fromJSON := dynamicpb.NewMessage(messages.ByName(protoreflect.Name(name)))
			if err := protojson.Unmarshal(text.Bytes(), fromJSON); err != nil {
				t.Fatalf("%v\n%s", err, text.Bytes())
			}
			if !proto.Equal(wire, fromJSON) {
				t.Errorf("protobuf %v\nJSON     %v", wire, fromJSON)
			}
			if proto.Size(wire) < 10 {
				t.Errorf("only %v", wire)
			}
		})
	}
}

// TestOddTraces has a trace that ends before it starts, and lists of one and of two.
func TestOddTraces(t *testing.T) {
	text := func(s string) traceql.Value { return traceql.Value{Type: traceql.String, S: s} }
	list := func(v ...traceql.Value) traceql.Value { return traceql.Value{Type: traceql.Array, A: v} }
	a := &traceql.SearchAnswer{Traces: []traceql.TraceMatch{{
		Start: 5e9, End: 4e9,
		Spansets: []traceql.Spanset{{Spans: []traceql.SpanMatch{{Start: 5e9, End: 4e9, Attributes: []traceql.Attribute{
			{Name: "one", Value: list(text("x"))}, {Name: "two", Value: list(text("a"), text("b"))},
		}}}}},
	}}}
	var got bytes.Buffer
	WriteJSON(&got, Search{SearchAnswer: a})
	for _, want := range []string{
		`{"key":"one","value":{"stringValue":"x"}}`,
		`{"key":"two","value":{"arrayValue":{"values":[{"stringValue":"a"},{"stringValue":"b"}]}}}`,
	} {
		if !strings.Contains(got.String(), want) {
			t.Errorf("%s is not in\n%s", want, &got)
		}
	}
	if strings.Contains(got.String(), "duration") {
		t.Errorf("a trace that ends before it starts takes time:\n%s", &got)
	}
}

// The messages of a stream are short, hold every element once, and the rest each.
func TestStreamIsSplit(t *testing.T) {
	partial := frontendtest.Partial()
	var names []string
	for i := range 5000 {
		names = append(names, fmt.Sprintf("attribute.%04d", i))
	}
	for name, a := range map[string]Answer{
		"SearchTagsResponse":   TagNames{names, &partial},
		"SearchTagsV2Response": TagNamesV2{[]ScopedNames{{"span", names[:4000]}, {"resource", names[4000:]}}, &partial},
	} {
		s := Stream{Max: 10_000}
		parts := s.Full(a)
		if len(parts) < 8 {
			t.Errorf("%s: %d messages", name, len(parts))
		}
		var joined []string
		for _, p := range parts {
			m := decode(t, name, p)
			if len(p) > 10_000 || !m.Has(m.Descriptor().Fields().ByName("metrics")) {
				t.Errorf("%s: a message of %d bytes: %.100v", name, len(p), m)
			}
			joined = append(joined, stringsOf(m)...)
		}
		if !slices.Equal(joined, names) {
			t.Errorf("%s: %d names, want %d", name, len(joined), len(names))
		}
	}
}

// stringsOf is the names in a message, without those of scopes.
func stringsOf(m protoreflect.Message) (out []string) {
	list := m.Get(m.Descriptor().Fields().ByNumber(1)).List()
	for i := range list.Len() {
		if list.Get(i).String() != "" && m.Descriptor().Fields().ByNumber(1).Kind() == protoreflect.StringKind {
			out = append(out, list.Get(i).String())
			continue
		}
		scope := list.Get(i).Message()
		tags := scope.Get(scope.Descriptor().Fields().ByName("tags")).List()
		for j := range tags.Len() {
			out = append(out, tags.Get(j).String())
		}
	}
	return out
}

func TestStreamSendsChangesOnce(t *testing.T) {
	partial := frontendtest.Partial()
	s := Stream{Max: 1 << 20}
	for _, step := range []struct{ now, news []string }{
		{[]string{"a", "b"}, []string{"a", "b"}},
		{[]string{"a", "b"}, nil},
		{[]string{"a", "b", "c"}, []string{"c"}},
	} {
		parts := s.Changes(TagNames{step.now, &partial})
		if len(parts) != 1 || !slices.Equal(stringsOf(decode(t, "SearchTagsResponse", parts[0])), step.news) {
			t.Errorf("%q: %q", step.now, parts)
		}
	}
}

func TestRequests(t *testing.T) {
	var b []byte
	str := func(num protowire.Number, s string) {
		b = protowire.AppendString(protowire.AppendTag(b, num, protowire.BytesType), s)
	}
	num := func(num protowire.Number, n uint64) {
		b = protowire.AppendVarint(protowire.AppendTag(b, num, protowire.VarintType), n)
	}
	str(1, "\x0a\x01k\x12\x03a\"b")
	str(1, "\x0a\x01l")
	num(2, 10)
	num(4, 0)
	num(5, 1700000000)
	str(8, "{}")
	num(77, 1)
	for _, tc := range []struct {
		r    *Request
		b    []byte
		want url.Values
	}{
		{&SearchRequest, b, url.Values{"tags": {`k="a\"b" l=""`}, "minDuration": {"10ms"}, "start": {"1700000000"}, "q": {"{}"}, "spss": {"0"}}},
		{&SearchRequest, nil, url.Values{"spss": {"0"}}},
		{&RangeRequest, []byte("\x0a\x02{}\x20\x80\x94\xeb\xdc\x03"), url.Values{"q": {"{}"}, "step": {"1s"}}},
		{&TagValuesRequest, []byte("\x0a\x02.a\x30\x05"), url.Values{"tagName": {".a"}, "limit": {"5"}}},
	} {
		got, err := tc.r.Parameters(tc.b)
		if err != nil || got.Encode() != tc.want.Encode() {
			t.Errorf("%q: %v, %v, want %v", tc.b, got, err, tc.want)
		}
	}
	if _, err := SearchRequest.Parameters([]byte("\x42\x05x")); err == nil {
		t.Error("a cut request was read")
	}
}

func FuzzRequest(f *testing.F) {
	f.Add([]byte("\x0a\x07\x0a\x01k\x12\x02a\"\x42\x02{}"))
	f.Fuzz(func(t *testing.T, b []byte) {
		for _, r := range []*Request{&SearchRequest, &TagNamesRequest, &TagValuesRequest, &RangeRequest, &InstantRequest} {
			if v, err := r.Parameters(b); err == nil && v == nil {
				t.Error("neither parameters nor an error")
			}
		}
	})
}
