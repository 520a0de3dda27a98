package record

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"testing"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/plog"
	"go.opentelemetry.io/collector/pdata/ptrace"
	logspb "go.opentelemetry.io/proto/otlp/logs/v1"
	tracepb "go.opentelemetry.io/proto/otlp/trace/v1"
	"google.golang.org/protobuf/proto"

	"github.com/clewtrace/clew/storage/semconv"
	"github.com/clewtrace/clew/storage/tenant/reasons"
	"github.com/clewtrace/clew/storage/trace"
)

// request returns a request with a record of one span for each function, which completes it.
func request(t testing.TB, fill ...func(plog.LogRecord)) []byte {
	logs := plog.NewLogs()
	records := logs.ResourceLogs().AppendEmpty().ScopeLogs().AppendEmpty().LogRecords()
	for _, f := range fill {
		r := records.AppendEmpty()
		r.SetTraceID(pcommon.TraceID{1})
		r.SetSpanID(pcommon.SpanID{2})
		r.SetTimestamp(1000)
		f(r)
	}
	wire, err := new(plog.ProtoMarshaler).MarshalLogs(logs)
	if err != nil {
		t.Fatal(err)
	}
	return wire
}

func warning(text string) func(plog.LogRecord) {
	return func(r plog.LogRecord) {
		r.SetSeverityNumber(plog.SeverityNumberWarn)
		r.Body().SetStr(text)
	}
}

// stored converts requests, and returns the records that a lookup would find.
func stored(t *testing.T, requests ...[]byte) (list []Record, dropped map[string]int) {
	var fragments [][]byte
	var c Converter
	for i, req := range requests {
		spans, d, err := c.Convert(req, Selection{MinSeverity: 13}, uint64(i))
		if err != nil {
			t.Fatal(err)
		}
		fragments, dropped = append(fragments, slices.Clone(spans)), d
	}
	return listOf(t, fragments...), dropped
}

func listOf(t *testing.T, fragments ...[]byte) []Record {
	whole, err := trace.Assemble(fragments...)
	if err != nil {
		t.Fatal(err)
	}
	return List(whole)
}

func TestSelection(t *testing.T) {
	list, dropped := stored(t, request(t,
		warning("slow"),
		func(r plog.LogRecord) { r.SetSeverityText("Error") },
		func(r plog.LogRecord) { r.Attributes().PutStr("exception.type", "E") },
		func(r plog.LogRecord) { r.SetEventName("db.client.operation.exception") },
		func(r plog.LogRecord) { r.Attributes().PutStr("event.name", "gen_ai.choice") },
		func(r plog.LogRecord) { r.SetEventName("cart.emptied") },
		func(r plog.LogRecord) { r.SetSeverityNumber(plog.SeverityNumberInfo4) },
		func(r plog.LogRecord) { r.SetEventName("started"); r.SetTraceID(pcommon.TraceID{}) },
		func(r plog.LogRecord) { r.SetEventName("started"); r.SetSeverityNumber(plog.SeverityNumberInfo) },
	))
	var kinds []Kind
	for _, r := range list {
		kinds = append(kinds, r.Kind)
	}
	if want := []Kind{Log, Log, Exception, Exception, Message, Event}; !slices.Equal(kinds, want) {
		t.Errorf("kept %v, want %v", kinds, want)
	}
	if want := map[string]int{reasons.LowSeverity: 2, reasons.NoTrace: 1}; !maps.Equal(dropped, want) {
		t.Errorf("dropped %v, want %v", dropped, want)
	}
	if got := Limit(list, 4); len(got) != 4 || got[0].Kind != Log || got[1].Kind != Exception || got[3].Kind != Message {
		t.Errorf("the four that matter most: %v", got)
	}
}

