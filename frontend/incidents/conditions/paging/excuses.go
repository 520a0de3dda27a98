package paging

import (
	"context"
	"maps"
	"slices"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/frontend/analysis/request"
	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/semconv"
)

// Counts cannot tell whose requests are harmed, or whether a failure was the last word. A sample of traces can. Each excuse
// discounts the counts, and the rules then judge them again.

const (
	// checkedMinutes are the last harmed minutes of a condition, whose traces are read.
	checkedMinutes = 10
	// A customer is discounted if it has customerShare of the harm, and twice its usual share of the requests.
	customerShare = 0.5
	// maxRechecks limits the known conditions whose traces are read.
	maxRechecks = 5
)

// harmCheck has the minutes [from, to) of a condition whose traces are read, and a sample of its harmed requests in them.
type harmCheck struct {
	*judge
	entry     *Entry
	condition *Condition
	from, to  int
	during    Figure
	harmed    []traceql.TraceMatch
}

// newHarmCheck samples up to some last minutes of a condition. It returns nil if it finds no trace, or cannot read any.
func (j *judge) newHarmCheck(ctx context.Context, e *Entry, c *Condition, minutes int) *harmCheck {
	h := &harmCheck{judge: j, entry: e, condition: c, to: e.index(c.Last) + 1}
	h.from = max(e.index(c.Onset()), h.to-minutes, 0)
	h.during = c.During(e.minute(h.from), e.minute(h.to))
	stored := h.during.Harmed / h.during.Requests * e.sum(h.from, h.to, storedRequests)
	var err error
	query := j.requestsOf(c.Key, j.harmedBy(c)) + " | select(kind, resource.service.name, span:parentID, " + semconv.Fields(semconv.MessageID) + ")"
	if h.harmed, err = j.sample(ctx, query, h.within(h.from, h.to), sampledTraces, stored); err != nil || len(h.harmed) == 0 {
		return nil
	}
	return h
}

// excuseOfHarm returns what the traces of a new condition show, or "". One that cannot be checked fires.
func (j *judge) excuseOfHarm(ctx context.Context, e *Entry, c *Condition) Excuse {
	if c.Type == Job || !j.mayCheck() {
		return ""
	}
	switch h := j.newHarmCheck(ctx, e, c, checkedMinutes); {
	case h == nil:
	case h.isExcusedBy(h.withoutMadeGood(ctx)):
		return MadeGood
	case h.isExcusedBy(h.withoutCustomer(ctx)):
		return OneCustomer
	}
	return ""
}

// endIfMadeGood gives a known condition its all-clear if retries now make its failures good. An entry may always have
// many such failures, and its counts alone would then never end a page. Needed by TestPageEndsOnceRetriesSucceedAgain.
func (j *judge) endIfMadeGood(ctx context.Context, e *Entry, c *Condition) {
	minutes := max(checkedMinutes, c.Hold)
	hasLasted := c.Last < j.To && e.index(c.Last) >= max(e.index(c.Onset()), 0)+2*minutes
	if c.Signal != Failed || c.Type == Job || !c.IsFiring() || !hasLasted || e.Partial || j.rechecks == maxRechecks {
		return
	}
	j.rechecks++
	h := j.newHarmCheck(ctx, e, c, minutes)
	if h == nil {
		return
	}
	d := h.withoutMadeGood(ctx)
	if d == nil {
		return
	}
	rest := *c
	rest.Last = e.minute(h.from - 1)
	rule := &harmRule{replay: &replay{Entry: e.with(d, h.from, h.to), Settings: j.Settings, signal: Failed}}
	if rule.isClear(&rest, h.to) {
		c.Recovering = true
		c.Until = j.To
	}
}

func (h *harmCheck) within(from, to int) storage.TimeRange {
	return timeRange(h.entry.minute(from), h.entry.minute(to))
}

