package formats

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/open-telemetry/opentelemetry-collector-contrib/pkg/translator/zipkin/zipkinv2"
	"github.com/openzipkin/zipkin-go/proto/zipkin_proto3"
	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"
	"google.golang.org/protobuf/proto"

	"github.com/clewtrace/clew/distributor/lenient"
)

// one is a span with what stands around it.
type one struct {
	ptrace.Span
	resource map[string]any
}

func (s one) tag(key string) any {
	v, ok := s.Attributes().Get(key)
	if !ok {
		return nil
	}
	return v.AsRaw()
}

func spansOf(t testing.TB, otlp []byte) (out []one) {
	t.Helper()
	td, err := (&ptrace.ProtoUnmarshaler{}).UnmarshalTraces(otlp)
	if err != nil {
		t.Fatal(err)
	}
	for _, rs := range td.ResourceSpans().All() {
		for _, ss := range rs.ScopeSpans().All() {
			for _, s := range ss.Spans().All() {
				out = append(out, one{s, rs.Resource().Attributes().AsRaw()})
			}
		}
	}
	return out
}

func readAll(t testing.TB, read Translator, req []byte) []one {
	t.Helper()
	otlp, err := read(req, new(lenient.Report))
	if err != nil {
		t.Fatalf("%v\n%.300q", err, req)
	}
	spans := spansOf(t, otlp) // the translators keep no order
	slices.SortFunc(spans, func(a, b one) int { return strings.Compare(a.SpanID().String(), b.SpanID().String()) })
	return spans
}

// TestWhatIsKept reads the same call in every format. What people search for must be there
// under the name that the client gave it.
func TestWhatIsKept(t *testing.T) {
	for _, f := range formats {
		t.Run(f.name, func(t *testing.T) {
			spans := readAll(t, f.read, f.sample(2))
			if len(spans) != 2 {
				t.Fatalf("%d spans", len(spans))
			}
			root, child := spans[0], spans[1]
			if got := root.TraceID().String(); got != "00000000000033440000000000001122" || child.TraceID() != root.TraceID() {
				t.Errorf("trace ID %s", got)
			}
			if !root.ParentSpanID().IsEmpty() || child.ParentSpanID() != root.SpanID() {
				t.Errorf("parents %s, %s", root.ParentSpanID(), child.ParentSpanID())
			}
			if !strings.EqualFold(root.Name(), "GET /cart") || root.Kind() != ptrace.SpanKindClient || root.Status().Code() != ptrace.StatusCodeError {
				t.Errorf("%q, %s, %s", root.Name(), root.Kind(), root.Status().Code())
			}
			if root.StartTimestamp() != start*1000 || root.EndTimestamp() != (start+1500)*1000 {
				t.Errorf("from %d to %d", root.StartTimestamp(), root.EndTimestamp())
			}
			if root.resource["service.name"] != "shop" {
				t.Errorf("resource %v", root.resource)
			}
			if code := root.tag("http.status_code"); code != "503" && code != int64(503) {
				t.Errorf("http.status_code %v of %v", code, root.Attributes().AsRaw())
			}
			for _, kv := range tags {
				if root.tag(kv[0]) != kv[1] {
					t.Errorf("%s: %v, want %s", kv[0], root.tag(kv[0]), kv[1])
				}
			}
			if root.Events().Len() != 1 || root.Events().At(0).Name() != "retry" || root.Events().At(0).Timestamp() != (start+7)*1000 {
				t.Errorf("%d events", root.Events().Len())
			}
		})
	}
}

