package filter

import (
	"encoding/json"
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/jaegertracing/jaeger-idl/query/expression/v1"
	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/querier/traceql/traceqltest"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/trace"
)

const epoch = 1_700_000_000_000_000_000 // 2023-11-14T22:13:20Z

// newSpan returns the only span of a trace.
func newSpan(id byte) (ptrace.Traces, ptrace.ResourceSpans, ptrace.ScopeSpans, ptrace.Span) {
	td := ptrace.NewTraces()
	rs := td.ResourceSpans().AppendEmpty()
	ss := rs.ScopeSpans().AppendEmpty()
	s := ss.Spans().AppendEmpty()
	s.SetTraceID(pcommon.TraceID{15: id})
	s.SetSpanID(pcommon.SpanID{7: id})
	s.SetStartTimestamp(epoch)
	s.SetEndTimestamp(epoch)
	return td, rs, ss, s
}

func assembled(t *testing.T, td ptrace.Traces) *trace.Trace {
	t.Helper()
	b, err := (&ptrace.ProtoMarshaler{}).MarshalTraces(td)
	if err != nil {
		t.Fatal(err)
	}
	out, err := trace.Assemble(b)
	if err != nil {
		t.Fatal(err)
	}
	return out
}

// order is a span with something of everything.
func order(t *testing.T) *trace.Trace {
	td, rs, ss, s := newSpan(0xab)
	rs.SetSchemaUrl("resource/1")
	rs.Resource().Attributes().PutStr("service.name", "shop")
	rs.Resource().Attributes().PutStr("both", "of the resource")
	ss.SetSchemaUrl("scope/1")
	ss.Scope().SetName("lib")
	ss.Scope().SetVersion("1.2")
	ss.Scope().Attributes().PutInt("n", 3)
	s.SetName("POST /orders")
	s.SetParentSpanID(pcommon.SpanID{7: 1})
	s.TraceState().FromRaw("a=b")
	s.SetKind(ptrace.SpanKindServer)
	s.SetEndTimestamp(epoch + 2_500_000_000)
	s.Status().SetCode(ptrace.StatusCodeError)
	s.Status().SetMessage("no stock")
	a := s.Attributes()
	a.PutStr("both", "of the span")
	a.PutInt("code", 500)
	a.PutDouble("ratio", 0.5)
	a.PutBool("paid", true)
	a.PutStr("size", "9")
	a.PutStr("empty", "")
	a.PutEmptyMap("map").PutInt("k", 1)
	a.PutStr("log", "Payment of 12 EUR was refused: card-expired")
	list := a.PutEmptySlice("http.request.header.x-id")
	list.AppendEmpty().SetStr("req-77")
	list.AppendEmpty().SetInt(8)
	for i, name := range []string{"exception", "retry"} {
		e := s.Events().AppendEmpty()
		e.SetName(name)
		e.SetTimestamp(epoch + pcommon.Timestamp(1+i*100_000))
		e.Attributes().PutStr("type", []string{"Timeout", "Backoff"}[i])
	}
	record := s.Events().AppendEmpty() // which no filter may see
	record.SetName("log")
	record.Attributes().PutStr("clew.log", "log")
	l := s.Links().AppendEmpty()
	l.SetTraceID(pcommon.TraceID{15: 7})
	l.SetSpanID(pcommon.SpanID{7: 8})
	l.TraceState().FromRaw("c=d")
	l.Attributes().PutStr("why", "batch")
	return assembled(t, td)
}

// Short forms, so that tests can be read: op(args…).
func write(op string, args ...string) string {
	for i, a := range args {
		if strings.HasPrefix(a, `{"op"`) {
			args[i] = `{"call":` + a + `}`
		}
	}
	return `{"op":"` + op + `","args":[` + strings.Join(args, ",") + `]}`
}

func attr(key string, level ...string) string {
	return fmt.Sprintf(`{"attr":{"key":%q,"level":%q}}`, key, strings.Join(level, ""))
}

