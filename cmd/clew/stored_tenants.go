package main

import (
	"context"
	"time"

	"github.com/clewtrace/clew/cmd/internal/warnings"
	"github.com/clewtrace/clew/internal/wait"
	"github.com/clewtrace/clew/storage/tenant"
)

// watchStoredTenants warns of the stored tenants that no login reaches.
func (p *process) watchStoredTenants() {
	list := p.storedTenants
	if p.store == nil {
		frontend := p.c.Gateway.Upstreams.Tempo
		if frontend == "" {
			return
		}
		list = warnings.AskFrontend(frontend, p.clientTLS())
	}
	p.background(func(ctx context.Context) error {
		if p.stores != nil {
			select {
			case <-p.bucketIsOwn:
			case <-ctx.Done():
			}
		}
		p.warnings.WatchStored(ctx, list)
		return nil
	})
}

// storedTenants implements warnings.StoredTenants with the store and the WAL of this process.
func (p *process) storedTenants(ctx context.Context) ([]tenant.ID, error) {
	if err := p.storeProblem("tenants"); err != nil {
		return nil, err
	}
	var live []tenant.ID
	if p.ingester != nil {
		for p.ingester.Replaying() {
			if !wait.Sleep(ctx, time.Second) {
				return nil, ctx.Err()
			}
		}
		for _, t := range p.ingester.Stats().Tenants {
			live = append(live, t.Tenant)
		}
	}
	return p.c.StoredTenants(ctx, p.store, live)
}
