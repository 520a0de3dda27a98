package otlpwire

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"
	"go.opentelemetry.io/collector/pdata/ptrace/ptraceotlp"
	collectortrace "go.opentelemetry.io/proto/otlp/collector/trace/v1"
	"google.golang.org/protobuf/proto"

	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/tenant/reasons"
	"github.com/clewtrace/clew/storage/trace"
)

// request has spans of many traces under several resources and scopes; every
// bad-th span has a zero span ID.
func request(spans, bad int) []byte {
	td := ptrace.NewTraces()
	n := 0
	for r := range 3 {
		rs := td.ResourceSpans().AppendEmpty()
		rs.SetSchemaUrl("https://example.test/1")
		rs.Resource().Attributes().PutStr("service.name", string(rune('a'+r)))
		for range 2 {
			ss := rs.ScopeSpans().AppendEmpty()
			ss.Scope().SetName("lib")
			for range spans / 6 {
				n++
				sp := ss.Spans().AppendEmpty()
				sp.SetTraceID(pcommon.TraceID{1, byte(n / 10)})
				if bad == 0 || n%bad != 0 {
					sp.SetSpanID(pcommon.SpanID{byte(n), byte(n >> 8), 1})
				}
				sp.SetName("operation")
				sp.SetStartTimestamp(pcommon.Timestamp(n))
				for _, k := range []string{"http.method", "http.route", "net.peer", "user.id", "k8s.pod.name", "db.statement", "rpc.method", "thread.name"} {
					sp.Attributes().PutStr(k, "some value of "+k)
				}
			}
		}
	}
	b, _ := ptraceotlp.NewExportRequestFromTraces(td).MarshalProto()
	return b
}

func decode(t testing.TB, b []byte) ptrace.Traces {
	t.Helper()
	td, err := (&ptrace.ProtoUnmarshaler{}).UnmarshalTraces(b)
	if err != nil {
		t.Fatal(err)
	}
	return td
}

func TestSplitOneGroup(t *testing.T) {
	req := request(60, 0)
	res, err := new(Splitter).Split(req, nil)
	if err != nil || res.Dropped != nil || res.Parts[0].Spans != 60 {
		t.Fatalf("%+v, %v", res, err)
	}
	if &res.Parts[0].Payload[0] != &req[0] {
		t.Error("a request that needs no change was copied")
	}
}

func TestSplitRefusesBadSpansAlone(t *testing.T) {
	res, err := new(Splitter).Split(request(60, 7), nil)
	if err != nil {
		t.Fatal(err)
	}
	if res.Dropped[reasons.InvalidSpanID] != 8 || res.Parts[0].Spans != 52 {
		t.Fatalf("%+v", res)
	}
	td := decode(t, res.Parts[0].Payload)
	if td.SpanCount() != 52 || td.ResourceSpans().At(0).SchemaUrl() != "https://example.test/1" {
		t.Errorf("%d spans", td.SpanCount())
	}
}

// inContext returns the spans of a request as text, each with its resource and scope, by
// group.
func inContext(t testing.TB, b []byte, group func(trace.ID) int) map[int][]string {
	out := map[int][]string{}
	for _, rs := range decode(t, b).ResourceSpans().All() {
		if rs.ScopeSpans().Len() == 0 {
			t.Error("a resource without scopes")
		}
		for _, ss := range rs.ScopeSpans().All() {
			if ss.Spans().Len() == 0 {
				t.Error("a scope without spans")
			}
			for _, sp := range ss.Spans().All() {
				g := group(trace.ID(sp.TraceID()))
				out[g] = append(out[g], fmt.Sprint(rs.SchemaUrl(), rs.Resource().Attributes().AsRaw(), ss.Scope().Name(), sp.TraceID(), sp.SpanID(), sp.Attributes().AsRaw()))
			}
		}
	}
	return out
}

