package trace

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"
)

// sent is a copy of a span as plain values. Its texts have one length, so their canonical order is the usual one.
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

func onlySpan(t *testing.T, tr *Trace) sent {
	t.Helper()
	if len(tr.Spans) != 1 {
		t.Fatalf("%d spans", len(tr.Spans))
	}
	rs := Decode(tr).ResourceSpans().At(0)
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
	attributes := func() map[string]any {
		out := map[string]any{}
		for _, key := range []string{"a", "b", "c"} {
			if v := text(); v != "" {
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

// counting returns the span that counts for some copies, by the rule of the manual.
func counting(copies []sent) sent {
	out := sent{attributes: map[string]any{}, resource: map[string]any{}}
	decide := func(value func(sent) string) (best string) {
		end := uint64(0)
		for _, c := range copies {
			if v := value(c); v != "" && cmp.Or(cmp.Compare(c.end, end), cmp.Compare(v, best)) > 0 {
				best, end = v, c.end
			}
		}
		return best
	}
	out.name, out.message = decide(func(c sent) string { return c.name }), decide(func(c sent) string { return c.message })
	codes := []string{"", "1", "2"}
	out.code = ptrace.StatusCode(slices.Index(codes, decide(func(c sent) string { return codes[c.code] })))
	most, namespaces := map[uint64]int{}, map[any]bool{}
	for _, c := range copies {
		namespaces[c.resource[namespaceKey]] = true
		out.end = max(out.end, c.end)
		for key := range c.attributes {
			out.attributes[key] = decide(func(c sent) string { v, _ := c.attributes[key].(string); return v })
		}
		for key := range c.resource {
			out.resource[key] = decide(func(c sent) string { v, _ := c.resource[key].(string); return v })
		}
		own := map[uint64]int{}
		for _, at := range c.events {
			own[at]++
			most[at] = max(most[at], own[at])
		}
	}
	if namespaces["x"] && namespaces["y"] {
		out.resource[namespaceKey] = "x,y"
	}
	for _, at := range slices.Sorted(maps.Keys(most)) {
		out.events = append(out.events, slices.Repeat([]uint64{at}, most[at])...)
	}
	return out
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
		parts = append(parts, parts[rng.IntN(len(parts))])
		for len(parts) > 1 {
			rng.Shuffle(len(parts), func(i, j int) { parts[i], parts[j] = parts[j], parts[i] })
			parts = append(parts[2:], mustAssemble(t, parts[0], parts[1]).Wire())
		}
		want := counting(copies)
		for _, tr := range []*Trace{whole, mustAssemble(t, parts[0])} {
			if got := onlySpan(t, tr); !reflect.DeepEqual(got, want) {
				t.Fatalf("%+v\nis   %+v\nwant %+v", copies, got, want)
			}
		}
	}
}

func TestSpansThatAreNoCopies(t *testing.T) {
	asRecord := func(_ ptrace.ResourceSpans, s ptrace.Span) {
		id := pcommon.SpanID{3: 2}
		binary.BigEndian.PutUint32(id[4:], uint32(RecordHash(ID(s.TraceID()), SpanID{}, sentStart))+1)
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
