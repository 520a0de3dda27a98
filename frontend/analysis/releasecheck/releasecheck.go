// Package releasecheck says whether a version of a service is worse than the one that it replaces.
//
//	sides.go       finds the version and its baseline
//	place.go       keeps other namespaces and environments out
//	proxies.go     matches proxies with their application, and doubts a pass where it cannot
//	periods.go     chooses the baseline, and the minutes that are compared
//	baseline.go    leaves out the minutes of the baseline's incidents
//	blame.go       excuses the failures that did not begin with the version
//	causes.go      finds the dependency, the customer or the scanner behind them
//	outage.go      tells a dependency's outage from a version's bad calls, if both would have begun with the rollout
//	operations.go  reads their calls, and divides them by operation and time
//	sorts.go       sets cold starts, waits and stand-ins apart
//	statistics.go  tests a share or a typical value
//	measures.go    states the limits, and turns tests into reasons
//	statuses.go    compares the calls that are refused, unanswered or redirected
//	strays.go      leaves out the refused calls of a crawler
//	leftout.go     doubts a pass if the spans that are no requests are much worse
//	hidden.go      doubts a pass if more successful requests have spans that show a failure
//	unfinished.go  doubts a pass if more requests seem to hang
//	sampling.go    doubts the failures that a new sampler may feign
//	targets.go     finds the callers, and the versions that their clusters and addresses lead to
//	hops.go        finds the addresses that lead to the service through a hop without a span
//	unreached.go   compares the calls that fail before they reach a version
//	jobs.go        finds the scheduled jobs that have stopped
//	replicas.go    finds those that have stopped only in the version
//	exceptions.go  finds the errors that only the version has
//	calls.go       compares the calls for each request
//	queries.go     selects the spans that were counted
//	branches.go    runs steps beside each other
//
// A version fails if it is worse beyond chance and by enough to matter. It passes if a stated, larger worsening is
// ruled out. Otherwise the verdict is unknown. The check keeps no state, so any frontend can answer any poll.
//
// # Calls that never arrive
//
// These are the failed calls of other services that have no span of a callee below them. Their target is the proxy's
// cluster, or else the address. Their share of all calls to a version is judged like the error ratio, also after the
// version's last span, and a proxy's retries count once. Behind a shared target or a missing hop they only doubt a pass.
//
// # Incidents
//
// The check finds them in its own counts, so it knows of one from its first bad calls. It asks for the times and the
// causes of bad calls only if the version would fail.
//
// # Crawlers and jobs
//
// Refused calls are a crawler's if the baseline ran earlier, the other calls go on, and their share of an operation has
// risen by 20 points. A canary must run a job itself only if two processes have run it side by side, since a lock may
// keep it in one.
package releasecheck

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/clewtrace/clew/frontend/analysis/errorgroups"
	"github.com/clewtrace/clew/frontend/analysis/instrumentation"
	"github.com/clewtrace/clew/frontend/analysis/servicemap"
	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
)

// Querier is the source of the spans.
type Querier interface {
	errorgroups.Querier
	instrumentation.Querier
	spans.Counter
}

// Request asks whether Version is worse than Baseline.
type Request struct {
	Service traffic.Service
	// Environment, if not nil, selects one. The Querier must not, because sidecars often name none.
	Environment *string
	// K8sNamespace, if not empty, excludes the spans that name another Kubernetes namespace.
	K8sNamespace string
	// By is the attribute that has the versions, with or without its scope. If Baseline is empty, the check chooses it.
	By, Version, Baseline string
	// The versions are looked for from Start to End. If the baseline is not found, it is looked for from Earliest.
	Earliest, Start, End time.Time
	// Past also judges a version that no longer runs, by its last calls since Earliest. Otherwise it cannot pass.
	Past bool
	// WarmUp is how long a version may be slow after its first call.
	WarmUp time.Duration
	Rules  traffic.Rules
	// MaxRange and MaxResults are the tenant's limits on one search. 0 means no limit.
	MaxRange   time.Duration
	MaxResults int
	// Customers has the span attributes that name a customer.
	Customers []string
}

// Verdict is the result of a check, or of a part of it.
type Verdict string

// The verdicts.
const (
	Fail    Verdict = "fail"
	Unknown Verdict = "unknown"
	Pass    Verdict = "pass"
)

