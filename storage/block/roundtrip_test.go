package block

import (
	"context"
	"encoding/binary"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/storage/block/blocktest"
	"github.com/clewtrace/clew/storage/block/formattest"
	"github.com/clewtrace/clew/storage/block/inspect"
	"github.com/clewtrace/clew/storage/block/meta"
	"github.com/clewtrace/clew/storage/block/object"
	"github.com/clewtrace/clew/storage/block/read"
	"github.com/clewtrace/clew/storage/block/write"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/trace"
	"github.com/clewtrace/clew/storage/trace/tracetest"
)

// roundTrip writes requests to a block and reads every trace back. Each span identity must come back
// exactly once, under its trace ID.
func roundTrip(t testing.TB, requests [][]byte, opts write.Options) {
	t.Helper()
	s := columns.New("round trip", columns.DefaultOptions())
	want := map[[32]byte]int{}
	for _, b := range requests {
		r, err := s.Append(b, blocktest.TestEpoch)
		if err != nil || len(r.Rejected) > 0 {
			t.Fatalf("%v refused: %v", r.Rejected, err)
		}
		if err := tracetest.Identities(want, b); err != nil {
			t.Fatal(err)
		}
	}
	if s.Len() == 0 {
		return
	}
	objects, m := formattest.WriteSet(t, s, opts)
	got := map[[32]byte]int{}
	for i := range readTraces(t, objects, s) {
		if err := tracetest.Identities(got, i); err != nil {
			t.Fatal(err)
		}
	}
	for id := range want {
		if got[id] != 1 {
			t.Fatalf("a span is there %d times of %d", got[id], want[id])
		}
	}
	if len(got) != len(want) || uint64(len(got)) != m.Rows || int(m.Rows+m.Duplicates) != s.Len() {
		t.Fatalf("%d spans, %d rows and %d duplicates, want %d of %d", len(got), m.Rows, m.Duplicates, len(want), s.Len())
	}
	if _, err := meta.Parse(objects[object.Meta]); err != nil {
		t.Fatal(err)
	}
	rebuilt, err := inspect.RebuildIndex(t.Context(), blocktest.Memory{object.Data: objects[object.Data]}, m)
	if err != nil {
		t.Fatal(err)
	}
	formattest.SameIndex(t, rebuilt, objects[object.Index])
}

// readTraces yields every trace of a block as OTLP.
func readTraces(t testing.TB, objects blocktest.Memory, s *columns.Set) func(yield func([]byte) bool) {
	t.Helper()
	ctx := context.Background()
	m, err := meta.Parse(objects[object.Meta])
	if err != nil {
		t.Fatal(err)
	}
	b, err := read.Open(ctx, objects, m, nil)
	if err != nil {
		t.Fatal(err)
	}
	parts, err := b.Parts(ctx)
	if err != nil {
		t.Fatal(err)
	}
	return func(yield func([]byte) bool) {
		for _, id := range blocktest.TraceIDs(s) {
			var raw []byte
			found := 0
			for _, p := range parts {
				var has bool
				if raw, has, err = p.Fragment(ctx, raw, id); err != nil {
					t.Fatal(err)
				}
				if has {
					found++
				}
			}
			if found != 1 {
				t.Fatalf("trace %s is in %d parts", id, found)
			}
			if !yield(raw) {
				return
			}
		}
	}
}

// FuzzRoundTrip generates OTLP that uses every feature of the protocol from a seed, writes it to a block
// and reads it back.
func FuzzRoundTrip(f *testing.F) {
	for seed := range uint64(effort.Rounds(f, 4, 20, 40)) {
		f.Add(seed, uint8(seed), uint8(seed*3), uint8(seed))
	}
	f.Fuzz(func(t *testing.T, seed uint64, rows, pageRows, rule uint8) {
		rng := rand.New(rand.NewPCG(seed, 1))
		gen := tracetest.New(rng, tracetest.Config{Traces: 1 + rng.IntN(8), Now: blocktest.TestEpoch})
		var requests [][]byte
		for range 1 + rng.IntN(10) {
			b := gen.Request()
			for range 1 + rng.IntN(8)/7 { // some twice
				requests = append(requests, b)
			}
		}
		opts := formattest.TestOptions()
		opts.RowGroupRows, opts.PageRows, opts.ShardTraces = 1+int(rows), 1+int(pageRows), 1+int(rule)
		opts.Promotion = []write.Promotion{write.DefaultPromotion(), {MaxColumns: 1000, MinShare: 1e-9}, {MaxColumns: 2, MinShare: 1e-9}, {MinShare: 2}}[rule%4]
		roundTrip(t, requests, opts)
	})
}

