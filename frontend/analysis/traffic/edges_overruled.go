package traffic

import (
	"math"
	"slices"

	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
)

// overruleEdges gives the calls of overruled operations and of unmarked streams their roles on the edges too. req is the
// request for the edges, but names the services that have either.
//
// Edges do not have operations. The calls therefore move only if they are all calls of their edges, or if exactly one edge
// can have them.
func (q *reading) overruleEdges(req rollups.Request, edges []rollups.Series) ([]rollups.Series, error) {
	for i := range edges {
		edges[i].Facts &= derived.Refused | derived.Cancelled
	}
	edges = Regroup(edges, req.By)
	req.Subject = rollups.Operations
	req.By = ByOperation | req.By&rollups.ByEnvironment
	a, err := q.storedOperations(req)
	if err != nil {
		return nil, err
	}
	var overruled []*part
	for _, s := range Regroup(a.Series, (req.By|ByReason)&^rollups.ByStatus) {
		p := q.partOf(s)
		if p.ruled == "" && isServer(p.kind) && q.habitsOf(CallerOf(&p.Key)).streams[p.Operation] != 0 {
			p.ruled = derived.RoleWait
		}
		p.Role = asEdge(roleOfClass(p.stored.class))
		if asEdge(p.roleAlone()) != p.Role && p.class != derived.ClassNested {
			overruled = append(overruled, &p)
		}
	}
	type move struct {
		spans rollups.Key
		to    derived.Role
	}
	for _, parts := range groupBy(overruled, func(p *part) move {
		k := p.Only(rollups.ByService | rollups.ByNamespace | rollups.ByKind | rollups.ByEnvironment)
		k.Facts = p.Facts & derived.Proxy // both layers have a span for one call
		return move{k, asEdge(p.roleAlone())}
	}) {
		edges = moveCalls(edges, parts, asEdge(parts[0].roleAlone()))
	}
	return edges, nil
}

// moveCalls gives a role to the calls of some parts, which have one service and kind.
func moveCalls(edges []rollups.Series, parts []*part, role derived.Role) []rollups.Series {
	var possible []*rollups.Series
	var calls, spans float64
	for i := range edges {
		if e := &edges[i]; slices.ContainsFunc(parts, func(p *part) bool { return isEndOf(&e.Key, p) }) {
			possible = append(possible, e)
			calls += e.Total().Calls
		}
	}
	for _, p := range parts {
		spans += p.Total().Calls
	}
	if len(possible) > 1 && calls < spans+noSpan && spans <= (1+lateShare)*calls {
		for _, e := range possible {
			e.Role = role
		}
		return edges
	}
	var moved []rollups.Series
	for _, p := range parts {
		if e := onlyEdgeWith(possible, p); e != nil {
			taken := rollups.Series{Key: e.Key, Points: takeCalls(e, p)}
			taken.Role = role
			moved = append(moved, taken)
		}
	}
	return append(edges, moved...)
}

// asEdge returns the role of an edge whose span has a role.
func asEdge(role derived.Role) derived.Role {
	if role == derived.RoleProbe || role == derived.RoleWait {
		return role
	}
	return derived.RoleRequest
}

// onlyEdgeWith returns the edge that has the spans of a part, or nil if that is in doubt.
func onlyEdgeWith(edges []*rollups.Series, p *part) (found *rollups.Series) {
	spans := p.Total()
	for _, e := range edges {
		if !isEndOf(&e.Key, p) {
			continue
		}
		calls := e.Total()
		if isOutgoing(p.Kind) {
			calls.Durations = calls.ClientDurations
		}
		if _, missing := without(&calls, &spans); missing > lateShare*spans.Calls {
			continue
		}
		if found != nil {
			return nil
		}
		found = e
	}
	return found
}

// lateShare is the share of an operation's spans that may have arrived after its edge was read.
const lateShare = 0.05

