package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"github.com/clewtrace/clew/internal/cluster/owner"
	"github.com/clewtrace/clew/storage/backend/stores"
)

// refuseClusterBucket stops a process without a ring whose bucket belongs to a cluster, before it opens its
// WAL. If the bucket is unreachable, the claim checks that later.
func (p *process) refuseClusterBucket(ctx context.Context) error {
	p.atEnd(func() error { // after the ingester has stopped
		if p.claim != nil {
			p.claim.Release()
		}
		return nil
	})
	if p.c.Ring.Enabled || !p.c.Storage.Shared() {
		close(p.bucketIsOwn)
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, stores.StartTimeout)
	defer cancel()
	return refusalIn(owner.RefuseCluster(ctx, p.stores.Store, p.component("roster")))
}

// refusalIn drops the errors of a bucket that is down, which must not keep a process from accepting spans.
func refusalIn(err error) error {
	if errors.Is(err, owner.ErrInUse) {
		return err
	}
	return nil
}

// claimStores is the last step of startup, so that a failure in an earlier step leaves the store and the
// data directory unchanged.
func (p *process) claimStores(ctx context.Context) error {
	if !p.c.Storage.Shared() {
		return p.stores.Claim(ctx)
	}
	claim := owner.New(p.stores.Store, owner.Options{Directory: p.directoryID(), Process: p.describe(), InRing: p.c.Ring.Enabled, Logger: p.component("owner")})
	p.claim = claim
	owned := sync.OnceFunc(func() {
		if !p.c.Ring.Enabled {
			close(p.bucketIsOwn)
		}
	})
	admit := func(ctx context.Context) error {
		err := claim.Start(ctx)
		if err == nil {
			owned()
		}
		return cmp.Or(refusalIn(err), ctx.Err())
	}
	p.stores.Fence(admit, claim.Verify)
	p.background(func(ctx context.Context) error { return claim.Run(ctx, owned) })
	return p.stores.Claim(ctx)
}

func (p *process) directoryID() string {
	if p.ingester == nil {
		return ""
	}
	return p.c.DirectoryID(p.ingester.Identity().Incarnation)
}

// earlierOwners names the processes that had the bucket, and whose data directories no deletion reaches.
func (p *process) earlierOwners(ctx context.Context) (places []string) {
	if p.store == nil || p.store.Local() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, stores.StartTimeout)
	defer cancel()
	h, err := owner.ReadHolders(ctx, p.store)
	if err != nil {
		return []string{"The WAL and the caches of any process that had the bucket before."}
	}
	for _, s := range h.Silent {
		places = append(places, fmt.Sprintf("The WAL and the caches of a process that lost the bucket without a clean stop (%s). Its unflushed spans come back if it starts again: then repeat the deletion.", s.Process))
	}
	if h.Replaced != "" && !slices.ContainsFunc(h.Silent, func(s owner.Holder) bool { return s.Process == h.Replaced }) {
		places = append(places, fmt.Sprintf("The WAL and the caches of the process that had the bucket before (%s).", h.Replaced))
	}
	return places
}

// describe tells an operator where to find this process.
func (p *process) describe() string {
	host, _ := os.Hostname() // the rest still helps
	dir, _ := filepath.Abs(p.c.DataDir)
	return fmt.Sprintf("host %s, data directory %s", host, dir)
}
