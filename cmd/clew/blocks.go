package main

import (
	"context"

	"github.com/clewtrace/clew/internal/cluster/ring"
	"github.com/clewtrace/clew/storage/backend/stores"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/blocklist"
	"github.com/clewtrace/clew/storage/manifest"
)

// openBlocks opens the store, the manifests and the block cache.
func (p *process) openBlocks(ctx context.Context) error {
	var err error
	if p.cache, err = block.NewCache(int64(p.c.Storage.CacheBytes), p.reg); err != nil {
		return err
	}
	p.atEnd(func() error { p.cache.Close(); return nil })
	if p.stores == nil { // a test on a virtual clock brings its own
		if p.stores, err = stores.Open(ctx, &p.c.Storage, p.c.DataDir, p.reg, p.component("store")); err != nil {
			return err
		}
	}
	p.stores.Store = p.watched(p.stores.Store)
	p.atEnd(p.stores.Close)
	p.background(p.stores.Run)
	p.manifests, err = manifest.Open(p.stores.Store, manifest.Options{Cluster: p.stores.Cluster, ListMode: p.stores.NoConditions, FindMode: p.stores.LacksConditions,
		Shared: p.c.Ring.Enabled, Changed: p.notifier(ring.BlocksChanged), Forward: p.forwardChanges, Logger: p.component("manifest"), Registerer: p.reg})
	if err != nil {
		return err
	}
	p.blocks = blocklist.New(p.stores.Store, p.manifests, blocklist.Options{Cache: p.cache, Writes: p.writes.Writes, Logger: p.component("blocks"), Registerer: p.reg})
	p.background(func(ctx context.Context) error { p.blocks.Load(ctx); return nil })
	if diskCache := p.stores.DiskCache; diskCache != nil {
		p.background(func(ctx context.Context) error { p.blocks.ForgetRemoved(ctx, diskCache); return nil })
	}
	return p.refuseClusterBucket(ctx)
}
