package releasecheck

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/clewtrace/clew/frontend/analysis/course"
	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/semconv"
	"github.com/clewtrace/clew/storage/trace"
)

// cause is something else than a version that makes its calls bad, in the words of a reason. It is empty if none is known.
type cause string

const (
	oneCustomer cause = "it hits only one customer"
	aDependency cause = "it arises in a dependency"
	addedCalls  cause = "these calls come on top of the usual ones, as those of a scanner do"
)

const (
	// maxSpansOfTrace limits the calls to dependencies that are read in one trace.
	maxSpansOfTrace = 200
	// aroundTrouble is the time before a trouble that shows what is usual, and in which its traces may have spans.
	aroundTrouble = uint64(2 * time.Minute)
)

// traits has what the traces of a sample of calls show.
type traits struct {
	traces []trace.ID
	// failedCalls counts the traces. The bad ones have a call to a dependency that has not succeeded.
	failedCalls course.Count
	// took and waited are the nanoseconds that the calls took, and that they spent in dependencies.
	took, waited float64
	// longest has the duration of the longest such call of each trace.
	longest   []uint64
	customers map[spans.Customer]float64
}

// findCause compares the bad calls of a trouble with good ones. It sets h.sample, and for a dependency h.badCall.
func (c *check) findCause(ctx context.Context, r *Reason, h *history) (cause, error) {
	t := h.trouble
	if middle := (t.From + t.To) / 2; h.version[middle:t.To].Sum().Bad >= manyCalls { // an outage may have run into a fault of the version
		t.From, t.Count = middle, h.version[middle:t.To].Sum()
	}
	during := storage.TimeRange{Start: h.Time(t.From), End: h.Time(t.To)}
	lately := storage.TimeRange{Start: during.Start - aroundTrouble, End: during.End}
	var good traits
	others := c.start(ctx, func(c *check, ctx context.Context) (err error) {
		n := h.version[h.TickAt(lately.Start):t.To].Sum()
		good, err = c.readTraits(ctx, h.now.good, lately, n.Calls-n.Bad)
		return err
	})
	defer others.stop()
	bad, err := c.readTraits(ctx, h.now.bad, during, t.Bad)
	if err = cmp.Or(err, c.join(others)); err != nil {
		return "", err
	}
	h.sample = bad
	if customer, ok := h.findCustomer(bad, good); ok {
		// If the baseline serves the same customer well at the same time, it is the version that cannot.
		query := fmt.Sprintf("(%s) && { %s }", h.before.good, customer.Condition())
		served, err := c.spanReader().First(ctx, spans.Selection{Query: query, Within: during, Page: minBad, SpansOfTrace: 1})
		if err != nil || len(served.Traces) < minBad || !h.isWorseBeside() {
			return oneCustomer, err
		}
	}
	switch {
	case r.Of == "latency" && bad.waitsMore(good):
		slices.Sort(bad.longest) // half of the slow requests may be slow as usual, so the median would not do
		h.badCall = longerThan(float64(bad.longest[len(bad.longest)*3/4]) / 2)
		return aDependency, nil
	case r.Of != "latency" && bad.callsFailMore(good):
		h.badCall = spans.Failed()
		return aDependency, nil
	case h.comesOnTop(len(r.outcomes) > 0 && r.outcomes[0] != derived.OutcomeFailed):
		return addedCalls, nil
	}
	return "", nil
}

// callsFailMore needs no majority, because a circuit breaker fails most requests without a call.
func (bad traits) callsFailMore(good traits) bool {
	return bad.failedCalls.Share()-good.failedCalls.Share() >= .5 || bad.failedCalls.Over(good.failedCalls) >= convincing
}

// waitsMore reports whether dependencies have most of the time that the bad calls take longer.
func (bad traits) waitsMore(good traits) bool {
	n, n0 := max(bad.failedCalls.Calls, 1), max(good.failedCalls.Calls, 1)
	return bad.waited > 0 && bad.waited/n-good.waited/n0 > math.Abs(bad.took/n-good.took/n0)/2
}

// findCustomer returns the customer who has more than its share of the bad calls, if the version is not worse without it.
func (h *history) findCustomer(bad, good traits) (spans.Customer, bool) {
	byName := func(a, b spans.Customer) int { return cmp.Compare(a.Condition(), b.Condition()) }
	for _, customer := range slices.SortedFunc(maps.Keys(bad.customers), byName) {
		ofBad := course.Count{Calls: bad.failedCalls.Calls, Bad: bad.customers[customer]}
		ofGood := course.Count{Calls: good.failedCalls.Calls, Bad: good.customers[customer]}
		own := ofBad.Share() * h.trouble.Bad
		rest := h.trouble.Minus(course.Count{Calls: own, Bad: own})
		hasExcess := own >= (h.trouble.Bad-h.calm.Share()*h.trouble.Calls)/2
		if hasExcess && ofBad.Over(ofGood) >= ofBad.Doubtful() && !isMuchWorse(rest, h.calm) {
			return customer, true
		}
	}
	return spans.Customer{}, false
}

