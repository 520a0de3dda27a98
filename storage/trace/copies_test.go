package trace

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/storage/storagetest/copiestest"
)

// sent is a copy of a span as plain values.
type sent struct {
	end                  uint64
	name, message        string
	code                 ptrace.StatusCode
	attributes, resource map[string]any
	events               []uint64 // their times
}

const sentStart = 100

func (c sent) otlp(t *testing.T, change func(ptrace.ResourceSpans, ptrace.Span)) []byte {
	td := ptrace.NewTraces()
	rs := td.ResourceSpans().AppendEmpty()
	s := rs.ScopeSpans().AppendEmpty().Spans().AppendEmpty()
	if err := cmp.Or(rs.Resource().Attributes().FromRaw(c.resource), s.Attributes().FromRaw(c.attributes)); err != nil {
		t.Fatal(err)
	}
	rs.Resource().Attributes().PutStr("service.name", "jobs")
	s.SetTraceID(pcommon.TraceID{15: 1})
	s.SetSpanID(pcommon.SpanID{7: 1})
	s.SetKind(ptrace.SpanKindInternal)
	s.SetName(c.name)
	s.SetStartTimestamp(sentStart)
	s.SetEndTimestamp(pcommon.Timestamp(c.end))
	s.Status().SetMessage(c.message)
	s.Status().SetCode(c.code)
	for _, at := range c.events {
		s.Events().AppendEmpty().SetTimestamp(pcommon.Timestamp(at))
	}
	if change != nil {
		change(rs, s)
	}
	return marshal(t, td)
}

func onlySpan(t *testing.T, otlp []byte) sent {
	t.Helper()
	td, err := new(ptrace.ProtoUnmarshaler).UnmarshalTraces(otlp)
	if err != nil || td.SpanCount() != 1 {
		t.Fatalf("%x is not one span: %v", otlp, err)
	}
	rs := td.ResourceSpans().At(0)
	s := rs.ScopeSpans().At(0).Spans().At(0)
	got := sent{uint64(s.EndTimestamp()), s.Name(), s.Status().Message(), s.Status().Code(), s.Attributes().AsRaw(), rs.Resource().Attributes().AsRaw(), nil}
	delete(got.resource, "service.name")
	for _, e := range s.Events().All() {
		got.events = append(got.events, uint64(e.Timestamp()))
	}
	return got
}

func randomCopy(rng *rand.Rand) sent {
	text := func() string { return []string{"", "x", "y"}[rng.IntN(3)] }
	var attributes func() map[string]any
	attributes = func() map[string]any {
		out := map[string]any{}
		for _, key := range []string{"a", "b", "c"} {
			if key == "c" && rng.IntN(2) == 0 {
				out[key] = attributes()
			} else if v := text(); v != "" {
				out[key] = v
			}
		}
		return out
	}
	c := sent{end: sentStart + uint64(rng.IntN(4)), name: text(), message: text(), attributes: attributes(), resource: attributes()}
	c.code = ptrace.StatusCode(rng.IntN(3))
	if namespace := text(); namespace != "" {
		c.resource[namespaceKey] = namespace
	}
	for range rng.IntN(4) {
		c.events = append(c.events, uint64(1+rng.IntN(3)))
	}
	slices.Sort(c.events)
	return c
}

// TestCopiesOracle merges random copies two at a time, in any order and grouping, and some of them again.
func TestCopiesOracle(t *testing.T) {
	rng := seeded(t)
	for range 500 {
		var copies []sent
		var parts [][]byte
		for range 2 + rng.IntN(4) {
			copies = append(copies, randomCopy(rng))
			parts = append(parts, copies[len(copies)-1].otlp(t, nil))
		}
		whole := mustAssemble(t, parts...)
		want := onlySpan(t, copiestest.Merged(t, parts...)[0])
		parts = append(parts, parts[rng.IntN(len(parts))])
		for len(parts) > 1 {
			rng.Shuffle(len(parts), func(i, j int) { parts[i], parts[j] = parts[j], parts[i] })
			parts = append(parts[2:], mustAssemble(t, parts[0], parts[1]).Wire())
		}
		for _, tr := range []*Trace{whole, mustAssemble(t, parts[0])} {
			if got := onlySpan(t, tr.Wire()); !reflect.DeepEqual(got, want) {
				t.Fatalf("%+v\nis   %+v\nwant %+v", copies, got, want)
			}
		}
	}
}

