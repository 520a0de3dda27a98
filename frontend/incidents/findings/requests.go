package findings

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/clewtrace/clew/frontend/analysis/affected"
	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/frontend/incidents/conditions/changes"
	"github.com/clewtrace/clew/frontend/incidents/conditions/tally"
	"github.com/clewtrace/clew/internal/figure"
	"github.com/clewtrace/clew/internal/mask"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/trace"
)

const (
	// countedSpans limits the spans that are read for the Counts of a finding, and countedPage the traces that are
	// listed at a time.
	countedSpans, countedPage = 300_000, 5000
	// keptEntries is how many of the newest spans of a count are kept, and how many of the slowest.
	keptEntries = 2000
)

var errUncountable = errors.New("the spans do not allow an exact count")

// Counts are counted in all traces of an incident's failed or slow calls. Unlike the impact they include such calls that
// would have happened anyway, and no delays below the bound for a slow call. A figure that could not be counted is absent.
type Counts struct {
	// Lost counts the requests that such a call made fail, and Delayed those that waited for one.
	Lost    *int `json:"lost,omitempty"`
	Delayed *int `json:"delayed,omitempty"`
	// Background has the same for messages and runs of jobs.
	Background *Counts `json:"background,omitempty"`

	lost, delayed []spans.Counted
}

// Spans returns Lost or Delayed, and the spans in which those requests begin: all, or else the newest and the slowest.
// No query selects them, because it cannot tell whether a failure or a delay has reached an ancestor.
func (c *Counts) Spans(delayed bool) (count *int, some []spans.Counted) {
	switch {
	case c == nil:
		return nil, nil
	case delayed:
		return c.Delayed, c.delayed
	}
	return c.Lost, c.lost
}

// counter collects the entry points that the calls of a group have harmed.
type counter struct {
	*finder
	group *ranked
	// budget is the number of spans that may still be read.
	budget int
}

// entries has the entry points of some calls.
type entries map[entryKey]outcome

type outcome struct {
	// reached is set if a call has harmed the entry point, and failed if that is an error, which a 404 is not.
	reached, failed bool
	// background is set for a message or the run of a job.
	background bool
	span       spans.Counted
}

type entryKey struct {
	trace trace.ID
	span  trace.SpanID
}

// count returns the Counts of a group, or nil if it has none.
func (f *finder) count(ctx context.Context, g *ranked) *Counts {
	c := &counter{finder: f, group: g, budget: countedSpans}
	all := &Counts{Background: &Counts{}}
	if g.harm.Lost > 0 { // otherwise the requests that fail with these calls do so for other reasons
		ofUsers, inBackground := c.requests(ctx, Errors, (*span).failsEntry)
		all.Lost, all.lost = countAndKeep(ofUsers)
		all.Background.Lost, all.Background.lost = countAndKeep(inBackground)
	}
	if g.lead().what() == Slow || g.harm.delay() >= noticeable {
		ofUsers, inBackground := c.requests(ctx, Slow, (*span).holdsUpEntry)
		all.Delayed, all.delayed = countAndKeep(ofUsers)
		all.Background.Delayed, all.Background.delayed = countAndKeep(inBackground)
	}
	if all.Lost == nil && all.Delayed == nil || !f.Completeness.Complete() {
		return nil
	}
	return all
}

// countAndKeep counts some spans, unless they are nil, and keeps the newest and the slowest. It reorders them.
func countAndKeep(all []spans.Counted) (count *int, kept []spans.Counted) {
	if all == nil {
		return nil, nil
	}
	slices.SortFunc(all, func(a, b spans.Counted) int { return cmp.Compare(b.Start, a.Start) })
	slices.SortFunc(all[min(len(all), keptEntries):], func(a, b spans.Counted) int { return cmp.Compare(b.End-b.Start, a.End-a.Start) })
	return new(len(all)), slices.Clone(all[:min(len(all), 2*keptEntries)])
}

