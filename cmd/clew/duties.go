package main

import (
	"context"

	"github.com/clewtrace/clew/cmd/internal/buildinfo"
	"github.com/clewtrace/clew/cmd/internal/registry"
	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/internal/cluster/duty"
	"github.com/clewtrace/clew/internal/cluster/ring"
	"github.com/clewtrace/clew/storage/tenant"
)

// duties is what remote write and rules share. Each frontend runs both for the tenants that it owns.
type duties struct {
	*duty.Runner
	// querier is exempt from the query limits of tenants.
	querier frontend.FullQuerier
}

// buildDuties sets up the runner that decides which tenants this process owns.
func (p *process) buildDuties(context.Context) error {
	o := duty.Options{Store: p.store, Logger: p.component("duty"), Registerer: p.reg}
	if p.cluster != nil {
		o.Owns = func(id tenant.ID) bool { return p.cluster.owns(ring.Frontend, string(id)) }
	}
	if p.c.Multitenancy {
		if o.HearsAll = p.allPeersNotify(ring.SpansArrived); o.HearsAll == nil {
			o.HearsAll = func() bool { return true } // the only ingester is in this process
		}
	}
	p.duties = &duties{Runner: duty.New(o), querier: p.dutyQuerier()}
	p.runningDuties.Store(p.duties)
	return nil
}

// dutyQuerier returns a second querier. In a cluster it has its own queue, so that duties do not wait
// behind dashboards, and its jobs do not appear in the query metrics.
func (p *process) dutyQuerier() frontend.FullQuerier {
	defer func(reg *registry.Registry) { p.reg = reg }(p.reg)
	p.reg = registry.New(buildinfo.Read(version))
	return p.fullQuerier()
}

// runDuty calls run in the background once the store is known to belong to this process. key is the
// configuration key that enables the duty.
func (p *process) runDuty(key string, run func(context.Context)) error {
	if p.store == nil {
		return p.c.NeedsBucket(key)
	}
	p.background(func(ctx context.Context) error {
		if p.stores != nil {
			select {
			case <-p.bucketIsOwn:
			case <-ctx.Done():
				return nil
			}
		}
		run(ctx)
		return nil
	})
	return nil
}
