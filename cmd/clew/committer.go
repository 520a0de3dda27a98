package main

import (
	"context"

	"github.com/clewtrace/clew/internal/cluster/committer"
	"github.com/clewtrace/clew/internal/cluster/ring"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/tenant"
)

// buildCommitter lets the process forward the manifest changes of busy tenants. An ingester also accepts them.
func (p *process) buildCommitter(context.Context) error {
	if p.cluster == nil {
		return nil
	}
	t := committer.NewTransport(p.cluster.net, p.cluster.ring.View, p.stores.Store)
	p.atEnd(t.Close)
	if p.hasRole(ring.Ingester) {
		t.Register(p.cluster.server, p.manifests)
	}
	p.forwarder.Store(&committer.Forwarder{Self: p.cluster.name, View: p.cluster.ring.View, Send: t.Send})
	return nil
}

// forwardChanges implements manifest.Options.Forward. The manifests are opened before the ring.
func (p *process) forwardChanges(ctx context.Context, id tenant.ID, request []byte) error {
	f := p.forwarder.Load()
	if f == nil {
		return manifest.ErrNoCommitter
	}
	return f.Forward(ctx, id, request)
}
