package tempopb

import (
	"strconv"
	"strings"
	"testing"

	commonpb "go.opentelemetry.io/proto/otlp/common/v1"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/dynamicpb"
)

// schema is what clients of Tempo know of the answers: a message, then its fields with
// type, name and number; + is repeated, @ a map from strings.
const schema = `
SearchResponse TraceSearchMetadata+traces:1 SearchMetrics metrics:2
TraceSearchMetadata string traceID:1 string rootServiceName:2 string rootTraceName:3 uint64 startTimeUnixNano:4 uint32 durationMs:5 SpanSet spanSet:6 SpanSet+spanSets:7 ServiceStats@serviceStats:8
ServiceStats uint32 spanCount:1 uint32 errorCount:2
SpanSet Span+spans:1 uint32 matched:2 KeyValue+attributes:3
Span string spanID:1 string name:2 uint64 startTimeUnixNano:3 uint64 durationNanos:4 KeyValue+attributes:5
SearchMetrics uint32 inspectedTraces:1 uint64 inspectedBytes:2 uint32 totalBlocks:3 uint32 completedJobs:4 uint32 totalJobs:5 uint64 totalBlockBytes:6 uint64 inspectedSpans:7
MetadataMetrics uint64 inspectedBytes:1 uint32 totalJobs:2 uint32 completedJobs:3 uint32 totalBlocks:4 uint64 totalBlockBytes:5
SearchTagsResponse string+tagNames:1 MetadataMetrics metrics:2
SearchTagsV2Response SearchTagsV2Scope+scopes:1 MetadataMetrics metrics:2
SearchTagsV2Scope string name:1 string+tags:2
SearchTagValuesResponse string+tagValues:1 MetadataMetrics metrics:2
SearchTagValuesV2Response TagValue+tagValues:1 MetadataMetrics metrics:2
TagValue string type:1 string value:2
QueryRangeResponse TimeSeries+series:1 SearchMetrics metrics:2 PartialStatus status:3 string message:4
TimeSeries KeyValue+labels:1 Sample+samples:2 Exemplar+exemplars:4
Sample double value:1 int64 timestamp_ms:2
Exemplar KeyValue+labels:1 double value:2 int64 timestamp_ms:3
QueryInstantResponse InstantSeries+series:1 SearchMetrics metrics:2 PartialStatus status:3 string message:4
InstantSeries KeyValue+labels:1 double value:2
`

var scalars = map[string]descriptorpb.FieldDescriptorProto_Type{
	"string": descriptorpb.FieldDescriptorProto_TYPE_STRING, "uint32": descriptorpb.FieldDescriptorProto_TYPE_UINT32,
	"uint64": descriptorpb.FieldDescriptorProto_TYPE_UINT64, "int64": descriptorpb.FieldDescriptorProto_TYPE_INT64,
	"double": descriptorpb.FieldDescriptorProto_TYPE_DOUBLE,
}

// schemaField reads one field of the schema, and makes the entry that a map needs.
func schemaField(m *descriptorpb.DescriptorProto, typ, rest string) {
	name, num, _ := strings.Cut(rest, ":")
	n, _ := strconv.Atoi(num)
	label := descriptorpb.FieldDescriptorProto_LABEL_OPTIONAL
	f := &descriptorpb.FieldDescriptorProto{Number: new(int32(n))}
	if t, list, ok := strings.Cut(typ, "+"); ok {
		typ, name, label = t, list, descriptorpb.FieldDescriptorProto_LABEL_REPEATED
	}
	if t, entries, ok := strings.Cut(typ, "@"); ok {
		name, label = entries, descriptorpb.FieldDescriptorProto_LABEL_REPEATED
		typ = m.GetName() + "." + strings.ToUpper(entries[:1]) + entries[1:] + "Entry"
		entry := &descriptorpb.DescriptorProto{Name: new(typ[len(m.GetName())+1:]), Options: &descriptorpb.MessageOptions{MapEntry: new(true)}}
		schemaField(entry, "string", "key:1")
		schemaField(entry, t, "value:2")
		m.NestedType = append(m.NestedType, entry)
	}
	f.Name, f.Label = new(name), label.Enum()
	scalar, ok := scalars[typ]
	switch {
	case ok:
		f.Type = scalar.Enum()
	case typ == "PartialStatus":
		f.Type, f.TypeName = descriptorpb.FieldDescriptorProto_TYPE_ENUM.Enum(), new(".tempopb.PartialStatus")
	case typ == "KeyValue":
		f.Type, f.TypeName = descriptorpb.FieldDescriptorProto_TYPE_MESSAGE.Enum(), new(".opentelemetry.proto.common.v1.KeyValue")
	default:
		f.Type, f.TypeName = descriptorpb.FieldDescriptorProto_TYPE_MESSAGE.Enum(), new(".tempopb."+typ)
	}
	m.Field = append(m.Field, f)
}

var messages protoreflect.MessageDescriptors

func init() {
	file := &descriptorpb.FileDescriptorProto{
		Name: new("tempo.proto"), Package: new("tempopb"), Syntax: new("proto3"),
		Dependency: []string{commonpb.File_opentelemetry_proto_common_v1_common_proto.Path()},
		EnumType: []*descriptorpb.EnumDescriptorProto{{Name: new("PartialStatus"), Value: []*descriptorpb.EnumValueDescriptorProto{
			{Name: new("COMPLETE"), Number: proto.Int32(0)}, {Name: new("PARTIAL"), Number: proto.Int32(1)},
		}}},
	}
	for line := range strings.SplitSeq(strings.TrimSpace(schema), "\n") {
		words := strings.Fields(line)
		m := &descriptorpb.DescriptorProto{Name: new(words[0])}
		for i := 1; i < len(words); i++ {
			if typ, num, ok := strings.Cut(words[i], ":"); ok { // a list or a map
				schemaField(m, typ, ":"+num)
				continue
			}
			schemaField(m, words[i], words[i+1])
			i++
		}
		file.MessageType = append(file.MessageType, m)
	}
	d, err := protodesc.NewFile(file, protoregistry.GlobalFiles)
	if err != nil {
		panic(err)
	}
	messages = d.Messages()
}

// decode reads protobuf as a client of Tempo does.
func decode(t *testing.T, message string, b []byte) *dynamicpb.Message {
	t.Helper()
	m := dynamicpb.NewMessage(messages.ByName(protoreflect.Name(message)))
	if err := (proto.UnmarshalOptions{DiscardUnknown: true}).Unmarshal(b, m); err != nil {
		t.Fatalf("%s: %v", message, err)
	}
	return m
}
