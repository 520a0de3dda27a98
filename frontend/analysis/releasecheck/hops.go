package releasecheck

import (
	"context"
	"fmt"
	"maps"

	"github.com/clewtrace/clew/frontend/analysis/servicemap"
	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/rollups/spanfilter"
	"github.com/clewtrace/clew/storage/semconv"
)

// addMissingHops adds the targets that may lead to the service through a hop without a span, as on Cloud Run. Their calls
// only share a trace with the service's spans, so they may also lead elsewhere. Those to stores and partners do.
func (c *callers) addMissingHops(ctx context.Context, routes map[target]servicemap.Timeline) error {
	least := leastBeside * c.within.sampleOf(where(c.series, isRequest)).StoredCalls // a few lost spans are no hop
	var stores []string
	for _, key := range semconv.DBSystem {
		stores = append(stores, "span."+key+` != ""`)
	}
	calls := traffic.And(c.outgoing, c.targeted, not(traffic.Or(stores...)))
	hops, err := c.countBesideOrphans(ctx, calls)
	maps.DeleteFunc(hops, func(to target, byMinute servicemap.Activity) bool {
		return routes[to] != nil || c.within.callsOf(byMinute) < least
	})
	if err != nil || len(hops) == 0 {
		return err
	}
	partners, err := c.findPartners(ctx, least)
	if err != nil {
		return err
	}
	for _, name := range partners[:min(len(partners), maxGroups)] { // each condition is long
		own, err := c.countBesideOrphans(ctx, traffic.And(calls, spanfilter.Naming(rollups.Node{Name: name, Kind: rollups.External})))
		if err != nil {
			return err
		}
		maps.DeleteFunc(hops, func(to target, byMinute servicemap.Activity) bool {
			return c.within.callsOf(byMinute)-c.within.callsOf(own[to]) < least
		})
	}
	for to, byMinute := range hops {
		routes[to] = servicemap.Timeline{theVersion: byMinute, others: byMinute}
	}
	return nil
}

// countBesideOrphans counts those of some calls that have no answer, in the traces in which the service lacks a parent.
func (c *callers) countBesideOrphans(ctx context.Context, condition string) (map[target]servicemap.Activity, error) {
	orphans := traffic.And(c.profile.Spans(), c.place.ofNamespace(), c.place.ofEnvironment(), "kind = server && nestedSetParent = 0")
	calls := "{ " + condition + " }"
	return c.count(ctx, fmt.Sprintf("({ %s } && %s) | %s", orphans, traffic.Unanswered(calls), calls), false)
}

// findPartners returns the external services to which at least so many calls have succeeded, the busiest first.
// The address of a hop is none, because the graph counts its successful calls on the edge to the service behind it.
func (c *callers) findPartners(ctx context.Context, least float64) ([]string, error) {
	p := c.within
	edges, err := c.q.Rollups(ctx, c.tenant, &rollups.Request{Subject: rollups.Edges, From: p.from, To: p.to, Step: uint32(p.to - p.from),
		By: rollups.ByServer | rollups.ByFacts, Services: c.names, HTTPErrors: true})
	if err != nil {
		return nil, err
	}
	c.addCompleteness(&edges.Completeness)
	successes := map[string]float64{}
	for _, e := range edges.Series {
		if e.Server.Kind == rollups.External && e.Server.Name != "" && !e.Facts.Has(derived.Refused|derived.Cancelled) {
			for _, point := range e.Points {
				successes[e.Server.Name] += point.Calls - point.Errors
			}
		}
	}
	maps.DeleteFunc(successes, func(_ string, calls float64) bool { return calls < least })
	return mostFirst(successes), nil
}