func builtinField(name string) string {
	level, name, _ := strings.Cut(name, ".")
	return fmt.Sprintf(`{"field":{"name":%q,"level":%q}}`, name, level)
}

func scalar(value string, typ ...string) string {
	return fmt.Sprintf(`{"scalar":{"value":%s,"type":%q}}`, quoted(value), strings.Join(typ, ""))
}

func list(typ string, values ...string) string {
	return fmt.Sprintf(`{"list":{"values":%s,"type":%q}}`, quoted(values), typ)
}

func quoted(v any) string {
	b, err := json.Marshal(v)
	if err != nil {
		panic(err)
	}
	return string(b)
}

func TestFilters(t *testing.T) {
	span := order(t)
	data := read(t, span)
	event := `{"nested":{"level":"event"}}`
	for want, filters := range map[bool][]string{
		true: {
			write("eq", attr("code"), scalar("500")),
			write("eq", attr("code"), scalar("500", "int")),
			write("eq", scalar("0.5"), attr("ratio", "span")),
			write("eq", attr("paid"), scalar("true")),
			write("eq", attr("both"), scalar("of the span")),
			write("eq", attr("both"), scalar("of the resource")),
			write("ne", attr("both"), scalar("x")),
			write("ne", attr("both", "span"), attr("both", "resource")),
			write("eq", attr("n", "scope"), scalar("3")),
			write("eq", attr("why", "link"), scalar("batch")),
			write("gt", attr("code"), scalar("9")), // as numbers
			write("gt", attr("size"), scalar("500")),
			write("lt", scalar("400"), attr("code")),
			write("eq", attr("http.request.header.x-id"), scalar("req-77")),
			write("eq", attr("http.request.header.x-id"), scalar("8")),
			write("eq", attr("http.request.header.x-id"), scalar(`["req-77",8]`)),
			write("regex", attr("http.request.header.x-id"), scalar("q-7+")),
			write("exists", attr("empty")),
			write("exists", attr("map")),
			write("not", write("exists", attr("none"))),
			write("not", write("in", attr("none"), list("string", "x"))),
			write("in", attr("code"), list("", "404", "500")),
			write("in", attr("code"), list("int", "404", "500")),
			write("not_in", attr("code"), list("int", "404")),
			write("or", write("eq", attr("code"), scalar("1")), write("eq", attr("size"), scalar("9"))),
			write("eq", attr("error"), scalar("true")),
			write("eq", attr("span.kind"), scalar("server")),
			write("eq", attr("otel.status_code"), scalar("ERROR")),

			write("eq", builtinField("span.traceID"), scalar("AB")),
			write("eq", builtinField("span.spanID"), scalar("00000000000000ab")),
			write("eq", builtinField("span.parentSpanID"), scalar("1")),
			write("eq", builtinField("span.traceState"), scalar("a=b")),
			write("regex", builtinField("span.name"), scalar("/ord.rs")),
			write("in", builtinField("span.kind"), list("", "client", "server")),
			write("regex", builtinField("span.kind"), scalar("er")),
			write("eq", builtinField("span.status"), scalar("error")),
			write("eq", builtinField("span.statusMessage"), scalar("no stock", "string")),
			write("gt", builtinField("span.duration"), scalar("2s")),
			write("eq", builtinField("span.startTime"), scalar("2023-11-14T22:13:20Z")),
			write("lt", builtinField("span.startTime"), builtinField("span.endTime")),
			write("eq", builtinField("resource.service"), scalar("shop")),
			write("eq", builtinField("resource.schemaURL"), scalar("resource/1")),
			write("eq", builtinField("scope.name"), scalar("lib")),
			write("eq", builtinField("scope.version"), scalar("1.2")),
			write("eq", builtinField("scope.schemaURL"), scalar("scope/1")),
			write("eq", builtinField("event.name"), scalar("retry")),
			write("gt", builtinField("event.time"), scalar("2023-11-14T22:13:20.0001Z")),
			write("gt", builtinField("event.timeSinceStart"), scalar("50us")),
			write("eq", builtinField("link.traceID"), scalar("7")),
			write("eq", builtinField("link.spanID"), scalar("8")),
			write("eq", builtinField("link.traceState"), scalar("c=d")),

			write("and", write("eq", builtinField("event.name"), scalar("exception")), write("gt", builtinField("event.timeSinceStart"), scalar("50us"))),
			write("some", event, write("and", write("eq", builtinField("event.name"), scalar("retry")), write("gt", builtinField("event.timeSinceStart"), scalar("50us")))),
			write("some", event, write("not", write("eq", attr("type", "event"), scalar("Timeout")))),
			write("some", event, write("eq", attr("code"), scalar("500"))),
			write("phrase", attr("log"), list("", "was", "REFUSED", "card")),
			write("fulltext", attr("log"), list("string", "card", "payment")),
			write("eq", scalar("1"), scalar("1")),
		},
		false: {
			write("some", event, write("exists", attr("clew.log", "event"))),
			write("eq", attr("code"), scalar("500", "string")),
			write("eq", attr("size"), scalar("9", "int")),
			write("eq", attr("both", "resource"), scalar("of the span")),
			write("ne", attr("both"), scalar("of the resource")), // none of several values may fit
			write("ne", attr("none"), scalar("x")),
			write("not_in", attr("none"), list("string", "x")),
			write("gt", attr("code"), scalar("1000")),
			write("eq", attr("n"), scalar("3")), // that of the scope has to be asked for
			write("eq", attr("map"), scalar(`{"k":1}`)),
			write("regex", attr("code"), scalar("5")), // no text
			write("eq", attr("error"), scalar("false")),
			write("ne", builtinField("link.traceID"), scalar("7")),
			write("not", write("some", `{"nested":{"level":"link"}}`, write("eq", attr("why", "link"), scalar("batch")))),
			write("some", event, write("and", write("eq", builtinField("event.name"), scalar("exception")), write("gt", builtinField("event.timeSinceStart"), scalar("50us")))),
			write("phrase", attr("log"), list("", "refused", "was")),
			write("fulltext", attr("log"), list("", "car")),
			write("regex", builtinField("span.name"), scalar("post")),
		},
	} {
		for _, text := range filters {
			f, err := FromJSON(text)
			if err != nil {
				t.Errorf("%s: %v", text, err)
				continue
			}
			if got := f.Matches(span, storage.TimeRange{}); got != want {
				t.Errorf("%s selects the span: %t, want %t", text, got, want)
			}
			checkSaid(t, f, text, data, span)
		}
	}
	f, err := FromJSON(write("eq", attr("code"), scalar("500")))
	if err != nil || f.Matches(span, storage.TimeRange{End: epoch}) || f.Matches(span, storage.TimeRange{Start: epoch + 1}) || !f.Matches(span, storage.TimeRange{Start: epoch, End: epoch + 1}) {
		t.Errorf("the time does not count (%v)", err)
	}
}

