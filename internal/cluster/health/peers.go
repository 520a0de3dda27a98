package health

import (
	"slices"

	"github.com/clewtrace/clew/internal/cluster/ring"
	"github.com/clewtrace/clew/internal/cluster/roster"
)

// peerFaults returns the faults of the links to the peers that the roles of this process need, and the addresses
// of those that it does not reach.
func (m *Monitor) peerFaults(v *ring.View) (f ring.Faults, broken []string) {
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
	broken = m.o.Broken(addresses)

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
	if !reachesAny(v.Sound(ring.Querier), broken) {
		f |= ring.NoQueriers
	}
	return f & matters, broken
}

func reachesAny(members []*ring.Instance, broken []string) bool {
	return slices.ContainsFunc(members, func(i *ring.Instance) bool { return !slices.Contains(broken, i.Address) })
}

// mayUseFaultyQueriers reports whether a frontend that reaches no sound querier can still answer as well as any other.
func (m *Monitor) mayUseFaultyQueriers(v *ring.View, broken []string) bool {
	doesBetter := func(i *ring.Instance) bool { return !m.isSelf(i) && i.Faults&ring.NoQueriers == 0 }
	return reachesAny(v.With(ring.Querier), broken) && !slices.ContainsFunc(v.With(ring.Frontend), doesBetter)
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
