package replicate

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/clewtrace/clew/internal/cluster/peer"
	"github.com/clewtrace/clew/internal/cluster/portion"
	"github.com/clewtrace/clew/internal/cluster/ring"
	"github.com/clewtrace/clew/storage/tenant"
)

// probeTimeout is how long an ingester may take to answer a probe.
const probeTimeout = time.Second

// Health describes the ingesters that spans can go to. A probe writes nothing, so it misses
// some causes of failure: good health does not prove that pushes succeed.
type Health struct {
	// Accepting has every active ingester. It is false for those that failed the probe.
	Accepting map[portion.Identity]bool
	// NoQuorum says why too few ingesters accept spans. It is nil if enough do.
	NoQuorum error
}

// Health reports the ingesters as the ring sees them. With probe it also asks each of them.
func (r *Replicator) Health(ctx context.Context, probe bool) Health {
	view := r.to.view()
	active := view.With(ring.Ingester)
	_, noQuorum := view.Owners(0, r.to.replicas)
	why := make([]error, len(active))
	if probe && noQuorum == nil {
		var asks sync.WaitGroup
		for k, i := range active {
			asks.Go(func() { why[k] = r.probe(ctx, identityOf(i)) })
		}
		asks.Wait()
	}
	h := Health{Accepting: make(map[portion.Identity]bool, len(active)), NoQuorum: noQuorum}
	var answers []string
	for k, i := range active {
		h.Accepting[identityOf(i)] = why[k] == nil
		if why[k] != nil {
			answers = append(answers, i.Name+": "+why[k].Error())
		}
	}
	if len(answers) == 0 {
		return h
	}
	accepting := ring.NewView(active, func(i *ring.Instance) bool { return why[slices.Index(active, i)] == nil })
	if _, err := accepting.Owners(0, r.to.replicas); err != nil {
		h.NoQuorum = fmt.Errorf("spans must be on the disks of %d ingesters in different zones, but too few are accepting spans: %s", r.to.replicas/2+1, strings.Join(answers, "; "))
	}
	return h
}

func identityOf(i *ring.Instance) portion.Identity {
	id := portion.Identity{Name: i.Name}
	copy(id.Incarnation[:], i.Incarnation)
	return id
}

// probe returns why an ingester accepts no spans. It asks the ingester to build a portion that
// never existed; a healthy one answers that it does not know the portion.
func (r *Replicator) probe(ctx context.Context, id portion.Identity) error {
	to, err := r.to.peer(id)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	_, err = to.Promote(ctx, portion.ID{Tenant: tenant.Single, Boot: r.boot, Builder: id})
	switch {
	case errors.Is(err, peer.ErrUnknown):
		return nil
	case ctx.Err() != nil:
		return fmt.Errorf("no answer within %s", probeTimeout)
	}
	return err
}