func read(t *testing.T, traces ...*trace.Trace) *traceqltest.Data {
	t.Helper()
	var wires [][]byte
	for _, tr := range traces {
		wires = append(wires, tr.Wire())
	}
	data, err := traceqltest.Read(wires...)
	if err != nil {
		t.Fatal(err)
	}
	return data
}

// checkSaid holds what is said in TraceQL to what a filter selects, in traces of one span.
func checkSaid(t *testing.T, f *Filter, text string, data *traceqltest.Data, traces ...*trace.Trace) {
	t.Helper()
	selected := func(q *traceql.Query) map[trace.ID]bool {
		out := map[trace.ID]bool{}
		for _, m := range data.Search(&traceql.SearchRequest{Query: q, Limit: len(traces), SpansPerSpanset: 1}).Traces {
			out[m.ID] = true
		}
		return out
	}
	wide := selected(f.Superset())
	narrow := selected((&Filter{root: said1{f.root}}).Superset())
	for _, tr := range traces {
		is := f.Matches(tr, storage.TimeRange{})
		if is && !wide[tr.ID] || narrow[tr.ID] && !is {
			t.Errorf("%s selects %s: %t; %s: %t; what is narrower: %t\n%q", text, tr.ID, is, f.Superset(), wide[tr.ID], narrow[tr.ID], tr.Wire())
		}
	}
}

