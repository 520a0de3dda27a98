package health

import (
	"slices"

	"github.com/clewtrace/clew/internal/cluster/ring"
	"github.com/clewtrace/clew/internal/cluster/roster"
)

// peerFaults returns the faults of the links to the peers that the roles of this process need.
func (m *Monitor) peerFaults(v *ring.View) (f ring.Faults) {
	matters := m.o.Roles.Hindrances()
	var addresses []string
	if matters&ring.NoIngesters != 0 {
		for _, i := range v.Members() {
			if i.Alive && i.Name != m.o.Name { // its own ingester needs no network
				addresses = append(addresses, i.Address)
			}
		}
	}
	if matters&ring.NoQueriers != 0 {
		for _, q := range v.With(ring.Querier) {
			addresses = append(addresses, q.Address)
		}
	}
	broken := m.o.Broken(addresses)

	// Each span is in a quorum of zones, so answers are complete while fewer zones have a missing ingester.
	zones := map[string]bool{}
	for _, i := range v.Members() {
		if !i.Alive || i.Name != m.o.Name && slices.Contains(broken, i.Address) {
			zones[roster.Zone(i.Name, i.Zone)] = true
		}
	}
	if len(zones) > m.o.Replicas/2 {
		f |= ring.NoIngesters
	}
	if !slices.ContainsFunc(v.Sound(ring.Querier), func(q *ring.Instance) bool { return !slices.Contains(broken, q.Address) }) {
		f |= ring.NoQueriers
	}
	return f & matters
}

// count returns how many members are alive, and how many should be.
func count(v *ring.View) (alive, all int) {
	for _, m := range v.All() {
		if m.Alive {
			alive++
		}
		if m.Alive || m.State != ring.Leaving {
			all++
		}
	}
	return alive, all
}

// sharedFaults returns those of this member's faults that a majority of the live members has.
func (m *Monitor) sharedFaults(v *ring.View, own ring.Faults) (shared ring.Faults) {
	alive, _ := count(v)
	for fault := ring.Faults(1); fault <= own; fault <<= 1 {
		having := 1
		for _, other := range v.All() {
			if other.Alive && other.Name != m.o.Name && other.Faults&fault != 0 {
				having++
			}
		}
		if 2*having > alive {
			shared |= fault
		}
	}
	return shared & own
}
