package ring

import (
	"fmt"
	"slices"
	"strings"
)

// Roles is a bit set of the components that a process runs. Bits from newer versions are forwarded
// unchanged.
type Roles uint32

// The roles in a cluster. The values are part of the wire format.
const (
	Distributor Roles = 1  // receives spans from clients and sends them to ingesters
	Ingester    Roles = 2  // makes spans durable, and builds blocks
	Frontend    Roles = 4  // answers clients' queries, with the help of queriers
	Querier     Roles = 8  // reads blocks, and asks ingesters
	Compactor   Roles = 16 // merges blocks
	Gateway     Roles = 32 // authenticates and authorizes clients; needs no ring
)

var roleNames = []string{"distributor", "ingester", "frontend", "querier", "compactor", "gateway"}

// String returns the comma-separated role names.
func (r Roles) String() string { return strings.Join(r.Names(), ",") }

// Names returns the name of each role.
func (r Roles) Names() []string {
	names := []string{}
	for i, name := range roleNames {
		if r&(1<<i) != 0 {
			names = append(names, name)
		}
	}
	if rest := r >> len(roleNames); rest != 0 {
		names = append(names, fmt.Sprintf("role %#x", uint32(rest<<len(roleNames))))
	}
	return names
}

// OnlyTakeSpans reports whether a process is useless to clients when no spans can be written. That is not
// true of an ingester, which others need in order to write, or of a frontend, which still answers queries.
func (r Roles) OnlyTakeSpans() bool { return r&Distributor != 0 && r&(Ingester|Frontend) == 0 }

// hasRole reports whether the process has any of the given roles. An instance without roles, as NewView may get, is an ingester.
func (i *Instance) hasRole(r Roles) bool { return i.Roles&r != 0 || i.Roles == 0 && r&Ingester != 0 }

// With returns the live, ACTIVE members that have any of the given roles, sorted by name.
func (v *View) With(r Roles) []*Instance {
	var out []*Instance
	for i := range v.all {
		if m := &v.all[i]; m.Alive && m.State == Active && m.hasRole(r) {
			out = append(out, m.Instance)
		}
	}
	return out
}

// First returns the name of the member among Able(r) that should run the named work, or "" if there is none.
// It uses rendezvous hashing, so when a member joins, leaves or withdraws, only that member's work moves.
func (v *View) First(r Roles, work string) (name string) {
	most := uint64(0)
	for _, i := range v.Able(r) {
		if w := weight(work, i.Name); name == "" || w > most {
			name, most = i.Name, w
		}
	}
	return name
}

// ParseRole returns the role of a name.
func ParseRole(name string) (Roles, bool) {
	i := slices.Index(roleNames, name)
	if i < 0 {
		return 0, false
	}
	return 1 << i, true
}