// TestZipkinPeculiarities are spans that Zipkin allows and the translator refuses, or of
// which it loses something.
func TestZipkinPeculiarities(t *testing.T) {
	read := func(t *testing.T, list string) []one { return readAll(t, ZipkinJSON, []byte(list)) }
	t.Run("IDs of 8 bytes", func(t *testing.T) {
		if got := read(t, `[{"traceId":"5b4c3d2e1f001122","id":"1","timestamp":5}]`)[0].TraceID().String(); got != "00000000000000005b4c3d2e1f001122" {
			t.Error(got)
		}
		list := &zipkin_proto3.ListOfSpans{Spans: []*zipkin_proto3.Span{
			{TraceId: []byte("12345678"), Id: []byte("abcdefgh"), Timestamp: 5}, {TraceId: []byte("1234567812345678"), Id: []byte("bbcdefgh"), Timestamp: 5}}}
		spans := readAll(t, ZipkinProto, must(proto.Marshal(list)))
		if len(spans) != 2 || spans[0].TraceID() != [16]byte([]byte("\x00\x00\x00\x00\x00\x00\x00\x0012345678")) {
			t.Errorf("%d spans, %s", len(spans), spans[0].TraceID())
		}
	})
	t.Run("shared IDs", func(t *testing.T) {
		spans := read(t, `[{"traceId":"1","parentId":"2","id":"3","kind":"CLIENT","timestamp":5,"localEndpoint":{"serviceName":"a"}},
			{"traceId":"1","parentId":"2","id":"3","kind":"SERVER","shared":true,"timestamp":6,"localEndpoint":{"serviceName":"b"}}]`)
		if len(spans) != 2 || spans[0].SpanID() != spans[1].SpanID() || spans[0].Kind() == spans[1].Kind() || spans[0].resource["service.name"] == spans[1].resource["service.name"] {
			t.Errorf("%d spans", len(spans))
		}
	})
	t.Run("tags of places", func(t *testing.T) {
		for _, s := range read(t, `[{"traceId":"1","id":"1","timestamp":5,"name":"x","tags":{"host.name":"x","process.pid":"7"},"localEndpoint":{"serviceName":"a"}},
			{"traceId":"1","id":"2","timestamp":5,"name":"y","tags":{"host.name":"y","k":"v"},"localEndpoint":{"serviceName":"a"}},
			{"traceId":"1","id":"3","timestamp":5,"name":"","localEndpoint":{"serviceName":"a"}}]`) {
			if host, _ := s.resource["host.name"].(string); host != s.Name() {
				t.Errorf("span of host %q says %v", s.Name(), s.resource)
			}
		}
	})
	t.Run("annotations with bars", func(t *testing.T) {
		s := read(t, `[{"traceId":"1","id":"1","timestamp":5,"annotations":[{"timestamp":6,"value":"a|b|c"}],"tags":{"otlp.link.0":"x|y|z|1|2","k":"v"}},{"traceId":"1","id":"2","timestamp":5}]`)
		if len(s) != 2 || s[0].Events().Len() != 1 || s[0].Events().At(0).Name() != "a|b|c" || s[0].tag("otlp.link.0") != "x|y|z|1|2" || s[0].tag("k") != "v" {
			t.Errorf("%d spans, %v", len(s), s[0].Attributes().AsRaw())
		}
	})
	t.Run("parts of a span", func(t *testing.T) {
		s := read(t, `[{"traceId":"1","id":"1","tags":{"late":"1"}},{"traceId":"1","id":"1","kind":"SERVER","timestamp":5,"localEndpoint":{"serviceName":"a"}},
			{"traceId":"1","id":"1","kind":"CLIENT","name":"other"}]`)
		for _, s := range s {
			isPart := s.StartTimestamp() == 5000 && s.Kind() == ptrace.SpanKindServer && s.resource["service.name"] == "a"
			if isPart == (s.Name() == "other") {
				t.Errorf("%q is a %s of %v at %d", s.Name(), s.Kind(), s.resource, s.StartTimestamp())
			}
		}
		if len(s) != 3 {
			t.Errorf("%d spans", len(s))
		}
	})
	t.Run("no time", func(t *testing.T) {
		s := read(t, `[{"traceId":"1","id":"1","annotations":[{"timestamp":1700000000000000,"value":"a"}]},{"traceId":"2","id":"2","duration":7}]`)
		if s[0].StartTimestamp() != start*1000 || s[0].tag(noStart) == nil {
			t.Errorf("starts at %s", s[0].StartTimestamp().AsTime())
		}
		if since := time.Since(s[1].StartTimestamp().AsTime()); since < 0 || since > time.Hour || s[1].EndTimestamp()-s[1].StartTimestamp() != 7000 {
			t.Errorf("starts %s ago", since)
		}
	})
	t.Run("what Zipkin's server takes", func(t *testing.T) {
		for _, odd := range []string{
			`"parentId":null,"kind":null,"name":null,"localEndpoint":null,"remoteEndpoint":null,"annotations":null,"tags":null,"shared":null,"debug":null,"timestamp":5,"duration":null`,
			`"timestamp":"5","duration":"7"`, `"timestamp":5.0,"duration":7e0`, `"timestamp":5,"duration":-7`,
			`"timestamp":5,"localEndpoint":{"serviceName":"a","ipv4":"","port":"80"},"remoteEndpoint":{"serviceName":null,"ipv6":"db.local","port":null}`,
			`"timestamp":5,"tags":{"n":1,"f":1.50,"b":true,"gone":null}`,
			`"timestamp":5,"annotations":[{"timestamp":"6","value":7}]`,
		} {
			s := read(t, `[{"traceId":"1","id":"1","timestamp":5,"name":"beside"},{"traceId":"1","id":"2",`+odd+`}]`)
			if len(s) != 2 || s[0].Name() != "beside" || s[1].StartTimestamp() != 5000 {
				t.Errorf("%s: %d spans", odd, len(s))
			}
			if strings.Contains(odd, "1.50") && (s[1].tag("n") != "1" || s[1].tag("f") != "1.50" || s[1].tag("b") != "true") {
				t.Errorf("tags %v", s[1].Attributes().AsRaw())
			}
		}
	})
	t.Run("v1 values that are no strings", func(t *testing.T) {
		s := readAll(t, ZipkinJSON, []byte(`[{"traceId":"0000000000000001","id":"0000000000000001","name":"x","timestamp":5,"binaryAnnotations":[{"key":"sa","value":true,"endpoint":{"serviceName":"db"}},{"key":"n","value":12345678901234567890}]}]`))
		if s[0].tag("sa") != "true" || s[0].tag("n") != "12345678901234567890" {
			t.Errorf("%v", s[0].Attributes().AsRaw())
		}
	})
}

