package main

import (
	"github.com/clewtrace/clew/internal/cluster/ring"
	"github.com/clewtrace/clew/storage/tenant"
)

// notifier returns a function that notifies the other ring members that a tenant's data changed in the
// store. It returns nil without a ring. Call the function only after startup.
func (p *process) notifier(of ring.Topic) func(tenant.ID) {
	if !p.c.Ring.Enabled {
		return nil
	}
	return func(id tenant.ID) { p.cluster.ring.Notify(of, string(id)) }
}

// allPeersNotify returns a function that reports whether all other members send notifications on a topic.
// It returns nil without a ring. Call the function only after startup.
func (p *process) allPeersNotify(of ring.Topic) func() bool {
	if !p.c.Ring.Enabled {
		return nil
	}
	return func() bool { return p.cluster.ring.HearsAll(of) }
}

// spansArrived wakes the duties of a tenant, in this process and in the other frontends. Without multitenancy,
// duties never pause. Companions have none.
func (p *process) spansArrived(id tenant.ID) {
	if !p.c.Multitenancy || id.IsLogs() {
		return
	}
	p.notified(ring.SpansArrived, string(id))
	if p.cluster != nil {
		p.cluster.ring.Notify(ring.SpansArrived, string(id))
	}
}

// notified passes a notification from another member to the component that it concerns.
func (p *process) notified(of ring.Topic, name string) {
	id, err := tenant.ParseStored(name)
	switch {
	case err != nil: // a later version may allow this tenant name
	case of == ring.LimitsChanged && p.limits != nil:
		p.limits.Changed(id)
		if r := p.runningRuler.Load(); r != nil {
			r.Changed(id)
		}
	case of == ring.DeletionRequested && p.deleter != nil:
		p.deleter.Notify(id)
	case of == ring.SpansArrived:
		if d := p.runningDuties.Load(); d != nil {
			d.Wake(id)
		}
	case of == ring.BlocksChanged && p.compactor != nil:
		p.compactor.ManifestChanged(id)
	}
}