// comesOnTop reports whether the bad calls of the trouble were added to the usual traffic. Clients cause refusals, so for
// those it is enough that the good calls go on. What has begun with the version may be the retries of its clients.
func (h *history) comesOnTop(areRefused bool) bool {
	t := h.trouble
	if h.later < t.Doubtful()/2 { // the added calls are evidence too
		return false
	}
	from := h.TickAt(h.Time(t.From) - max(aroundTrouble, h.Time(t.To)-h.Time(t.From)))
	from = max(from, h.both.First())
	earlier, during := h.both[from:t.From].Sum(), h.both[t.From:t.To].Sum()
	ratio := float64(t.To-t.From) / float64(max(t.From-from, 1))
	expected := ratio * earlier.Calls
	margin := max(ruledOutAt*math.Sqrt(expected*(1+ratio)), trafficDrift*expected)
	added := during.Calls - expected
	// All calls of a small canary fit into the margin, so it must also keep its share of the good calls.
	good := func(c course.Course) float64 { return c.Sum().Calls - c.Sum().Bad }
	first := min(max(from, h.version.First()), t.From)
	share := good(h.version[first:t.From]) / max(good(h.both[first:t.From]), 1)
	lost := share*good(h.both[t.From:t.To]) - good(h.version[t.From:t.To])
	goOn := t.Bad-added <= margin && (lost < t.Bad/2 || !h.isWorseBeside())
	// Far more added calls than bad ones may just be more traffic, so they are no evidence of a later start.
	isLater := h.later >= t.Doubtful() || t.Bad/2 < added && added < 2*t.Bad
	return isLater && (added > max(margin, t.Bad/2) || areRefused && goOn)
}

// isCall returns the condition for the calls that the service makes. A wait for its own pool is none.
func (c *check) isCall() string {
	return traffic.And(c.profile.Spans(), "(kind = client || kind = producer)", "!"+derived.StageCondition(derived.PoolWait))
}

// making returns the symptom of the requests that make a call which meets a condition.
func (c *check) making(condition string) symptom {
	calls := "{ " + traffic.And(c.isCall(), condition) + " }"
	of := func(s *Side) searches {
		requests := c.place.inEnvironment(c.usualRequests(s, ""))
		return searches{good: calls + " !<< " + requests, bad: calls + " << " + requests}
	}
	return symptom{now: of(c.now), before: of(c.before)}
}

// readTraits reads a sample of the traces of a search, which has about so many.
func (c *check) readTraits(ctx context.Context, search string, within storage.TimeRange, expected float64) (traits, error) {
	all := traits{customers: map[spans.Customer]float64{}}
	// A full page would lack the oldest traces, so the share leaves room for chance.
	listed, err := c.spanReader().First(ctx, spans.Selection{
		Query: search, Within: within, Sample: spans.ByHash(.75*tracesCounted/max(expected, 1), 0), Page: tracesCounted, SpansOfTrace: 1,
	})
	if err != nil || len(listed.Traces) == 0 {
		return all, err
	}
	requests := map[trace.ID]spans.Span{}
	for i := range listed.Traces {
		request := spans.In(&listed.Traces[i])[0]
		requests[listed.Traces[i].ID] = request
		all.traces = append(all.traces, listed.Traces[i].ID)
		all.failedCalls.Calls++
		all.took += float64(request.End - request.Start)
	}
	read := func(query string, visit func(request spans.Span, found []spans.Span)) error {
		found, err := c.spanReader().First(ctx, spans.Selection{
			Query: query, Within: storage.TimeRange{Start: within.Start - aroundTrouble, End: within.End + aroundTrouble},
			Sample: spans.ByID(all.traces), Page: tracesCounted, SpansOfTrace: maxSpansOfTrace,
		})
		for i := 0; err == nil && i < len(found.Traces); i++ {
			visit(requests[found.Traces[i].ID], spans.In(&found.Traces[i]))
		}
		return err
	}
	err = read("{ "+c.isCall()+" } | select(kind, status, "+spans.OutcomeFields+")", all.addCalls)
	if err != nil || len(c.Customers) == 0 {
		return all, err
	}
	err = read("{ "+spans.AnyCustomer(c.Customers)+" } | select("+semconv.Fields(c.Customers)+")", func(_ spans.Span, found []spans.Span) {
		for _, customer := range spans.CustomersIn(found, c.Customers) {
			all.customers[customer]++
		}
	})
	return all, err
}

// addCalls adds the calls to dependencies in the trace of a request. Time in which several run counts once.
func (all *traits) addCalls(request spans.Span, calls []spans.Span) {
	if slices.ContainsFunc(calls, func(s spans.Span) bool { return s.Failed() || s.Outcome() == derived.OutcomeRefused }) {
		all.failedCalls.Bad++
	}
	slices.SortFunc(calls, func(a, b spans.Span) int { return cmp.Compare(a.Start, b.Start) })
	counted, longest := request.Start, uint64(0)
	for _, call := range calls {
		longest = max(longest, call.End-min(call.Start, call.End))
		if from, to := max(call.Start, counted), min(call.End, request.End); from < to {
			all.waited += float64(to - from)
			counted = to
		}
	}
	all.longest = append(all.longest, longest)
}