func TestSplitByGroup(t *testing.T) {
	group := func(id trace.ID) int { return int(id[1]) % 3 }
	var s Splitter
	for _, req := range [][]byte{request(120, 0), asSDK(t, request(1200, 0)), request(60, 0)} {
		want := inContext(t, req, group)
		res, err := s.Split(req, group)
		if err != nil || len(res.Parts) != 3 {
			t.Fatalf("%+v, %v", res, err)
		}
		for g, p := range res.Parts {
			if got := inContext(t, p.Payload, group); len(got) != 1 || !slices.Equal(got[g], want[g]) || p.Spans != len(want[g]) {
				t.Errorf("group %d: %d spans, got\n%q, want\n%q", g, p.Spans, got[g], want[g])
			}
		}
	}
	res, err := s.Split(request(120, 11), group)
	if err != nil || res.Parts[0].Spans+res.Parts[1].Spans+res.Parts[2].Spans+res.Dropped[reasons.InvalidSpanID] != 120 {
		t.Errorf("%+v, %v", res, err)
	}
}

func TestSplitReasons(t *testing.T) {
	span := func(fields ...[]byte) []byte {
		return appendMessage(nil, 1, appendMessage(nil, 2, appendMessage(nil, 2, bytes.Join(fields, nil))))
	}
	id16, id8 := appendMessage(nil, 1, bytes.Repeat([]byte{1}, 16)), appendMessage(nil, 2, bytes.Repeat([]byte{2}, 8))
	for name, tc := range map[string]struct {
		req  []byte
		want string
	}{
		"good":            {span(id16, id8), ""},
		"8-byte trace ID": {span(appendMessage(nil, 1, []byte("12345678")), id8), ""},
		"no trace ID":     {span(id8), reasons.InvalidTraceID},
		"zero trace ID":   {span(appendMessage(nil, 1, make([]byte, 16)), id8), reasons.InvalidTraceID},
		"short trace ID":  {span(appendMessage(nil, 1, make([]byte, 5)), id8), reasons.InvalidTraceID},
		"no span ID":      {span(id16), reasons.InvalidSpanID},
		"zero span ID":    {span(id16, appendMessage(nil, 2, make([]byte, 8))), reasons.InvalidSpanID},
		"bad parent":      {span(id16, id8, appendMessage(nil, 4, []byte("abc"))), reasons.InvalidParentSpanID},
		"broken span":     {span(id16, id8, []byte{0xff}), reasons.MalformedSpan},
		"times as varint": {span(id16, id8, []byte{7 << 3, 1}), reasons.MalformedSpan},
	} {
		res, err := new(Splitter).Split(tc.req, nil)
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		if tc.want == "" && res.Parts[0].Spans != 1 || tc.want != "" && res.Dropped[tc.want] != 1 {
			t.Errorf("%s: %+v", name, res)
		}
	}
	if _, err := new(Splitter).Split([]byte{0x0a, 0x05, 0x01}, nil); err == nil {
		t.Error("broken envelope accepted")
	}
}

// checkPlain is check without shortcuts.
func checkPlain(b []byte) (id trace.ID, reason string) {
	var haveTrace, haveSpan bool
	for i := 0; i < len(b); {
		f, n := trace.NextField(b, i)
		if n < 0 {
			return id, reasons.MalformedSpan
		}
		i = n
		switch f.Num {
		case 1:
			if id, haveTrace = trace.IDFromBytes(f.Data); !haveTrace {
				return id, reasons.InvalidTraceID
			}
		case 2:
			if haveSpan = len(f.Data) == 8 && !bytes.Equal(f.Data, make([]byte, 8)); !haveSpan {
				return id, reasons.InvalidSpanID
			}
		case 4:
			if f.Wire != 2 || len(f.Data) != 0 && len(f.Data) != 8 {
				return id, reasons.InvalidParentSpanID
			}
		case 7, 8:
			if f.Wire != 1 {
				return id, reasons.MalformedSpan
			}
		}
	}
	switch {
	case !haveTrace:
		return id, reasons.InvalidTraceID
	case !haveSpan:
		return id, reasons.InvalidSpanID
	}
	return id, ""
}

