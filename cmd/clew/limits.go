package main

import (
	"context"
	"path/filepath"

	"github.com/clewtrace/clew/cmd/internal/config"
	"github.com/clewtrace/clew/internal/cluster/ring"
	"github.com/clewtrace/clew/storage/backend/stores"
	"github.com/clewtrace/clew/storage/storeclock"
	"github.com/clewtrace/clew/storage/tenant/limits"
)

// openLimits loads the per-tenant limits. A process that reads no blocks still opens the bucket for the
// overrides, if one is configured.
func (p *process) openLimits(context.Context) error {
	switch {
	case p.stores != nil:
		p.store = p.stores.Store
	case p.c.Storage.Shared():
		var err error
		if p.store, err = stores.OpenBucket(&p.c.Storage, p.reg, p.component("store")); err != nil {
			return err
		}
		if bucket, ok := p.store.(stores.Probed); ok {
			p.findMode = bucket.LacksConditions
		}
		p.store = p.watched(p.store)
		p.atEnd(p.store.Close)
	}
	if p.store != nil {
		p.clock = storeclock.New(p.store, storeclock.Options{DoubtJumps: p.store.Local(), Logger: p.component("store")})
	}
	var copyFile string
	if p.c.Storage.Shared() && p.hasRole(ring.Distributor) {
		copyFile = filepath.Join(p.c.DataDir, limits.CopyFile)
	}
	var err error
	p.limits, err = limits.New(p.c.Limits, limits.Options{Store: p.store, CopyFile: copyFile, Ratios: p.ratioRole(),
		AllPeersNotify: p.allPeersNotify(ring.LimitsChanged), Notify: p.notifier(ring.LimitsChanged), Logger: p.component("limits"), Registerer: p.reg})
	if err != nil && !p.hasRole(config.LimitedRoles) { // compactors of earlier releases ran without the file
		p.log.Warn("cannot load the tenants' limits, so merged blocks get the default operations and weights, and queries may have to scan them", "err", err)
		p.limits = nil
		return nil
	}
	if err != nil {
		return err
	}
	p.background(func(ctx context.Context) error { p.limits.Run(ctx); return nil })
	return nil
}

// ratioRole lets only the processes that answer queries change the sampling ratios. Others may lack the settings.
func (p *process) ratioRole() limits.RatioRole {
	switch {
	case p.hasRole(ring.Querier | ring.Frontend):
		return limits.RecordsRatios
	case p.hasRole(config.BlockRoles):
		return limits.FollowsRatios
	}
	return limits.IgnoresRatios
}

// watchRoles warns of the roles of operations that match nothing.
func (p *process) watchRoles(context.Context) error {
	p.background(func(ctx context.Context) error { p.warnings.WatchRoles(ctx, p.limits, p.duties.querier); return nil })
	return nil
}