// TestRetriesAndOrder sends records of one instant twice. Half of them are equal to another.
func TestRetriesAndOrder(t *testing.T) {
	var fill []func(plog.LogRecord)
	for i := range 600 {
		fill = append(fill, warning(fmt.Sprintf("<%d>", i/2)))
	}
	req := request(t, fill...)
	list, _ := stored(t, req, req)
	if len(list) != len(fill) {
		t.Fatalf("%d records, want %d", len(list), len(fill))
	}
	for i, r := range list {
		if !bytes.Contains(r.Event, fmt.Appendf(nil, "<%d>", i/2)) {
			t.Fatalf("record %d is %q", i, r.Event)
		}
	}
}

// lineForms are the places in which records may differ.
var lineForms = map[string]func(r plog.LogRecord, line string){
	"a text":       func(r plog.LogRecord, line string) { r.Body().SetStr(line) },
	"JSON":         func(r plog.LogRecord, line string) { r.Body().SetStr(`{"user":"` + line + `"}`) },
	"a map":        func(r plog.LogRecord, line string) { r.Body().SetEmptyMap().PutStr("user", line) },
	"no body":      func(r plog.LogRecord, line string) { r.Attributes().PutStr("user", line) },
	"an attribute": func(r plog.LogRecord, line string) { warning("login failed")(r); r.Attributes().PutStr("user", line) },
}

// convertLines returns the spans of some requests, in which each letter is a record of the same span and time.
func convertLines(t *testing.T, form string, at pcommon.Timestamp, keep Selection, requests ...string) (fragments [][]byte) {
	for i, letters := range requests {
		var fill []func(plog.LogRecord)
		for _, letter := range letters {
			fill = append(fill, func(r plog.LogRecord) {
				r.SetTimestamp(at)
				lineForms[form](r, "<<"+string(letter))
			})
		}
		spans, _, err := new(Converter).Convert(request(t, fill...), keep, uint64(i+1))
		if err != nil {
			t.Fatal(err)
		}
		fragments = append(fragments, spans)
	}
	return fragments
}

// lettersOf returns the sorted letters of the records of convertLines.
func lettersOf(list []Record) string {
	var letters []byte
	for _, r := range list {
		_, rest, _ := bytes.Cut(r.Event, []byte("<<"))
		letters = append(letters, rest[0])
	}
	slices.Sort(letters)
	return string(letters)
}

// changeSpans returns a converted request with a change to each span.
func changeSpans(t *testing.T, spans []byte, change func(ptrace.Span)) []byte {
	traces, err := new(ptrace.ProtoUnmarshaler).UnmarshalTraces(spans)
	if err != nil {
		t.Fatal(err)
	}
	for _, s := range traces.ResourceSpans().At(0).ScopeSpans().At(0).Spans().All() {
		change(s)
	}
	if spans, err = new(ptrace.ProtoMarshaler).MarshalTraces(traces); err != nil {
		t.Fatal(err)
	}
	return spans
}

func TestRecordsThatAreSentAgain(t *testing.T) {
	for _, c := range []struct {
		name     string
		time     pcommon.Timestamp
		requests []string
		want     string
	}{
		{"a part again", 1000, []string{"ab", "b"}, "ab"},
		{"other batches", 1000, []string{"ab", "c", "a", "bc"}, "abc"},
		{"another order", 1000, []string{"ab", "ba"}, "ab"},
		{"a repeated line", 1000, []string{"abb", "bb", "b"}, "abb"},
		{"a repeated line beside another request", 1000, []string{"bb", "a"}, "abb"},
		{"different lines", 1000, []string{"a", "b"}, "ab"},
		{"no time, which may be a line that is logged again", 0, []string{"ab", "ab"}, "aabb"},
	} {
		for form := range lineForms {
			if got := lettersOf(listOf(t, convertLines(t, form, c.time, Selection{}, c.requests...)...)); got != c.want {
				t.Errorf("%s, with %s: %q, want %q", c.name, form, got, c.want)
			}
		}
	}
}

// TestCopyInAnotherEncoding has the attributes of a copy in another order, as a block or a Collector may have them.
func TestCopyInAnotherEncoding(t *testing.T) {
	fragments := convertLines(t, "an attribute", 1000, Selection{}, "ab", "ab")
	fragments[1] = changeSpans(t, fragments[1], func(s ptrace.Span) {
		attributes := s.Events().At(0).Attributes()
		attributes.Remove(semconv.LogBody)
		attributes.PutStr(semconv.LogBody, "login failed")
	})
	if got := lettersOf(listOf(t, fragments...)); got != "ab" {
		t.Errorf("the records are %q", got)
	}
}

