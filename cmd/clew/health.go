package main

import (
	"context"
	"slices"

	"github.com/clewtrace/clew/internal/cluster/health"
	"github.com/clewtrace/clew/internal/cluster/ring"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/diskcache"
)

// watched returns the store of this process such that its requests show whether the bucket is reachable.
func (p *process) watched(s backend.Store) backend.Store {
	if !p.c.Storage.Shared() {
		return s
	}
	if cached, ok := s.(*diskcache.Store); ok { // a hit of the cache shows nothing
		cached.Store = p.watched(cached.Store)
		return cached
	}
	p.bucket = health.Watch(s)
	return p.bucket
}

// watchHealth follows whether this process reaches the bucket and its peers, and tells the ring.
func (p *process) watchHealth(context.Context) error {
	o := health.Options{Roles: p.roles, Bucket: p.bucket, Logger: p.component("ring"), Registerer: p.reg}
	ruler := p.c.RulerConfig()
	if notifies := ruler.ReceiversFile != "" || len(ruler.Alertmanager.URLs) > 0; p.roles.Hindrances() == 0 || p.cluster == nil && !notifies {
		o.Bucket = nil // nothing depends on the answer, so no probe is sent
	}
	if c := p.cluster; c != nil {
		links := c.net.Links()
		p.atEnd(func() error { links.Close(); return nil })
		o.Name, o.View, o.Tell, o.Broken, o.Replicas = c.name, c.ring.View, c.ring.SetHealth, links.Broken, p.c.Ring.ReplicationFactor
	}
	p.health = health.New(o)
	if o.Bucket != nil || o.View != nil {
		p.background(func(ctx context.Context) error { p.health.Run(ctx); return nil })
	}
	return nil
}

// owns reports whether this process is the one of a role that should do the named work.
func (c *cluster) owns(role ring.Roles, work string) bool {
	return c.ring.View().First(role, work) == c.name
}

// unfitQueriers implements dispatch.Options.Unfit.
func (c *cluster) unfitQueriers() (withdrawn, faulty []string) {
	v := c.ring.View()
	able := v.Able(ring.Querier)
	for _, q := range v.With(ring.Querier) {
		if q.Withdrawn&ring.Querier != 0 && !slices.Contains(able, q) {
			withdrawn = append(withdrawn, q.Name)
		}
		if q.Faults&ring.Querier.Hindrances() != 0 {
			faulty = append(faulty, q.Name)
		}
	}
	return withdrawn, faulty
}
