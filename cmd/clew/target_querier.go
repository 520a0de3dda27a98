package main

import (
	"context"

	"github.com/clewtrace/clew/internal/cluster/querygrpc"
	"github.com/clewtrace/clew/internal/cluster/ring"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/querier/idlecache"
	"github.com/clewtrace/clew/querier/recent"
	"github.com/clewtrace/clew/storage/record"
)

// buildQuerier builds the querier, which reads blocks and the live spans of ingesters.
func (p *process) buildQuerier(context.Context) error {
	var from *recent.Ingesters
	if c := p.cluster; c != nil {
		from = recent.New(c.roster, c.peers, p.c.Ring.ReplicationFactor)
	} else {
		from = recent.Alone(p.ingester.Identity(), p.ingester)
	}
	var idle *idlecache.Evictor
	if p.c.Multitenancy {
		idle = new(idlecache.Evictor)
	}
	p.querier = querier.New(p.c.Querier, from, p.blocks, querier.Options{Limits: p.limits, Memory: p.queryMemory(), Compute: p.computePool(), Idle: idle,
		Logger: p.component("querier"), Registerer: p.reg})
	if idle != nil {
		p.background(func(ctx context.Context) error { idle.Run(ctx, p.cache, p.querier.Results()); return nil })
	}
	if p.cluster != nil {
		querygrpc.Register(p.cluster.server, p.querier, p.queryMemory(), p.component("querier"))
	}
	return nil
}

// queryMemory returns the memory budget that all queries share. It covers the querier, responses, PromQL
// for clients and rules, and the ingester's work for other processes. It is called during startup.
func (p *process) queryMemory() *memory.Budget {
	if p.held == nil {
		newBudget := memory.New
		if p.c.Roles()&ring.Querier == 0 {
			newBudget = memory.NewForRequests
		}
		p.held = newBudget(p.c.Querier.MaxTotalMemoryBytes, "querier.max_total_memory_bytes", p.unusedMemory, p.reg)
	}
	return p.held
}

// unusedMemory returns the part of the budgets for live spans and log records that is currently unused.
func (p *process) unusedMemory() int64 {
	if p.ingester == nil {
		return 0
	}
	spans := int64(p.c.Ingester.MaxLiveBytes)
	return spans + spans/record.MemoryShare - p.ingester.LiveBytes()
}
