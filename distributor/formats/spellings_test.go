package formats

import (
	"context"
	"maps"
	"testing"
	"time"

	"github.com/apache/thrift/lib/go/thrift"
	"github.com/jaegertracing/jaeger-idl/model/v1"
	"github.com/jaegertracing/jaeger-idl/proto-gen/api_v2"
	thriftjaeger "github.com/jaegertracing/jaeger-idl/thrift-gen/jaeger"
	"github.com/jaegertracing/jaeger-idl/thrift-gen/zipkincore"
	"github.com/openzipkin/zipkin-go/proto/zipkin_proto3"
	"go.opentelemetry.io/collector/pdata/ptrace"
	"google.golang.org/protobuf/proto"

	"github.com/clewtrace/clew/distributor/lenient"
	"github.com/clewtrace/clew/storage/tenant/reasons"
)

// readOne reads a request with one span, and checks that it reports one field for a reason, or none.
func readOne(t *testing.T, read Translator, req []byte, reason string) one {
	t.Helper()
	var report lenient.Report
	otlp, err := read(req, &report)
	if err != nil {
		t.Fatalf("%q: %v", req, err)
	}
	want := map[string]int{}
	if reason != "" {
		want[reason] = 1
	}
	if !maps.Equal(report.Counts, want) {
		t.Errorf("%q: reported %q, want %v", req, report.Message(), want)
	}
	return spansOf(t, otlp)[0]
}

func zipkinWith(fields string) []byte {
	return []byte(`[{"traceId":"0000000000000001","id":"0000000000000002",` + fields + `}]`)
}

func thriftV1With(notes ...*zipkincore.BinaryAnnotation) []byte {
	ctx, buf := context.Background(), thrift.NewTMemoryBuffer()
	p := thrift.NewTBinaryProtocolConf(buf, nil)
	must(0, p.WriteListBegin(ctx, thrift.STRUCT, 1))
	must(0, (&zipkincore.Span{TraceID: 1, ID: 2, BinaryAnnotations: notes}).Write(ctx, p))
	return buf.Bytes()
}

func thriftWith(tag *thriftjaeger.Tag) *thriftjaeger.Batch {
	return &thriftjaeger.Batch{Process: &thriftjaeger.Process{}, Spans: []*thriftjaeger.Span{{TraceIdLow: 1, SpanId: 2, StartTime: start, Tags: []*thriftjaeger.Tag{tag}}}}
}

func protoWith(tag model.KeyValue) []byte {
	return protoOf(&model.Span{SpanID: 2, StartTime: time.UnixMicro(start), Tags: []model.KeyValue{tag}})
}

func protoOf(span *model.Span) []byte {
	return must((&api_v2.PostSpansRequest{Batch: model.Batch{Spans: []*model.Span{span}}}).Marshal())
}

func TestJaegerSpanWithoutAStart(t *testing.T) {
	readOne(t, JaegerProto, protoOf(&model.Span{SpanID: 2}), reasons.InvalidTime)
	readOne(t, JaegerThrift, inBinary(&thriftjaeger.Batch{Process: &thriftjaeger.Process{}, Spans: []*thriftjaeger.Span{{TraceIdLow: 1, SpanId: 2}}}), reasons.InvalidTime)
}

// TestKindAndStatusTags sends each spelling in every format.
func TestKindAndStatusTags(t *testing.T) {
	for _, c := range []struct {
		key, value string
		kind       ptrace.SpanKind
		code       ptrace.StatusCode
		reason     string
	}{
		{key: kindTag, value: "server", kind: ptrace.SpanKindServer},
		{key: kindTag, value: "CLIENT", kind: ptrace.SpanKindClient},
		{key: kindTag, value: "SPAN_KIND_PRODUCER", kind: ptrace.SpanKindProducer},
		{key: kindTag, value: "Internal", kind: ptrace.SpanKindInternal},
		{key: statusTag, value: "ERROR", code: ptrace.StatusCodeError},
		{key: statusTag, value: "2", code: ptrace.StatusCodeError},
		{key: statusTag, value: "STATUS_CODE_ERROR", code: ptrace.StatusCodeError},
		{key: statusTag, value: "OK", code: ptrace.StatusCodeOk},
		{key: statusTag, value: "broken", reason: reasons.UnknownStatus},
		{key: errorTag, value: "True", code: ptrace.StatusCodeError},
	} {
		batch := thriftWith(&thriftjaeger.Tag{Key: c.key, VStr: &c.value})
		for format, s := range map[string]one{
			"Jaeger thrift":   readOne(t, JaegerThrift, inBinary(batch), c.reason),
			"Jaeger packet":   readOne(t, JaegerCompact, packet(batch, true), c.reason),
			"Jaeger protobuf": readOne(t, JaegerProto, protoWith(model.String(c.key, c.value)), c.reason),
			"Zipkin":          readOne(t, ZipkinJSON, zipkinWith(`"tags":{"`+c.key+`":"`+c.value+`"}`), c.reason),
			"Zipkin protobuf": readOne(t, ZipkinProto, zipkinProtoWith(map[string]string{c.key: c.value}), c.reason),
			"Zipkin v1":       readOne(t, ZipkinJSON, zipkinWith(`"binaryAnnotations":[{"key":"`+c.key+`","value":"`+c.value+`"}]`), c.reason),
			"Zipkin thrift":   readOne(t, ZipkinThrift, thriftV1With(&zipkincore.BinaryAnnotation{Key: c.key, Value: []byte(c.value), AnnotationType: zipkincore.AnnotationType_STRING}), c.reason),
		} {
			if s.Kind() != c.kind || s.Status().Code() != c.code {
				t.Errorf("%s, %s=%s: %s, %s", format, c.key, c.value, s.Kind(), s.Status().Code())
			}
		}
	}
}

