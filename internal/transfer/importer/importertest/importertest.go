// Package importertest has what the tests of the import's sources share.
package importertest

import (
	"encoding/binary"
	"maps"
	"testing"
	"time"

	commonpb "go.opentelemetry.io/proto/otlp/common/v1"
	resourcepb "go.opentelemetry.io/proto/otlp/resource/v1"
	tracepb "go.opentelemetry.io/proto/otlp/trace/v1"
	"google.golang.org/protobuf/proto"

	"github.com/clewtrace/clew/storage/trace/tracetest"
)

// Output is an importer.Output that keeps what it gets.
type Output struct {
	OTLP               []byte
	Problems, Warnings []string
	Done               map[int]bool // the parts that were imported before
}

// Part implements importer.Output.
func (o *Output) Part(n int) (bool, error) { return o.Done[n], nil }

// Spans implements importer.Output.
func (o *Output) Spans(otlp []byte) error {
	o.OTLP = append(o.OTLP, otlp...)
	return nil
}

// Problem implements importer.Output.
func (o *Output) Problem(err error) { o.Problems = append(o.Problems, err.Error()) }

// Warning implements importer.Output.
func (o *Output) Warning(text string) { o.Warnings = append(o.Warnings, text) }

// Must returns a value, and panics if there is an error.
func Must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// TraceID returns the ID of the trace with a number.
func TraceID(n uint64) []byte { return binary.BigEndian.AppendUint64(make([]byte, 8), n) }

// Text returns an attribute with a string.
func Text(key, value string) *commonpb.KeyValue {
	return &commonpb.KeyValue{Key: key, Value: &commonpb.AnyValue{Value: &commonpb.AnyValue_StringValue{StringValue: value}}}
}

// Span returns a span of a millisecond.
func Span(traceID, spanID uint64, start time.Time, attributes ...*commonpb.KeyValue) *tracepb.Span {
	return &tracepb.Span{TraceId: TraceID(traceID), SpanId: binary.BigEndian.AppendUint64(nil, spanID), Name: "work", Attributes: attributes,
		StartTimeUnixNano: uint64(start.UnixNano()), EndTimeUnixNano: uint64(start.Add(time.Millisecond).UnixNano())}
}

// Request returns TracesData with some spans of a service.
func Request(service string, spans ...*tracepb.Span) []byte {
	return Must(proto.Marshal(&tracepb.TracesData{ResourceSpans: []*tracepb.ResourceSpans{{
		Resource:   &resourcepb.Resource{Attributes: []*commonpb.KeyValue{Text("service.name", service)}},
		ScopeSpans: []*tracepb.ScopeSpans{{Spans: spans}}}}}))
}

// Decode decodes TracesData.
func Decode(otlp []byte) *tracepb.TracesData {
	var data tracepb.TracesData
	return Must(&data, proto.Unmarshal(otlp, &data))
}

// Identities returns how often TracesData has each span. Spans are equal if Clew counts them as duplicates.
func Identities(otlp []byte) map[[32]byte]int {
	out := map[[32]byte]int{}
	return Must(out, tracetest.Identities(out, otlp))
}

// SameSpans fails the test unless two TracesData have the same spans, equally often.
func SameSpans(t testing.TB, got, want []byte) {
	t.Helper()
	if g, w := Identities(got), Identities(want); !maps.Equal(g, w) {
		t.Errorf("got %d distinct spans, want %d:\n got: %.3000v\nwant: %.3000v", len(g), len(w), Decode(got).String(), Decode(want).String())
	}
}
