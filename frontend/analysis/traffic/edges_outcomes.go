package traffic

import (
	"slices"

	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
)

// changeEdgeOutcomes applies the tenant's outcomes to the edges. req is the request for the edges, but names the services
// that have rules.
//
// Edges do not have operations. In each step, the calls therefore change only if one edge has all those of the earlier
// outcome, or if all of these change.
func (q *reading) changeEdgeOutcomes(req rollups.Request, edges []rollups.Series) ([]rollups.Series, error) {
	req.Subject = rollups.Operations
	req.By = ByOperation | req.By&rollups.ByEnvironment
	a, err := q.storedOperations(req)
	if err != nil {
		return nil, err
	}
	var changed []*part
	for _, s := range a.Series {
		p := q.partOf(s)
		before := p
		q.decideOutcome(&p, &habits{})
		if p.change != nil && p.change.from != derived.OutcomeUnknown && p.class != derived.ClassNested {
			before.change = p.change
			before.Role = asEdge(p.roleAlone())
			changed = append(changed, &before)
		}
	}
	calls := make([]*part, len(edges))
	byEnd := map[rollups.Node][]*part{}
	for i := range edges {
		e := &part{Series: edges[i]}
		calls[i] = e
		byEnd[e.Client] = append(byEnd[e.Client], e)
		if e.Server != e.Client {
			byEnd[e.Server] = append(byEnd[e.Server], e)
		}
	}
	for _, spans := range groupBy(changed, alikeOnEdges) {
		calls = append(calls, changeCalls(byEnd[CallerOf(&spans[0].Key)], spans)...)
	}
	edges = edges[:0]
	for _, e := range calls {
		edges = append(edges, e.Series)
	}
	return edges, nil
}

// edgeChange is what the spans have in common whose calls change together.
type edgeChange struct {
	spans    rollups.Key
	from, to derived.Outcome
}

func alikeOnEdges(p *part) edgeChange {
	k := p.Only(rollups.ByService | rollups.ByNamespace | rollups.ByKind | rollups.ByEnvironment)
	k.Facts = p.Facts & derived.Proxy // both layers have a span for one call
	return edgeChange{k, p.change.from, p.change.to}
}

// changeCalls takes the calls of some spans out of their edges, and returns them with their new outcome.
func changeCalls(edges, spans []*part) []*part {
	// The operation does not matter to isEndOf, so one part stands for all that differ only in that.
	alike := groupBy(spans, func(p *part) rollups.Key {
		k := p.Key
		k.Operation = ""
		return k
	})
	possible := selectParts(edges, func(e *part) bool {
		return e.change == nil && slices.ContainsFunc(alike, func(parts []*part) bool { return isEndOf(&e.Key, parts[0]) })
	})
	slot := slotOf(spans[0].change.from)
	all := amountsOf(possible)
	most := amounts{}
	for _, edge := range groupBy(possible, func(e *part) [2]rollups.Node { return [2]rollups.Node{e.Client, e.Server} }) {
		for step, a := range amountsOf(edge) {
			most[step] = only(slot, max(most[step][slot], a[slot]))
		}
	}
	wanted := amountsOf(spans)
	for step, a := range wanted {
		if max(a[slot], most[step][slot]) < all[step][slot]-noSpan {
			delete(wanted, step)
		}
	}
	taken := take(possible, wanted, spans[0].Role)
	for _, e := range taken {
		e.change = spans[0].change
		e.setOutcome(e.change.to)
	}
	return taken
}
