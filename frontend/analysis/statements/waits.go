package statements

import (
	"maps"
	"slices"

	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
)

// A call that waits for work counts, and so does its failure. Its duration is idle time, and is in no figure.

// WaitingServices returns the names of the services that wait for work at the node.
func (r *Request) WaitingServices() (names []string) {
	for i := range r.Edges {
		switch e := &r.Edges[i]; {
		case e.Client == r.Node: // the edge from a queue lacks the polls whose messages other spans count
			names = append(names, e.Server.Name)
		case e.Server == r.Node && e.Role == derived.RoleWait:
			names = append(names, e.Client.Name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// waits has the services and operations of which some spans are waits. The value says whether all are.
type waits map[[2]string]bool

func waitsOf(periods [2][]rollups.Series) waits {
	all := slices.Concat(periods[:]...)
	found := waits{}
	for _, s := range all {
		if s.Role == derived.RoleWait {
			found[[2]string{s.Service, s.Operation}] = true
		}
	}
	for _, s := range all {
		if k := [2]string{s.Service, s.Operation}; found[k] && s.Role != derived.RoleWait {
			found[k] = false
		}
	}
	return found
}

// needClass reports whether an operation has both waits and other spans.
func (w waits) needClass() bool { return slices.Contains(slices.Collect(maps.Values(w)), false) }

// has reports whether a span is a wait. class is empty if it is not known.
func (w waits) has(service, operation string, class derived.Class) bool {
	all, some := w[[2]string{service, operation}]
	return all || some && (class == "" || class == derived.ClassWait)
}

// withoutWaits returns the calls whose durations count, in their order.
func withoutWaits(list []*call) []*call {
	return slices.DeleteFunc(slices.Clone(list), func(c *call) bool { return c.waits })
}

// spent returns the seconds that a call adds to the total time.
func (c *call) spent() float64 {
	if c.waits {
		return 0
	}
	return c.seconds() * c.weight
}

// isWait reports whether all calls of a statement wait for work.
func (g *group) isWait() bool {
	works := func(c *call) bool { return !c.waits }
	return !slices.ContainsFunc(g.current, works) && !slices.ContainsFunc(g.before, works)
}

// keepWaits moves waits into the last tenth of the listed groups. They have no time, so they would be cut first.
func keepWaits(groups []*group, listed int) {
	place := listed - 1
	for i := listed; i < len(groups) && place >= listed-listed/10; i++ {
		if groups[i].isWait() && !groups[place].isWait() {
			groups[place], groups[i] = groups[i], groups[place]
			place--
		}
	}
}
