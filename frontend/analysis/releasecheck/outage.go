package releasecheck

import (
	"context"
	"fmt"
	"slices"

	"github.com/clewtrace/clew/frontend/analysis/course"
	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/semconv"
)

// If calls to a dependency have failed since about the rollout, their times cannot tell an outage from a bad version.
// The dependency's other callers can, and without those the kind of error can.

// findOutage returns why the dependency behind a trouble may be down, or "" if the version is to blame.
func (c *check) findOutage(ctx context.Context, h *history) (why string, err error) {
	since := max(rollups.OfNanos(h.Time(h.trouble.From)), c.now.measured.from)
	calm := period{c.now.began - min(c.now.began, longest), c.now.began}
	during := period{since, min(since+longest, c.end())}
	edges, err := c.q.Rollups(ctx, c.tenant, &rollups.Request{Subject: rollups.Edges, From: calm.from, To: during.to, Step: 1,
		By: rollups.ByClient | rollups.ByServer | rollups.ByEnvironment, HTTPErrors: true})
	if err != nil {
		return "", err
	}
	c.addCompleteness(&edges.Completeness)
	isOwn := func(n rollups.Node) bool {
		return n.Name == c.Service.Name || slices.Contains(c.profile.Sidecars, n.Name)
	}
	// others has only the failures beyond the usual ones.
	own, others, hitsOthers := map[rollups.Node]course.Count{}, map[rollups.Node]course.Count{}, map[rollups.Node]bool{}
	for _, e := range edges.Series {
		before, now := calm.failuresOf(e.Points, c.before.skipped), during.failuresOf(e.Points, c.now.skipped)
		switch {
		case isOwn(e.Server), c.place.environments != nil && !slices.Contains(c.place.environments, e.Environment):
		case !isOwn(e.Client):
			hitsOthers[e.Server] = hitsOthers[e.Server] || isMuchWorse(now, before)
			now.Bad -= before.Share() * now.Calls
			others[e.Server] = others[e.Server].Plus(now)
		case isMuchWorse(now, before):
			own[e.Server] = own[e.Server].Plus(now)
		}
	}
	isReached := false
	for dependency, calls := range own {
		switch {
		case hitsOthers[dependency]:
			return "other services have it too", nil
		case others[dependency].Calls == 0:
			isReached = isReached || calls.Bad < calls.Calls
		case calls.Over(others[dependency]) < convincing:
			why = "other services may have it too"
		}
	}
	// A version with a wrong address or port finds the server away too, but in all its calls.
	if why != "" || !isReached {
		return why, nil
	}
	if isDown, err := c.saysDown(ctx, h); !isDown {
		return "", err
	}
	return "the errors say that a server is down, which other calls of the version reach", nil
}

// failuresOf counts the stored calls of a period, outside some minutes.
func (p period) failuresOf(points []rollups.Point, skipped minutes) (all course.Count) {
	for _, point := range points {
		if p.from <= point.Minute && point.Minute < p.to && !skipped[point.Minute] {
			calls, failed := point.Stored()
			all = all.Plus(course.Count{Calls: calls, Bad: failed})
		}
	}
	return all
}

// downWords match the errors of a server that is not there. Timeouts, resets and full pools are not among them, because a
// version can cause those.
const downWords = `(?i).*(connection ?refused|econnrefused|no route to host|host (is )?unreachable|ehostunreach|no healthy upstream|` +
	`database system is (starting up|shutting down|in recovery)).*`

// saysDown reports whether most failed calls in the sample of a trouble have found their server away. The words of a
// call's error are often only in the exception of its request.
func (c *check) saysDown(ctx context.Context, h *history) (bool, error) {
	signs := []string{traffic.And(c.isCall(), "(span:code = 14 || span:code = 503)")} // 14 is UNAVAILABLE
	for _, field := range []string{"statusMessage", "span." + semconv.ErrorType, "event." + semconv.ExceptionType, "event." + semconv.ExceptionMessage} {
		signs = append(signs, fmt.Sprintf("%s =~ %q", field, downWords))
	}
	found, err := c.spanReader().First(ctx, spans.Selection{
		Query:  "{ " + traffic.And(c.profile.Spans(), traffic.Or(signs...)) + " }",
		Within: storage.TimeRange{Start: h.Time(h.trouble.From) - aroundTrouble, End: h.Time(h.trouble.To) + aroundTrouble},
		Sample: spans.ByID(h.sample.traces), Page: tracesCounted, SpansOfTrace: 1,
	})
	return err == nil && 2*float64(len(found.Traces)) > h.sample.failedCalls.Bad, err
}