// TestCollectorsZipkin reads what the Collector's Zipkin exporter makes of OTLP: it hides in
// tags and annotations what Zipkin does not know.
func TestCollectorsZipkin(t *testing.T) {
	td := ptrace.NewTraces()
	for i, pod := range []string{"pod-1", "pod-2"} {
		rs := td.ResourceSpans().AppendEmpty()
		rs.Resource().Attributes().PutStr("service.name", "shop")
		rs.Resource().Attributes().PutStr("k8s.pod.name", pod)
		ss := rs.ScopeSpans().AppendEmpty()
		ss.Scope().SetName("library")
		s := ss.Spans().AppendEmpty()
		s.SetTraceID([16]byte{1})
		s.SetSpanID([8]byte{7: byte(i + 1)})
		s.SetName(pod)
		s.SetStartTimestamp(start * 1000)
		s.Status().SetCode(ptrace.StatusCodeError)
		s.Status().SetMessage("away")
		s.Links().AppendEmpty().SetSpanID([8]byte{9})
		s.Links().At(0).SetTraceID([16]byte{9})
		e := s.Events().AppendEmpty()
		e.SetName("retry")
		e.SetTimestamp(start * 1000)
		e.Attributes().PutStr("after", "1s | 2s")
	}
	spans := readAll(t, ZipkinJSON, must(zipkinv2.NewJSONTracesMarshaler().MarshalTraces(td)))
	if len(spans) != 2 {
		t.Fatalf("%d spans", len(spans))
	}
	for _, s := range spans {
		if s.resource["k8s.pod.name"] != s.Name() || s.Status().Message() != "away" || s.Status().Code() != ptrace.StatusCodeError {
			t.Errorf("%s: %v, %s", s.Name(), s.resource, s.Status().Message())
		}
		if s.Links().Len() != 1 || s.Links().At(0).SpanID() != [8]byte{9} || s.Events().Len() != 1 || s.Events().At(0).Name() != "retry" || s.Events().At(0).Attributes().AsRaw()["after"] != "1s | 2s" {
			t.Errorf("%s: %d links, %d events", s.Name(), s.Links().Len(), s.Events().Len())
		}
	}
}