// around is within for all spans of the traces.
func (h *harmCheck) around(from, to int) storage.TimeRange {
	return h.within(from-checkedMinutes, to+checkedMinutes)
}

// isExcusedBy reports whether the rules no longer find the condition after a discount, which may be nil. If they do,
// it keeps its full counts: later rounds follow those, and a rise in severity would page again.
func (h *harmCheck) isExcusedBy(d *discount) bool {
	if d == nil {
		return false
	}
	c := h.condition
	discounted := h.entry.with(d, h.entry.index(c.Since)-1, h.to+1)
	return !slices.ContainsFunc(h.step(discounted, c.Signal), func(rest *Condition) bool {
		overlaps := rest.Since <= c.Last && rest.Last >= c.Since
		return rest.Excuse == "" && !rest.isKnown && overlaps && (rest.IsOpen() || !c.IsOpen())
	})
}

// withoutMadeGood discounts the failures of messages that succeed on a later attempt, and those of calls in a request
// that succeeds all the same, as after a proxy's retry. It returns nil if there are none.
// Needed by TestFailuresThatAreMadeGood.
func (h *harmCheck) withoutMadeGood(ctx context.Context) *discount {
	if h.condition.Signal == Slow {
		return nil
	}
	fields := request.Fields + ", span:parentID, " + semconv.Fields(semconv.MessageID)
	condition := "kind = consumer || kind = producer"
	if h.condition.Type != Consumer {
		condition += " || " + request.Condition
	}
	traces, err := h.spansIn(ctx, idsOf(h.harmed), h.around(h.from, h.to), condition, fields, spansOfRequest)
	var failures, lost float64
	for i := range h.harmed {
		for _, failed := range spans.In(&h.harmed[i]) {
			failures++
			if !isMadeGood(&failed, traces[h.harmed[i].ID]) {
				lost++
			}
		}
	}
	if err != nil || lost == failures {
		return nil
	}
	return &discount{harm: lost / failures, requests: 1}
}

// isMadeGood reports whether some spans of a trace show that a failed one did no harm.
func isMadeGood(failed *spans.Span, trace []spans.Span) bool {
	if failed.Kind == ptrace.SpanKindConsumer {
		return slices.ContainsFunc(trace, func(s spans.Span) bool { return redelivers(&s, failed, trace) })
	}
	c, ok := request.InMatches(trace, func(i int) derived.Outcome { return trace[i].Outcome() })
	if at := slices.IndexFunc(trace, func(s spans.Span) bool { return s.ID == failed.ID && s.Kind == failed.Kind }); at >= 0 {
		failed = &trace[at] // which has more fields
	}
	return ok && c.MakesGood(trace, failed)
}

// redelivers reports whether a span is a later, successful attempt at the message of a failed one.
func redelivers(s, failed *spans.Span, trace []spans.Span) bool {
	parent := s.AsText("span:parentID")
	if s.ID == failed.ID || s.Outcome() != derived.OutcomeOK && s.Outcome() != derived.OutcomeUnknown {
		return false
	}
	// The messages of a batch share their parent too.
	message := messageOf(failed)
	isOneMessage := message != "" || slices.ContainsFunc(trace, func(p spans.Span) bool { return p.Kind == ptrace.SpanKindProducer && p.ID.String() == parent })
	isAttempt := parent == failed.AsText("span:parentID") && s.Name == failed.Name && messageOf(s) == message
	return isOneMessage && isAttempt && s.Start >= failed.End && s.Service == failed.Service
}

func messageOf(s *spans.Span) (id string) {
	for _, key := range semconv.MessageID {
		id += s.AsText(key)
	}
	return id
}

// customer is an attribute and its value.
type customer string

