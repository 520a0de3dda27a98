package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/integration/bench/harness"
	"github.com/clewtrace/clew/internal/loadgen"
	"github.com/clewtrace/clew/internal/vfs"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/local"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/tenant"
)

// cachedStore is a read-only store of blocks, with facts about its spans. It is kept between runs, because
// building it takes longer than the measurements.
type cachedStore struct {
	store backend.Store
	storeInfo
}

// storeInfo is the description that is saved in a cached store's directory.
type storeInfo struct {
	Spans   int64
	Seconds float64 // time to build the store
	Truth   knownSpans
}

// blockPlan describes how to cut generated traffic into blocks, as an ingester would.
type blockPlan struct {
	name        string
	spans       int64
	perSecond   float64 // spans per second of simulated time
	least, most int     // spans per block
	giant       int64   // how many of the spans go into one giant trace
}

const (
	aboutFile = "about.json"
)

// fromCache returns the cached store with the given name, and calls make to build it if it does not exist.
// merged says whether it holds compacted blocks or an ingester's blocks.
func (l *lab) fromCache(name string, merged bool, make func(store backend.Store) (storeInfo, error)) (*cachedStore, error) {
	now, err := l.stamps.get(l.newStamps)
	if err != nil {
		return nil, fmt.Errorf("compute the block writer's stamp: %w", err)
	}
	stamp := now.cut
	if merged {
		stamp = now.merged
	}
	versions := filepath.Join(l.CacheDir, fmt.Sprintf("%s-seed%d-", name, l.Seed))
	dir := versions + stamp
	s := new(cachedStore)
	b, err := os.ReadFile(filepath.Join(dir, aboutFile))
	if errors.Is(err, os.ErrNotExist) {
		if old, err := filepath.Glob(versions + "*"); err == nil { // stores that other versions built
			for _, dir := range old {
				_ = os.RemoveAll(dir) // a failure only wastes disk space
			}
		}
		if err := l.fill(dir, make); err != nil {
			return nil, fmt.Errorf("make blocks in %s: %w", dir, err)
		}
		b, err = os.ReadFile(filepath.Join(dir, aboutFile))
	}
	if err == nil {
		err = json.Unmarshal(b, &s.storeInfo)
	}
	if err != nil {
		return nil, fmt.Errorf("%w: remove %s", err, dir)
	}
	s.store, err = local.OpenReadOnly(vfs.OS{}, filepath.ToSlash(filepath.Join(dir, harness.StoreDir)))
	return s, err
}

// fill builds a cached store in a temporary directory, and renames it to dir when it is complete.
func (l *lab) fill(dir string, make func(store backend.Store) (storeInfo, error)) error {
	if err := os.MkdirAll(l.CacheDir, 0o755); err != nil {
		return err
	}
	tmp, err := os.MkdirTemp(l.CacheDir, "new-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(tmp)
	store, err := local.Open(vfs.OS{}, filepath.ToSlash(filepath.Join(tmp, harness.StoreDir)))
	if err != nil {
		return err
	}
	began := time.Now()
	a, err := make(store)
	if err = errors.Join(err, store.Close()); err != nil {
		return err
	}
	a.Seconds = time.Since(began).Seconds()
	l.Progress("%d spans in %s, made in %.0f s", a.Spans, filepath.Base(dir), a.Seconds)
	b, err := json.Marshal(a)
	if err == nil {
		err = os.WriteFile(filepath.Join(tmp, aboutFile), b, 0o644)
	}
	if err == nil {
		err = os.Rename(tmp, dir)
	}
	if _, there := os.Stat(filepath.Join(dir, aboutFile)); there == nil {
		return nil // another run was faster
	}
	return err
}

// cut returns blocks as an ingester cuts them.
func (l *lab) cut(c blockPlan) (*cachedStore, error) {
	return l.fromCache(fmt.Sprintf("%s-%d", c.name, c.spans), false, func(store backend.Store) (a storeInfo, err error) {
		cfg := loadgen.DefaultConfig()
		cfg.Seed, cfg.Spans, cfg.SpansPerSecond = l.Seed, c.spans, c.perSecond
		if c.perSecond < 10_000 {
			cfg.BatchTimeout = time.Second
		}
		a.Truth = newKnownSpans()
		cfg.Watch = a.Truth.watch
		gen, err := loadgen.New(cfg)
		if err != nil {
			return a, err
		}
		err = writeBlocks(l.Ctx, store, gen, c)
		a.Truth.endTrace()
		a.Spans = gen.Stats().Spans
		return a, err
	})
}

// writeBlocks writes all requests of gen to blocks, as an ingester would.
func writeBlocks(ctx context.Context, store backend.Store, gen *loadgen.Generator, c blockPlan) error {
	rng := rand.New(rand.NewPCG(1, uint64(c.spans)))
	one := giantTrace{left: c.giant}
	for n := 1; ; n++ {
		set, id := columns.New(fmt.Sprint("set ", n), columns.DefaultOptions()), ulid.ULID{14: byte(n >> 8), 15: byte(n)}
		for full := c.least + rng.IntN(c.most-c.least+1); set.Len() < full; {
			r, ok := gen.Next(nil)
			if !ok {
				break
			}
			body, err := one.join(r.Body)
			if err == nil {
				_, err = set.Append(body, uint64(r.Clock))
			}
			if err == nil {
				err = id.SetTime(uint64(r.Clock / 1e6))
			}
			if err != nil {
				return err
			}
		}
		if set.Len() == 0 || ctx.Err() != nil {
			return ctx.Err()
		}
		set.Seal()
		if _, err := block.Write(ctx, backend.BlockOutput(ctx, store, tenant.Single, id), set, set.Order(), block.WriteOptions{ID: id, Tenant: tenant.Single, ClusterID: clusterID, Created: id.Timestamp()}); err != nil {
			return err
		}
	}
}