func isEndOf(e *rollups.Key, p *part) bool {
	switch {
	case e.Role != p.Role || e.Environment != p.Environment:
		return false
	case e.Facts.Has(derived.Refused) != p.Facts.Has(derived.Refused):
		return false
	case isOutgoing(p.kind):
		return e.Client == CallerOf(&p.Key)
	case !IsIncoming(p.kind) || e.Server != CallerOf(&p.Key) || isServer(p.kind) == (e.Client.Kind == rollups.Queue):
		return false
	}
	return e.Client.Kind != rollups.Service || p.State&rollups.NoParent == 0
}

// without returns a point less some of its spans, and the number of those that it does not have.
func without(p, spans *rollups.Point) (rest rollups.Point, missing float64) {
	rest = spans.Times(-1)
	rest.Add(p)
	rest.Durations.Counts = slices.DeleteFunc(rest.Durations.Counts, func(c rollups.BucketCount) bool {
		missing += max(-c.Count, 0)
		return c.Count < noSpan
	})
	return rest, max(missing, -rest.Calls, -rest.Errors)
}

// takeCalls removes the calls of a part from an edge, and returns them.
func takeCalls(e *rollups.Series, of *part) (taken []rollups.Point) {
	var kept []rollups.Point
	for _, p := range e.Points {
		at, found := slices.BinarySearchFunc(of.Points, p.Minute, func(s rollups.Point, m rollups.Minute) int { return int(s.Minute) - int(m) })
		if found && of.Points[at].Calls > p.Calls-noSpan {
			taken = append(taken, p)
			continue
		}
		if found {
			if some, rest, ok := splitCalls(p, of.Points[at], isOutgoing(of.Kind)); ok {
				taken = append(taken, some)
				p = rest
			}
		}
		kept = append(kept, p)
	}
	e.Points = kept
	return taken
}

// splitCalls divides a point of an edge into the calls of some spans at one end, and the rest.
func splitCalls(all, spans rollups.Point, atClient bool) (some, rest rollups.Point, ok bool) {
	// Between two calls of turn, Durations is the end of the spans.
	turn := func(p *rollups.Point) {
		if atClient {
			p.Durations, p.ClientDurations = p.ClientDurations, p.Durations
		}
	}
	turn(&all)
	rest, missing := without(&all, &spans)
	if missing >= noSpan || rest.Errors > rest.Calls+noSpan {
		return some, rest, false
	}
	spans.ClientDurations = atOtherEnd(&spans.Durations, &all.Durations, &all.ClientDurations)
	rest.ClientDurations = atOtherEnd(&rest.Durations, &all.Durations, &all.ClientDurations)
	turn(&spans)
	turn(&rest)
	return spans, rest, true
}

// atOtherEnd estimates the durations that some of all calls have at the other end of their edge. It assumes that calls
// have the same rank at both ends, and that the way between them takes each the same time.
func atOtherEnd(some, all, other *rollups.Histogram) (out rollups.Histogram) {
	if all.Count() == 0 || other.Count() == 0 {
		return out
	}
	wanted := map[rollups.Bucket]float64{}
	for _, c := range some.Counts {
		wanted[c.Bucket] = c.Count
	}
	scale := other.Count() / all.Count()
	left := slices.Clone(other.Counts)
	for _, c := range all.Counts {
		for n := scale * c.Count; n > noSpan && len(left) > 0; {
			paired := min(n, left[0].Count)
			if count := paired * wanted[c.Bucket] / c.Count; count > 0 {
				out.Add(&rollups.Histogram{Counts: []rollups.BucketCount{{Bucket: left[0].Bucket, Count: count}}})
			}
			n -= paired
			left[0].Count -= paired
			if left[0].Count < noSpan {
				left = left[1:]
			}
		}
	}
	seconds := scale*some.Seconds() + (other.Seconds()-scale*all.Seconds())*some.Count()/all.Count()
	high, low := math.Modf(max(math.Round(seconds*1e9), 0) / (1 << 64))
	out.SumHigh = uint64(high)
	out.SumLow = uint64(low * (1 << 64))
	return out
}