// oddSpans returns named edge cases that must survive a round trip. Each modifies one span of a trace.
func oddSpans() map[string]func(sp ptrace.Span) {
	value := func(set func(v pcommon.Value)) func(ptrace.Span) {
		return func(sp ptrace.Span) { set(sp.Attributes().PutEmpty("k")) }
	}
	deep := func(v pcommon.Value) {
		for range 18 {
			v = v.SetEmptySlice().AppendEmpty()
			v = v.SetEmptyMap().PutEmpty("k")
		}
		v.SetStr("bottom")
	}
	times := func(start, end uint64) func(ptrace.Span) {
		return func(sp ptrace.Span) {
			sp.SetStartTimestamp(pcommon.Timestamp(start))
			sp.SetEndTimestamp(pcommon.Timestamp(end))
		}
	}
	return map[string]func(sp ptrace.Span){
		"empty value":   value(func(pcommon.Value) {}),
		"string":        value(func(v pcommon.Value) { v.SetStr("v") }),
		"empty string":  value(func(v pcommon.Value) { v.SetStr("") }),
		"no UTF-8":      value(func(v pcommon.Value) { v.SetStr("\xff\x00") }),
		"large string":  value(func(v pcommon.Value) { v.SetStr(strings.Repeat("x", 3<<20)) }),
		"bool":          value(func(v pcommon.Value) { v.SetBool(true) }),
		"false":         value(func(v pcommon.Value) { v.SetBool(false) }),
		"int":           value(func(v pcommon.Value) { v.SetInt(math.MinInt64) }),
		"zero":          value(func(v pcommon.Value) { v.SetInt(0) }),
		"double":        value(func(v pcommon.Value) { v.SetDouble(math.NaN()) }),
		"minus zero":    value(func(v pcommon.Value) { v.SetDouble(math.Copysign(0, -1)) }),
		"bytes":         value(func(v pcommon.Value) { v.SetEmptyBytes().FromRaw([]byte{0, 255}) }),
		"no bytes":      value(func(v pcommon.Value) { v.SetEmptyBytes() }),
		"array":         value(func(v pcommon.Value) { v.SetEmptySlice().AppendEmpty().SetInt(1) }),
		"empty array":   value(func(v pcommon.Value) { v.SetEmptySlice() }),
		"map":           value(func(v pcommon.Value) { v.SetEmptyMap().PutStr("", "") }),
		"empty map":     value(func(v pcommon.Value) { v.SetEmptyMap() }),
		"nested deeply": value(deep),
		"empty key":     func(sp ptrace.Span) { sp.Attributes().PutStr("", "x") },
		"many keys":     manyKeys,
		"trace state":   func(sp ptrace.Span) { sp.TraceState().FromRaw("a=b,c=d") },
		"flags":         func(sp ptrace.Span) { sp.SetFlags(math.MaxUint32) },
		"dropped counts": func(sp ptrace.Span) {
			sp.SetDroppedAttributesCount(1)
			sp.SetDroppedEventsCount(2)
			sp.SetDroppedLinksCount(3)
		},
		"unknown kind":     func(sp ptrace.Span) { sp.SetKind(77) },
		"unknown status":   func(sp ptrace.Span) { sp.Status().SetCode(-5) },
		"status message":   func(sp ptrace.Span) { sp.Status().SetMessage("boom") },
		"no name":          func(sp ptrace.Span) { sp.SetName("") },
		"zero times":       times(0, 0),
		"no end":           times(blocktest.TestEpoch, 0),
		"inverted":         times(blocktest.TestEpoch+5, blocktest.TestEpoch),
		"end of time":      times(math.MaxUint64, math.MaxUint64),
		"inverted end":     times(math.MaxUint64, 0),
		"own parent":       func(sp ptrace.Span) { sp.SetParentSpanID(sp.SpanID()) },
		"parent is child":  func(sp ptrace.Span) { sp.SetParentSpanID(pcommon.SpanID{7: 3}) },
		"lost parent":      func(sp ptrace.Span) { sp.SetParentSpanID(pcommon.SpanID{9, 9}) },
		"shared span ID":   func(sp ptrace.Span) { sp.SetSpanID(pcommon.SpanID{7: 1}) },
		"shared, server":   func(sp ptrace.Span) { sp.SetSpanID(pcommon.SpanID{7: 1}); sp.SetKind(ptrace.SpanKindServer) },
		"event":            oddEvent,
		"link":             oddLink,
		"trace of 64 bits": func(sp ptrace.Span) { sp.SetTraceID(pcommon.TraceID{15: 9}) },
		"other trace":      func(sp ptrace.Span) { sp.SetTraceID(pcommon.TraceID{0: 255}) },
		"nothing but IDs": func(sp ptrace.Span) {
			id, s := sp.TraceID(), sp.SpanID()
			ptrace.NewSpan().CopyTo(sp)
			sp.SetTraceID(id)
			sp.SetSpanID(s)
		},
		"another type of it": func(sp ptrace.Span) { sp.Attributes().PutInt("both", 1) },
	}
}

func manyKeys(sp ptrace.Span) {
	for i := range 300 {
		sp.Attributes().PutStr(fmt.Sprintf("key.%d", i), "v")
	}
}

