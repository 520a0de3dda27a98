package main

import (
	"context"
	"fmt"

	"github.com/clewtrace/clew/cluster/duty"
	"github.com/clewtrace/clew/cluster/ring"
	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/storage/backend/stores"
	"github.com/clewtrace/clew/storage/tenant"
)

// duties is what remote write and rules share. Frontends do both, each for some of the tenants.
type duties struct {
	*duty.Runner
	// querier is not held to the limits of tenants.
	querier frontend.FullQuerier
}

// buildDuties finds out which tenants are this process's.
func (p *process) buildDuties(context.Context) error {
	o := duty.Options{Store: p.store, Logger: p.component("duty"), Registerer: p.reg}
	if p.cluster != nil {
		name, err := p.c.Ring.MemberName()
		if err != nil {
			return err
		}
		o.Owns = func(id tenant.ID) bool { return p.cluster.ring.View().First(ring.Frontend, string(id)) == name }
	}
	p.duties = &duties{Runner: duty.New(o), querier: p.dutyQuerier()}
	return nil
}

// dutyQuerier returns a querier beside that of clients. In a cluster it has a queue of its own,
// so that duties do not wait behind dashboards, and its jobs are not in the metrics of queries.
func (p *process) dutyQuerier() frontend.FullQuerier {
	defer func(reg *registry) { p.reg = reg }(p.reg)
	p.reg = newRegistry()
	return p.fullQuerier()
}

// runDuty has run called from when the store is known to be this process's to the stop. key is the one
// that asks for the duty.
func (p *process) runDuty(key string, run func(context.Context)) error {
	if p.store == nil {
		return p.c.named(key, fmt.Errorf("%s: a frontend keeps the state of this in the bucket of the cluster: set %s", key, stores.BucketSettings()))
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