// requests returns the entry points that the bad calls of one kind reach. It returns nil unless it has seen them all.
func (c *counter) requests(ctx context.Context, what Kind, reaches func(*span) bool) (ofUsers, inBackground []spans.Counted) {
	// The symptoms without a cause are other kinds of change in the same place.
	members := slices.DeleteFunc(c.group.conditions(), func(e *linked) bool { return e.cause != nil || e.isCount() || e.what() != what })
	members = slices.DeleteFunc(members, c.group.isSlight)
	if what == Errors && c.group.timeout() != nil { // the slow calls themselves may succeed
		members = slices.DeleteFunc(c.group.conditions(), func(e *linked) bool {
			return e.what() != Errors || e.cause != nil && (!e.verdict.timesOut() || e.service != e.verdict.timeout.service)
		})
	}
	if len(members) == 0 {
		return nil, nil
	}
	found := entries{}
	for _, e := range members {
		if c.collect(ctx, e, reaches, found) != nil {
			return nil, nil
		}
	}
	all := slices.Collect(maps.Values(found))
	refused := tally.Count(all, func(o outcome) bool { return o.reached && !o.failed })
	// As in the estimate, a few answers such as 404 are normal.
	onlyErrors := what == Errors && float64(refused) < changes.LargeErrorShare*float64(len(all))
	ofUsers, inBackground = []spans.Counted{}, []spans.Counted{}
	for _, o := range all {
		switch {
		case !o.reached || onlyErrors && !o.failed:
		case o.background:
			inBackground = append(inBackground, o.span)
		default:
			ofUsers = append(ofUsers, o.span)
		}
	}
	return ofUsers, inBackground
}

// collect adds the entry points of the bad calls of a condition in the time of the group.
func (c *counter) collect(ctx context.Context, e *linked, reaches func(*span) bool, into entries) error {
	fl := c.group.fleet
	from, to := c.group.stepsOf(e)
	during := tally.Sum(fl.line.tallies(nil, e.points)[from:to])
	expected := during.Bad[e.test]
	seen := 0
	if during.Estimated() || expected > float64(c.budget) {
		return errUncountable
	}
	p := periodOf(fl.line.time(from), fl.line.time(to))
	selection := &spans.Selection{Query: fl.badSpans(e.condition), Within: p, Page: countedPage}
	read, err := c.reader().Each(ctx, selection, func(ctx context.Context, page *traceql.SearchAnswer) error {
		for i := range page.Traces {
			c.budget -= page.Traces[i].Spans
		}
		return c.eachCall(ctx, page.Traces, p, func(calls []*span) {
			seen += len(calls)
			for _, call := range calls {
				entry := call.entry()
				key := entryKey{entry.trace, entry.id}
				if entry.isRequest() && e.cuts.Enclose(call.start) {
					into[key] = outcome{
						reached: into[key].reached || reaches(call), failed: entry.failed, background: fl.backgroundShare([]*span{entry}) > 0,
						span: spans.Counted{Trace: entry.trace, ID: entry.id, Start: uint64(entry.start), End: uint64(entry.end()), Weight: 1},
					}
				}
			}
		})
	})
	// A query has the bound of a histogram only to three digits, so it may miss a few.
	lacksSpans := float64(seen) < (1-maxOmittedShare)*expected
	if err == nil && (read.Truncated != "" || lacksSpans) {
		return errUncountable
	}
	return err
}

// eachCall reads some listed traces whole, a few at a time, and visits their matching spans.
func (c *counter) eachCall(ctx context.Context, listed []traceql.TraceMatch, p period, visit func([]*span)) error {
	if c.budget < 0 || slices.ContainsFunc(listed, func(t traceql.TraceMatch) bool { return t.Spans > maxTraceSpans }) {
		return errUncountable
	}
	for len(listed) > 0 {
		n := 0
		for size := 0; n < len(listed) && size+listed[n].Spans <= sampledSpans; n++ {
			size += listed[n].Spans
		}
		step, done := memory.Step(ctx)
		sm := newSample(c.group.fleet)
		err := c.readWhole(step, sm, &traceql.SearchAnswer{Traces: listed[:n]}, p)
		visit(sm.matchesOf(listed[:n]))
		done()
		if err != nil || len(sm.traces) < n {
			return errors.Join(err, errUncountable)
		}
		listed = listed[n:]
	}
	return nil
}