// TestZipkinTagsHaveOneOrder guards the size of blocks, which store each order of keys and each resource once.
func TestZipkinTagsHaveOneOrder(t *testing.T) {
	req := zipkinWith(`"timestamp":1700000000000000,"localEndpoint":{"serviceName":"a"},
		"annotations":[{"timestamp":1700000000000000,"value":"e|{\"z\":1,\"y\":2,\"x\":3}|0"}],
		"tags":{"d":"4","os.type":"linux","c":"3","b":"2","host.name":"h","a":"1"}`)
	for range 20 { // the order of a map is random
		td := must((&ptrace.ProtoUnmarshaler{}).UnmarshalTraces(must(ZipkinJSON(req, new(lenient.Report)))))
		rs := td.ResourceSpans().At(0)
		s := rs.ScopeSpans().At(0).Spans().At(0)
		var got []string
		for _, m := range []pcommon.Map{rs.Resource().Attributes(), s.Attributes(), s.Events().At(0).Attributes()} {
			for k, v := range m.All() {
				got = append(got, k+"="+v.AsString())
			}
		}
		if got, want := strings.Join(got, " "), "host.name=h os.type=linux service.name=a a=1 b=2 c=3 d=4 x=3 y=2 z=1"; got != want {
			t.Fatalf("got %s, want %s", got, want)
		}
	}
}

// TestZipkinMemoryAfterManyTags has elements that must not each get room for the tags of the first.
func TestZipkinMemoryAfterManyTags(t *testing.T) {
	var tags []string
	for n := range 12_000 {
		tags = append(tags, `"`+strconv.Itoa(n)+`":""`)
	}
	req := []byte(`[{"traceId":"1","id":"1","tags":{` + strings.Join(tags, ",") + `}}` + strings.Repeat(",null", 25_000) + "]")
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	spans, err := decodeV2(req)
	runtime.ReadMemStats(&after)
	if got := after.TotalAlloc - before.TotalAlloc; err != nil || len(spans) != 1 || got > 50*uint64(len(req)) {
		t.Errorf("%d spans, and %d bytes allocated for %d: %v", len(spans), got, len(req), err)
	}
}

// TestUnreadable are requests that must be refused, and must not take much memory before
// they are.
func TestUnreadable(t *testing.T) {
	const size = 4 << 20
	list := func(kind byte, n int) []byte { return binary.BigEndian.AppendUint32([]byte{kind}, uint32(n)) }
	jaegerSpans := append([]byte{thriftList, 0, 2}, list(thriftStruct, size)...)
	long := bytes.Repeat([]byte(" "), chunkBytes)
	deep := bytes.Repeat([]byte{thriftStruct, 0, 1}, size/3)
	for name, c := range map[string]struct {
		read Translator
		req  []byte
	}{
		"thrift, empty":              {JaegerThrift, nil},
		"thrift, a size of 2 GiB":    {JaegerThrift, append([]byte{thriftList, 0, 2}, list(thriftStruct, 1<<31-1)...)},
		"thrift, a negative size":    {ZipkinThrift, list(thriftStruct, -1)},
		"thrift, empty spans":        {JaegerThrift, append(jaegerSpans, make([]byte, size+1)...)},
		"thrift, empty Zipkin spans": {ZipkinThrift, append(list(thriftStruct, size), make([]byte, size)...)},
		"thrift, deep":               {JaegerThrift, deep},
		"packet, deep":               {JaegerBinary, append([]byte("\x80\x01\x00\x04\x00\x00\x00\x09emitBatch\x00\x00\x00\x00"), deep[:60_000]...)},
		"packet, another method":     {JaegerBinary, []byte("\x80\x01\x00\x04\x00\x00\x00\x05other\x00\x00\x00\x00\x00")},
		"packet, no batch":           {JaegerBinary, []byte("\x80\x01\x00\x04\x00\x00\x00\x09emitBatch\x00\x00\x00\x00\x00")},
		"protobuf, empty spans":      {JaegerProto, append(binary.AppendUvarint([]byte{0x0a}, size), bytes.Repeat([]byte{0x0a, 0}, size/2)...)},
		"protobuf, Zipkin":           {ZipkinProto, bytes.Repeat([]byte{0x0a, 0}, size/2)},
		"JSON, empty spans":          {ZipkinJSON, []byte("[" + strings.Repeat("{},", size/3) + "{}]")},
		"JSON, empty v1 spans":       {ZipkinJSON, []byte("[" + strings.Repeat("{},", size/3) + "{}]")},
		"JSON, deep":                 {ZipkinJSON, bytes.Repeat([]byte("["), size)},
		"JSON, no list":              {ZipkinJSON, []byte(`{"traceId":"1"}`)},
		"JSON, two lists":            {ZipkinJSON, []byte(`[][]`)},
		"long JSON, no list":         {ZipkinJSON, append([]byte(`{"traceId":"1"}`), long...)},
		"long JSON, two lists":       {ZipkinJSON, append([]byte(`[] []`), long...)},
		"long JSON, cut off":         {ZipkinJSON, append([]byte(`[`), long...)},
		"JSON, null in a v1 span":    {ZipkinJSON, []byte(`[{"traceId":"0000000000000001","id":"0000000000000001","binaryAnnotations":[null]}]`)},
	} {
		t.Run(name, func(t *testing.T) {
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			otlp, err := c.read(c.req, new(lenient.Report))
			runtime.ReadMemStats(&after)
			if err == nil {
				t.Errorf("read as %d bytes", len(otlp))
			}
			if got := after.TotalAlloc - before.TotalAlloc; got > 10*size {
				t.Errorf("%d bytes allocated for %d", got, len(c.req))
			}
		})
	}
}

