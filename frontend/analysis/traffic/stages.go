package traffic

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/rollups/naming"
)

// ByStages has the fields that a request for operations needs, so that they tell their stages and peers.
const ByStages = rollups.ByStage | rollups.ByServer

// CallerOf returns the service of an operation, as the client of an edge names it.
func CallerOf(k *rollups.Key) rollups.Node {
	return rollups.Node{Name: k.Service, Namespace: k.Namespace}
}

// StageSource identifies the spans of a service that have one stage and name one peer.
type StageSource struct {
	Caller, Named rollups.Node
	Stage         derived.Stage
}

// SourceOf returns the source of an operation.
func SourceOf(k *rollups.Key) StageSource { return StageSource{CallerOf(k), k.Server, k.Stage} }

// StagePeers has the node for which the spans of a source prepare calls. It lacks a source if that is in doubt.
type StagePeers map[StageSource]rollups.Node

// PeersOfStages finds the nodes that stages belong to. A stage often names its peer less fully than the calls do, so
// it is compared with the edges of its service. The operations must be grouped by ByService and StageFields, and the
// edges by client, server and namespace.
func PeersOfStages(operations, edges []rollups.Series) StagePeers {
	succeeded := map[StageSource]bool{}
	for i := range operations {
		s := &operations[i]
		if s.Stage == derived.NoStage {
			continue
		}
		source := SourceOf(&s.Key)
		succeeded[source] = succeeded[source] || slices.ContainsFunc(s.Points, func(p rollups.Point) bool { return p.Calls > p.Errors })
	}
	if len(succeeded) == 0 {
		return nil
	}
	m := matcher{callees: map[rollups.Node][]rollups.Node{}, called: map[rollups.Node]bool{}, pools: map[rollups.Node][]rollups.Node{}}
	for i := range edges {
		m.addCallee(edges[i].Client, edges[i].Server)
	}
	peers := StagePeers{}
	for _, source := range slices.SortedFunc(maps.Keys(succeeded), bestNamedFirst) {
		candidates := m.candidates(source, succeeded[source])
		if len(candidates) == 1 {
			peers[source] = candidates[0]
		}
		if source.Stage == derived.PoolWait {
			m.pools[source.Caller] = withNodes(m.pools[source.Caller], candidates...)
		}
	}
	return peers
}

// bestNamedFirst orders sources so that each can rely on what the earlier ones have shown. The span of a driver's
// connect says most, and that of a socket least.
func bestNamedFirst(a, b StageSource) int {
	rank := func(s StageSource) int {
		switch {
		case isStore(s.Named) && s.Stage == derived.Connect:
			return 0
		case isStore(s.Named):
			return 1
		case s.Named.Name != "":
			return 2
		}
		return 3
	}
	return cmp.Or(rank(a)-rank(b), a.Caller.Compare(b.Caller), a.Named.Compare(b.Named), cmp.Compare(a.Stage, b.Stage))
}

func isStore(n rollups.Node) bool { return n.Kind == rollups.Database || n.Kind == rollups.Cache }

// matcher has what is known about the peers of services.
type matcher struct {
	callees map[rollups.Node][]rollups.Node // by service
	called  map[rollups.Node]bool           // by any service
	// pools has the nodes for which each service takes connections from a pool.
	pools map[rollups.Node][]rollups.Node
}

func (m *matcher) addCallee(caller, n rollups.Node) {
	m.called[n] = true
	m.callees[caller] = append(m.callees[caller], n)
}

// candidates returns the nodes that a source may belong to.
func (m *matcher) candidates(s StageSource, succeeded bool) []rollups.Node {
	switch {
	case s.Named.Name == rollups.OtherPeers || s.Named.Name == rollups.RedactedName:
		return nil
	case isStore(s.Named):
		return m.stores(s, succeeded)
	case s.Named.Kind == rollups.External:
		return m.hosts(s)
	case s.Named.Name == "" && s.Stage == derived.PoolWait && !succeeded:
		// Java's DataSource learns the database from the connection, so only its failed spans lack it.
		return m.pools[s.Caller]
	}
	return nil
}

// stores is candidates for a source that names a database or a cache.
func (m *matcher) stores(s StageSource, succeeded bool) []rollups.Node {
	var all, alike []rollups.Node
	for _, n := range m.callees[s.Caller] {
		if n.Kind != s.Named.Kind {
			continue
		}
		all = withNodes(all, n)
		if n == s.Named || withoutPort(n.Name) == s.Named.Name {
			alike = withNodes(alike, n)
		}
	}
	switch {
	case len(alike) > 0:
		return alike
	case succeeded && !m.called[s.Named]: // the calls that use these connections have another name
		return all
	}
	// The store may be down, so that no call reaches it.
	m.addCallee(s.Caller, s.Named)
	return []rollups.Node{s.Named}
}

// hosts is candidates for a source that names only a host, whatever runs on it.
func (m *matcher) hosts(s StageSource) (found []rollups.Node) {
	_, err := netip.ParseAddr(s.Named.Name)
	if s.Stage == derived.Lookup && err == nil { // the answer of the lookup
		return nil
	}
	for _, n := range m.callees[s.Caller] {
		switch {
		case n.Name != s.Named.Name:
		case n.Kind == rollups.Service: // calls that it does not answer go to an external node of its name
			found = withNodes(found, s.Named)
		default:
			found = withNodes(found, n)
		}
	}
	return found
}

// withoutPort removes the port from a name such as "postgresql:5433/shop".
func withoutPort(name string) string {
	server, _, _ := strings.Cut(name, "/")
	host, _ := naming.SplitPort(server)
	return host + name[len(server):]
}

// withNodes adds nodes to a set. It stops at two, which is enough to be in doubt.
func withNodes(set []rollups.Node, nodes ...rollups.Node) []rollups.Node {
	for _, n := range nodes {
		if len(set) < 2 && !slices.Contains(set, n) {
			set = append(set, n)
		}
	}
	return set
}
