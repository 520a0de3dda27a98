// Package archivetest builds a store with blocks and tombstones, for tests of the archive and of usage.
package archivetest

import (
	"context"
	"encoding/binary"
	"testing"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/backendtest"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/storagetest/spans"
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
	// IDPrefix replaces the first bytes of the trace ID.
	IDPrefix string
}

// OTLP encodes spans as TracesData.
func OTLP(list ...Span) []byte {
	batch := spans.New()
	for _, s := range list {
		out := spans.Span{Trace: ID(s.Trace), ID: s.spanID(s.N), Service: s.Service, Namespace: s.Namespace, Name: s.Name,
			Start: s.Start, Duration: time.Second, Status: spans.ErrorIf(s.Failed), Attributes: s.Attributes}
		copy(out.Trace[:], s.IDPrefix)
		if s.Service == "" {
			out.Resource = spans.Attributes{"service.name": ""}
		}
		if s.N != 1 {
			out.Parent = s.spanID(1)
		}
		batch.Join(out)
	}
	return batch.OTLP()
}

// spanID returns the ID of span n of the same trace.
func (s *Span) spanID(n int) [8]byte {
	id := ID(s.Trace<<16 + n)
	return [8]byte(id[:8])
}