func (v Verdict) rank() int { return slices.Index([]Verdict{Fail, Unknown, Pass}, v) }

// Answer is the result of a check.
type Answer struct {
	// Verdict is that of the first reason.
	Verdict Verdict `json:"verdict"`
	// Reasons has those that fail first, and those that pass last.
	Reasons  []Reason `json:"reasons"`
	Version  *Side    `json:"version,omitempty"`
	Baseline *Side    `json:"baseline,omitempty"`
	// SameTime is set if both versions are compared in the same minutes.
	SameTime bool `json:"sameTime"`
	// Environment is set if the service runs in several, and the version in only this one.
	Environment string `json:"environment,omitempty"`
	// Past is set if the parameter past is, and the version no longer runs.
	Past bool `json:"past,omitempty"`

	// Tentative is set if the verdict rests on a warm-up, or on calls that have ended and may be of an earlier rollout.
	Tentative bool `json:"-"`
	// TimedOut is set if the timeout has ended the check.
	TimedOut     bool                 `json:"-"`
	Completeness storage.Completeness `json:"-"`
}

// Reason is the verdict on one figure.
type Reason struct {
	Verdict Verdict `json:"verdict"`
	// Of is "errors", "latency", "exceptions", "calls" or "data".
	Of string `json:"of" enum:"errors,latency,exceptions,calls,data"`
	// Operation is set if the reason is about only one.
	Operation string `json:"operation,omitempty"`
	Text      string `json:"text"`
	// Query is a TraceQL search for the spans in question, and Examples has the IDs of some of their traces.
	Query    string   `json:"query,omitempty"`
	Examples []string `json:"examples,omitempty"`

	// where and outcomes narrow the spans of the version to those of Query, and so does role unless they are requests.
	where    string
	outcomes []derived.Outcome
	role     derived.Role
	// clearest is the operation that shows a worsening best.
	clearest *operation
	// symptom is empty if no search selects the bad calls.
	symptom symptom
}

// Differences returns the operations whose errors or durations fail the version, without their kinds.
func (a *Answer) Differences() []servicemap.Difference {
	found := []servicemap.Difference{}
	for _, r := range a.Reasons {
		if r.Verdict != Fail || r.clearest == nil {
			continue
		}
		change := r.clearest.total.change(r.Of)
		isListed := func(d servicemap.Difference) bool { return d.Name == r.clearest.name }
		if change.Now > change.Before && !slices.ContainsFunc(found, isListed) {
			found = append(found, servicemap.Difference{Name: r.clearest.name, Change: &change})
		}
	}
	return found
}

// NoVerdict returns the answer of a check that could not be made.
func NoVerdict(why string) *Answer {
	return &Answer{Verdict: Unknown, Reasons: []Reason{lacking("%s", why)}}
}

// lacking returns a reason why the data does not allow a pass.
func lacking(format string, args ...any) Reason {
	return Reason{Verdict: Unknown, Of: "data", Text: fmt.Sprintf(format, args...)}
}

// check is one call of Check.
type check struct {
	Request
	q      Querier
	tenant tenant.ID
	// These are set with the timeline. by is the attribute that has the versions.
	by           storage.Field
	place        *place
	reader       *traffic.Reader
	profile      *traffic.Profile
	hasRevisions bool
	// series has the spans of all versions in the place, by minute since from.
	series []rollups.Series
	from   rollups.Minute
	// isUnsettled is set if the baseline includes incidents, because it has little else.
	isUnsettled bool
	// hasOutage is set once failures are excused that arise in a dependency, and go on.
	hasOutage bool
	// strays has the operations whose calls are left out if they are refused as mistakes.
	strays []string
	// unplaced has the calls of all environments by minute, if the place leaves out the proxies that name none.
	unplaced []rollups.Series
	// now and before are the version and its baseline. They are nil until they are found.
	now, before *Side
	out         Answer
}

