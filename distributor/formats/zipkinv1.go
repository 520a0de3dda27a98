package formats

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"strconv"

	"github.com/apache/thrift/lib/go/thrift"
	"github.com/jaegertracing/jaeger-idl/thrift-gen/zipkincore"
	"github.com/open-telemetry/opentelemetry-collector-contrib/pkg/translator/zipkin/zipkinv1"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/distributor/lenient"
)

// ZipkinThrift reads a list of spans of Zipkin's API v1 in thrift.
var ZipkinThrift = translator("Zipkin v1 spans in thrift", func(req []byte, report *lenient.Report) (ptrace.Traces, error) {
	if err := checkThrift(req, thriftList); err != nil {
		return ptrace.Traces{}, err
	}
	req, err := normalizeThriftList(req, report)
	if err != nil {
		return ptrace.Traces{}, err
	}
	return translateV1(zipkinv1.NewThriftTracesUnmarshaler(), req)
})

var (
	spanV1Fields = lenient.NewFields("a span of API v1", "traceId", "parentId", "id", "name", "timestamp", "duration", "debug",
		"annotations", "binaryAnnotations")
	binaryAnnotationFields = lenient.NewFields("a binary annotation", "key", "value", "type", "endpoint")
)

func decodeV1(list []byte, report *lenient.Report) (ptrace.Traces, error) {
	list, err := normalizeList(list, report, func(s map[string]any) map[string]any { return normalizeV1(s, report) })
	if err != nil {
		return ptrace.Traces{}, err
	}
	return translateV1(zipkinv1.NewJSONTracesUnmarshaler(false), list)
}

// translateV1 translates spans, and then sets the kinds and times that the translator leaves unset.
func translateV1(u ptrace.Unmarshaler, req []byte) (ptrace.Traces, error) {
	td, err := u.UnmarshalTraces(req)
	if err != nil {
		return td, err
	}
	eachSpan(td, func(s ptrace.Span) {
		if tag, ok := s.Attributes().Get(kindTag); ok && s.Kind() == ptrace.SpanKindUnspecified {
			kind, _ := lenient.KindNamed(tag.Str()) // the tag stays, so nothing is lost
			s.SetKind(kind)
		}
		if mark, ok := s.Attributes().Get(noStart); ok && mark.Bool() && s.StartTimestamp() == s.EndTimestamp() {
			s.SetStartTimestamp(0) // the translator of JSON has put the time of day
			s.SetEndTimestamp(0)
		}
	})
	dateSpans(td)
	return td, nil
}

// statusV1 returns a status code as the number that the v1 translator wants.
func statusV1(text string, report *lenient.Report) string {
	return strconv.Itoa(int(report.Status(text)))
}

// isErrorMessage reports whether a tag is an error with a message. The translator would drop the
// message, so the callers copy it to the front of the tags as the status description.
func isErrorMessage(key, value string) bool { return key == errorTag && value != "" && value != "true" }

// normalizeV1 gives the fields of a span the names and types that the translator wants. It knows
// only strings as values, but {"key": "sa", "value": true} is how v1 says where a span went.
func normalizeV1(s map[string]any, report *lenient.Report) map[string]any {
	s = lenient.Rename(s, spanV1Fields, report)
	normalizeCommon(s, report)
	if t, ok := s["timestamp"].(json.Number); ok {
		micros, _ := t.Int64() // the translator refuses what is not a number
		checkMicros(uint64(micros), report)
	}
	notes, _ := s["binaryAnnotations"].([]any)
	var description any
	for i, n := range notes {
		n, ok := n.(map[string]any)
		if !ok {
			continue
		}
		n = lenient.Rename(n, binaryAnnotationFields, report)
		toStrings(n, "value")
		normalizeEndpoint(n, "endpoint", report)
		key, _ := n["key"].(string)
		if value, _ := n["value"].(string); key == statusTag {
			n["value"] = statusV1(value, report)
		} else if isErrorMessage(key, value) {
			description = map[string]any{"key": descriptionTag, "value": value}
		}
		notes[i] = n
	}
	if description != nil {
		s["binaryAnnotations"] = append([]any{description}, notes...)
	}
	return s
}

// normalizeThriftList rewrites a list of spans that checkThrift has accepted.
func normalizeThriftList(req []byte, report *lenient.Report) ([]byte, error) {
	ctx, buf := context.Background(), thrift.NewTMemoryBufferLen(len(req))
	in, out := thrift.NewTBinaryProtocolConf(thriftTransport(req)), thrift.NewTBinaryProtocolConf(buf, nil)
	kind, n, err := in.ReadListBegin(ctx)
	if err == nil {
		err = out.WriteListBegin(ctx, kind, n)
	}
	if err != nil {
		return nil, err
	}
	var kept uint32
	for range n {
		var s zipkincore.Span
		if err := s.Read(ctx, in); err != nil {
			return nil, err
		}
		if len(s.BinaryAnnotations) > MaxTags {
			report.TooManyTags++
			continue
		}
		normalizeThriftSpan(&s, report)
		if err := s.Write(ctx, out); err != nil {
			return nil, err
		}
		kept++
	}
	binary.BigEndian.PutUint32(buf.Bytes()[1:], kept) // the length follows the kind
	return buf.Bytes(), nil
}

func normalizeThriftSpan(s *zipkincore.Span, report *lenient.Report) {
	checkMicros(uint64(s.GetTimestamp()), report)
	var description []*zipkincore.BinaryAnnotation
	for _, n := range s.BinaryAnnotations {
		// The translator reads the short integers as unsigned, so -1 would become 65535.
		widen := func(v int64) {
			n.AnnotationType, n.Value = zipkincore.AnnotationType_I64, binary.BigEndian.AppendUint64(nil, uint64(v))
		}
		switch t := n.AnnotationType; {
		case t == zipkincore.AnnotationType_I16 && len(n.Value) == 2:
			widen(int64(int16(binary.BigEndian.Uint16(n.Value))))
		case t == zipkincore.AnnotationType_I32 && len(n.Value) == 4:
			widen(int64(int32(binary.BigEndian.Uint32(n.Value))))
		case t == zipkincore.AnnotationType_STRING && n.Key == statusTag:
			n.Value = []byte(statusV1(string(n.Value), report))
		case t == zipkincore.AnnotationType_STRING && isErrorMessage(n.Key, string(n.Value)):
			description = []*zipkincore.BinaryAnnotation{{Key: descriptionTag, Value: n.Value, AnnotationType: t}}
		}
	}
	s.BinaryAnnotations = append(description, s.BinaryAnnotations...)
}
