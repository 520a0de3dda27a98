package tempoapi

import (
	"net/url"
	"slices"
	"strings"
	"testing"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	ft "github.com/clewtrace/clew/frontend/frontendtest"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/trace"
)

// family is a trace whose spans are named by letters: a > b > c > e > f, and a > d. Of
// c the status is 500, of d 200.
func family(t *testing.T) *trace.Trace {
	td := ptrace.NewTraces()
	spans := td.ResourceSpans().AppendEmpty().ScopeSpans().AppendEmpty().Spans()
	for name, parent := range map[string]byte{"a": 0, "b": 'a', "c": 'b', "d": 'a', "e": 'c', "f": 'e'} {
		s := spans.AppendEmpty()
		s.SetTraceID(pcommon.TraceID{15: 1})
		s.SetSpanID(pcommon.SpanID{7: name[0]})
		s.SetParentSpanID(pcommon.SpanID{7: parent})
		s.SetName(name)
		s.SetStartTimestamp(pcommon.Timestamp(ft.Epoch + uint64(name[0])))
		switch name {
		case "c":
			s.Attributes().PutInt("http.status_code", 500)
		case "d":
			s.Attributes().PutInt("http.status_code", 200)
		}
	}
	wire, err := (&ptrace.ProtoMarshaler{}).MarshalTraces(td)
	if err != nil {
		t.Fatal(err)
	}
	tr, err := trace.Assemble(wire)
	if err != nil {
		t.Fatal(err)
	}
	return tr
}

// These are the cases of Tempo's own tests for q and its related parameters, plus Clew's extensions.
func TestSpansOfATrace(t *testing.T) {
	h := handler(&ft.Querier{Stored: []*trace.Trace{family(t)}})
	const c, cd = "{ .http.status_code = 500 }", "{ .http.status_code > 0 }"
	for _, tc := range []struct{ q, with, want string }{
		{"", "", "abcdef"}, {" ", "&match_depth=x", "abcdef"}, {"{}", "", "abcdef"}, {"{ name = `z` }", "&keep_hierarchy=true", ""},
		{c, "", "c"}, {c, "&match_depth=0", "c"}, {c, "&match_depth=1", "ce"}, {c, "&match_depth=9", "cef"}, {c, "&match_depth=-1", "cef"},
		{c, "&ancestor_depth=-1", "c"}, {c, "&ancestor_depth=-2", "c"}, {c, "&keep_hierarchy=false&ancestor_depth=x&match_depth=1", "ce"},
		{c, "&keep_hierarchy=true", "abc"}, {c, "&keep_hierarchy=true&ancestor_depth=0", "c"}, {c, "&keep_hierarchy=true&ancestor_depth=1", "bc"},
		{c, "&keep_hierarchy=1&ancestor_depth=9", "abc"}, {c, "&keep_hierarchy=true&ancestor_depth=1&match_depth=1", "bce"},
		{c, "&keep_hierarchy=true&match_depth=-1", "abcef"}, {cd, "", "cd"}, {cd, "&keep_hierarchy=true&ancestor_depth=1", "abcd"},
		{cd, "&match_depth=1", "cde"}, {cd, "&keep_hierarchy=true&match_depth=-1", "abcdef"},
		{"{ name = `b` } >> { }", "", "cef"}, {"{ } | count() > 6", "", ""}, {"{ rootName = `a` && span:childCount = 0 }", "", "df"},
		{"{ span:operation = `c` }", "", "c"},
	} {
		target := "/api/v2/traces/1?q=" + url.QueryEscape(tc.q) + tc.with
		partial := tc.want != "abcdef"
		w := ft.Get(h, target)
		if strings.Contains(w.Body.String(), `"status":"PARTIAL","message":"the trace has more spans`) != partial {
			t.Errorf("%s: partial should be %t: %s", target, partial, w.Body)
		}
		w = ft.Get(h, target, "Accept", "application/protobuf")
		if w.Code != 200 {
			t.Fatalf("%s: %d %s", target, w.Code, w.Body)
		}
		wire, status, _ := readV2(t, w.Body.Bytes())
		if names := namesOf(t, wire); names != tc.want || (status == 1) != partial {
			t.Errorf("%s: %q, status %d, want %q", target, names, status, tc.want)
		}
	}
}

func namesOf(t *testing.T, wire []byte) string {
	t.Helper()
	td, err := (&ptrace.ProtoUnmarshaler{}).UnmarshalTraces(wire)
	if err != nil {
		t.Fatal(err)
	}
	var names []string
	for _, rs := range td.ResourceSpans().All() {
		for _, ss := range rs.ScopeSpans().All() {
			for _, s := range ss.Spans().All() {
				names = append(names, s.Name())
			}
		}
	}
	slices.Sort(names)
	return strings.Join(names, "")
}

func TestBadFilters(t *testing.T) {
	q := &ft.Querier{Stored: []*trace.Trace{family(t)}}
	h := handler(q)
	for parameters, want := range map[string]string{
		"q={.a=}":                                    "parameter q: column 5:",
		"q={}|rate()":                                "parameter q: is a metrics query",
		"q={}&match_depth=-2":                        "parameter match_depth:",
		"q={}&match_depth=a":                         "parameter match_depth:",
		"q={}&match_depth=99999999999":               "parameter match_depth:",
		"q={}&keep_hierarchy=perhaps":                "parameter keep_hierarchy:",
		"q={}&keep_hierarchy=true&ancestor_depth=-2": "parameter ancestor_depth:",
		"q={}&%zz":                                   "parameters:",
	} {
		w := ft.Get(h, "/api/v2/traces/1?"+parameters)
		if w.Code != 400 || !strings.HasPrefix(w.Body.String(), want) {
			t.Errorf("%s: %d %q, want 400 %q", parameters, w.Code, w.Body, want)
		}
	}
	// What could not be read is told besides.
	q.Completeness = storage.Completeness{Replaying: true}
	if w := ft.Get(h, "/api/v2/traces/1?q={name=`a`}"); w.Code != 200 || !strings.Contains(w.Body.String(), "than q selects; incomplete answer: the WAL") {
		t.Errorf("%d %s", w.Code, w.Body)
	}
	if w := ft.Get(h, "/api/traces/1?q={"); w.Code != 200 {
		t.Errorf("version 1 knows no q: %d %s", w.Code, w.Body)
	}
}
