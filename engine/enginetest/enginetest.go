// Package enginetest builds batches and in-memory blocks for the tests of the engine's packages.
package enginetest

import (
	"bytes"
	"context"
	"math/rand/v2"
	"os"
	"strconv"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/querier/traceqltest"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/columns"
)

// Epoch is when the spans of tests start.
const Epoch = uint64(1_700_000_000_000_000_000)

// Hour is when the spans of these tests start: a multiple of an hour, one after epoch.
const Hour = (Epoch/uint64(time.Hour) + 1) * uint64(time.Hour)

// At is a time after hour for a span.
func At(d time.Duration) time.Duration { return time.Duration(Hour-Epoch) + d }

// Span is a span of a test. Its ID is its number, in the last byte.
type Span struct {
	ID, Parent byte
	Service    string // "": the resource has no attributes
	Name       string
	At, Takes  time.Duration // at since epoch
	Kind       ptrace.SpanKind
	Status     ptrace.StatusCode
	Message    string
	Attrs      map[string]any
	Resource   map[string]any
	Events     []map[string]any // "name" and "at" are no attributes
	Links      []byte           // of trace 9
	Scope      string
}

// BatchOf returns the spans of some traces, numbered from 1, as a batch.
func BatchOf(t testing.TB, traces ...[]Span) storage.Batch {
	t.Helper()
	set := columns.New("test", columns.DefaultOptions())
	if _, err := set.Append(WireOf(t, traces...), 0); err != nil {
		t.Fatal(err)
	}
	batches := BatchesOf(t, set.Parts()[0])
	if len(batches) != 1 {
		t.Fatalf("%d batches", len(batches))
	}
	return batches[0]
}

// WireOf is the same as OTLP TracesData.
func WireOf(t testing.TB, traces ...[]Span) []byte {
	t.Helper()
	all := ptrace.NewTraces()
	for i, spans := range traces {
		for _, s := range spans {
			s.appendTo(t, all, byte(i+1))
		}
	}
	wire, err := (&ptrace.ProtoMarshaler{}).MarshalTraces(all)
	if err != nil {
		t.Fatal(err)
	}
	return wire
}

func (s *Span) appendTo(t testing.TB, all ptrace.Traces, traceID byte) {
	r := all.ResourceSpans().AppendEmpty()
	put(t, r.Resource().Attributes(), s.Resource)
	if s.Service != "" {
		r.Resource().Attributes().PutStr("service.name", s.Service)
	}
	scope := r.ScopeSpans().AppendEmpty()
	scope.Scope().SetName(s.Scope)
	out := scope.Spans().AppendEmpty()
	out.SetTraceID(pcommon.TraceID{15: traceID})
	out.SetSpanID(pcommon.SpanID{7: s.ID})
	out.SetParentSpanID(pcommon.SpanID{7: s.Parent})
	out.SetName(s.Name)
	out.SetStartTimestamp(pcommon.Timestamp(Epoch + uint64(s.At)))
	out.SetEndTimestamp(pcommon.Timestamp(Epoch + uint64(s.At+s.Takes)))
	out.SetKind(s.Kind)
	out.Status().SetCode(s.Status)
	out.Status().SetMessage(s.Message)
	put(t, out.Attributes(), s.Attrs)
	for _, e := range s.Events {
		event := out.Events().AppendEmpty()
		attrs := map[string]any{}
		for k, v := range e {
			switch k {
			case "name":
				event.SetName(v.(string))
			case "at":
				event.SetTimestamp(out.StartTimestamp() + pcommon.Timestamp(v.(time.Duration)))
			default:
				attrs[k] = v
			}
		}
		put(t, event.Attributes(), attrs)
	}
	for _, id := range s.Links {
		link := out.Links().AppendEmpty()
		link.SetTraceID(pcommon.TraceID{15: 9})
		link.SetSpanID(pcommon.SpanID{7: id})
	}
}

