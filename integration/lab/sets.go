package lab

import (
	"context"
	"testing"
	"time"

	"github.com/clewtrace/clew/internal/vfs"
	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/backend/local"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/blocklist"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/storagetest/spans"
	"github.com/clewtrace/clew/storage/tenant"
)

// SetOf returns a set with spans that arrived at some time.
func SetOf(t testing.TB, batch *spans.Batch, received time.Time) *columns.Set {
	t.Helper()
	set := columns.New("lab", columns.DefaultOptions())
	_, err := set.Append(batch.OTLP(), uint64(received.UnixNano()))
	must(t, err)
	return set
}

// QuerierOver returns a querier without an ingester, for tests that only read. Every tenant sees the live set,
// also after it has grown. Each flushed set becomes a block of tenant.Single.
func QuerierOver(t testing.TB, cfg querier.Config, live *columns.Set, flushed ...*columns.Set) *querier.Querier {
	t.Helper()
	store, err := local.Open(vfs.NewMemory(), "store")
	must(t, err)
	t.Cleanup(func() { must(t, store.Close()) })
	manifests, err := manifest.Open(store, manifest.Options{})
	must(t, err)
	var o blocklist.Options
	if len(flushed) > 0 {
		o.Cache, err = block.NewCache(block.DefaultCacheBytes, nil)
		must(t, err)
		t.Cleanup(o.Cache.Close)
	}
	blocks := blocklist.New(store, manifests, o)
	for _, set := range flushed {
		addBlock(t, blocks, set, block.WriteOptions{Tenant: tenant.Single})
	}
	return querier.New(cfg, liveSet{live}, blocks, querier.Options{})
}

type liveSet struct{ set *columns.Set }

func (s liveSet) Recent(context.Context, tenant.ID, uint64) (storage.Recent, uint64) {
	parts := s.set.Parts()
	return storage.Recent{Sources: parts[:]}, 0
}

func addBlock(t testing.TB, to *blocklist.List, set *columns.Set, o block.WriteOptions) {
	t.Helper()
	set.Seal()
	version, err := to.BeginBlock(t.Context(), o.Tenant)
	must(t, err)
	m, err := to.Build(t.Context(), to.Store(), set, o)
	must(t, err)
	_, err = to.Add(t.Context(), m, version)
	must(t, err)
}
