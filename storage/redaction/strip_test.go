package redaction_test

import (
	"bytes"
	"context"
	"errors"
	"maps"
	"math/rand/v2"
	"strings"
	"testing"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"
	commonpb "go.opentelemetry.io/proto/otlp/common/v1"
	tracepb "go.opentelemetry.io/proto/otlp/trace/v1"
	"google.golang.org/protobuf/proto"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/redaction"
	"github.com/clewtrace/clew/storage/redaction/redactiontest"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/trace"
	"github.com/clewtrace/clew/storage/trace/tracetest"
)

var traces = []trace.ID{{1}, {2}, {15: 3}}

// randomRequest returns spans that share resources and scopes, with the keys a and b in all places.
func randomRequest(t *testing.T, rng *rand.Rand) []byte {
	fill := func(m pcommon.Map) {
		for range rng.IntN(4) {
			m.PutInt([]string{"a", "b", "ab", "@"}[rng.IntN(4)], rng.Int64N(3))
		}
	}
	td := ptrace.NewTraces()
	for range 1 + rng.IntN(3) {
		r := td.ResourceSpans().AppendEmpty()
		r.SetSchemaUrl("resource schema")
		fill(r.Resource().Attributes())
		for range rng.IntN(3) {
			s := r.ScopeSpans().AppendEmpty()
			s.SetSchemaUrl("scope schema")
			fill(s.Scope().Attributes())
			for range rng.IntN(5) {
				span := s.Spans().AppendEmpty()
				span.SetTraceID(pcommon.TraceID(traces[rng.IntN(len(traces))]))
				span.SetStartTimestamp(pcommon.Timestamp(rng.IntN(4)))
				fill(span.Attributes())
				for range rng.IntN(3) {
					fill(span.Events().AppendEmpty().Attributes())
					fill(span.Links().AppendEmpty().Attributes())
				}
			}
		}
	}
	b, err := (&ptrace.ProtoMarshaler{}).MarshalTraces(td)
	if err != nil {
		t.Fatal(err)
	}
	return bytes.ReplaceAll(b, []byte("\x0a\x01@"), []byte("\x0a\x01a")) // pdata does not let a key be put twice
}

// TestStrip compares Strip with brute force.
func TestStrip(t *testing.T) {
	rng := rand.New(rand.NewPCG(testseed.New(t), 0))
	for range 1000 {
		request := randomRequest(t, rng)
		var rules redactiontest.Rules
		for range rng.IntN(4) {
			rules = append(rules, redactiontest.RandomRule(rng, []string{"a", "b"}, traces, []uint64{1, 2, 9}))
		}
		before := bytes.Clone(request)
		stripped, err := rules.List().Strip(t.Context(), request)
		got, want := map[[32]byte]int{}, map[[32]byte]int{}
		if err := errors.Join(err, tracetest.Identities(got, stripped), tracetest.Identities(want, rules.Apply(t, request))); err != nil {
			t.Fatal(err)
		}
		if !maps.Equal(got, want) || !bytes.Equal(before, request) {
			t.Fatalf("%+v: the spans differ from brute force, or the request was modified: %x", rules, before)
		}
	}
}

type unreadable struct{ redaction.TraceSet }

func (unreadable) Has(context.Context, []trace.ID) (storage.Bitmap, error) {
	return nil, errors.New("the store is down")
}

// TestStripFailsClosed checks that spans are never returned with an attribute that may be redacted.
func TestStripFailsClosed(t *testing.T) {
	request := randomRequest(t, rand.New(rand.NewPCG(1, 2)))
	rules := redaction.List{{Key: "a", Traces: unreadable{}}}
	if out, err := rules.Strip(t.Context(), request); err == nil || out != nil {
		t.Errorf("without the set of traces: %d bytes, %v", len(out), err)
	}
	rules[0].Traces = nil
	if out, err := rules.Strip(t.Context(), request[:len(request)-1]); err == nil || out != nil {
		t.Errorf("malformed OTLP: %d bytes, %v", len(out), err)
	}
}

// TestCopiesGoWithTheirSource removes attributes from an event whose exception was copied out of err and stack.
func TestCopiesGoWithTheirSource(t *testing.T) {
	event := &tracepb.Span_Event{}
	for _, key := range []string{"err", "stack", "log.body", "exception.message", "clew.log.copied_from"} {
		value := &commonpb.AnyValue{Value: &commonpb.AnyValue_StringValue{StringValue: "err stack"}}
		event.Attributes = append(event.Attributes, &commonpb.KeyValue{Key: key, Value: value})
	}
	span, err := proto.Marshal(&tracepb.Span{Events: []*tracepb.Span_Event{event}})
	if err != nil {
		t.Fatal(err)
	}
	for key, want := range map[string]string{
		"stack":                "err log.body",
		"clew.log.copied_from": "err stack log.body",
		"log.body":             "err stack exception.message clew.log.copied_from",
		"exception.message":    "err stack log.body clew.log.copied_from",
	} {
		var left tracepb.Span
		if err := proto.Unmarshal(redaction.Attribute{Key: key}.FromSpan(span), &left); err != nil {
			t.Fatal(err)
		}
		var got []string
		for _, a := range left.Events[0].Attributes {
			got = append(got, a.Key)
		}
		if strings.Join(got, " ") != want {
			t.Errorf("without %s: %q, want %s", key, got, want)
		}
	}
}