// said1 has what is narrow said.
type said1 struct{ predicate }

func (s said1) superset() traceql.FieldExpr { return s.subset() }

// TestSupersetFindsAll compares random filters over random spans with what TraceQL finds of them.
func TestSupersetFindsAll(t *testing.T) {
	seed := testseed.New(t)
	r := rand.New(rand.NewPCG(seed, 1))
	pick := func(list ...string) string { return list[r.IntN(len(list))] }
	put := func(m pcommon.Map) {
		for range r.IntN(3) {
			v := m.PutEmpty(pick("a", "b", "error", "span.kind"))
			for {
				switch r.IntN(7) {
				case 0:
					v.SetInt(int64(r.IntN(3)))
				case 1:
					v.SetDouble([]float64{1, 1.5, math.NaN(), math.Inf(1)}[r.IntN(4)])
				case 2:
					v.SetBool(r.IntN(2) == 0)
				case 3:
					if v.Type() != pcommon.ValueTypeSlice {
						v.SetEmptySlice()
					}
					v = v.Slice().AppendEmpty()
					continue
				case 4:
					v.SetEmptyMap()
				default:
					v.SetStr(pick("1", "x", "x y", "true", "", "server"))
				}
				break
			}
		}
	}
	var traces []*trace.Trace
	for i := range 60 {
		td, rs, ss, s := newSpan(byte(i + 1))
		if r.IntN(3) > 0 {
			rs.Resource().Attributes().PutStr("service.name", pick("x", "shop"))
		}
		put(rs.Resource().Attributes())
		put(ss.Scope().Attributes())
		ss.Scope().SetName(pick("", "x"))
		put(s.Attributes())
		s.SetName(pick("", "x", "x y"))
		s.SetKind(ptrace.SpanKind(r.IntN(6)))
		s.Status().SetCode(ptrace.StatusCode(r.IntN(3)))
		s.Status().SetMessage(pick("", "x"))
		s.SetEndTimestamp(epoch + pcommon.Timestamp(r.IntN(3)))
		for range r.IntN(3) {
			e := s.Events().AppendEmpty()
			e.SetName(pick("", "x"))
			e.SetTimestamp(epoch + pcommon.Timestamp(r.IntN(3)))
			put(e.Attributes())
		}
		if r.IntN(2) == 0 {
			put(s.Links().AppendEmpty().Attributes())
		}
		traces = append(traces, assembled(t, td))
	}
	data := read(t, traces...)
	constant := func() string {
		return pick("1", "1.5", "x", "x y", "true", "false", "", `["x"]`, "NaN", "server", "2ns", "unknown-service", "error", "2023-11-14T22:13:20.000000001Z", "0000000000000001")
	}
	reference := func() string {
		if r.IntN(2) == 0 {
			return attr(pick("a", "b", "error", "span.kind", "otel.status_code", "otel.scope.name"), pick("", "", "span", "resource", "scope", "event", "link"))
		}
		f := expression.Fields()[r.IntN(len(expression.Fields()))]
		return builtinField(string(f.Level) + "." + f.Name)
	}
	var random func(depth int) string
	random = func(depth int) string {
		if depth > 0 && r.IntN(2) == 0 {
			switch op := pick("and", "or", "not", "some"); op {
			case "not":
				return write(op, random(depth-1))
			case "some":
				return write(op, `{"nested":{"level":"`+pick("event", "link")+`"}}`, random(depth-1))
			default:
				return write(op, random(depth-1), random(depth-1))
			}
		}
		switch op := pick("eq", "ne", "gt", "lte", "eq", "ne", "exists", "in", "not_in", "regex", "fulltext"); op {
		case "exists":
			return write(op, reference())
		case "in", "not_in":
			return write(op, reference(), list(pick("", "string"), constant(), constant()))
		case "regex":
			return write(op, reference(), scalar(pick("x", "x.y", ".*", "er")))
		case "fulltext":
			return write(op, reference(), list("", "Y"))
		default:
			other := scalar(constant(), pick("", "", "string", "int", "double", "bool"))
			if r.IntN(4) == 0 {
				other = reference()
			}
			return write(op, reference(), other)
		}
	}
	good := 0
	for good < 1000 {
		text := random(3)
		if f, err := FromJSON(text); err == nil { // else types do not go together
			good++
			checkSaid(t, f, text, data, traces...)
		}
		if t.Failed() {
			return
		}
	}
}