// TestRecordsWithoutMarks has a request that a release up to 0.6.0 has stored, and that is then sent again.
func TestRecordsWithoutMarks(t *testing.T) {
	for _, requests := range [][]string{{"abb"}, {"abb", "abb"}, {"abb", "b", "ba"}} {
		fragments := convertLines(t, "JSON", 1000, Selection{}, requests...)
		fragments[0] = changeSpans(t, fragments[0], func(s ptrace.Span) { s.SetFlags(0) })
		if got := lettersOf(listOf(t, append(fragments, fragments[0])...)); got != "abb" {
			t.Errorf("%q: the records are %q", requests, got)
		}
	}
}

// TestDifferentLinesStayApart removes all that tells the lines a, b and c apart. They have different positions in two
// requests, of which one is repeated.
func TestDifferentLinesStayApart(t *testing.T) {
	for _, c := range []struct {
		form   string
		keep   Selection
		remove func(attributes pcommon.Map)
	}{
		{"an attribute", Selection{}, func(attributes pcommon.Map) { attributes.Remove("user") }},
		{"a text", Selection{}, func(attributes pcommon.Map) { attributes.Remove(semconv.LogBody) }},
		{"a text", Selection{WithoutText: true}, func(pcommon.Map) {}},
		{"a map", Selection{}, func(attributes pcommon.Map) {
			body, _ := attributes.Get(semconv.LogBody)
			body.Map().Remove("user")
		}},
	} {
		fragments := convertLines(t, c.form, 1000, c.keep, "c", "xab", "xab")
		for i := range fragments {
			fragments[i] = changeSpans(t, fragments[i], func(s ptrace.Span) {
				c.remove(s.Events().At(0).Attributes())
				if isX := i > 0 && s.SpanID()[3] == 1; isX {
					s.Events().At(0).SetName("other")
				}
			})
		}
		if list := listOf(t, fragments...); len(list) != 4 {
			t.Errorf("%s, %+v: %d records, want 4", c.form, c.keep, len(list))
		}
	}
}

// FuzzConvert checks that the result has the structure of a request with spans. Where OTLP's own decoder reads the
// request, the result must be readable too, and each record must be either in it or counted.
func FuzzConvert(f *testing.F) {
	f.Add(request(f, warning("a"), warning("b")))
	f.Add(request(f, func(r plog.LogRecord) {
		r.SetEventName("gen_ai.choice")
		r.Body().SetEmptyMap().PutEmptySlice("parts").AppendEmpty().SetInt(1)
		r.Attributes().PutStr("exception.type", "E")
	}, func(r plog.LogRecord) { r.SetTraceID(pcommon.TraceID{}) }))
	for _, s := range shapes {
		f.Add(s.request(f))
	}
	f.Fuzz(func(t *testing.T, req []byte) {
		spans, dropped, err := new(Converter).Convert(req, Selection{MinSeverity: 13}, 1)
		if err != nil {
			return
		}
		for i := 0; i < len(spans); {
			if _, i = trace.NextField(spans, i); i < 0 {
				t.Fatalf("malformed result %x", spans)
			}
		}
		var in logspb.LogsData
		if proto.Unmarshal(req, &in) != nil {
			return
		}
		var out tracepb.TracesData
		if err := proto.Unmarshal(spans, &out); err != nil {
			t.Fatalf("result %x: %v", spans, err)
		}
		if whole, err := trace.Assemble(spans); err == nil {
			for _, r := range List(whole) {
				shown(t, r)
			}
		}
		missing := 0
		for _, resource := range in.ResourceLogs {
			for _, scope := range resource.ScopeLogs {
				missing += len(scope.LogRecords)
			}
		}
		for _, resource := range out.ResourceSpans {
			for _, scope := range resource.ScopeSpans {
				missing -= len(scope.Spans)
			}
		}
		for _, n := range dropped {
			missing -= n
		}
		if missing != 0 {
			t.Fatalf("%d records are neither kept nor counted", missing)
		}
	})
}

