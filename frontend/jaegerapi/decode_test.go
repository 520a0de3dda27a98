package jaegerapi

import (
	"bytes"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"testing"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/frontend/jsonenc"
	"github.com/clewtrace/clew/storage/trace"
)

// withUnknownFields returns the trace with a field that OTLP does not know in every span, scope and resource.
// It means the same, but nothing in it is plain.
func withUnknownFields(t *trace.Trace) *trace.Trace {
	unknown := []byte{0xf8, 0x07, 1} // field 127
	out := &trace.Trace{ID: t.ID, Resources: slices.Clone(t.Resources), Scopes: slices.Clone(t.Scopes), Spans: slices.Clone(t.Spans)}
	for i := range out.Resources {
		out.Resources[i].Raw = slices.Concat(unknown, out.Resources[i].Raw)
	}
	for i := range out.Scopes {
		out.Scopes[i].Raw = slices.Concat(unknown, out.Scopes[i].Raw)
	}
	for i := range out.Spans {
		out.Spans[i].Raw = slices.Concat(unknown, out.Spans[i].Raw)
	}
	return out
}

// everyPlainField returns a trace with all that a plain span, scope or resource can have.
func everyPlainField(t *testing.T) []byte {
	const list = `[{"key":"s","value":{"stringValue":"x"}},{"key":"error","value":{"boolValue":true}},
		{"key":"event","value":{"intValue":"-7"}},{"key":"d","value":{"doubleValue":0.5}},{"key":"s","value":{"stringValue":""}}]`
	td, err := (&ptrace.JSONUnmarshaler{}).UnmarshalTraces(fmt.Appendf(nil, `{"resourceSpans":[{"schemaUrl":"r",
		"resource":{"attributes":%[1]s,"droppedAttributesCount":1},
		"scopeSpans":[{"schemaUrl":"s","scope":{"name":"n","version":"v","attributes":%[1]s,"droppedAttributesCount":1},
		"spans":[{"traceId":"0102030405060708090a0b0c0d0e0f10","spanId":"0102030405060708","parentSpanId":"0202030405060708",
		"traceState":"a=b","flags":257,"name":"GET","kind":2,"startTimeUnixNano":"5000","endTimeUnixNano":"9000",
		"attributes":%[1]s,"droppedAttributesCount":1,"droppedEventsCount":2,"droppedLinksCount":3,"status":{"code":2,"message":"m"},
		"events":[{"timeUnixNano":"8000","name":"-7","attributes":%[1]s},{"timeUnixNano":"6000","name":"e","droppedAttributesCount":1}]}]}]}]}`, list))
	if err != nil {
		t.Fatal(err)
	}
	b, err := (&ptrace.ProtoMarshaler{}).MarshalTraces(td)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// Reading in place gives the same JSON as OTLP's own decoder, whatever a byte is changed to.
func TestPlainAgainstDecoded(t *testing.T) {
	original := everyPlainField(t)
	r := rand.New(rand.NewPCG(1, 2))
	plain, odd := 0, 0
	for n := range 20 * len(original) {
		b := slices.Clone(original)
		if n > 0 {
			b[n%len(b)] = []byte{byte(r.Uint32()), byte(r.IntN(17)<<3 | r.IntN(3)), b[n%len(b)] - 1}[r.IntN(3)]
		}
		tr, err := trace.Assemble(b)
		if err != nil || tr == nil {
			continue
		}
		if s := (span{Span: &tr.Spans[0]}); s.readPlain() {
			plain++
		} else {
			odd++
		}
		for _, raw := range []bool{false, true} {
			if got, want := render(tr, raw), render(withUnknownFields(tr), raw); !bytes.Equal(got, want) {
				t.Fatalf("trace %x:\n%s\nwant\n%s", b, got, want)
			}
		}
	}
	if plain < 1000 || odd < 500 {
		t.Errorf("%d spans were plain and %d not: the test needs many of both", plain, odd)
	}
}

func TestPlainSpansAllocateNothing(t *testing.T) {
	const spans = 2000
	tr, err := trace.Assemble(fragment(spans, 1))
	if err != nil {
		t.Fatal(err)
	}
	e := encoder{jsonenc.New(io.Discard)}
	if n := testing.AllocsPerRun(3, func() { e.trace(tr, false) }); n > spans/10 {
		t.Errorf("%.0f allocations for %d spans", n, spans)
	}
}