// maxAffectedQuery limits the bytes of the TraceQL for the affected requests, which is stored.
const maxAffectedQuery = 3000

// harmedCalls are the bad calls of one condition, or of one condition.
type harmedCalls struct {
	query   string
	sampled []*span
	// all is the number of calls that the sample stands for.
	all float64
}

// asDetail runs a step that says whom a finding has hit, if causes are wanted, and as far as their time lasts.
func (f *finder) asDetail(ctx context.Context, step func(context.Context) error) {
	if !f.request.Causes {
		return
	}
	f.inTimeForCauses(ctx, func(ctx context.Context) {
		if err := step(ctx); ctx.Err() == nil {
			f.noteFailure(ctx, err, LackDetails, "the affected customers were not counted")
		}
	})
}

// addAffected says whom the finding of a group has hit.
func (f *finder) addAffected(ctx context.Context, found *Finding) error {
	g := found.group
	harm := found.Harm
	if harm == nil || harm.isNone() && harm.Background.isNone() {
		return f.addSenders(ctx, found, g.fleet, g.since(), g.measuredTo())
	}
	if harm.isNone() {
		harm = harm.Background
	}
	hit := hit{fleet: g.fleet, what: Errors, isBackground: harm != found.Harm, number: harm.Lost}
	if harm.Lost == 0 || harm.Lost < minRelevantShare*harm.Delayed {
		hit.what = Slow
		hit.number = harm.Delayed
	}
	for _, e := range g.deepest(hit.what) {
		from, to := g.stepsOf(e)
		during := g.fleet.tallyOf(e.condition, from, to)
		hit.calls = append(hit.calls, harmedCalls{g.fleet.badSpans(e.condition), g.sampleOf(e), during.Bad[e.test]})
	}
	return f.summarize(ctx, found, &hit, g.since(), g.measuredTo())
}

// isNone reports whether a harm, which may be nil, has no request that failed or was noticeably delayed.
func (h *Harm) isNone() bool { return h == nil || h.Lost == 0 && h.delay() < changes.MinDelay }

// addSenders says whose messages wait in some steps, if a finding is about a consumer that lags or is silent.
func (f *finder) addSenders(ctx context.Context, found *Finding, fl *fleet, first, last int) error {
	hasStopped := found.Kind == Silent && (found.Down || found.Peer != "")
	isWaiting := found.Kind == Lag || hasStopped
	if !isWaiting || found.Severity == Minor || first >= last {
		return nil
	}
	queues := fl.producersFor(found, first, last)
	h := &hit{fleet: fl, what: Lag, number: math.Inf(1), isCut: len(queues) > maxChecks}
	sm := newSample(fl)
	recent := max(first, last-minComparedSteps)
	for _, name := range slices.Sorted(maps.Keys(queues))[:min(len(queues), maxChecks)] {
		var senders []string
		var all, newest float64
		for _, p := range queues[name] {
			sent := fl.line.countsOf(p).Calls
			all += tally.Total(sent[first:last])
			newest += tally.Total(sent[recent:last])
			senders = append(senders, "("+p.senders()+")")
			h.services = append(h.services, p.service.Name)
		}
		slices.Sort(senders)
		query := spansOf("("+strings.Join(slices.Compact(senders), " || ")+")", "kind != consumer && "+queues[name][0].callsByRules())
		sampled, err := f.read(ctx, sm, query, periodOf(fl.line.time(recent), fl.line.time(last)), newest, newerHalf)
		if err != nil {
			return err
		}
		h.calls = append(h.calls, harmedCalls{query, sampled, all})
	}
	return f.summarize(ctx, found, h, first, last)
}