// TestVocabulary checks that every operator, level and field that Jaeger defines is supported.
func TestVocabulary(t *testing.T) {
	for _, op := range expression.Operators() {
		if _, err := FromJSON(write(string(op))); err == nil || strings.Contains(err.Error(), "not an operator") {
			t.Errorf("%s: %v", op, err)
		}
	}
	for _, f := range expression.Fields() {
		if builtinFields[string(f.Level)+"."+f.Name].of == nil {
			t.Errorf("%s.%s is not known", f.Level, f.Name)
		}
	}
	for _, l := range expression.Levels() {
		if _, err := FromJSON(write("exists", attr("a", string(l)))); err != nil {
			t.Errorf("%s: %v", l, err)
		}
	}
}

func TestBadFilters(t *testing.T) {
	x := write("exists", attr("a"))
	deep := x
	for range maxDepth {
		deep = write("not", deep)
	}
	event := `{"nested":{"level":"event"}}`
	for text, want := range map[string]string{
		`{`:                          "want JSON such as",
		`{"op":"eq","argz":[]}`:      "argz",
		x + x:                        "unexpected data",
		`{"op":"matches","args":[]}`: "not an operator",
		write("and", x):              "wants 2 args or more",
		write("not", x, x):           "wants 1 args",
		write("not", attr("a")):      "wants calls",
		`{"op":"not","args":[{}]}`:   "exactly one",
		`{"op":"exists","args":[{"attr":{"key":"a"},"scalar":{"value":"a"}}]}`: "exactly one",
		write("exists", attr("")):                                             "no key",
		write("exists", attr("a", "trace")):                                   "want span, resource",
		write("exists", builtinField("span.service")):                         "not known",
		write("exists", scalar("a")):                                          "wants attr or field",
		write("eq", builtinField("span.duration"), scalar("banana")):          "such as 2s",
		write("eq", builtinField("span.duration"), scalar("5", "int")):        "is a duration",
		write("eq", builtinField("span.startTime"), scalar("now")):            "want a time",
		write("eq", builtinField("span.kind"), scalar("SERVER")):              "unspecified, internal",
		write("gt", builtinField("span.kind"), scalar("server")):              "no order",
		write("gt", attr("a"), scalar("true", "bool")):                        "no order",
		write("eq", builtinField("span.duration"), builtinField("span.name")): "different types",
		write("eq", attr("a"), scalar("x", "int")):                            "is not a valid int",
		write("eq", attr("a"), scalar("x", "date")):                           "want string, int",
		write("eq", attr("a"), list("", "x")):                                 "scalars",
		write("in", attr("a"), scalar("x")):                                   "wants a list",
		write("in", attr("a"), list("")):                                      "wants a list",
		write("in", attr("a"), list("int", "x")):                              "is not a valid int",
		write("regex", attr("a"), scalar("(")):                                "missing closing",
		write("regex", attr("a"), scalar("^a")):                               "^ and $",
		write("regex", attr("a"), scalar(`a\b`)):                              `\b`,
		write("regex", attr("a"), scalar("a*?")):                              "*?",
		write("regex", attr("a"), scalar("(?i)a")):                            "(?i)",
		write("regex", builtinField("span.duration"), scalar("2")):            "not a text",
		write("some", event, write("not", write("some", event, x))):           "which is ambiguous",
		write("some", `{"nested":{"level":"span"}}`, x):                       "want event or link",
		write("some", attr("a"), x):                                           "wants nested",
		write("fulltext", builtinField("span.name"), list("", "a")):           "not to fields",
		write("phrase", attr("a"), list("", "two words")):                     "want one word",
		deep: "more than 20 deep",
	} {
		if _, err := FromJSON(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.200s: %v, want %q", text, err, want)
		}
	}
}