func zipkinProtoWith(tags map[string]string) []byte {
	return must(proto.Marshal(&zipkin_proto3.ListOfSpans{Spans: []*zipkin_proto3.Span{{TraceId: []byte("12345678"), Id: []byte("abcdefgh"), Tags: tags}}}))
}

func TestZipkinFields(t *testing.T) {
	for fields, right := range map[string]func(one) bool{
		`"kind":"server"`:                                              func(s one) bool { return s.Kind() == ptrace.SpanKindServer },
		`"kind":"INTERNAL"`:                                            func(s one) bool { return s.Kind() == ptrace.SpanKindInternal },
		`"kind":"Consumer","new":1`:                                    func(s one) bool { return s.Kind() == ptrace.SpanKindConsumer },
		`"parent_id":"00000000000000ab"`:                               func(s one) bool { return s.ParentSpanID() == [8]byte{7: 0xab} },
		`"local_endpoint":{"service_name":"a"}`:                        func(s one) bool { return s.resource["service.name"] == "a" },
		`"tags":{"service.name":"a"}`:                                  func(s one) bool { return s.resource["service.name"] == "a" },
		`"tags":{"host.name":"h"}`:                                     func(s one) bool { return len(s.resource) == 1 && s.resource["host.name"] == "h" },
		`"tags":{"otlp.link.0":"x"}`:                                   func(s one) bool { return s.tag("otlp.link.0") == "x" },
		`"annotations":[{"timestamp":1700000000000000,"value":"a|b"}]`: func(s one) bool { return s.Events().At(0).Name() == "a|b" },
		`"timestamp":"1700000000000000","binaryAnnotations":[{"key":"error","value":"no stock"}]`: func(s one) bool {
			return s.Status().Message() == "no stock" && s.StartTimestamp() == start*1000
		},
	} {
		if !right(readOne(t, ZipkinJSON, zipkinWith(fields), "")) {
			t.Errorf("%s is misread", fields)
		}
	}
	for fields, reason := range map[string]string{
		`"kind":"rpc"`:                    reasons.UnknownKind,
		`"kind":2`:                        reasons.UnknownKind,
		`"parentSpanId":"ab"`:             reasons.UnknownField,
		`"serviceName":"a"`:               reasons.UnknownField,
		`"localEndpoint":{"service":"a"}`: reasons.UnknownField,
		`"kind":"SERVER","binaryAnnotations":[{"key":"k"}]`: reasons.UnknownField,
		`"timestamp":1700000000000`:                         reasons.InvalidTime,
		`"timestamp":1700000000000000000`:                   reasons.InvalidTime,
		`"duration":-7`:                                     reasons.InvalidValue,
		`"remoteEndpoint":{"ipv4":"db.local"}`:              reasons.InvalidValue,
	} {
		readOne(t, ZipkinJSON, zipkinWith(fields), reason)
	}
	if _, err := ZipkinJSON(zipkinWith(`"parentId":123456`), new(lenient.Report)); err == nil {
		t.Error("an ID that is a number is accepted, though it may be decimal or hexadecimal")
	}
}

func TestBinaryZipkinValues(t *testing.T) {
	negative := readOne(t, ZipkinThrift, thriftV1With(&zipkincore.BinaryAnnotation{Key: "n", Value: []byte{0xff, 0xfe}, AnnotationType: zipkincore.AnnotationType_I16}), "")
	if negative.tag("n") != int64(-2) {
		t.Errorf("-2 is read as %v", negative.tag("n"))
	}
	for _, s := range []one{negative, readOne(t, ZipkinProto, zipkinProtoWith(nil), "")} {
		if s.StartTimestamp() < start*1000 || s.tag(noStart) == nil {
			t.Errorf("a span without a time starts at %s", s.StartTimestamp())
		}
	}
}

func TestJaegerTags(t *testing.T) {
	for _, s := range []one{
		readOne(t, JaegerThrift, inBinary(thriftWith(&thriftjaeger.Tag{Key: "n", VLong: new(int64(7))})), ""),
		readOne(t, JaegerProto, protoWith(model.KeyValue{Key: "n", VInt64: 7}), ""),
	} {
		if s.tag("n") != int64(7) {
			t.Errorf("a number whose type was left at string is read as %#v", s.tag("n"))
		}
	}
	if s := readOne(t, JaegerProto, protoWith(model.Bool(errorTag, false)), ""); s.Status().Code() != ptrace.StatusCodeUnset {
		t.Errorf("error=false gives %s", s.Status().Code())
	}
	readOne(t, JaegerProto, protoWith(model.String(errorTag, "timeout")), reasons.UnknownStatus)
	readOne(t, JaegerProto, protoWith(model.Int64(kindTag, 2)), reasons.UnknownKind)
	readOne(t, JaegerProto, protoWith(model.KeyValue{Key: "n", VType: 9}), reasons.InvalidValue)
}