// asSDK writes a request, which the Collector's encoder has written from the
// last field to the first, as nearly all others do.
func asSDK(t testing.TB, req []byte) []byte {
	t.Helper()
	var m collectortrace.ExportTraceServiceRequest
	if err := proto.Unmarshal(req, &m); err != nil {
		t.Fatal(err)
	}
	b, err := proto.Marshal(&m)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func spansOf(b []byte) (out [][]byte) {
	for i := 0; i < len(b); {
		rs, n, _ := message(b, i, 1, "")
		for j := 0; j < len(rs); {
			ss, m, _ := message(rs, j, 2, "")
			for k := 0; k < len(ss); {
				span, o, _ := message(ss, k, 2, "")
				if k = o; span != nil {
					out = append(out, span)
				}
			}
			j = m
		}
		i = n
	}
	return out
}

func TestUsualEncodingIsOnlyFaster(t *testing.T) {
	seed := testseed.New(t)
	rng := rand.New(rand.NewPCG(seed, 0))
	req := request(60, 7)
	spans := append(spansOf(req), spansOf(asSDK(t, req))...)
	if len(spans) != 120 {
		t.Fatalf("%d spans", len(spans))
	}
	for range 500 {
		for _, span := range spans {
			b := bytes.Clone(span)
			switch rng.IntN(3) {
			case 0:
				b[rng.IntN(len(b))] ^= 1 << rng.IntN(8)
			case 1:
				b = b[:rng.IntN(len(b))]
			}
			id, reason := checkSpan(b)
			if wantID, want := checkPlain(b); reason != want || reason == "" && id != wantID {
				t.Fatalf("seed %d: span %x: %s %q, want %s %q", seed, b, id, reason, wantID, want)
			}
		}
	}
}

func FuzzSplit(f *testing.F) {
	f.Add(request(12, 0))
	f.Add(request(12, 5))
	f.Fuzz(func(t *testing.T, b []byte) {
		var s Splitter
		res, err := s.Split(b, func(id trace.ID) int { return int(id[15] & 1) })
		if err != nil {
			return
		}
		for g, p := range res.Parts {
			if p.Spans == 0 {
				continue
			}
			again, err := new(Splitter).Split(p.Payload, nil)
			if err != nil || again.Parts[0].Spans != p.Spans || again.Dropped != nil {
				t.Fatalf("group %d: %d spans became %+v, %v", g, p.Spans, again, err)
			}
		}
	})
}

func BenchmarkSplit(b *testing.B) {
	req := request(498, 0)
	for name, req := range map[string][]byte{"wire": req, "wire-SDK": asSDK(b, req)} {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			var s Splitter
			for b.Loop() {
				if _, err := s.Split(req, nil); err != nil {
					b.Fatal(err)
				}
			}
			b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/498, "ns/span")
		})
	}
	b.Run("wire-3-groups", func(b *testing.B) {
		b.ReportAllocs()
		var s Splitter
		for b.Loop() {
			if _, err := s.Split(req, func(id trace.ID) int { return int(id[1]) % 3 }); err != nil {
				b.Fatal(err)
			}
		}
		b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/498, "ns/span")
	})
	b.Run("pdata", func(b *testing.B) {
		b.ReportAllocs()
		for b.Loop() {
			r := ptraceotlp.NewExportRequest()
			if err := r.UnmarshalProto(req); err != nil {
				b.Fatal(err)
			}
		}
		b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/498, "ns/span")
	})
}

func appendMessage(dst []byte, num byte, b []byte) []byte {
	dst = binary.AppendUvarint(append(dst, num<<3|2), uint64(len(b)))
	return append(dst, b...)
}
