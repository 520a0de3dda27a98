package formats

import (
	"encoding/json"
	"strconv"
	"testing"

	"github.com/apache/thrift/lib/go/thrift"
	"github.com/jaegertracing/jaeger-idl/model/v1"
	"github.com/jaegertracing/jaeger-idl/proto-gen/api_v2"
	thriftjaeger "github.com/jaegertracing/jaeger-idl/thrift-gen/jaeger"
	"github.com/jaegertracing/jaeger-idl/thrift-gen/zipkincore"

	"github.com/clewtrace/clew/distributor/lenient"
)

func numbered[T any](n int, tag func(key string) T) (tags []T) {
	for i := range n {
		tags = append(tags, tag(strconv.Itoa(i)))
	}
	return tags
}

// TestMaxTags sends a span with a long list of tags, and an ordinary one behind it.
func TestMaxTags(t *testing.T) {
	encoded := func(b []byte, err error) []byte {
		if err != nil {
			t.Fatal(err)
		}
		return b
	}
	protoTags := func(n int) []model.KeyValue {
		return numbered(n, func(key string) model.KeyValue { return model.String(key, "v") })
	}
	jaegerProto := func(wide *model.Span) []byte {
		batch := model.Batch{Process: &model.Process{ServiceName: "shop"}, Spans: []*model.Span{wide, {SpanID: 2}}}
		return encoded((&api_v2.PostSpansRequest{Batch: batch}).Marshal())
	}
	thriftTags := func(n int) []*thriftjaeger.Tag {
		return numbered(n, func(key string) *thriftjaeger.Tag { return &thriftjaeger.Tag{Key: key, VStr: new("v")} })
	}
	jaegerThrift := func(wide *thriftjaeger.Span) []byte {
		batch := &thriftjaeger.Batch{Process: &thriftjaeger.Process{ServiceName: "shop"}, Spans: []*thriftjaeger.Span{wide, {SpanId: 2}}}
		return encoded(thrift.NewTSerializer().Write(t.Context(), batch))
	}
	zipkinJSON := func(field string, tags any) []byte {
		const one = "0000000000000001"
		return encoded(json.Marshal([]map[string]any{{"traceId": one, "id": one, field: tags}, {"traceId": one, "id": "0000000000000002"}}))
	}
	for name, c := range map[string]struct {
		read    Translator
		request func(tags int) []byte
	}{
		"Jaeger span": {JaegerProto, func(n int) []byte { return jaegerProto(&model.Span{Tags: protoTags(n)}) }},
		"Jaeger log":  {JaegerProto, func(n int) []byte { return jaegerProto(&model.Span{Logs: []model.Log{{Fields: protoTags(n)}}}) }},
		"Jaeger process": {JaegerProto, func(n int) []byte {
			return jaegerProto(&model.Span{Process: &model.Process{ServiceName: "cart", Tags: protoTags(n)}})
		}},
		"thrift span": {JaegerThrift, func(n int) []byte { return jaegerThrift(&thriftjaeger.Span{Tags: thriftTags(n)}) }},
		"thrift log": {JaegerThrift, func(n int) []byte {
			return jaegerThrift(&thriftjaeger.Span{Logs: []*thriftjaeger.Log{{Fields: thriftTags(n)}}})
		}},
		"Zipkin v2": {ZipkinJSON, func(n int) []byte {
			tags := map[string]string{}
			for i := range n {
				tags[strconv.Itoa(i)] = "v"
			}
			return zipkinJSON("tags", tags)
		}},
		"Zipkin v1": {ZipkinJSON, func(n int) []byte {
			return zipkinJSON("binaryAnnotations", numbered(n, func(key string) any { return map[string]string{"key": key, "value": "v"} }))
		}},
		"Zipkin thrift": {ZipkinThrift, func(n int) []byte {
			tags := numbered(n, func(key string) *zipkincore.BinaryAnnotation {
				return &zipkincore.BinaryAnnotation{Key: key, Value: []byte("v"), AnnotationType: zipkincore.AnnotationType_STRING}
			})
			list := []byte{thriftStruct, 0, 0, 0, 2}
			for _, s := range []*zipkincore.Span{{TraceID: 1, ID: 1, BinaryAnnotations: tags}, {TraceID: 1, ID: 2}} {
				list = append(list, encoded(thrift.NewTSerializer().Write(t.Context(), s))...)
			}
			return list
		}},
	} {
		for tags, refused := range map[int]int{5000: 0, 5001: 1} {
			var report lenient.Report
			otlp, err := c.read(c.request(tags), &report)
			if err != nil {
				t.Fatalf("%s with %d tags: %v", name, tags, err)
			}
			if kept := len(spansOf(t, otlp)); kept != 2-refused || report.TooManyTags != refused {
				t.Errorf("%s with %d tags: %d spans kept and %d refused", name, tags, kept, report.TooManyTags)
			}
		}
	}
}
