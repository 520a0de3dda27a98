package paging

import (
	"context"
	"fmt"
	"math"
	"slices"

	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/frontend/incidents/conditions/tally"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
)

// A pod that is no longer needed takes its requests out of all services too, and leaves no orphans either. This file tells
// it from one that hangs. Each rule is needed by TestIdlePodsAndHungOnes.

// isIdle reports whether nobody may be waiting for the silent pods of a new fall.
func (h *hangCheck) isIdle(ctx context.Context, loss *podLoss) (bool, error) {
	if h.known != nil {
		return false, nil
	}
	if is, err := h.hasOutlastedDemand(ctx, loss); is || err != nil {
		return is, err
	}
	var pods []string
	for _, name := range loss.Pods {
		pods = append(pods, fmt.Sprintf("resource.%s = %q", loss.PodKey, name))
	}
	service := Key{Type: Service, Service: loss.Service.Name, Namespace: loss.Service.Namespace}
	weight := h.weight(0, h.running())
	own, err := h.sample(ctx, h.requestsOf(service, traffic.Or(pods...))+" | select(span:parentID)", h.before.within(), sampledTraces, loss.silent*h.before.length()/weight)
	if err != nil {
		return false, err
	}
	around := timeRange(h.before.from-comparedMinutes, h.during.to+1)
	if is, err := h.lacksSteps(ctx, own, around); is || err != nil {
		return is, err
	}
	left, err := h.sample(ctx, h.requestsOf(service, "!("+traffic.Or(pods...)+")"), h.whole().within(), sampledTraces, loss.left*h.whole().length()/weight)
	customers := h.sharesIn(ctx, own, around)
	// No caller shows that requests still come to a pod of the entry. Many customers do not finish at once.
	isUnsure := loss.Service == h.node() && !loss.isFrozen && len(customers) < minHanging
	return isUnsure || hasLostClient(customers, h.sharesIn(ctx, left, around)) || hasLostClient(sharesOfRoots(own), sharesOfRoots(left)), err
}

// hasOutlastedDemand reports whether the requests fell while the silent pods still worked, as before an autoscaler
// removes them, or before a thin pod has a lull by chance. The other pods then have fewer too, until they take over.
func (h *hangCheck) hasOutlastedDemand(ctx context.Context, loss *podLoss) (bool, error) {
	fall := minutes{h.fall.From - 1, h.during.to}
	series, err := h.countPods(ctx, []string{loss.Service.Name}, fall, 1)
	silent := make(steps, fall.to-fall.from)
	rest := make(steps, len(silent))
	for _, s := range series {
		counts := rest
		if slices.Contains(loss.Pods, podOf(s.AttributeValues()).name) {
			counts = silent
		}
		if traffic.CallerOf(&s.Key) == loss.Service && typeOf(&s.Key) == Operation {
			addCalls(counts, &s, fall.from, 1)
		}
	}
	const third = 3 // minute of the fall, whose start may be dated too early
	for end := third + 2; end < len(silent); end++ {
		if silent.sum(third, end) > float64(end-third)*leftShare*loss.silent {
			return true, err
		}
	}
	from := h.index(h.fall.From)
	requests, variance := h.usualRequests(max(from-recentMinutes, h.firstRequest()+1), from)
	usual := loss.left + loss.rest
	end := tally.LastPositive(silent[:min(len(silent), 1+thinMinutes)]) + 1
	for start := range end {
		n := float64(end - start)
		chance := tally.ChanceSigmas * math.Sqrt(variance/max(requests, 1)*usual*n*(1+n/h.before.length()))
		if n*usual-rest.sum(start, end) > max(chance, n*usual*loss.silent/(loss.silent+usual)/4) {
			return true, err
		}
	}
	return false, err
}

// lacksSteps reports whether there are no orphans, although most of some requests had finished a step when they reached
// their pod. A hang would not keep that step from arriving.
func (h *hangCheck) lacksSteps(ctx context.Context, sample []traceql.TraceMatch, within storage.TimeRange) (bool, error) {
	if !h.lacksOrphans {
		return false, nil
	}
	all, err := h.spansIn(ctx, idsOf(sample), within, stepsIn(h.services), "kind", spansOfTrace)
	withStep := tally.Count(sample, func(t traceql.TraceMatch) bool {
		at := slices.IndexFunc(all[t.ID], func(s spans.Span) bool { return s.ID.String() == spans.In(&t)[0].AsText("span:parentID") })
		if at < 0 {
			return false
		}
		call := all[t.ID][at] // has the clock of its caller's steps
		return slices.ContainsFunc(all[t.ID], func(s spans.Span) bool { return s.End <= call.Start && s.Service == call.Service })
	})
	return float64(withStep) > tally.Bulk*float64(len(sample)), err
}

// hasLostClient reports whether one client had the bulk of some requests, and has hardly any of those in the other pods.
func hasLostClient(before, left map[customer]float64) bool {
	for c, share := range before {
		if share >= tally.Bulk && left[c] < tally.RareShare {
			return true
		}
	}
	return false
}

// sharesOfRoots is sharesIn for the operations with which some traces begin.
func sharesOfRoots(sample []traceql.TraceMatch) map[customer]float64 {
	shares := map[customer]float64{}
	for i := range sample {
		shares[customer(sample[i].RootService+" "+sample[i].RootName)] += 1 / float64(len(sample))
	}
	return shares
}
