// Package archivetest builds a store with blocks and tombstones, for tests of the archive and of usage.
package archivetest

import (
	"context"
	"encoding/binary"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/oklog/ulid/v2"
	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/backendtest"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// Tenant owns the data of a Fixture.
const Tenant tenant.ID = "shop"

// Fixture is a store in memory with the manifest of Tenant.
type Fixture struct {
	T         testing.TB
	Store     *backendtest.Memory
	Manifests *manifest.Manifests
}

// New returns an empty Fixture.
func New(t testing.TB) *Fixture {
	f := &Fixture{T: t, Store: &backendtest.Memory{}}
	f.Manifests = Must(manifest.Open(f.Store, manifest.Options{}))
	return f
}

// Must panics after an error.
func Must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// Manifest returns the newest version of a manifest.
func (f *Fixture) Manifest(ctx context.Context, id tenant.ID) (*manifest.State, error) {
	return f.Manifests.Read(ctx, id, 0)
}

// Commit changes the manifest.
func (f *Fixture) Commit(ops ...manifest.Op) *manifest.State {
	return Must(f.Manifests.Commit(f.T.Context(), Tenant, ops...))
}

// AddBlock stores requests that arrived at some time as one block.
func (f *Fixture) AddBlock(at time.Time, requests ...[]byte) *manifest.Entry {
	set := columns.New("fixture", columns.DefaultOptions())
	for _, b := range requests {
		Must(set.Append(b, uint64(at.UnixNano())))
	}
	set.Seal()
	ctx, begun, o := f.T.Context(), f.Commit().Version, block.WriteOptions{ID: ulid.Make(), Tenant: Tenant}
	e := manifest.NewEntry(Must(block.Write(ctx, backend.BlockOutput(ctx, f.Store, Tenant, o.ID), set, set.Order(), o)), at)
	f.Commit(manifest.Add{Block: e, BegunAt: begun})
	return e
}

// Tombstone adds a tombstone, and returns its ID.
func (f *Fixture) Tombstone(op manifest.AddTombstone) ulid.ULID {
	op.ID = ulid.Make()
	f.Commit(op)
	return op.ID
}

// ID returns a trace ID that looks random.
func ID(n int) (id trace.ID) {
	binary.BigEndian.PutUint64(id[:], uint64(n+1)*0x9e3779b97f4a7c15)
	binary.BigEndian.PutUint64(id[8:], uint64(n+1)*0xc2b2ae3d27d4eb4f)
	return id
}

// Span describes a span. Span 1 is the root of its trace, and the parent of the others.
type Span struct {
	Trace, N                 int
	Service, Namespace, Name string
	Start                    time.Time
	Attributes               map[string]any
	Failed                   bool
}

// OTLP encodes spans as TracesData.
func OTLP(spans ...Span) []byte {
	td, byResource := ptrace.NewTraces(), map[[2]string]ptrace.SpanSlice{}
	for _, s := range spans {
		list, ok := byResource[[2]string{s.Service, s.Namespace}]
		if !ok {
			rs := td.ResourceSpans().AppendEmpty()
			rs.Resource().Attributes().PutStr("service.name", s.Service)
			if s.Namespace != "" {
				rs.Resource().Attributes().PutStr("k8s.namespace.name", s.Namespace)
			}
			list = rs.ScopeSpans().AppendEmpty().Spans()
			byResource[[2]string{s.Service, s.Namespace}] = list
		}
		out, id := list.AppendEmpty(), func(n int) pcommon.SpanID { own := ID(s.Trace<<16 + n); return pcommon.SpanID(own[:8]) }
		out.SetTraceID(pcommon.TraceID(ID(s.Trace)))
		out.SetSpanID(id(s.N))
		if s.N != 1 {
			out.SetParentSpanID(id(1))
		}
		out.SetName(s.Name)
		out.SetStartTimestamp(pcommon.NewTimestampFromTime(s.Start))
		out.SetEndTimestamp(pcommon.NewTimestampFromTime(s.Start.Add(time.Second)))
		for _, key := range slices.Sorted(maps.Keys(s.Attributes)) {
			if err := out.Attributes().PutEmpty(key).FromRaw(s.Attributes[key]); err != nil {
				panic(err)
			}
		}
		if s.Failed {
			out.Status().SetCode(ptrace.StatusCodeError)
		}
	}
	return Must(new(ptrace.ProtoMarshaler).MarshalTraces(td))
}
