package main

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"github.com/clewtrace/clew/compactor"
	"github.com/clewtrace/clew/internal/cluster/ring"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/internal/strict"
	"github.com/clewtrace/clew/querier/offline"
	"github.com/clewtrace/clew/querier/thin"
	"github.com/clewtrace/clew/storage/backend/breaker"
	"github.com/clewtrace/clew/storage/blocklist"
	"github.com/clewtrace/clew/storage/crossblock/corrections"
	"github.com/clewtrace/clew/storage/tenant"
)

// buildCompactor builds the compactor. In a local store it treats objects that are older than itself as
// leftovers of a crash, so it must be built before anything writes to the store.
func (p *process) buildCompactor(ctx context.Context) error {
	var owns func(string) bool
	informed := p.allPeersNotify(ring.BlocksChanged)
	if informed == nil {
		informed = func() bool { return true } // no other process changes the store
	}
	if p.c.Ring.Enabled {
		owns = func(work string) bool { return p.cluster.owns(ring.Compactor, work) }
	}
	var err error
	p.compactor, err = compactor.New(p.manifests, p.stores.Store, p.c.Compactor, compactor.Options{
		Owns: owns, AllPeersNotify: informed, ClusterID: p.stores.Cluster, Scratch: p.stores.MergeDir, Disk: p.c.StoreDisk(p.stores.Store),
		Busy: func() bool { return p.ingester != nil && p.ingester.Behind() },
		Correct: func(ctx context.Context, blocks *blocklist.List, budget *memory.Budget, id tenant.ID, notes corrections.Sink) (bool, error) {
			return offline.StoreCorrections(ctx, blocks, budget, id, notes)
		},
		Summarize: func(ctx context.Context, blocks *blocklist.List, budget *memory.Budget, id tenant.ID, notes corrections.Sink) error {
			return offline.StoreSummaries(ctx, blocks, budget, id, notes)
		},
		Clock:   p.clock,
		Judge:   thin.New,
		Archive: p.archive,
		Writes:  p.writes.Writes,
		Rules:   p.limits.Derived,
		Purge:   p.purgeOptions(),
		Logger:  p.component("compactor"), Registerer: p.reg,
	})
	if err != nil {
		return err
	}
	if p.stores.Store.Local() { // a bucket may be down, and must not delay the start
		if err := p.followDeletions(ctx); err != nil {
			p.component("compactor").Warn("log records may show deleted data until the compactor has retried", "err", err)
		}
	}
	if p.c.Ring.Enabled {
		p.background(func(ctx context.Context) error {
			select {
			case <-p.bucketIsOwn:
				p.cluster.expireLost(ctx, p.clock, p.compactor.LongestRetention)
			case <-ctx.Done():
			}
			return nil
		})
	}
	p.background(func(ctx context.Context) error {
		select {
		case <-p.bucketIsOwn:
			p.compactor.Run(breaker.Patient(ctx)) // a short outage must not end a long merge
		case <-ctx.Done():
		}
		return nil
	})
	return nil
}

// confirmClock makes the jumps of a local store's clock count toward retention.
func (o *ops) confirmClock(w http.ResponseWriter, r *http.Request) {
	if err := strict.OnlyParams(r); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	total, err := o.clock.Confirm(r.Context())
	switch {
	case err != nil:
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
	case total == 0:
		fmt.Fprintln(w, "no jump of the clock is in doubt")
	default:
		fmt.Fprintf(w, "jumps of %s now count toward retention; the time is %s\n", total.Round(time.Minute), time.Now().UTC().Format(time.RFC3339))
	}
}