// TestLongLists reads lists that are decoded in several pieces.
func TestLongLists(t *testing.T) {
	for _, f := range formats {
		n := 3*chunkBytes/len(f.sample(1)) + 1
		spans := readAll(t, f.read, f.sample(n))
		if len(spans) != n || spans[n-1].SpanID() != [8]byte(binary.BigEndian.AppendUint64(nil, uint64(n))) {
			t.Errorf("%s: %d of %d spans", f.name, len(spans), n)
		}
	}
}

func TestPartsFarFromTheirSpansInALongList(t *testing.T) {
	const traces = 2000
	var wholes, parts []string
	for n := 1; n <= traces; n++ {
		wholes = append(wholes, fmt.Sprintf(`{"traceId":"%016x","id":"1","name":"get","kind":"SERVER","timestamp":%d}`, n, start))
		parts = append(parts, fmt.Sprintf(` {"traceId":"%032X","id":"1","tags":{"late":%q}} `, n, strings.Repeat("x", 3*chunkBytes/traces)))
	}
	completed := 0
	for _, s := range readAll(t, ZipkinJSON, []byte("["+strings.Join(append(wholes, parts...), ",")+"]")) {
		if s.StartTimestamp() == start*1000 && s.Kind() == ptrace.SpanKindServer {
			completed++
		}
	}
	if completed != 2*traces {
		t.Errorf("%d of %d spans and parts have the start and the kind", completed, 2*traces)
	}
}

func TestEmptyRequests(t *testing.T) {
	for _, f := range formats {
		if got := readAll(t, f.read, f.sample(0)); len(got) != 0 {
			t.Errorf("%s: %d spans", f.name, len(got))
		}
	}
}

// FuzzFormats reads anything in every format: what is accepted is OTLP.
func FuzzFormats(f *testing.F) {
	for i, format := range formats {
		f.Add(uint8(i), format.sample(2))
	}
	f.Add(uint8(4), []byte(`[null,{"traceId":"1","id":"1","annotations":[{"value":"a|b|c"}]}]`))
	f.Fuzz(func(t *testing.T, which uint8, req []byte) {
		if otlp, err := formats[int(which)%len(formats)].read(req, new(lenient.Report)); err == nil {
			spansOf(t, otlp)
		}
	})
}

// cpu is the time that this process has computed, in nanoseconds.
func cpu(b *testing.B) float64 {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		b.Fatal(err)
	}
	return float64(u.Utime.Nano() + u.Stime.Nano())
}

// BenchmarkFormats is what a span costs until it is OTLP.
func BenchmarkFormats(b *testing.B) {
	for _, f := range formats {
		b.Run(f.name, func(b *testing.B) {
			const n = 100
			req := f.sample(n)
			b.ReportAllocs()
			began := cpu(b)
			for b.Loop() {
				if _, err := f.read(req, new(lenient.Report)); err != nil {
					b.Fatal(err)
				}
			}
			b.ReportMetric((cpu(b)-began)/float64(b.N)/n, "cpu-ns/span")
			b.ReportMetric(float64(len(req))/n, "bytes/span")
		})
	}
}