func TestLimitKeepsTheMostSevere(t *testing.T) {
	var fill []func(plog.LogRecord)
	for i, severity := range []plog.SeverityNumber{13, 13, 17, 13, 21, 17} {
		fill = append(fill, func(r plog.LogRecord) {
			r.SetSeverityNumber(severity)
			r.SetTimestamp(pcommon.Timestamp(i + 1))
		})
	}
	fill = append(fill, func(r plog.LogRecord) { r.SetEventName("gen_ai.choice") })
	for n, want := range map[int][]uint64{1: {1000}, 3: {3, 5, 1000}, 5: {1, 3, 5, 6, 1000}} {
		list, _ := stored(t, request(t, fill...))
		var got []uint64
		for _, r := range Limit(list, n) {
			got = append(got, r.Time)
		}
		if !slices.Equal(got, want) {
			t.Errorf("the times of %d records are %v, want %v", n, got, want)
		}
	}
}

func TestAbsurdTimes(t *testing.T) {
	const right, seconds, millis = 1_800_000_000e9, 1_800_000_000, 1_800_000_000e3
	const hour = 3600e9
	const year2000 = 946_684_800e9
	const zeroOfGo = 11_651_379_494_838_206_464 // uint64(time.Time{}.UnixNano())
	var c Converter
	for _, row := range []struct {
		time, observed, want uint64
		reported             []uint64
	}{
		{seconds, right, right, []uint64{seconds}},
		{seconds, 0, right, []uint64{seconds}},
		{millis, 0, right, []uint64{millis}},
		{1000 * millis, 0, right, []uint64{1000 * millis}},
		{millis, seconds, right, []uint64{millis}},
		{0, millis, right, []uint64{millis}},
		{hour, 0, hour, []uint64{hour}}, // of a monotonic clock
		{right, millis, right, nil},
		{1, right, right, []uint64{1}},
		{year2000, right, right, []uint64{year2000}},
		{zeroOfGo, right, right, []uint64{zeroOfGo}},
		{right + 48*hour, right, right, []uint64{right + 48*hour}},
		{right, year2000, right, nil},
		{right, zeroOfGo, right, nil},
		{right - 500*hour, right, right - 500*hour, nil}, // a shipper reads an old file
		{right + hour, right, right + hour, nil},
	} {
		req := request(t, func(r plog.LogRecord) {
			r.SetTimestamp(pcommon.Timestamp(row.time))
			r.SetObservedTimestamp(pcommon.Timestamp(row.observed))
		})
		spans, _, err := c.Convert(req, Selection{}, right+1e9)
		if err != nil {
			t.Fatal(err)
		}
		got := listOf(t, spans)[0].Time
		if reported := c.Notes().WrongTimes; got != row.want || !slices.Equal(reported, row.reported) {
			t.Errorf("%v: stored at %d, reported %v", row, got, reported)
		}
	}
}

func TestOwnAttributesDoNotPassForClews(t *testing.T) {
	list, _ := stored(t, request(t, func(r plog.LogRecord) {
		warning("real")(r)
		for _, key := range []string{"log.severity_text", "log.body", "event", "clew.log", "clew.log.service", "clew.login"} {
			r.Attributes().PutStr(key, "own")
		}
	}))
	var got []string
	for _, a := range shown(t, list[0]).Attributes {
		got = append(got, a.Key+"="+a.Value.GetStringValue())
	}
	want := []string{"log.severity_number=", "log.body=real", "log.attribute.log.severity_text=own", "log.attribute.log.body=own", "log.attribute.event=own",
		"log.attribute.clew.log=own", "log.attribute.clew.log.service=own", "clew.login=own", "clew.log=log"}
	if !slices.Equal(got, want) {
		t.Errorf("attributes %q, want %q", got, want)
	}
}