func oddEvent(sp ptrace.Span) {
	for range 3 {
		e := sp.Events().AppendEmpty()
		e.SetName("exception")
		e.SetTimestamp(math.MaxUint64)
		e.SetDroppedAttributesCount(4)
		e.Attributes().PutEmptyMap("m").PutEmptySlice("s").AppendEmpty().SetEmptyBytes().FromRaw([]byte{0})
	}
}

func oddLink(sp ptrace.Span) {
	for range 2 {
		l := sp.Links().AppendEmpty()
		l.SetTraceID(pcommon.TraceID{1})
		l.SetSpanID(pcommon.SpanID{2})
		l.TraceState().FromRaw("x=y")
		l.SetFlags(0x301)
		l.SetDroppedAttributesCount(5)
		l.Attributes().PutEmpty("nothing")
	}
}

// oddRequest is a trace of three spans of which the second is changed.
func oddRequest(t testing.TB, id byte, change func(ptrace.Span)) []byte {
	t.Helper()
	td := ptrace.NewTraces()
	rs := td.ResourceSpans().AppendEmpty()
	rs.SetSchemaUrl("https://example.test/1")
	rs.Resource().Attributes().PutStr("service.name", "shop")
	rs.Resource().SetDroppedAttributesCount(6)
	ss := rs.ScopeSpans().AppendEmpty()
	ss.SetSchemaUrl("https://example.test/2")
	ss.Scope().SetName("lib")
	ss.Scope().SetVersion("1")
	ss.Scope().SetDroppedAttributesCount(7)
	ss.Scope().Attributes().PutDouble("scoped", 1.5)
	for i := range 3 {
		sp := ss.Spans().AppendEmpty()
		sp.SetTraceID(pcommon.TraceID{0: 1, 15: id})
		sp.SetSpanID(pcommon.SpanID{7: byte(i + 1)})
		if i > 0 {
			sp.SetParentSpanID(pcommon.SpanID{7: byte(i)})
		}
		sp.SetName("op")
		sp.SetKind(ptrace.SpanKindClient)
		sp.SetStartTimestamp(pcommon.Timestamp(blocktest.TestEpoch + i))
		sp.SetEndTimestamp(pcommon.Timestamp(blocktest.TestEpoch + 10))
		sp.Attributes().PutStr("both", "text")
		if i == 1 {
			change(sp)
		}
	}
	b, err := (&ptrace.ProtoMarshaler{}).MarshalTraces(td)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// rawAttributes builds a request whose span repeats its attribute keys, with equal and with different
// values. No client library produces this.
func rawAttributes(t testing.TB) []byte {
	t.Helper()
	once := oddRequest(t, 200, func(sp ptrace.Span) { sp.Attributes().PutInt("n", 1) })
	other := oddRequest(t, 200, func(sp ptrace.Span) { sp.Attributes().PutStr("n", "two"); sp.Attributes().PutStr("both", "second") })
	// Spans of one message merge when their fields follow each other.
	a, b := spansOf(t, once), spansOf(t, other)
	field := func(num byte, body []byte) []byte {
		return append(binary.AppendUvarint([]byte{num<<3 | 2}, uint64(len(body))), body...)
	}
	return field(1, field(2, field(2, slices.Concat(a[1], a[1], b[1]))))
}

// spansOf returns the bodies of the spans of a request with one scope.
func spansOf(t testing.TB, b []byte) (out [][]byte) {
	t.Helper()
	for _, want := range []uint32{1, 2} {
		_, b = fieldOf(t, b, want)
	}
	for len(b) > 0 {
		var span []byte
		if b, span = fieldOf(t, b, 2); span == nil {
			return out
		}
		out = append(out, span)
	}
	return out
}

// fieldOf returns the first field num of a message, and what follows it.
func fieldOf(t testing.TB, b []byte, num uint32) (rest, data []byte) {
	t.Helper()
	for i := 0; i < len(b); {
		f, n := trace.NextField(b, i)
		if n < 0 {
			t.Fatal("damaged OTLP")
		}
		if f.Num == num && f.Wire == 2 {
			return b[n:], f.Data
		}
		i = n
	}
	return nil, nil
}

// TestRoundTrip puts every odd span through a block, alone and all together.
func TestRoundTrip(t *testing.T) {
	all := [][]byte{rawAttributes(t)}
	list := oddSpans()
	names := make([]string, 0, len(list))
	for name := range list {
		names = append(names, name)
	}
	slices.Sort(names)
	for i, name := range names {
		b := oddRequest(t, byte(i+1), list[name])
		all = append(all, b)
		t.Run(name, func(t *testing.T) { roundTrip(t, [][]byte{b, b}, formattest.TestOptions()) })
	}
	t.Run("keys twice", func(t *testing.T) { roundTrip(t, all[:1], formattest.TestOptions()) })
	for _, rows := range []int{1, 7, 1000} {
		opts := formattest.TestOptions()
		opts.RowGroupRows, opts.PageRows, opts.ShardTraces = rows, rows, 3
		roundTrip(t, all, opts)
	}
}
