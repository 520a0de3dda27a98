package promeval

import (
	"slices"

	"github.com/clewtrace/clew/storage/rollups"
)

// A rare peer may have been folded into rollups.OtherPeers, and a request for its name alone would then find nothing. So
// requests for some edges also ask for the folded ones. Peers are folded by kind, so a node is safe if its own edges show
// that it has another kind.

// edgeEnd is the client or the server of an edge.
type edgeEnd struct {
	label string
	field rollups.Fields
	of    func(*rollups.Key) rollups.Node
}

var edgeEnds = [...]edgeEnd{
	{"client", rollups.ByClient, func(k *rollups.Key) rollups.Node { return k.Client }},
	{"server", rollups.ByServer, func(k *rollups.Key) rollups.Node { return k.Server }},
}

// seenNodes is what the answers for a part have shown at one end of their edges.
type seenNodes struct {
	folded map[rollups.NodeKind]bool
	named  map[rollups.Node]bool // those that the selector spells out
}

// notePeers records what mayLackPeers needs of the edges that were read for the part. For the client and the server, if
// the part groups by it, that is which of the nodes that the selector names have edges of their own, and which kinds of
// node were folded in edges that pass the selector's other matchers.
func (p *part) notePeers(edges []rollups.Series) {
	for i, end := range edgeEnds {
		if p.subject != rollups.Edges || p.by&end.field == 0 {
			continue
		}
		seen, other, wanted := &p.ends[i], edgeEnds[1-i], onlyValues(p.matchers, end.label)
		if seen.folded == nil {
			*seen = seenNodes{map[rollups.NodeKind]bool{}, map[rollups.Node]bool{}}
		}
		for j := range edges {
			k := &edges[j].Key
			switch n := end.of(k); {
			case slices.Contains(wanted, n.Name):
				seen.named[n] = true
			case n.Name == rollups.OtherPeers && accepts(p.matchers, other.label, labelValue(other.of(k).Name)) && accepts(p.matchers, "connection_type", string(k.Connection)):
				seen.folded[n.Kind] = true
			}
		}
	}
}

// mayLackPeers reports whether some calls that the part asks for may be among the folded ones.
func (p *part) mayLackPeers() bool {
	for i, seen := range p.ends {
		if len(seen.folded) == 0 {
			continue
		}
		found := map[string]bool{}
		for n := range seen.named {
			if seen.folded[n.Kind] {
				return true
			}
			found[n.Name] = true
		}
		wanted := onlyValues(p.matchers, edgeEnds[i].label)
		if wanted == nil || slices.ContainsFunc(wanted, func(name string) bool { return !found[name] }) {
			return true
		}
	}
	return false
}
