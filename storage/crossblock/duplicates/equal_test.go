package duplicates

import (
	"bytes"
	"context"
	"maps"
	"math"
	"slices"
	"sync/atomic"
	"testing"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/crossblock/traceindex"
	"github.com/clewtrace/clew/storage/trace"
)

// inMemory holds the objects of a block.
type inMemory map[string]*object

type object struct{ bytes.Buffer }

func (*object) Sync() error  { return nil }
func (*object) Close() error { return nil }

func (m inMemory) Create(name string) (block.OutputObject, error) {
	m[name] = &object{}
	return m[name], nil
}

func (m inMemory) ReadRange(_ context.Context, name string, off, length int64) ([]byte, error) {
	return m[name].Bytes()[off : off+length], nil
}

// watched counts the spans of a source that are compared by meaning.
type watched struct {
	storage.Scanner
	asked *atomic.Int64
}

type watchedBatch struct {
	storage.Identifier
	asked *atomic.Int64
}

func (s watched) Batches(ctx context.Context) ([]storage.Batch, error) {
	list, err := s.Scanner.Batches(ctx)
	list = slices.Clone(list)
	for i, b := range list {
		list[i] = watchedBatch{b.(storage.Identifier), s.asked}
	}
	return list, err
}

func (b watchedBatch) Identities(ctx context.Context, by trace.Likeness, rows []uint32) ([][32]byte, error) {
	if by == trace.SameMeaning {
		b.asked.Add(int64(len(rows)))
	}
	return b.Identifier.Identities(ctx, by, rows)
}

// between compares all spans of two sources, as a query does.
func between(ctx context.Context, earlier, later storage.Scanner) (*Copies, error) {
	var sides [2]*Spans
	var hashes [2][]uint64
	for i, s := range []storage.Scanner{earlier, later} {
		batches, err := s.Batches(ctx)
		if err != nil {
			return nil, err
		}
		if sides[i], err = Open(ctx, Key{}, batches); err != nil {
			return nil, err
		}
		for _, t := range sides[i].traces {
			hashes[i] = AppendHashes(hashes[i], t)
		}
	}
	c := Comparison{Earlier: sides[0], Later: sides[1], MaxSpans: math.MaxInt}
	return c.Run(ctx, NewHashes(hashes[0]).In(NewHashes(hashes[1])))
}

// TestEqualSpans compares a block with live spans that have the same IDs and times. Retried spans must
// skip the slow comparison by meaning, and all other spans must go through it.
func TestEqualSpans(t *testing.T) {
	const resource, scope, span = 0, 1, 2
	reordered := func(m pcommon.Map) { m.Clear(); m.PutInt("b", 2); m.PutStr("a", "1") }
	changed := func(m pcommon.Map) { m.PutStr("a", "other") }
	cases := []struct {
		part   int
		change func(pcommon.Map)
		equal  bool
	}{
		{span, func(pcommon.Map) {}, true},
		{resource, reordered, true}, {scope, reordered, true}, {span, reordered, true},
		{resource, changed, false}, {scope, changed, false}, {span, changed, false},
	}
	setOf := func(again bool) *columns.Set {
		data := ptrace.NewTraces()
		for n, c := range cases {
			rs := data.ResourceSpans().AppendEmpty()
			ss := rs.ScopeSpans().AppendEmpty()
			s := ss.Spans().AppendEmpty()
			s.SetTraceID([16]byte{1, byte(n)})
			s.SetSpanID([8]byte{1})
			s.SetParentSpanID([8]byte{2})
			s.SetStartTimestamp(1_700_000_000e9)
			s.SetEndTimestamp(1_700_000_001e9)
			s.Status().SetMessage("failed")
			s.TraceState().FromRaw("a=b")
			s.Events().AppendEmpty().SetName("exception")
			s.Links().AppendEmpty().SetSpanID([8]byte{3})
			parts := []pcommon.Map{rs.Resource().Attributes(), ss.Scope().Attributes(), s.Attributes()}
			for _, m := range parts {
				m.PutStr("a", "1")
				m.PutInt("b", 2)
			}
			if again {
				c.change(parts[c.part])
			}
		}
		raw, err := new(ptrace.ProtoMarshaler).MarshalTraces(data)
		set := columns.New("live", columns.DefaultOptions())
		if err == nil {
			_, err = set.Append(raw, 0)
		}
		if err != nil {
			t.Fatal(err)
		}
		return set
	}
	first, objects := setOf(false), inMemory{}
	first.Seal()
	meta, err := block.Write(t.Context(), objects, first, first.Order(), block.WriteOptions{Tenant: "t", ClusterID: "c"})
	if err != nil {
		t.Fatal(err)
	}
	b, err := block.Open(t.Context(), objects, meta, nil)
	if err != nil {
		t.Fatal(err)
	}
	earlier, _ := b.Part(false)
	var asked atomic.Int64
	found, err := between(t.Context(), earlier, watched{setOf(true).Parts()[0].(storage.Scanner), &asked})
	if err != nil {
		t.Fatal(err)
	}
	got, want := map[uint64]bool{}, map[uint64]bool{}
	for c := range found.Each {
		got[c.Hash] = true
	}
	for n, c := range cases {
		if c.equal {
			want[traceindex.Hash(&trace.ID{1, byte(n)})] = true
		}
	}
	if !maps.Equal(got, want) {
		t.Errorf("traces with duplicates: %v, want %v", got, want)
	}
	for _, d := range found.Differing() {
		if n := d.Trace[1]; cases[n].equal || d.Earlier.Place != uint32(n) {
			t.Errorf("differing: %+v", d)
		}
	}
	if n := len(found.Differing()); n != len(cases)-len(want) {
		t.Errorf("%d spans have differing copies", n)
	}
	if got := int(asked.Load()); got != len(cases)-1 {
		t.Errorf("%d spans are asked what they mean, want all but the first of %d", got, len(cases))
	}
}