// wire is a filter as the message that gRPC has.
func wire(t *testing.T, text string) []byte {
	var c call
	if err := json.Unmarshal([]byte(text), &c); err != nil {
		t.Fatal(err)
	}
	return wireOf(&c)
}

func wireOf(c *call) []byte {
	put := func(b []byte, num protowire.Number, v string) []byte {
		return protowire.AppendString(protowire.AppendTag(b, num, protowire.BytesType), v)
	}
	b := put(nil, 1, c.Op)
	for _, a := range c.Args {
		var m []byte
		switch {
		case a.Attr != nil:
			m = put(nil, 1, string(put(put(nil, 1, a.Attr.Key), 2, a.Attr.Level)))
		case a.Field != nil:
			m = put(nil, 2, string(put(put(nil, 1, a.Field.Name), 2, a.Field.Level)))
		case a.Nested != nil:
			m = put(nil, 3, string(put(nil, 1, a.Nested.Level)))
		case a.Scalar != nil:
			m = put(nil, 4, string(put(put(nil, 1, a.Scalar.Value), 2, a.Scalar.Type)))
		case a.List != nil:
			var l []byte
			for _, v := range a.List.Values {
				l = put(l, 1, v)
			}
			m = put(nil, 5, string(put(l, 2, a.List.Type)))
		case a.Call != nil:
			m = put(nil, 6, string(wireOf(a.Call)))
		}
		b = put(b, 2, string(m))
	}
	return b
}

func TestWire(t *testing.T) {
	text := write("and",
		write("some", `{"nested":{"level":"event"}}`, write("eq", builtinField("event.name"), scalar("retry", "string"))),
		write("in", attr("code", "span"), list("int", "500", "404")))
	f, err := FromWire(wire(t, text))
	if err != nil || !f.Matches(order(t), storage.TimeRange{}) {
		t.Fatalf("%v, or it does not fit", err)
	}
	same, err := FromJSON(text)
	if err != nil || f.Superset().String() != same.Superset().String() {
		t.Errorf("%s, from JSON %s", f.Superset(), same.Superset())
	}
	b := wire(t, write("exists", attr("a")))
	for range 10_000 { // must not fill the stack
		b = protowire.AppendBytes(protowire.AppendTag(nil, 6, protowire.BytesType), b)
		b = protowire.AppendBytes(protowire.AppendTag(nil, 2, protowire.BytesType), b)
	}
	if _, err := FromWire(b); err == nil || !strings.Contains(err.Error(), "deep") {
		t.Errorf("10,000 calls in each other: %v", err)
	}
}

func FuzzFromWire(f *testing.F) {
	f.Add([]byte("\n\x06exists\x12\x05\n\x03\n\x01a"))
	f.Fuzz(func(_ *testing.T, b []byte) {
		if got, err := FromWire(b); err == nil {
			got.Superset()
		}
	})
}
