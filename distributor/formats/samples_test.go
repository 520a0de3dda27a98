package formats

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/apache/thrift/lib/go/thrift"
	"github.com/jaegertracing/jaeger-idl/model/v1"
	"github.com/jaegertracing/jaeger-idl/proto-gen/api_v2"
	"github.com/jaegertracing/jaeger-idl/thrift-gen/agent"
	thriftjaeger "github.com/jaegertracing/jaeger-idl/thrift-gen/jaeger"
	"github.com/jaegertracing/jaeger-idl/thrift-gen/zipkincore"
	zipkinthriftconverter "github.com/open-telemetry/opentelemetry-collector-contrib/pkg/translator/zipkin/zipkinthriftconverter"
	zipkin "github.com/openzipkin/zipkin-go/model"
	"github.com/openzipkin/zipkin-go/proto/zipkin_proto3"
)

// start is when the spans of all samples start, in microseconds.
const start = 1_700_000_000_000_000

// formats has every format, and a request of n ordinary spans in it: calls over HTTP with
// eight tags.
var formats = []struct {
	name   string
	read   Translator
	sample func(n int) []byte
}{
	{"JaegerThrift", JaegerThrift, func(n int) []byte { return inBinary(jaegerBatch(n)) }},
	{"JaegerCompact", JaegerCompact, func(n int) []byte { return packet(jaegerBatch(n), true) }},
	{"JaegerBinary", JaegerBinary, func(n int) []byte { return packet(jaegerBatch(n), false) }},
	{"JaegerProto", JaegerProto, jaegerPost},
	{"ZipkinJSON", ZipkinJSON, func(n int) []byte { return must(json.Marshal(zipkinSpans(n))) }},
	{"ZipkinProto", ZipkinProto, func(n int) []byte { return must(zipkin_proto3.SpanSerializer{}.Serialize(zipkinSpans(n))) }},
	{"ZipkinV1JSON", ZipkinJSON, zipkinV1},
	{"ZipkinThrift", ZipkinThrift, zipkinThrift},
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// tags are those of every span.
var tags = [][2]string{{"http.method", "GET"}, {"http.url", "http://shop/cart"}, {"component", "net/http"}, {"peer.port", "8080"},
	{"region", "eu"}, {"cart", "4711"}, {"customer", "c-99"}}

func jaegerBatch(n int) *thriftjaeger.Batch {
	text := func(k, v string) *thriftjaeger.Tag {
		return &thriftjaeger.Tag{Key: k, VType: thriftjaeger.TagType_STRING, VStr: &v}
	}
	code, yes := int64(503), true
	b := &thriftjaeger.Batch{Process: &thriftjaeger.Process{ServiceName: "shop", Tags: []*thriftjaeger.Tag{text("hostname", "h1"), text("ip", "10.0.0.1")}}}
	for i := range n {
		s := &thriftjaeger.Span{
			TraceIdLow: 0x1122, TraceIdHigh: 0x3344, SpanId: int64(i + 1), OperationName: "GET /cart", Flags: 1, StartTime: start, Duration: 1500,
			Tags: []*thriftjaeger.Tag{text("span.kind", "client"), {Key: "http.status_code", VType: thriftjaeger.TagType_LONG, VLong: &code}, {Key: "error", VType: thriftjaeger.TagType_BOOL, VBool: &yes}},
			Logs: []*thriftjaeger.Log{{Timestamp: start + 7, Fields: []*thriftjaeger.Tag{text("event", "retry"), text("after", "1s")}}},
		}
		for _, kv := range tags {
			s.Tags = append(s.Tags, text(kv[0], kv[1]))
		}
		if i > 0 {
			s.References = []*thriftjaeger.SpanRef{{RefType: thriftjaeger.SpanRefType_CHILD_OF, TraceIdLow: 0x1122, TraceIdHigh: 0x3344, SpanId: 1}}
		}
		b.Spans = append(b.Spans, s)
	}
	return b
}

func inBinary(b *thriftjaeger.Batch) []byte {
	buf := thrift.NewTMemoryBuffer()
	if err := b.Write(context.Background(), thrift.NewTBinaryProtocolConf(buf, nil)); err != nil {
		panic(err)
	}
	return buf.Bytes()
}

func packet(b *thriftjaeger.Batch, compact bool) []byte {
	buf := thrift.NewTMemoryBuffer()
	var p thrift.TProtocol = thrift.NewTBinaryProtocolConf(buf, nil)
	if compact {
		p = thrift.NewTCompactProtocolConf(buf, nil)
	}
	if err := agent.NewAgentClient(thrift.NewTStandardClient(p, p)).EmitBatch(context.Background(), b); err != nil {
		panic(err)
	}
	return buf.Bytes()
}

func jaegerPost(n int) []byte {
	b := model.Batch{Process: model.NewProcess("shop", []model.KeyValue{model.String("hostname", "h1"), model.String("ip", "10.0.0.1")})}
	for i := range n {
		id := model.TraceID{High: 0x3344, Low: 0x1122}
		s := &model.Span{TraceID: id, SpanID: model.SpanID(i + 1), OperationName: "GET /cart", Flags: 1, StartTime: time.UnixMicro(start), Duration: 1500 * time.Microsecond,
			Tags: []model.KeyValue{model.String("span.kind", "client"), model.Int64("http.status_code", 503), model.Bool("error", true)},
			Logs: []model.Log{{Timestamp: time.UnixMicro(start + 7), Fields: []model.KeyValue{model.String("event", "retry"), model.String("after", "1s")}}}}
		for _, kv := range tags {
			s.Tags = append(s.Tags, model.String(kv[0], kv[1]))
		}
		if i > 0 {
			s.References = []model.SpanRef{model.NewChildOfRef(id, 1)}
		}
		b.Spans = append(b.Spans, s)
	}
	return must((&api_v2.PostSpansRequest{Batch: b}).Marshal())
}

func zipkinSpans(n int) (out []*zipkin.SpanModel) {
	for i := range n {
		s := &zipkin.SpanModel{
			TraceID: zipkin.TraceID{High: 0x3344, Low: 0x1122}, ID: zipkin.ID(i + 1),
			Name: "get /cart", Kind: zipkin.Client, Timestamp: time.UnixMicro(start), Duration: 1500 * time.Microsecond,
			LocalEndpoint: &zipkin.Endpoint{ServiceName: "shop", IPv4: []byte{10, 0, 0, 1}},
			Tags:          map[string]string{"http.status_code": "503", "error": "true"},
			Annotations:   []zipkin.Annotation{{Timestamp: time.UnixMicro(start + 7), Value: "retry"}},
		}
		for _, kv := range tags {
			s.Tags[kv[0]] = kv[1]
		}
		if i > 0 {
			parent := zipkin.ID(1)
			s.ParentID = &parent
		}
		out = append(out, s)
	}
	return out
}

func zipkinV1(n int) []byte {
	const host = `"endpoint":{"serviceName":"shop","ipv4":"10.0.0.1"}`
	var b bytes.Buffer
	for i := range n {
		parent := ""
		if i > 0 {
			parent = `"parentId":"0000000000000001",`
		}
		fmt.Fprintf(&b, `,{"traceId":"00000000000033440000000000001122","id":"%016x",%s"name":"get /cart","timestamp":%d,"duration":1500,
			"annotations":[{"timestamp":%d,"value":"cs",%s},{"timestamp":%d,"value":"retry",%[5]s}],
			"binaryAnnotations":[{"key":"http.status_code","value":"503",%[5]s},{"key":"error","value":"true",%[5]s}`, i+1, parent, start, start, host, start+7)
		for _, kv := range tags {
			fmt.Fprintf(&b, `,{"key":%q,"value":%q,%s}`, kv[0], kv[1], host)
		}
		b.WriteString("]}")
	}
	if n > 0 {
		b.Next(1) // the first comma
	}
	return []byte("[" + b.String() + "]")
}

func zipkinThrift(n int) []byte {
	host := &zipkincore.Endpoint{ServiceName: "shop", Ipv4: 10<<24 + 1}
	text := func(k, v string) *zipkincore.BinaryAnnotation {
		return &zipkincore.BinaryAnnotation{Key: k, Value: []byte(v), AnnotationType: zipkincore.AnnotationType_STRING, Host: host}
	}
	high, at, took, parent := int64(0x3344), int64(start), int64(1500), int64(1)
	var spans []*zipkincore.Span
	for i := range n {
		s := &zipkincore.Span{TraceIDHigh: &high, TraceID: 0x1122, ID: int64(i + 1), Name: "get /cart", Timestamp: &at, Duration: &took,
			Annotations:       []*zipkincore.Annotation{{Timestamp: start, Value: "cs", Host: host}, {Timestamp: start + 7, Value: "retry", Host: host}},
			BinaryAnnotations: []*zipkincore.BinaryAnnotation{text("http.status_code", "503"), text("error", "true")}}
		for _, kv := range tags {
			s.BinaryAnnotations = append(s.BinaryAnnotations, text(kv[0], kv[1]))
		}
		if i > 0 {
			s.ParentID = &parent
		}
		spans = append(spans, s)
	}
	return must(zipkinthriftconverter.SerializeThrift(context.Background(), spans))
}