// Check compares a version with its baseline.
func Check(ctx context.Context, q Querier, t tenant.ID, r Request) (*Answer, error) {
	r.Rules.Exact = true
	c := &check{Request: r, q: q, tenant: t}
	err := c.findSides(ctx)
	if err == nil && c.before != nil {
		err = c.compare(ctx)
	}
	if err == nil {
		err = c.judgeJobs(ctx)
	}
	if err != nil {
		return nil, err
	}
	if !c.out.Completeness.Complete() || c.out.Completeness.Estimated {
		c.add(lacking("Some spans could not be read, or are no longer stored."))
	}
	c.out.Verdict, c.out.Version, c.out.Baseline = verdictOf(c.out.Reasons), c.now, c.before
	return &c.out, nil
}

// verdictOf sorts reasons, and returns the worst verdict.
func verdictOf(reasons []Reason) Verdict {
	slices.SortStableFunc(reasons, func(a, b Reason) int { return a.Verdict.rank() - b.Verdict.rank() })
	return reasons[0].Verdict
}

func hasFailure(reasons []Reason) bool {
	return slices.ContainsFunc(reasons, func(r Reason) bool { return r.Verdict == Fail })
}

func allPass(reasons []Reason) bool {
	return !slices.ContainsFunc(reasons, func(r Reason) bool { return r.Verdict != Pass })
}

func (c *check) add(reasons ...Reason) { c.out.Reasons = append(c.out.Reasons, reasons...) }

// addWorst adds the worst few of some reasons.
func (c *check) addWorst(reasons []Reason) {
	if len(reasons) > 0 {
		verdictOf(reasons)
		c.add(reasons[:min(len(reasons), maxNamed)]...)
	}
}

func (c *check) compare(ctx context.Context) error {
	isCold := c.now.measured.isEmpty() || c.before.measured.isEmpty()
	if isCold {
		c.now.setPeriods(c.now.whole, c.now.whole)
		c.before.setPeriods(c.before.whole, c.before.whole)
	}
	var lost *unreached
	callers := c.start(ctx, func(c *check, ctx context.Context) (err error) {
		lost, err = c.readUnreached(ctx)
		return err
	})
	defer callers.stop()
	if err := c.leaveOutIncidents(ctx); err != nil {
		return err
	}
	kept, isTentative := slices.Clone(c.out.Reasons), c.out.Tentative
	for round := 1; ; round++ {
		all, err := c.compareArrived(ctx, isCold)
		if err = cmp.Or(err, c.join(callers)); err != nil {
			return err
		}
		if err := c.compareUnreached(ctx, all, lost); err != nil {
			return err
		}
		excused, err := c.excuseFailures(ctx, round < maxComparisons)
		if excused == nil || err != nil {
			c.tellOfIncidents(all)
			return err
		}
		kept = append(kept, *excused)
		c.out.Reasons, c.out.Tentative, c.strays = slices.Clone(kept), isTentative, nil
	}
}

// compareArrived compares the calls that have reached the sides. isCold says that one has only those of its warm-up.
func (c *check) compareArrived(ctx context.Context, isCold bool) (*calls, error) {
	all, err := c.readCalls(ctx, c.now.measured, c.before.measured)
	if err != nil {
		return nil, err
	}
	c.now.Calls = int(all.standIns.total.now.StoredCalls + .5)
	c.before.Calls = int(all.standIns.total.before.StoredCalls + .5)
	if !isCold && !c.out.SameTime && len(all.judgeAllStatuses()) > 0 {
		if err := c.findStrays(ctx); err != nil {
			return nil, err
		}
	}
	if len(c.strays) > 0 {
		all, err = c.readCalls(ctx, c.now.measured, c.before.measured)
		if err != nil {
			return nil, err
		}
	}
	judge := c.compareWarm
	if isCold {
		judge = c.compareWarmUp
	}
	if err := judge(ctx, all); err != nil {
		return nil, err
	}
	return all, c.doubtSampling(ctx, all)
}

