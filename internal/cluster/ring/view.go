package ring

import (
	"cmp"
	"fmt"
	"maps"
	"math/bits"
	"slices"
	"strings"
)

// View is an immutable snapshot of the ring as one member saw it.
type View struct {
	all         []Member // members that have not left: ingesters sorted by name, then the others
	members     []Member // the ingesters in all
	tokens      []uint32 // tokens of the writable members, ascending
	tokenOwners []uint32 // for each token, an index into members
	lookup      lookup   // index over tokens
	owners      []owners // for each member, its owner lists as a builder; nil if it receives no spans
	writable    []uint32 // indexes of the members that receive spans, sorted by name
}

// Member is a process in a view.
type Member struct {
	*Instance
	Alive bool
	Share float64 // fraction of all traces that it builds
}

// isWritable reports whether the member gets new spans.
func (m *Member) isWritable() bool { return m.Alive && m.State == Active }

// variants is the number of follower lists per builder. More lists would spread a dead builder's load more
// widely, but would split pushes into more portions.
const variants = 2

// owners holds the owner lists for the traces that one ingester builds. Each list has the builder and then
// its followers, all in different zones.
type owners [variants][]*Instance

// maxOwners is the maximum replication factor.
const maxOwners = 7

// NewView builds a view of uniquely named ingesters without gossip, for tests and simulations.
func NewView(instances []*Instance, alive func(*Instance) bool) *View {
	known := records{}
	for _, i := range instances {
		known[i.Name] = i
	}
	return newView(known, alive)
}

// newView builds a view from records and a liveness function.
func newView(known records, alive func(*Instance) bool) *View {
	v := &View{}
	var others []Member
	for _, name := range slices.Sorted(maps.Keys(known)) {
		switch i := known[name]; {
		case i.State == Left:
		case i.hasRole(Ingester):
			v.all = append(v.all, Member{Instance: i, Alive: alive(i)})
		default:
			others = append(others, Member{Instance: i, Alive: alive(i)})
		}
	}
	n := len(v.all)
	v.all = append(v.all, others...)
	v.members = v.all[:n:n]
	var pairs []uint64 // token and member, so that they sort by both
	for i := range v.members {
		if m := &v.members[i]; m.isWritable() {
			for _, t := range m.Tokens {
				pairs = append(pairs, uint64(t)<<32|uint64(i))
			}
		}
	}
	slices.Sort(pairs)
	for _, p := range pairs {
		// If two members have the same token, the first by name gets it, on every member.
		if t := uint32(p >> 32); len(v.tokens) == 0 || v.tokens[len(v.tokens)-1] != t {
			v.tokens, v.tokenOwners = append(v.tokens, t), append(v.tokenOwners, uint32(p))
		}
	}
	v.lookup = newLookup(v.tokens)
	v.writable = slices.Compact(slices.Sorted(slices.Values(v.tokenOwners)))
	v.owners = v.ownersOf(v.writable)
	for i, t := range v.tokens {
		before := v.tokens[(i+len(v.tokens)-1)%len(v.tokens)]
		share := float64(t-before) / (1 << 32)
		if len(v.tokens) == 1 {
			share = 1
		}
		v.members[v.tokenOwners[i]].Share += share
	}
	return v
}

// Members returns the ingesters that have not left, sorted by name. The caller must not modify the slice.
func (v *View) Members() []Member { return v.members }

// All is like Members, but returns the processes of all roles. Ingesters come first.
func (v *View) All() []Member { return v.all }

// Owners returns the ingesters that receive the spans of a trace, each in a different zone. The first is
// the builder, which is the next writable ingester on the ring. The followers depend only on the builder
// and on token mod 2, so that the traces of a push go to few sets of ingesters.
//
// With fewer than rf zones there are fewer owners. If there are fewer than a quorum (rf/2+1), Owners
// returns an error that explains why. rf is at most 7. The caller must not modify the slice.
func (v *View) Owners(token uint32, rf int) ([]*Instance, error) {
	if len(v.writable) == 0 {
		return nil, v.tooFew(0, rf)
	}
	at := v.after(token)
	set := &v.owners[v.tokenOwners[at]]
	for set[0] == nil { // not in the shard
		if at++; at == len(v.tokenOwners) {
			at = 0
		}
		set = &v.owners[v.tokenOwners[at]]
	}
	out := set[token%variants]
	if len(out) > rf {
		out = out[:rf:rf]
	}
	if len(out) < quorum(rf) {
		return nil, v.tooFew(len(out), rf)
	}
	return out, nil
}

// lookup finds tokens without a binary search, which would cause a cache miss and a branch misprediction
// at each step. It divides the ring into about as many equal parts as there are tokens. starts holds the
// index of the first token in each part.
type lookup struct {
	shift  int
	starts []uint32
}