// producersFor returns who has sent messages for the service of a finding in some steps, by the name of the queue.
func (fl *fleet) producersFor(found *Finding, first, last int) map[string][]*subject {
	queues := map[string][]*subject{}
	for name, consumer := range fl.services {
		if name.Name != found.Service {
			continue
		}
		for _, queue := range consumer.callers {
			for _, p := range fl.producers[queue] {
				isOfQueue := found.Peer == "" || p.dependency.Name == found.Peer
				isNew := !slices.Contains(queues[p.dependency.Name], p)
				if isOfQueue && isNew && tally.Total(fl.line.countsOf(p).Calls[first:last]) > 0 {
					queues[p.dependency.Name] = append(queues[p.dependency.Name], p)
				}
			}
		}
	}
	return queues
}

// deepest returns the conditions of a kind of harm that no other sampled one of that kind explains. Those of their callers
// have the same requests, and also such as fail for other reasons.
func (g *group) deepest(what Kind) []*linked {
	all := those(g.harmful(), func(e *linked) bool { return e.what() == what && !e.stray })
	return those(all, func(e *linked) bool {
		for cause := e.cause; cause != nil; cause = cause.cause {
			if slices.Contains(all, cause) && len(g.sampleOf(cause)) > 0 {
				return false
			}
		}
		return true
	})
}

// hit describes the requests that an incident has harmed in one way.
type hit struct {
	fleet        *fleet
	what         Kind // a key of harmNames
	isBackground bool
	number       float64
	calls        []harmedCalls
	isCut        bool     // there are more calls
	services     []string // those in its query that are not the finding's
}

var harmNames = map[Kind]string{Errors: affected.Lost, Slow: affected.Delayed, Lag: affected.Queued}

// summarize sets the endpoints of a finding, and counts its customers in some steps. That takes one query over the
// last comparedSpans, and none if the sample names no customer.
func (f *finder) summarize(ctx context.Context, found *Finding, h *hit, first, last int) error {
	sample, isAll := h.requests()
	if len(sample) == 0 || h.number == 0 || first >= last {
		return nil
	}
	s := affected.Of(sample, isAll, f.request.Paging.Customers)
	s.Harm = harmNames[h.what]
	s.Background = h.isBackground
	found.Affected = s
	if s.Attribute == "" {
		return nil
	}
	query, isWhole := h.query()
	line := h.fleet.line
	minutes := max(comparedSpans*float64(line.step)/max(slices.Max(h.fleet.spans[first:last]), 1), 2)
	reader := affected.Reader{Source: f.source, Tenant: f.tenant, Start: line.time(first), End: line.time(last), OnRead: f.addCompleteness}
	if reader.End.Sub(reader.Start).Minutes() > minutes {
		reader.Start = reader.End.Add(-time.Duration(minutes) * time.Minute)
		isWhole = false
	}
	s.Query = query
	s.AddServices(h.services...)
	s.AtLeast = s.AtLeast || !isWhole || h.hasOtherRequests()
	counted, err := reader.Count(ctx, *s)
	if err != nil {
		return err
	}
	found.Affected = counted.Among(h.number)
	return nil
}

// AffectedRequests returns how many requests the customers of Affected are said to have sent: the estimate of Harm with
// two digits, as people see it. It is infinite if that is not known.
func (f *Finding) AffectedRequests() float64 {
	h := f.Harm
	if h != nil && f.Affected != nil && f.Affected.Background {
		h = h.Background
	}
	if h == nil || f.Affected == nil {
		return math.Inf(1)
	}
	estimate := map[string]float64{affected.Lost: h.Lost, affected.Delayed: h.Delayed}[f.Affected.Harm]
	return cmp.Or(figure.Significant(math.Round(estimate), 2), math.Inf(1))
}

