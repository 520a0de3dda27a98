package instrumentation

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"sort"

	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/dialect"
	"github.com/clewtrace/clew/storage/semconv"
)

// An application that does not pass the trace headers on begins a new trace with each call, while it serves a request. A
// background job begins such traces too, and in a busy service always beside some request. But only a call that a request
// has caused has one more request around it than the same call would have a little earlier or later.

const (
	// minDeviations is by how many standard deviations the requests around the calls must exceed chance.
	minDeviations = 4
	// minUnforwarded is the least number of calls that can reach it.
	minUnforwarded = minDeviations * minDeviations
)

// instanceKeys name the process that has sent a span.
var instanceKeys = semconv.Fact{semconv.K8sPod, semconv.ServiceInstance, dialect.ProxyInstance}

const instanceFields = "resource." + semconv.K8sPod + ", resource." + semconv.ServiceInstance + ", span." + dialect.ProxyInstance

// checkForwarding finds the calls that the service makes for a request, but not in the trace of that request.
func (c *checker) checkForwarding(ctx context.Context) error {
	in, ok, err := c.searchable(ctx, c.to)
	if !ok {
		return err
	}
	roots := fmt.Sprintf("{ %s && nestedSetParent = -1 && !(link:spanID != nil) } | select(%s)", callsToServices(c.noProbes), instanceFields)
	calls, err := c.readSides(ctx, c.noProbes, roots, semconv.CalledHost, semconv.CalledPort, &in)
	if err != nil || len(calls) < minUnforwarded {
		return err
	}
	served, err := c.readServed(ctx, &in)
	if err != nil || c.mayLackSpans() {
		return err
	}
	byDestination := map[destination][]*side{}
	for _, call := range calls {
		if call.start >= int64(in.Start) {
			byDestination[destinationOf(call)] = append(byDestination[destinationOf(call)], call)
		}
	}
	var found []pair
	for _, calls := range byDestination {
		found = append(found, served.causesOf(calls, in)...)
	}
	if len(found) > 0 {
		surest := slices.MinFunc(found, func(a, b pair) int { return cmp.Or(cmp.Compare(a.gap, b.gap), cmp.Compare(b.call.start, a.call.start)) })
		c.report(Notice{Kind: UnforwardedHeaders, Count: len(found), Examples: []Example{surest.root.example(), surest.call.example()}}, in)
	}
	return nil
}

// servedRequests has the SERVER spans of each instance, sorted by start.
type servedRequests map[string][]*side

func (c *checker) readServed(ctx context.Context, in *period) (servedRequests, error) {
	served := servedRequests{}
	query := fmt.Sprintf("{ %s } | select(resource.service.name, %s)", traffic.And(c.noProbes, "kind = server"), instanceFields)
	err := c.each(ctx, query, in, func(t *traceql.TraceMatch, s spans.Span) {
		request := sideOf(t, &s)
		served[request.instance] = append(served[request.instance], request)
	})
	for _, list := range served {
		slices.SortStableFunc(list, func(a, b *side) int { return cmp.Compare(a.start, b.start) })
	}
	return served, err
}

// around returns the number of requests that enclose a call, if that is moved by some time, and the shortest of them.
func (r servedRequests) around(call *side, moved int64) (n int, shortest *side) {
	list := r[call.instance]
	after := sort.Search(len(list), func(i int) bool { return list[i].start > call.start+moved })
	for _, request := range list[max(after-maxCandidates, 0):after] {
		if request.end < call.end+moved {
			continue
		}
		n++
		if shortest == nil || request.duration() < shortest.duration() {
			shortest = request
		}
	}
	return n, shortest
}

// causesOf returns the calls to one destination with their requests, unless chance can explain that those enclose them.
func (r servedRequests) causesOf(calls []*side, in period) (pairs []pair) {
	var usual []int64
	for _, call := range calls {
		if _, request := r.around(call, 0); request != nil {
			pairs = append(pairs, pair{call, request, request.duration() - call.duration()})
			usual = append(usual, request.duration())
		}
	}
	if len(pairs) < minUnforwarded {
		return nil
	}
	slices.Sort(usual)
	// The step leads out of nearly every request, and is out of step with requests that follow each other at once.
	step := int64(1.37*float64(usual[len(usual)*9/10])) + skew
	if !r.exceedsChance(calls, step, in) {
		return nil
	}
	return pairs
}

func (r servedRequests) exceedsChance(calls []*side, step int64, in period) bool {
	slices.SortStableFunc(calls, func(a, b *side) int { return cmp.Compare(a.start, b.start) })
	var excess, squares float64
	lastTested := map[string]int64{}
	for _, call := range calls {
		isInside := call.start-shifts*step >= int64(in.Start) && call.end+shifts*step < int64(in.End)
		// The calls of a burst meet the same requests, and so are one piece of evidence.
		if !isInside || call.start < lastTested[call.instance]+step {
			continue
		}
		lastTested[call.instance] = call.start
		byChance := 0
		for k := int64(1); k <= shifts; k++ {
			earlier, _ := r.around(call, -k*step)
			later, _ := r.around(call, k*step)
			byChance += earlier + later
		}
		n, _ := r.around(call, 0)
		more := float64(n) - float64(byChance)/(2*shifts)
		excess += more
		squares += more * more
	}
	return excess > 0 && excess >= minDeviations*math.Sqrt(squares)
}
