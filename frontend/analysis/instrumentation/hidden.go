package instrumentation

import (
	"context"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/trace"
)

const (
	// minHidden is the least number of traces with an unexplained failure for a notice.
	minHidden = 5
	// An operation hardly ever fails if it has so many unexplained failures for each one that counts.
	hiddenPerCounted = 4
	// layerTolerance is the share by which a span may be more or less frequent than the requests, to stand for them.
	layerTolerance = 0.02
)

// checkFailures finds the operations that hardly ever fail, while their spans show failures.
func (c *checker) checkFailures(ctx context.Context) error {
	if c.profile.Doubt() != "" { // the requests are not the true ones, which has its own notice
		return nil
	}
	in := c.whole()
	search := FailureSearch{
		Reader: c.reader(), Querier: c.q, Rules: c.Rules, Profile: c.profile, Totals: c.totals, Within: in.TimeRange, Only: spans.ByHash(1, screenedSpans),
		Spans: c.profile.Spans(), Requests: traffic.And(c.profile.Spans(), c.profile.Condition(derived.RoleRequest)),
	}
	found, from, err := search.Find(ctx)
	if err != nil || len(found) < minHidden {
		return err
	}
	length := min(c.mostMinutes(), c.to)
	day, err := c.totalsIn(ctx, c.to-length, c.to)
	if err != nil {
		return err
	}
	found = slices.DeleteFunc(found, func(h Hidden) bool { return !h.Counts(day) })
	found, err = c.whereFailuresAreRare(ctx, found)
	traces := slices.CompactFunc(slices.Clone(found), func(a, b Hidden) bool { return a.Trace == b.Trace })
	if err != nil || len(traces) < minHidden || c.mayLackSpans() {
		return err
	}
	n := Notice{Kind: HiddenFailures, Count: len(found), Examples: c.examplesOf(counted{found[0].evidence, found[0].Trace})}
	for _, h := range found {
		n.addOperation(&h.request)
		n.Sample = n.Sample || h.oneIn > 1
	}
	if from > in.Start {
		in.Start, in.shortened = min(from, found[len(found)-1].request.Start), true
	}
	if c.noRemedies {
		c.report(n, in)
		return nil
	}
	if err := c.mendCodes(ctx, &n, found, in); err != nil {
		return err
	}
	if err := c.mendFailures(ctx, &n, found); err != nil {
		return err
	}
	c.report(n, in)
	return nil
}

// maxOperations limits the operations that a notice lists.
const maxOperations = 100

func (n *Notice) addOperation(s *spans.Span) {
	if at, known := slices.BinarySearch(n.Operations, s.Operation); !known && len(n.Operations) < maxOperations {
		n.Operations = slices.Insert(n.Operations, at, s.Operation)
	}
	if !slices.Contains(n.names, s.Name) {
		n.names = append(n.names, s.Name)
	}
}

// whereFailuresAreRare keeps the requests of the operations that have hardly failed since the oldest of them.
func (c *checker) whereFailuresAreRare(ctx context.Context, found []Hidden) ([]Hidden, error) {
	if len(found) < minHidden {
		return nil, nil
	}
	hidden := map[string]float64{}
	since := c.to - 1
	for _, h := range found {
		hidden[h.Operation] += h.oneIn
		since = min(since, rollups.OfNanos(h.request.Start))
	}
	meanwhile, err := c.totalsIn(ctx, max(since, c.from), c.to)
	maps.DeleteFunc(hidden, func(operation string, n float64) bool {
		return n <= hiddenPerCounted*meanwhile.requestsOf(operation).Errors
	})
	return slices.DeleteFunc(found, func(h Hidden) bool { return hidden[h.Operation] == 0 }), err
}

// isNameable reports whether an entry can name an operation without naming others too.
func isNameable(operation string) bool { return operation != "" && !strings.Contains(operation, "*") }

// mendCodes adds the entries that make a failure of an operation's code, if nearly all requests with that code were found in a
// period. Otherwise true refusals would count as failures too.
func (c *checker) mendCodes(ctx context.Context, n *Notice, found []Hidden, in period) error {
	isFound := map[trace.ID]bool{}
	for _, h := range found {
		isFound[h.Trace] = true
	}
	var tried []string
	for _, h := range found {
		code := h.request.Code()
		entry := c.entry(h.Operation+" | "+code.String(), string(derived.OutcomeFailed))
		if code == 0 || !isNameable(h.Operation) || len(tried) == maxRemedies || slices.Contains(tried, entry) {
			continue
		}
		tried = append(tried, entry)
		withCode := traffic.And(c.own, c.profile.Condition(derived.RoleRequest), traffic.OfOperation(h.Operation), traffic.OfCode(code))
		sample, err := c.readSample(ctx, "{ "+withCode+" }", new(in))
		if err != nil {
			return err
		}
		all := slices.Concat(sample...)
		hidden := slices.DeleteFunc(slices.Clone(all), func(s counted) bool { return !isFound[s.trace] })
		if len(hidden) > 0 && isMostOf(hidden, all) {
			n.Outcomes = append(n.Outcomes, entry)
		}
	}
	return nil
}

// mendFailures adds what makes the failures of requests without a code count. A Collector sees one span at a time, so it can only
// mark a span that speaks of its own failure. If that lies below the request, it must become the request.
func (c *checker) mendFailures(ctx context.Context, n *Notice, found []Hidden) error {
	var speaking []counted
	shown := map[[2]string]int{}
	for _, h := range found {
		switch {
		case h.request.Code() != 0:
			continue
		case h.evidence.ID == h.request.ID:
		case h.sign != failedCall && isNameable(h.Operation) && isNameable(h.evidence.Operation) && c.standsFor(h.evidence.Operation, h.Operation):
			n.Roles = addNew(n.Roles, c.entry(h.evidence.Operation, string(derived.RoleRequest)), c.entry(h.Operation, string(derived.RoleRepeat)))
		default:
			continue
		}
		// A few spans of each operation leave room for the others among the decoded traces.
		of := [2]string{h.Operation, h.evidence.Operation}
		if shown[of]++; h.sign != failedStep && shown[of] <= maxDecoded/3 {
			speaking = append(speaking, counted{h.evidence, h.Trace})
		}
	}
	list, err := c.decode(ctx, speaking)
	for _, s := range list {
		if condition := failureIn(s); condition != "" {
			n.Statements = addNew(n.Statements, set("span.status.code", "STATUS_CODE_ERROR", inService(s.service), condition))
		}
	}
	return err
}

// standsFor reports whether the requests of an operation seem to have one span of another each.
func (c *checker) standsFor(inner, operation string) bool {
	requests := c.totals.requestsOf(operation).Calls
	steps := c.totals.sum(func(k *rollups.Key) bool { return k.Operation == inner }).Calls
	return inner != operation && math.Abs(steps-requests) <= layerTolerance*requests
}

// failureIn returns the OTTL condition for the clearest way in which a span speaks of a failure, or "".
func failureIn(s decoded) string {
	hasException := false
	for _, e := range s.Events().All() {
		if failureEvent.whole.MatchString(e.Name()) && !denial.whole.MatchString(e.Name()) {
			return "spanevent.name == " + literal(e.Name())
		}
		hasException = hasException || e.Name() == "exception"
	}
	for key, v := range s.Attributes().All() {
		if condition, ok := clueOf(wordsOfKey(key)).ottl(key, v.AsString()); ok {
			return condition
		}
	}
	if hasException {
		return isNamed(s.Name()) + ` and spanevent.name == "exception"`
	}
	return ""
}