func put(t testing.TB, m pcommon.Map, attrs map[string]any) {
	for k, v := range attrs {
		if err := m.PutEmpty(k).FromRaw(v); err != nil {
			t.Fatal(err)
		}
	}
}

// ListBatch has two traces: one whose first span has three events, a link and lists, and
// one with a single event.
func ListBatch(t *testing.T) storage.Batch {
	const ms = time.Millisecond
	return BatchOf(t,
		[]Span{
			{ID: 1, Service: "a", Name: "x", At: At(time.Second), Takes: 10 * ms, Links: []byte{7, 8},
				Attrs: map[string]any{"m": 8, "list": []any{1, 2, 3}, "one": []any{5}, "two": []any{3, 2, 1}, "words": []any{"b", "a"}},
				Events: []map[string]any{{"name": "retry", "at": 1 * ms, "n": 7, "most": 8}, {"name": "done", "at": 9 * ms, "ok": true},
					{"name": "retry", "at": 4 * ms, "n": 2, "most": 1, "ok": false}}},
			{ID: 2, Parent: 1, Service: "a", Name: "y", At: At(time.Second), Takes: ms, Attrs: map[string]any{"one": 5}},
		},
		[]Span{{ID: 3, Service: "b", Name: "x", At: At(2 * time.Second), Takes: 10 * ms, Events: []map[string]any{{"name": "retry", "at": -2 * ms, "n": 7}}}})
}

func BatchesOf(t testing.TB, s storage.Source) []storage.Batch {
	t.Helper()
	batches, err := s.(storage.Scanner).Batches(context.Background())
	if err != nil {
		t.Fatal(err)
	}
	return batches
}

// InMemory holds the objects of a block.
type InMemory map[string]*object

type object struct{ bytes.Buffer }

func (*object) Sync() error  { return nil }
func (*object) Close() error { return nil }

func (m InMemory) Create(name string) (block.OutputObject, error) {
	m[name] = &object{}
	return m[name], nil
}

func (m InMemory) ReadRange(_ context.Context, name string, off, length int64) ([]byte, error) {
	return m[name].Bytes()[off : off+length], nil
}

// BlockOf makes a block of a set, and returns its spans of normal times as a source.
func BlockOf(t testing.TB, set *columns.Set) storage.Source {
	return PartsOf(t, set, block.WriteOptions{})[0]
}

// PartsOf makes a block of a set, and returns its sources.
func PartsOf(t testing.TB, set *columns.Set, o block.WriteOptions) []storage.Source {
	t.Helper()
	set.Seal()
	o.Tenant, o.ClusterID = "t", "c"
	objects := InMemory{}
	meta, err := block.Write(t.Context(), objects, set, set.Order(), o)
	if err != nil {
		t.Fatal(err)
	}
	cache, err := block.NewCache(1<<30, nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cache.Close)
	opened, err := block.Open(t.Context(), objects, meta, cache)
	if err != nil {
		t.Fatal(err)
	}
	parts, err := opened.Parts(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return parts
}

// SmallBlock makes a block of a few rows in each row group.
func SmallBlock(t testing.TB, rng *rand.Rand, set [][]byte) (out []storage.Batch) {
	t.Helper()
	s := columns.New("test", columns.DefaultOptions())
	for _, push := range set {
		if _, err := s.Append(push, traceqltest.Now); err != nil {
			t.Fatal(err)
		}
	}
	options := block.WriteOptions{RowGroupRows: 1 + rng.IntN(40), PageRows: 1 + rng.IntN(10)}
	for _, part := range PartsOf(t, s, options) {
		out = append(out, BatchesOf(t, part)...)
	}
	return out
}

// Rounds is how many sets of spans the tests below ask.
func Rounds() int {
	if n, err := strconv.Atoi(os.Getenv("CLEW_TRACEQL_ROUNDS")); err == nil {
		return n
	}
	return 50
}