// compareWarm compares the calls after the warm-up.
func (c *check) compareWarm(ctx context.Context, all *calls) error {
	failures, err := c.judgeFailures(ctx, all)
	if err != nil {
		return err
	}
	reasons := slices.Concat(failures, all.judgeAllStatuses(), all.judgeLatency(), all.judgeCoverage())
	if !hasFailure(reasons) {
		reasons = slices.Concat(reasons, all.judgeSuccesses(), all.judgeLeftOut(), c.judgeUnseenRequests(all))
	}
	usual := all.withoutColdStarts()
	repeats := c.start(ctx, func(c *check, ctx context.Context) error { return c.compareCalls(ctx, usual) })
	defer repeats.stop()
	branches := []*branch{repeats}
	if allPass(reasons) && allPass(c.out.Reasons) { // these can only withhold a pass, so most polls do without them
		hidden, unfinished := c.start(ctx, (*check).doubtHidden), c.start(ctx, (*check).doubtUnfinished)
		defer hidden.stop()
		defer unfinished.stop()
		branches = append(branches, hidden, unfinished)
	}
	if err := c.addWithExamples(ctx, reasons); err != nil {
		return err
	}
	c.doubtUnplaced(all)
	if err := c.doubtApplication(ctx, all); err != nil {
		return err
	}
	if err := c.compareExceptions(ctx, all.comparison); err != nil {
		return err
	}
	for _, b := range branches {
		if err := c.join(b); err != nil {
			return err
		}
	}
	return nil
}

// compareWarmUp says what the warm-up shows if a side has no other calls. It rules nothing out, and its failures may
// be those of a cold start.
func (c *check) compareWarmUp(ctx context.Context, all *calls) error {
	c.out.Tentative = true
	c.add(lacking("One of the versions has no calls after its warm-up. For a short run, set warmup to 0."))
	failures := slices.DeleteFunc(append(all.judgeAllFailures(), all.judgeAllStatuses()...), func(r Reason) bool { return r.Verdict != Fail })
	for i := range failures {
		failures[i].Verdict = Unknown
		failures[i].Text += " That includes the warm-up, which cannot fail a version."
	}
	if err := c.addWithExamples(ctx, failures); err != nil {
		return err
	}
	err := c.compareCalls(ctx, all.withoutColdStarts())
	c.out.Reasons = slices.DeleteFunc(c.out.Reasons, func(r Reason) bool { return r.Verdict == Pass })
	return err
}

func (c *check) addWithExamples(ctx context.Context, reasons []Reason) error {
	for _, r := range reasons {
		if r.where != "" || len(r.outcomes) > 0 {
			r.symptom = symptom{now: c.searchesOf(c.now, &r), before: c.searchesOf(c.before, &r)}
			r.Query = r.symptom.now.bad
			if _, err := c.findExamples(ctx, &r, c.now.measured); err != nil {
				return err
			}
		}
		c.add(r)
	}
	return nil
}

// judgeFailures lets the calls of the warm-up confirm a suspicion, but never raise one.
func (c *check) judgeFailures(ctx context.Context, all *calls) ([]Reason, error) {
	reasons := all.judgeAllFailures()
	isSuspected := verdictOf(reasons) == Unknown && slices.ContainsFunc(reasons, func(r Reason) bool { return r.clearest != nil })
	if !isSuspected || c.now.whole == c.now.measured {
		return reasons, nil
	}
	more, err := c.readCalls(ctx, c.now.whole, c.before.whole)
	if err != nil {
		return nil, err
	}
	confirmed := more.judgeAllFailures()
	if verdictOf(confirmed) == Fail {
		return confirmed, nil
	}
	return reasons, nil
}

// maxExamples is the number of traces that a reason names, and tracesCounted the number that a search counts.
const maxExamples, tracesCounted = 3, 100

// findExamples sets the examples of a reason from its query in a period. It returns the number of traces that have such
// spans, or 0 if there are more than it counts, or if the requests of the service share their traces.
func (c *check) findExamples(ctx context.Context, r *Reason, p period) (traces int, err error) {
	found, err := c.spanReader().First(ctx, spans.Selection{Query: r.Query, Within: p.within(), Page: tracesCounted, SpansOfTrace: 1})
	if err != nil {
		return 0, err
	}
	for i := range min(len(found.Traces), maxExamples) {
		r.Examples = append(r.Examples, found.Traces[i].ID.String())
	}
	if found.Next != nil || c.profile.Doubt() == traffic.NestedAreCalls {
		return 0, nil
	}
	if r.Verdict == Fail && len(found.Traces) < minBad { // the calls of one trace are not independent
		r.Verdict = Unknown
		r.Text += " These calls are in too few traces to tell."
	}
	return len(found.Traces), nil
}

func (c *check) addCompleteness(o *storage.Completeness) {
	c.out.Completeness = storage.MergeCompleteness(&c.out.Completeness, o)
}