func newLookup(tokens []uint32) lookup {
	l := lookup{shift: 32 - bits.Len(uint(len(tokens)))}
	l.starts = make([]uint32, 1<<(32-l.shift))
	at := uint32(0)
	for part := range l.starts {
		for int(at) < len(tokens) && uint64(tokens[at])>>l.shift < uint64(part) {
			at++
		}
		l.starts[part] = at
	}
	return l
}

// after returns the index of the first token above t. It wraps around to 0.
func (v *View) after(t uint32) int {
	at := int(v.lookup.starts[uint64(t)>>v.lookup.shift])
	for at < len(v.tokens) && v.tokens[at] <= t {
		at++
	}
	if at == len(v.tokens) {
		return 0
	}
	return at
}

// quorum is how many of rf owners must have a span before it is acknowledged.
func quorum(rf int) int { return rf/2 + 1 }

// zone is a failure domain: either a named zone, or a single ingester that has no zone.
type zone struct{ name, single string }

func (i *Instance) zone() zone {
	if i.Zone == "" {
		return zone{single: i.Name}
	}
	return zone{name: i.Zone}
}

func compareZones(a, b zone) int {
	return cmp.Or(cmp.Compare(a.name, b.name), cmp.Compare(a.single, b.single))
}

// byZone groups members by zone, preserving their order, and also returns the sorted zones.
func (v *View) byZone(members []uint32) (map[zone][]uint32, []zone) {
	in := map[zone][]uint32{}
	for _, m := range members {
		z := v.members[m].zone()
		in[z] = append(in[z], m)
	}
	return in, slices.SortedFunc(maps.Keys(in), compareZones)
}

// ownersOf builds the owner lists for some members. The nth builder of a zone is followed by the nth
// ingester of each other zone, or by the one after it in the second list. With zones of equal size, all
// ingesters therefore get the same follower load. The second list visits the zones in reverse, so that it
// has a different first follower, which is the one that takes over from a silent builder.
func (v *View) ownersOf(members []uint32) []owners {
	sets := make([]owners, len(v.members))
	in, zones := v.byZone(members)
	n := min(len(zones), maxOwners)
	all := make([]*Instance, 0, variants*n*len(members))
	for z, builderZone := range zones {
		for rank, builder := range in[builderZone] {
			for variant := range variants {
				from := len(all)
				all = append(all, v.members[builder].Instance)
				for k := 1; k < n; k++ {
					next := (z + k) % len(zones)
					if variant%2 == 1 {
						next = (z - k + len(zones)) % len(zones)
					}
					there := in[zones[next]]
					all = append(all, v.members[there[(rank+variant)%len(there)]].Instance)
				}
				sets[builder][variant] = all[from:len(all):len(all)]
			}
		}
	}
	return sets
}

// tooFew returns the error for a missing quorum.
func (v *View) tooFew(found, rf int) error {
	return fmt.Errorf("%d ingesters in different zones must take a span (ring.replication_factor is %d), and there are %d: %s%s", quorum(rf), rf, found, v.describe(), v.remedy(rf))
}

// remedy returns advice if there would be too few zones for the replicas even with all of the ring's
// ingesters up. Otherwise it returns "".
func (v *View) remedy(rf int) string {
	zones := map[zone]bool{}
	for i := range v.members {
		zones[v.members[i].zone()] = true
	}
	if n := len(zones); n > 0 && n < rf {
		return fmt.Sprintf(". Start ingesters in more zones (ring.zone), or set ring.replication_factor to %d in all processes", n)
	}
	return ""
}

// describe summarizes the ring's ingesters by zone and state.
func (v *View) describe() string {
	if len(v.members) == 0 {
		return "the ring is empty"
	}
	const most = 8 // maximum number of zones to list
	counts := map[zone]map[string]int{}
	for i := range v.members {
		m := &v.members[i]
		if counts[m.zone()] == nil {
			counts[m.zone()] = map[string]int{}
		}
		counts[m.zone()][m.Condition()]++
	}
	var parts []string
	for _, z := range slices.SortedFunc(maps.Keys(counts), compareZones) {
		if len(parts) == most {
			parts = append(parts, fmt.Sprintf("and %d more zones", len(counts)-most))
			break
		}
		name := "zone " + z.name
		if z.name == "" {
			name = z.single + " (no zone)"
		}
		var states []string
		for _, s := range slices.Sorted(maps.Keys(counts[z])) {
			states = append(states, fmt.Sprintf("%d %s", counts[z][s], s))
		}
		parts = append(parts, name+": "+strings.Join(states, ", "))
	}
	return strings.Join(parts, "; ")
}

// Condition returns the member's state if it is alive, and otherwise "stopped" or "dead".
func (m *Member) Condition() string {
	if m.Alive {
		return m.State.String()
	}
	if m.State == Leaving {
		return "stopped"
	}
	return "dead"
}