func TestMessageBelongsToItsCode(t *testing.T) {
	const unset, ok, failed = ptrace.StatusCodeUnset, ptrace.StatusCodeOk, ptrace.StatusCodeError
	at := func(duration uint64, code ptrace.StatusCode, message string) []byte {
		return sent{end: sentStart + duration, code: code, message: message}.otlp(t, nil)
	}
	for name, c := range map[string]struct {
		copies  [][]byte
		code    ptrace.StatusCode
		message string
	}{
		"another code":        {[][]byte{at(10, failed, "tmp"), at(20, ok, "")}, ok, ""},
		"no later code":       {[][]byte{at(10, failed, "kept"), at(20, unset, "")}, failed, "kept"},
		"the same code":       {[][]byte{at(10, failed, "kept"), at(20, failed, "")}, failed, "kept"},
		"message of no code":  {[][]byte{at(10, ok, ""), at(20, unset, "odd")}, ok, ""},
		"the code returns":    {[][]byte{at(10, failed, "tmp"), at(20, ok, ""), at(30, failed, "")}, failed, ""},
		"after another code":  {[][]byte{at(10, ok, "fine"), at(20, failed, "kept"), at(30, failed, "")}, failed, "kept"},
		"its code wins a tie": {[][]byte{at(10, ok, ""), at(10, failed, "kept"), at(30, failed, "")}, failed, "kept"},
		"its code loses one":  {[][]byte{at(10, ok, "fine"), at(10, failed, ""), at(30, ok, "")}, ok, ""},
	} {
		for n, last := range c.copies {
			others := mustAssemble(t, slices.Delete(slices.Clone(c.copies), n, n+1)...).Wire()
			if got := onlySpan(t, mustAssemble(t, others, last).Wire()); got.code != c.code || got.message != c.message {
				t.Errorf("%s, with copy %d last: %v %q, want %v %q", name, n, got.code, got.message, c.code, c.message)
			}
		}
	}
}

func TestSpansThatAreNoCopies(t *testing.T) {
	asRecord := func(_ ptrace.ResourceSpans, s ptrace.Span) {
		id := pcommon.SpanID{3: 2}
		binary.BigEndian.PutUint32(id[4:], uint32(RecordHash(ID(s.TraceID()), SpanID{}, sentStart)))
		s.SetSpanID(id)
	}
	for name, changes := range map[string][2]func(ptrace.ResourceSpans, ptrace.Span){
		"kind":        {nil, func(_ ptrace.ResourceSpans, s ptrace.Span) { s.SetKind(ptrace.SpanKindServer) }},
		"start":       {nil, func(_ ptrace.ResourceSpans, s ptrace.Span) { s.SetStartTimestamp(sentStart + 1) }},
		"service":     {nil, func(r ptrace.ResourceSpans, _ ptrace.Span) { r.Resource().Attributes().PutStr("service.name", "other") }},
		"log records": {asRecord, asRecord},
	} {
		a, b := sent{end: 200, name: "event"}.otlp(t, changes[0]), sent{end: 200, name: "log"}.otlp(t, changes[1])
		tr := mustAssemble(t, a, b, a)
		var names []string
		for i := range tr.Spans {
			names = append(names, tr.Spans[i].Name())
		}
		if slices.Sort(names); fmt.Sprint(names) != "[event log]" {
			t.Errorf("%s: the spans are %v", name, names)
		}
	}
}

// A span that was also sent at its start needs no new row.
func TestFinishedCopyStandsForTheSpan(t *testing.T) {
	started := sent{name: "GET", attributes: map[string]any{"b": "x"}}
	finished := sent{end: 200, name: "GET /jobs", message: "failed", attributes: map[string]any{"a": "x", "b": "y"}, events: []uint64{150}}
	want := finished.otlp(t, nil)
	if got := mustAssemble(t, started.otlp(t, nil), want).Wire(); !slices.Equal(got, mustAssemble(t, want).Wire()) {
		t.Errorf("got  %x\nwant %x", got, want)
	}
}
