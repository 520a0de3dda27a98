package ring

import (
	"fmt"
	"slices"
	"strings"
)

// Faults is a bit set of what a process does not reach. Bits from newer versions are forwarded unchanged.
type Faults uint32

// The faults. The values are part of the wire format.
const (
	NoBucket    Faults = 1
	NoIngesters Faults = 2 // it reaches too few of them for complete answers
	NoQueriers  Faults = 4 // it reaches none of the healthiest
)

var faultNames = []string{"the bucket", "the ingesters", "the queriers"}

// String names what is not reached, as in "the bucket and the queriers".
func (f Faults) String() string {
	var names []string
	for i, name := range faultNames {
		if f&(1<<i) != 0 {
			names = append(names, name)
		}
	}
	if rest := f >> len(faultNames) << len(faultNames); rest != 0 {
		names = append(names, fmt.Sprintf("%#x", uint32(rest)))
	}
	return strings.Join(names, " and ")
}

// Hindrances returns the faults that keep a process from the work that the ring assigns to some roles. For an
// ingester that is only the committing of manifests: it takes spans whatever it reaches.
func (r Roles) Hindrances() (f Faults) {
	if r&(Ingester|Frontend|Querier|Compactor) != 0 {
		f |= NoBucket
	}
	if r&(Querier|Compactor) != 0 { // a compactor has them flush for deletions
		f |= NoIngesters
	}
	if r&Frontend != 0 {
		f |= NoQueriers
	}
	return f
}

// Health is what a member says of its links. Package health decides it. The zero value is that of a healthy member.
type Health struct {
	// Faults are the present ones. They move no work.
	Faults Faults
	// Withdrawn has the roles whose work the member leaves to others.
	Withdrawn Roles
	// Heeds is set if the member passes over those that have withdrawn, which 0.6.0 does not.
	Heeds bool
}

// Sound returns those of With(r) that have none of the role's hindrances, or all if there is no such member.
func (v *View) Sound(r Roles) []*Instance {
	return preferring(v.With(r), func(i *Instance) bool { return i.Faults&r.Hindrances() == 0 })
}

// Able returns the members that get the work of a role: those of With(r) that have not withdrawn from it. If all have,
// somebody must still do the work, and it returns Sound(r).
func (v *View) Able(r Roles) []*Instance {
	if able := slices.DeleteFunc(v.With(r), func(i *Instance) bool { return i.Withdrawn&r != 0 }); len(able) > 0 {
		return able
	}
	return v.Sound(r)
}

// preferring returns the members that match, or all if none does.
func preferring(all []*Instance, matches func(*Instance) bool) []*Instance {
	if !slices.ContainsFunc(all, matches) {
		return all
	}
	return slices.DeleteFunc(all, func(i *Instance) bool { return !matches(i) })
}

// SetHealth sets what this member's record says from the next tick on.
func (r *Ring) SetHealth(h Health) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.health = h
}
