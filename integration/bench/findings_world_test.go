package main

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/frontend/incidents/findings"
	"github.com/clewtrace/clew/internal/loadgen"
	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/tenant"
)

// shopWorld is a querier over live columns and blocks in memory, into which the shop's traffic goes by its
// virtual clock. Nothing may be pushed while it is asked.
type shopWorld struct {
	// lacks is the number of things that each answer must say it has left out.
	lacks int

	t       testing.TB
	querier *querier.Querier
	cache   *block.Cache
	live    *columns.Set
	sets    int
	list    *manifest.State
	objects map[ulid.ULID]*blockInMemory
}

func newShopWorld(t testing.TB) *shopWorld {
	cache, err := block.NewCache(block.DefaultCacheBytes, nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cache.Close)
	w := &shopWorld{t: t, cache: cache, list: new(manifest.State), objects: map[ulid.ULID]*blockInMemory{}}
	w.querier = querier.New(querier.DefaultConfig(), w, w, querier.Options{})
	w.dropLive()
	return w
}

func (w *shopWorld) Recent(context.Context, tenant.ID, uint64) (storage.Recent, uint64) {
	parts := w.live.Parts()
	return storage.Recent{Sources: parts[:]}, 0
}

func (w *shopWorld) View(context.Context, tenant.ID, uint64) (*manifest.State, error) {
	return w.list, nil
}

func (w *shopWorld) Open(id tenant.ID, e *manifest.Entry) (*block.Block, error) {
	return block.Open(context.Background(), w.objects[e.ID], e.Meta(id), w.cache)
}

func (w *shopWorld) dropLive() {
	w.sets++
	w.live = columns.New(fmt.Sprint("set ", w.sets), columns.DefaultOptions())
}

// cut makes a block of what is live, and forgets all but so many blocks.
func (w *shopWorld) cut(keep int) {
	w.live.Seal()
	id, objects := ulid.ULID{13: byte(w.sets >> 16), 14: byte(w.sets >> 8), 15: byte(w.sets)}, new(blockInMemory)
	m, err := block.Write(w.t.Context(), objects, w.live, w.live.Order(), block.WriteOptions{ID: id, Tenant: tenant.Single, ClusterID: "bench"})
	if err != nil {
		w.t.Fatal(err)
	}
	next := *w.list
	next.Version++
	next.Blocks = append(slices.Clone(next.Blocks), manifest.NewEntry(m, time.Time{}))
	for ; len(next.Blocks) > keep; next.Blocks = next.Blocks[1:] {
		delete(w.objects, next.Blocks[0].ID)
	}
	w.objects[id], w.list = objects, &next
	w.dropLive()
}

// shopTraffic is a generator whose next request may not be due yet.
type shopTraffic struct {
	*loadgen.Generator
	next loadgen.Request
}

func (w *shopWorld) traffic(cfg loadgen.Config) *shopTraffic {
	g, err := loadgen.New(cfg)
	if err != nil {
		w.t.Fatal(err)
	}
	first, _ := g.Next(nil)
	return &shopTraffic{g, first}
}

// push takes the requests that are sent up to a time.
func (w *shopWorld) push(from *shopTraffic, until time.Time) {
	for ; from.next.Clock <= until.UnixNano(); from.next, _ = from.Next(from.next.Body) {
		if _, err := w.live.Append(from.next.Body, uint64(from.next.Clock)); err != nil {
			w.t.Fatal(err)
		}
	}
}

// ask is the start page at a time.
func (w *shopWorld) ask(now time.Time, causes bool) []*findings.Finding {
	a, err := findings.Find(w.t.Context(), w.querier, tenant.Single, findings.Request{Start: now.Add(-time.Hour), End: now, Causes: causes})
	if err != nil {
		w.t.Fatal(err)
	}
	if !a.Completeness.Complete() || len(a.Lacks) != w.lacks {
		w.t.Errorf("incomplete: %v %+v", a.Lacks, a.Completeness)
	}
	return a.Findings
}

// blockInMemory is block.Output and block.Objects.
type blockInMemory struct{ objects sync.Map }

type objectInMemory struct{ bytes.Buffer }

func (*objectInMemory) Sync() error  { return nil }
func (*objectInMemory) Close() error { return nil }

func (b *blockInMemory) Create(name string) (block.OutputObject, error) {
	o := new(objectInMemory)
	b.objects.Store(name, o)
	return o, nil
}

func (b *blockInMemory) ReadRange(_ context.Context, name string, off, length int64) ([]byte, error) {
	stored, _ := b.objects.Load(name)
	o, ok := stored.(*objectInMemory)
	if !ok || off+length > int64(o.Len()) {
		return nil, fmt.Errorf("%s has no bytes %d+%d", name, off, length)
	}
	return o.Bytes()[off : off+length], nil
}

func (*blockInMemory) Local() bool { return true }