// hasOtherRequests reports whether more requests were harmed than the calls can explain. Those that have waited for a
// service to accept them, for example, have no slow span in it.
func (h *hit) hasOtherRequests() bool {
	var calls float64
	for _, c := range h.calls {
		calls += c.all
	}
	return h.what != Lag && calls < nearlyAll*h.number
}

// reaches reports whether a sampled call has harmed its request.
func (h *hit) reaches(call *span) bool {
	if h.what == Errors {
		return call.failsEntry()
	}
	return h.what == Lag || call.holdsUpEntry()
}

// requests returns the sampled requests that were harmed, and whether there are no others.
func (h *hit) requests() (sample []affected.Request, isAll bool) {
	isAll = !h.isCut
	seen := map[*span]bool{}
	var entries, harmed []*span
	for _, calls := range h.calls {
		areEndpoints := len(calls.sampled) > 0
		for _, call := range calls.sampled {
			entry := call.entry()
			endpoint := h.fleet.endpointOf(call)
			isEndpoint := endpoint.identity == call.identity && h.fleet.hasRoute(call)
			areEndpoints = areEndpoints && isEndpoint && call.identity == calls.sampled[0].identity
			isHarmed := entry.isRequest() && h.reaches(call)
			isBackground := h.fleet.backgroundShare([]*span{entry}) > 0
			if seen[entry] || !isHarmed || isBackground != h.isBackground {
				continue
			}
			seen[entry] = true
			entries = append(entries, entry)
			harmed = append(harmed, call)
			sample = append(sample, affected.Request{
				Service: endpoint.service.Name, Operation: mask.Shortened(endpoint.operation, maxTextBytes),
				Weight: max(calls.all/float64(len(calls.sampled)), 1), Attributes: entry.customerKeys,
			})
		}
		isAll = isAll && (areEndpoints || float64(len(calls.sampled)) >= calls.all)
	}
	surplus := h.fleet.surplusOfCalled(harmed)
	for i, entry := range entries {
		sample[i].LacksEndpoint = entry.isOrphan && surplus[entry.identity] > 0
	}
	return sample, isAll
}

// surplusOfCalled returns how much more often each operation is called within the requests of some calls than it begins
// one without its parent. With a surplus, the caller's spans are late or lost. Without, the caller may send none.
//
// Behind a proxy that sends no spans, no request has its parent. Such requests count only against operations that begin
// none but the newest requests, whose spans may still arrive.
func (fl *fleet) surplusOfCalled(calls []*span) map[identity]int {
	arrived := fl.line.end.Add(-lateness * time.Second).UnixNano()
	surplus := map[identity]int{}
	beginsOlder := map[identity]bool{}
	for _, call := range calls {
		entry := call.entry()
		if entry.isOrphan {
			surplus[entry.identity]--
			beginsOlder[entry.identity] = beginsOlder[entry.identity] || entry.end() < arrived
		}
	}
	for _, call := range calls {
		isWhole := !call.entry().isOrphan
		for s := call; s.awaited; s = s.parent {
			if isWhole || !beginsOlder[s.identity] {
				surplus[s.identity]++
			}
		}
	}
	return surplus
}

// hasRoute reports whether a span is a request whose name tells its endpoint. A proxy may give all requests one name.
func (fl *fleet) hasRoute(s *span) bool {
	isUnrouted := s.proxy && !fl.traits[sentOperation{s.service, s.operation, s.sentKind}].Has(derived.Routed)
	return s.role == derived.RoleRequest && !isUnrouted && !s.carries
}

// endpointOf returns the first span of a call's request that has a route.
func (fl *fleet) endpointOf(call *span) *span {
	var first *span
	for s := call; s != nil; s = s.parent {
		if fl.hasRoute(s) {
			first = s
		}
		if !s.awaited {
			break
		}
	}
	for s := call; first == nil && len(s.children) > 0; {
		s = s.children[len(s.children)-1] // the others were retried
		if fl.hasRoute(s) {
			first = s
		}
	}
	return cmp.Or(first, call.entry())
}

