// Package enginetest builds batches and in-memory blocks for the tests of the engine's packages.
package enginetest

import (
	"bytes"
	"context"
	"math/rand/v2"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/querier/traceql/traceqltest"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/spans"
)

// Epoch is the base time of test spans, in Unix nanoseconds.
const Epoch = uint64(1_700_000_000_000_000_000)

// Hour is the first full hour after Epoch.
const Hour = (Epoch/uint64(time.Hour) + 1) * uint64(time.Hour)

// At returns the Span.At of a span that starts d after Hour.
func At(d time.Duration) time.Duration { return time.Duration(Hour-Epoch) + d }

// Span describes a test span. ID and Parent become the last byte of the span IDs.
type Span struct {
	ID, Parent byte
	Service    string // if empty, the resource has no service name
	Name       string
	At, Takes  time.Duration // At is the start time, relative to Epoch
	Kind       ptrace.SpanKind
	Status     ptrace.StatusCode
	Message    string
	Attrs      map[string]any
	Resource   map[string]any
	Events     []map[string]any // the keys "name" and "at" set the event's name and time
	Links      []byte           // IDs of spans in trace 9
	Scope      string
	TraceState string
}

// BatchOf returns a live batch with the traces. Their IDs are numbered from 1.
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

// WireOf encodes the traces as OTLP TracesData. Their IDs are numbered from 1.
func WireOf(t testing.TB, traces ...[]Span) []byte {
	t.Helper()
	all := spans.New()
	for i, list := range traces {
		for _, s := range list {
			s.appendTo(all, byte(i+1))
		}
	}
	return all.OTLP()
}

func (s *Span) appendTo(all *spans.Batch, traceID byte) {
	out := all.Add(spans.Span{Trace: [16]byte{15: traceID}, ID: [8]byte{7: s.ID}, Parent: [8]byte{7: s.Parent},
		Service: s.Service, Resource: s.Resource, Scope: s.Scope, Name: s.Name, Kind: s.Kind, TraceState: s.TraceState,
		Start: time.Unix(0, int64(Epoch)).Add(s.At), Duration: s.Takes, Status: s.Status, Message: s.Message, Attributes: s.Attrs})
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
		spans.Put(event.Attributes(), attrs)
	}
	for _, id := range s.Links {
		link := out.Links().AppendEmpty()
		link.SetTraceID(pcommon.TraceID{15: 9})
		link.SetSpanID(pcommon.SpanID{7: id})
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

// BatchesOf returns the batches of a source.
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

// Create adds an empty object.
func (m InMemory) Create(name string) (block.OutputObject, error) {
	m[name] = &object{}
	return m[name], nil
}

// ReadRange implements block.Objects.
func (m InMemory) ReadRange(_ context.Context, name string, off, length int64) ([]byte, error) {
	return m[name].Bytes()[off : off+length], nil
}

// BlockOf writes a set to a block, and returns the source with the spans that are not out of window.
func BlockOf(t testing.TB, set *columns.Set) storage.Source {
	return PartsOf(t, set, block.WriteOptions{})[0]
}

// PartsOf writes a set to a block, and returns its sources.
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

// SmallBlock writes OTLP pushes to a block with a few rows per row group, and returns its batches.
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

// Rounds returns how many random sets of spans an oracle test should try.
func Rounds(t testing.TB) int {
	t.Helper()
	return effort.Rounds(t, 15, 50, 2000)
}
