package main

import (
	"context"

	"github.com/clewtrace/clew/ingester"
	"github.com/clewtrace/clew/internal/cluster/roster"
	"github.com/clewtrace/clew/internal/vfs"
)

// buildIngester opens the ingester and its WAL.
func (p *process) buildIngester(context.Context) error {
	name, err := ingesterName(p.c)
	if err != nil {
		return err
	}
	o := ingester.Options{Name: name, ClusterID: p.stores.Cluster, Stage: p.stores.Staging, Writes: p.writes.Writes, Limits: p.limits, Active: p.spansArrived, Logger: p.component("ingester"), Registerer: p.reg}
	if p.c.Ring.Enabled {
		o.Roster = roster.New(p.stores.Store, p.component("roster"))
	} else if err := p.stores.RequireWAL(); err != nil {
		return err
	}
	if p.ingester, err = ingester.Open(vfs.OS{}, p.c.IngesterDir(), p.c.IngesterConfig(), p.blocks, o); err != nil {
		return err
	}
	p.atEnd(p.ingester.Close)
	p.background(p.ingester.Run)
	if p.c.Ring.Enabled { // resolveIngesterName read the name before the WAL was locked
		return checkIngesterName(p.c, p.ingester.Identity().Name)
	}
	return nil
}