// withoutCustomer scales the requests of one customer down to its usual share. So a regular customer who fails still
// fires, even if it retries. If it keeps its good requests, all of its harm is to added ones. It returns nil if no customer
// stands out. Needed by TestOneCustomersAddedRequests.
func (h *harmCheck) withoutCustomer(ctx context.Context) *discount {
	ofHarm := h.sharesIn(ctx, h.harmed, h.around(h.from, h.to))
	maps.DeleteFunc(ofHarm, func(_ customer, share float64) bool { return share < customerShare })
	if len(ofHarm) == 0 {
		return nil
	}
	before := h.entry.index(h.condition.Since) - 1
	compared := h.condition.Key
	storedBefore := h.entry.sum(before-recentMinutes, before, storedRequests)
	if storedBefore < minBaseline { // a script may call what is seldom called
		compared = Key{Type: Service, Service: compared.Service, Namespace: compared.Namespace}
	}
	stored := h.entry.sum(h.from, h.to, storedRequests)
	usual := h.sharesOfRequests(ctx, h.requestsOf(compared, ""), before-recentMinutes, before, storedBefore)
	now := h.sharesOfRequests(ctx, h.requestsOf(compared, ""), h.from, h.to, stored)
	if len(usual) == 0 || len(now) == 0 {
		return nil
	}
	storedUnharmed := max((1-h.during.Harmed/h.during.Requests)*stored, 1)
	unharmed := h.sharesOfRequests(ctx, h.requestsOf(compared, "!("+h.harmedBy(h.condition)+")"), h.from, h.to, storedUnharmed)
	var best *discount
	for _, c := range slices.Sorted(maps.Keys(ofHarm)) {
		share := min(now[c], 1-1.0/sampledTraces) // the others may be too few for the sample
		if share <= 2*usual[c] || othersFareAlike(ofHarm[c], share) {
			continue
		}
		kept := odds(usual[c]) / odds(share)
		keptHarm := kept
		if odds(unharmed[c]) >= odds(usual[c])/2 { // samples cannot show a smaller loss
			keptHarm = 0
		}
		ofRequests := max(share, ofHarm[c]*h.during.Harmed/h.during.Requests)
		d := &discount{harm: max(1-(1-keptHarm)*ofHarm[c], 0), requests: max(1-(1-kept)*ofRequests, 0)}
		if best == nil || d.harm < best.harm {
			best = d
		}
	}
	return best
}

// othersFareAlike reports whether the other customers have a quarter of the harm, and are harmed at least half as often
// as the one with these shares. Where requests are few, a customer has half of them by chance, and the harm to the
// others is too little for any rule. Needed by TestOneCustomersAddedRequests.
func othersFareAlike(ofHarm, ofRequests float64) bool {
	return ofHarm <= 0.75 && odds(ofHarm) <= 2*odds(ofRequests)
}

// odds returns the requests of a customer with some share, for each request of the others.
func odds(share float64) float64 { return share / max(1-share, 1.0/sampledTraces) }

// sharesOfRequests is sharesIn for a sample of the requests that match a query. stored is their number.
func (h *harmCheck) sharesOfRequests(ctx context.Context, query string, from, to int, stored float64) map[customer]float64 {
	sample, _ := h.sample(ctx, query, h.within(from, to), sampledTraces, stored)
	return h.sharesIn(ctx, sample, h.around(from, to))
}

// sharesIn returns the share that each customer has of some traces. Any span of a trace may name it. The result is
// empty if they cannot be read.
func (j *judge) sharesIn(ctx context.Context, sample []traceql.TraceMatch, within storage.TimeRange) map[customer]float64 {
	keys := semconv.Fact(j.Settings.Customers)
	if len(keys) == 0 {
		return nil
	}
	traces, _ := j.spansIn(ctx, idsOf(sample), within, spans.AnyCustomer(keys), semconv.Fields(keys), spansOfTrace)
	shares := map[customer]float64{}
	for _, all := range traces {
		for _, c := range spans.CustomersIn(all, keys) {
			shares[customer(c.Attribute+"="+c.Name)] += 1 / float64(len(sample))
		}
	}
	return shares
}
