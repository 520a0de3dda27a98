package formats

import (
	"slices"
	"strconv"
	"strings"

	"github.com/jaegertracing/jaeger-idl/model/v1"
	thriftjaeger "github.com/jaegertracing/jaeger-idl/thrift-gen/jaeger"
	"github.com/open-telemetry/opentelemetry-collector-contrib/pkg/translator/jaeger"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/distributor/lenient"
	"github.com/clewtrace/clew/storage/tenant/reasons"
)

// The tags that become fields of a span or an event. The translators remove most of them, even
// when they do not understand the value.
const (
	kindTag        = "span.kind"
	statusTag      = "otel.status_code"
	descriptionTag = "otel.status_description"
	errorTag       = "error"
	eventField     = "event"
)

// respellTag returns the value of a span's tag in the only spelling that the Jaeger translator
// knows: a string or true. It returns nil for a tag that stays as it is.
func respellTag(key string, value func() string, report *lenient.Report) any {
	switch key {
	case kindTag:
		return strings.ToLower(report.Kind(value()).String())
	case statusTag:
		return report.Status(value()).String()
	case errorTag:
		switch text := lenient.Fold(value()); text {
		case "true", "1":
			return true
		case "false", "0", "":
		default:
			report.Add(reasons.UnknownStatus, "tag error=%.40q: want true or false", value())
		}
	}
	return nil
}

func fromJaegerProto(batch *model.Batch, report *lenient.Report) (ptrace.Traces, error) {
	batch.Spans = withinMaxTags(batch.Spans, report, func(s *model.Span) int {
		most := max(len(s.Tags), len(s.Process.GetTags()), len(batch.Process.GetTags()))
		for _, log := range s.Logs {
			most = max(most, len(log.Fields))
		}
		return most
	})
	if len(batch.Spans) == 0 { // the process would be translated anyway
		return ptrace.NewTraces(), nil
	}
	inferProtoTypes(batch.Process.GetTags(), report)
	for _, s := range batch.Spans {
		inferProtoTypes(s.Process.GetTags(), report)
		inferProtoTypes(s.Tags, report)
		for i := range s.Tags {
			switch tag := &s.Tags[i]; v := respellTag(tag.Key, tag.AsString, report).(type) {
			case string:
				*tag = model.String(tag.Key, v)
			case bool:
				*tag = model.Bool(tag.Key, v)
			}
		}
		for _, log := range s.Logs {
			inferProtoTypes(log.Fields, report)
			if i := slices.IndexFunc(log.Fields, func(f model.KeyValue) bool { return f.Key == eventField }); i >= 0 {
				log.Fields[i] = model.String(eventField, log.Fields[i].AsString())
			}
		}
	}
	return jaeger.ProtoToTraces([]*model.Batch{batch})
}

// inferProtoTypes corrects tags whose value is in another field than their type says.
func inferProtoTypes(tags []model.KeyValue, report *lenient.Report) {
	for i := range tags {
		t := &tags[i]
		t.VType = inferType(t.Key, t.VType, report, t.VStr != "", t.VBool, t.VInt64 != 0, t.VFloat64 != 0, len(t.VBinary) > 0)
	}
}

// inferType returns the declared type of a tag, unless only another type's field has a value.
// has is indexed by type.
func inferType[T ~int32 | ~int64](key string, declared T, report *lenient.Report, has ...bool) T {
	known := declared >= 0 && int(declared) < len(has)
	if known && has[declared] {
		return declared
	}
	if i := slices.Index(has, true); i >= 0 {
		return T(i)
	}
	if !known {
		report.Add(reasons.InvalidValue, "tag %.40q has the unknown type %d", key, int64(declared))
	}
	return declared
}

func fromJaegerThrift(batch *thriftjaeger.Batch, report *lenient.Report) (ptrace.Traces, error) {
	var ofProcess []*thriftjaeger.Tag
	if batch.Process != nil {
		ofProcess = batch.Process.Tags
	}
	batch.Spans = withinMaxTags(batch.Spans, report, func(s *thriftjaeger.Span) int {
		most := max(len(s.Tags), len(ofProcess))
		for _, log := range s.Logs {
			most = max(most, len(log.Fields))
		}
		return most
	})
	if len(batch.Spans) == 0 { // the process would be translated anyway
		return ptrace.NewTraces(), nil
	}
	inferThriftTypes(ofProcess, report)
	for _, s := range batch.Spans {
		checkMicros(uint64(s.StartTime), report)
		inferThriftTypes(s.Tags, report)
		for _, tag := range s.Tags {
			switch v := respellTag(tag.Key, func() string { return thriftText(tag) }, report).(type) {
			case string:
				tag.VType, tag.VStr = thriftjaeger.TagType_STRING, &v
			case bool:
				tag.VType, tag.VBool = thriftjaeger.TagType_BOOL, &v
			}
		}
		for _, log := range s.Logs {
			inferThriftTypes(log.Fields, report)
			for _, f := range log.Fields {
				if f.Key == eventField {
					f.VStr = new(thriftText(f))
					f.VType = thriftjaeger.TagType_STRING
				}
			}
		}
	}
	return jaeger.ThriftToTraces(batch)
}

func inferThriftTypes(tags []*thriftjaeger.Tag, report *lenient.Report) {
	for _, t := range tags {
		t.VType = inferType(t.Key, t.VType, report, t.VStr != nil, t.VDouble != nil, t.VBool != nil, t.VLong != nil, t.VBinary != nil)
	}
}

func thriftText(t *thriftjaeger.Tag) string {
	switch t.VType {
	case thriftjaeger.TagType_BOOL:
		return strconv.FormatBool(t.GetVBool())
	case thriftjaeger.TagType_LONG:
		return strconv.FormatInt(t.GetVLong(), 10)
	case thriftjaeger.TagType_DOUBLE:
		return strconv.FormatFloat(t.GetVDouble(), 'g', -1, 64)
	case thriftjaeger.TagType_BINARY:
		return string(t.VBinary)
	default:
		return t.GetVStr()
	}
}