// query returns the TraceQL for the traces of the harmed requests, and whether it has all calls. If some failed calls
// were handled, it asks for a failure further up too, and adds that service to h.services.
func (h *hit) query() (query string, isWhole bool) {
	isWhole = !h.isCut
	slices.SortStableFunc(h.calls, func(a, b harmedCalls) int { return cmp.Compare(b.all, a.all) })
	anyHandled := false
	for _, calls := range h.calls {
		switch {
		case query == "":
			query = "(" + calls.query + ")"
		case len(query)+len(calls.query) > maxAffectedQuery:
			isWhole = false
		default:
			query += " || (" + calls.query + ")"
		}
		anyHandled = anyHandled || h.what == Errors && slices.ContainsFunc(calls.sampled, func(s *span) bool { return !s.failsEntry() })
	}
	if !anyHandled {
		return query, isWhole
	}
	var lost, all []*span
	for _, calls := range h.calls {
		for _, call := range calls.sampled {
			top := call.lastGoneWrong()
			all = append(all, top)
			if call.failsEntry() {
				lost = append(lost, top)
				h.services = append(h.services, top.service.Name)
			}
		}
	}
	return fmt.Sprintf("(%s) && (%s)", query, h.fleet.spansEndingLike(lost, all)), isWhole
}

// maxRetriedOperations keeps a query within the parser's limit on filters, also if a list of customers repeats it.
const maxRetriedOperations = 10

// spansEndingLike returns the TraceQL for the spans that have gone wrong like those of some lost requests. If those are
// attempts below a proxy, it leaves out the attempts beside which another has succeeded, unless they show that a request may
// be lost even so. That takes a term for each operation in all, which has the spans of saved requests too.
func (fl *fleet) spansEndingLike(lost, all []*span) string {
	type ending struct{ senders, kind, outcome string }
	endingOf := func(s *span) ending {
		outcome := s.outcome
		if s.failed {
			outcome = derived.OutcomeFailed
		}
		return ending{fl.sendersOf(s.service), "kind = " + traffic.KindName(s.sentKind), fl.profile(s.service).Outcome(outcome)}
	}
	var either []string
	others := map[ending][]string{} // for attempts: the conditions that exclude the operations with a term
	for _, s := range lost {
		isGoodAttempt := func(o *span) bool { return o.operation == s.operation && !o.wentWrong() }
		if e := endingOf(s); !s.awaited || slices.ContainsFunc(s.parent.children, isGoodAttempt) {
			either = append(either, spansOf(e.senders, traffic.And(e.kind, e.outcome)))
		} else {
			others[e] = nil
		}
	}
	terms := 0
	for _, s := range all {
		e, operation := endingOf(s), traffic.OfOperation(s.operation)
		isOther := "!(" + operation + ")"
		if known, isAttempt := others[e]; isAttempt && terms < maxRetriedOperations && !slices.Contains(known, isOther) {
			good := spansOf(e.senders, traffic.And(e.kind, operation, fl.profile(s.service).Outcome(derived.OutcomeOK)))
			either = append(either, "("+good+" !~ "+spansOf(e.senders, traffic.And(e.kind, operation, e.outcome))+")")
			others[e] = append(known, isOther)
			terms++
		}
	}
	for e, conditions := range others {
		slices.Sort(conditions)
		either = append(either, spansOf(e.senders, traffic.And(append([]string{e.kind, e.outcome}, conditions...)...)))
	}
	slices.Sort(either)
	return strings.Join(slices.Compact(either), " || ")
}

// lastGoneWrong returns the outermost span that has waited for s and has gone wrong, or else s.
func (s *span) lastGoneWrong() *span {
	last := s
	for s.awaited {
		s = s.parent
		if s.wentWrong() {
			last = s
		}
	}
	return last
}
