package engine

import (
	"bytes"
	"context"
	"fmt"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/columns"
)

// epoch is when the spans of tests start.
const epoch = uint64(1_700_000_000_000_000_000)

// span is a span of a test. Its ID is its number, in the last byte.
type span struct {
	id, parent byte
	service    string // "": the resource has no attributes
	name       string
	at, takes  time.Duration // at since epoch
	kind       ptrace.SpanKind
	status     ptrace.StatusCode
	message    string
	attrs      map[string]any
	resource   map[string]any
	events     []map[string]any // "name" and "at" are no attributes
	links      []byte           // of trace 9
	scope      string
}

// batchOf returns the spans of some traces, numbered from 1, as a batch.
func batchOf(t testing.TB, traces ...[]span) storage.Batch {
	t.Helper()
	set := columns.New("test", columns.DefaultOptions())
	if _, err := set.Append(wireOf(t, traces...), 0); err != nil {
		t.Fatal(err)
	}
	batches := batchesOf(t, set.Parts()[0])
	if len(batches) != 1 {
		t.Fatalf("%d batches", len(batches))
	}
	return batches[0]
}

// wireOf is the same as OTLP TracesData.
func wireOf(t testing.TB, traces ...[]span) []byte {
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

func (s *span) appendTo(t testing.TB, all ptrace.Traces, traceID byte) {
	r := all.ResourceSpans().AppendEmpty()
	put(t, r.Resource().Attributes(), s.resource)
	if s.service != "" {
		r.Resource().Attributes().PutStr("service.name", s.service)
	}
	scope := r.ScopeSpans().AppendEmpty()
	scope.Scope().SetName(s.scope)
	out := scope.Spans().AppendEmpty()
	out.SetTraceID(pcommon.TraceID{15: traceID})
	out.SetSpanID(pcommon.SpanID{7: s.id})
	out.SetParentSpanID(pcommon.SpanID{7: s.parent})
	out.SetName(s.name)
	out.SetStartTimestamp(pcommon.Timestamp(epoch + uint64(s.at)))
	out.SetEndTimestamp(pcommon.Timestamp(epoch + uint64(s.at+s.takes)))
	out.SetKind(s.kind)
	out.Status().SetCode(s.status)
	out.Status().SetMessage(s.message)
	put(t, out.Attributes(), s.attrs)
	for _, e := range s.events {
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
	for _, id := range s.links {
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

func compile(t testing.TB, query string, within storage.TimeRange) *Program {
	t.Helper()
	q, err := traceql.Parse(query)
	if err != nil {
		t.Fatalf("%s: %v", query, err)
	}
	p, err := New(q.Pipeline, within)
	if err != nil {
		t.Fatalf("%s: %v", query, err)
	}
	return p
}

// selected returns the spans that a query selects: trace and span ID of each, in the
// order of rows.
func selected(t testing.TB, b storage.Batch, query string) string {
	t.Helper()
	return selectedWithin(t, b, query, storage.TimeRange{})
}

func selectedWithin(t testing.TB, b storage.Batch, query string, within storage.TimeRange) string {
	t.Helper()
	ctx := context.Background()
	rows, err := compile(t, query, within).selectRows(ctx, b, nil)
	if err != nil {
		t.Fatalf("%s: %v", query, err)
	}
	traces, err := b.Traces(ctx)
	if err != nil {
		t.Fatal(err)
	}
	ids, err := b.Column(ctx, storage.Field{Of: storage.OfSpanID})
	if err != nil {
		t.Fatal(err)
	}
	out := ""
	r := run{rows: b.Rows(), traces: traces}
	for row := range rows.Each {
		out += fmt.Sprintf(" %d.%d", traces.IDs[r.traceOf(row)][15], ids.Value(ids.Number(row)).Text[7])
	}
	if out == "" {
		return ""
	}
	return out[1:]
}

func batchesOf(t testing.TB, s storage.Source) []storage.Batch {
	t.Helper()
	batches, err := s.(storage.Scanner).Batches(context.Background())
	if err != nil {
		t.Fatal(err)
	}
	return batches
}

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

// blockOf makes a block of a set, and returns its spans of normal times as a source.
func blockOf(t testing.TB, set *columns.Set) storage.Source {
	return partsOf(t, set, block.WriteOptions{})[0]
}

// partsOf makes a block of a set, and returns its sources.
func partsOf(t testing.TB, set *columns.Set, o block.WriteOptions) []storage.Source {
	t.Helper()
	set.Seal()
	o.Tenant, o.ClusterID = "t", "c"
	objects := inMemory{}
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
