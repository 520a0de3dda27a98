package traffic

import (
	"cmp"
	"slices"

	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
)

// cell is a set of spans that a TraceQL condition can select. Its operation is empty if no role depends on it.
type cell struct {
	node      rollups.Node
	operation string
	kind      int32
	class     derived.Class
}

// Profile says which spans of a service have which role, over the time range of a Reader.
type Profile struct {
	Service Service
	// Sidecars has the sorted names other than its own under which the service has spans.
	Sidecars []string
	// HasProxy is set if a proxy has sent some of its spans.
	HasProxy bool

	reader *Reader
	nodes  []rollups.Node
	cells  []cell
	spans  map[cell]map[derived.Role]float64
	// replaced has the cells of which some spans are Replaced.
	replaced []cell
	// standIns has those of which some spans have StandsIn.
	standIns []cell
	changes  []change
	// hasUnserved is set if some requests are refused or cancelled, and sendsProbes if the service makes health checks.
	hasUnserved, sendsProbes bool
}

// Profile returns the profile of a service, which may be named like its sidecar. See Survey.
func (r *Reader) Profile(s Service) *Profile {
	r.mu.Lock()
	defer r.mu.Unlock()
	p := &Profile{Service: r.name(s), reader: r, spans: map[cell]map[derived.Role]float64{}}
	changes := map[change]bool{}
	for _, part := range r.resolve(r.totalsOf(p.Service), nil) {
		p.HasProxy = p.HasProxy || part.Facts.Has(derived.Proxy)
		p.hasUnserved = p.hasUnserved || part.Role == derived.RoleRequest && part.Facts.Has(derived.Refused|derived.Cancelled)
		p.sendsProbes = p.sendsProbes || part.Role == derived.RoleProbe && isOutgoing(part.kind)
		c := part.stored
		if p.spans[c] == nil {
			p.spans[c] = map[derived.Role]float64{}
			p.cells = append(p.cells, c)
			p.nodes = append(p.nodes, c.node)
		}
		p.spans[c][part.Role] += part.Total().Calls
		if part.Facts.Has(Replaced) {
			p.replaced = append(p.replaced, c)
		}
		if part.Facts.Has(StandsIn) {
			p.standIns = append(p.standIns, c)
		}
		if part.change == nil {
			continue
		}
		if general := r.generalChange(part); !changes[general] {
			changes[general] = true
			p.changes = append(p.changes, general)
		}
	}
	slices.SortFunc(p.nodes, rollups.Node.Compare)
	p.nodes = slices.Compact(p.nodes)
	p.Sidecars = r.sidecars(p.Service)
	return p
}

// Sidecars returns Profile.Sidecars without working out any role.
func (r *Reader) Sidecars(s Service) []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.sidecars(r.name(s))
}

func (r *Reader) sidecars(s Service) (names []string) {
	for _, n := range r.membersOf(s) {
		if n.Name != s.Name {
			names = append(names, n.Name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// Has reports whether the service has spans with a name and a service.namespace.
func (p *Profile) Has(n rollups.Node) bool { return slices.Contains(p.nodes, n) }

// Doubt is a reason why the requests of a service may be wrong.
type Doubt string

// The doubts.
const (
	// EverySpanCounts says that no span shows where the work of the service begins.
	EverySpanCounts Doubt = "every-span"
	// NestedAreCalls says that its requests lie within a span that is none, so they may all be in one trace.
	NestedAreCalls Doubt = "nested-requests"
)

// Doubt returns what the totals of the service leave open, or "".
func (p *Profile) Doubt() Doubt {
	p.reader.mu.Lock()
	defer p.reader.mu.Unlock()
	for _, n := range p.nodes {
		switch h := p.reader.habitsOf(p.reader.owner(n)); {
		case h.nestedAreCalls:
			return NestedAreCalls
		case h.everySpan && h.hasApplication:
			return EverySpanCounts
		}
	}
	return ""
}

// usualRole returns the role of a cell, apart from the spans that stand in for others.
func (p *Profile) usualRole(c cell) (usual derived.Role) {
	spans := p.spans[c]
	switch {
	case spans == nil:
		return roleOfClass(c.class)
	case c.class == derived.ClassResolver && spans[derived.RoleRequest] > 0:
		return derived.RoleNone
	case slices.Contains(p.standIns, c):
		return derived.RoleRepeat
	case slices.Contains(p.replaced, c):
		return derived.RoleRequest
	}
	for _, role := range derived.Roles {
		if spans[role] > spans[usual] {
			usual = role
		}
	}
	return usual
}

// RoleOf returns the role that most spans like one have. n is the span's own service name and namespace, and class is its
// span:class, or empty if the rules have no facts. A repeat is a request after all if no span in its trace stands for it.
func (p *Profile) RoleOf(n rollups.Node, operation string, kind int32, class derived.Class) derived.Role {
	if class == "" {
		class = derived.ClassOf(0, kind, true)
	}
	for _, c := range []cell{{n, operation, kind, class}, {n, "", kind, class}} {
		if p.spans[c] != nil {
			return p.usualRole(c)
		}
	}
	p.reader.mu.Lock()
	defer p.reader.mu.Unlock()
	return cmp.Or(p.reader.overruled(p.Service.Name, n.Name, operation), roleOfClass(class))
}
