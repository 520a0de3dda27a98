package record

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"testing"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/plog"
	logspb "go.opentelemetry.io/proto/otlp/logs/v1"
	tracepb "go.opentelemetry.io/proto/otlp/trace/v1"
	"google.golang.org/protobuf/proto"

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

func TestRecordsThatAreSentAgain(t *testing.T) {
	for _, c := range []struct {
		name     string
		time     pcommon.Timestamp
		requests []string // each letter is a line
		want     string
	}{
		{"a part again", 1000, []string{"ab", "b"}, "ab"},
		{"other batches", 1000, []string{"ab", "c", "a", "bc"}, "abc"},
		{"another order", 1000, []string{"ab", "ba"}, "ab"},
		{"a repeated line", 1000, []string{"abb", "bb"}, "abb"},
		{"different lines", 1000, []string{"a", "b"}, "ab"},
		{"no time, which may be a line that is logged again", 0, []string{"ab", "ab"}, "aabb"},
	} {
		var requests [][]byte
		for _, lines := range append([]string{""}, c.requests...) { // the first arrives at time 0
			var fill []func(plog.LogRecord)
			for _, line := range lines {
				fill = append(fill, func(r plog.LogRecord) {
					warning(string(line))(r)
					r.SetTimestamp(c.time)
				})
			}
			requests = append(requests, request(t, fill...))
		}
		list, _ := stored(t, requests...)
		var got []byte
		for _, r := range list {
			got = append(got, r.Event[len(r.Event)-1]) // the body is its last field
		}
		if slices.Sort(got); string(got) != c.want {
			t.Errorf("%s: %q, want %q", c.name, got, c.want)
		}
	}
}

// TestDifferentLinesStayApart changes two stored lines of one request, so that they could be taken for copies. Another
// request has a third line of their time.
func TestDifferentLinesStayApart(t *testing.T) {
	convert := func(fill ...func(plog.LogRecord)) []byte {
		spans, _, err := new(Converter).Convert(request(t, fill...), Selection{}, 1)
		if err != nil {
			t.Fatal(err)
		}
		return spans
	}
	login := func(user string) func(plog.LogRecord) {
		return func(r plog.LogRecord) {
			warning("login failed")(r)
			r.Attributes().PutStr("user", user)
		}
	}
	replace := func(spans []byte, from, to string) []byte { return bytes.ReplaceAll(spans, []byte(from), []byte(to)) }
	repeated := convert(warning("again"), warning("again"))
	ids := listOf(t, repeated)
	for name, spans := range map[string][]byte{
		"a redacted attribute": replace(convert(login("ann"), login("bob")), "bob", "ann"),
		"a dropped member":     replace(convert(warning(`{"user":"ann"}`), warning(`{"user":"bob"}`)), "bob", "ann"),
		"a redacted body":      replace(replace(convert(warning("ann"), warning("bob")), "bob", "ann"), "log.body", "log.gone"),
		"the IDs of 0.6.0":     replace(repeated, string(ids[1].id[4:]), string(ids[0].id[4:])),
	} {
		if list := listOf(t, spans, convert(warning("other"))); len(list) != 3 {
			t.Errorf("%s: %d records, want 3", name, len(list))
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
