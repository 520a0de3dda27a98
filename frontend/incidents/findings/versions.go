package findings

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/clewtrace/clew/frontend/incidents/conditions/changes"
	"github.com/clewtrace/clew/frontend/incidents/conditions/tally"
	"github.com/clewtrace/clew/frontend/incidents/findings/parts"
	"github.com/clewtrace/clew/storage/rollups"
)

// A dependency that refuses the calls of one version, and answers those of another at the same time, works. The remedy
// is a rollback, so the caller is blamed. The rollups of edges have no versions, so this takes a query.

// blamesCaller reports whether the trouble with the calls to a dependency is the fault of the service that makes them.
func (e *linked) blamesCaller() bool { return e.ownPool || e.ownVersion != "" }

// markOwnVersions sets ownVersion in the conditions whose failed calls to a dependency all come from one version.
// Needed by TestBadVersionBesideAnOutage.
func (f *finder) markOwnVersions(ctx context.Context, fl *fleet, conditions []*linked) {
	checked := map[*linked]bool{}
	checks := 0
	for _, e := range conditions {
		// The timeouts of one version make the dependency look slow.
		isOrigin := e.cause == nil || e.cause.subject == e.subject && e.accountsFor(e.cause)
		if checked[e] || e.what() != Errors || !isOrigin || e.blamed().Kind == rollups.Service || checks == maxChecks {
			continue
		}
		alongside := slices.DeleteFunc(slices.Clone(conditions), func(o *linked) bool { return !o.isInPlaceOf(e) || !o.overlaps(e.condition) })
		if slices.ContainsFunc(alongside, func(o *linked) bool { return o.what() == Errors && o.service != e.service }) {
			continue
		}
		checks++
		version, err := f.failingVersion(ctx, fl, e.condition)
		if err != nil {
			f.noteFailure(ctx, err, LackCheckFailed, "failed calls to dependencies were not compared by version")
			return
		}
		if version != "" {
			e.cause = nil
		}
		for _, o := range alongside {
			switch {
			case o.what() == Errors:
				checked[o] = true
				o.ownVersion = version
			case version != "" && o.cause == nil && o.service == e.service && e.accountsFor(o):
				o.cause = e
			}
		}
	}
}

// accountsFor reports whether most of the slow calls of another condition can be the failed ones of e.
// Needed by TestFailedCallsOfOneVersion.
func (e *linked) accountsFor(slow *linked) bool {
	return slow.ownHarm().Delayed <= 2*e.during.Bad[tally.Failed]
}

// failingVersion returns the version that alone fails to call the dependency of a condition, or "". It reads the start of
// the condition, so that the answer stays the same when a bad version has replaced the good one.
func (f *finder) failingVersion(ctx context.Context, fl *fleet, e *condition) (string, error) {
	var conditions []string
	var usual tally.Calls
	for _, s := range fl.service(e.service).peers {
		if s.dependency == e.dependency { // with its stages: a version that cannot connect sends no query
			conditions = append(conditions, s.narrowed(cmp.Or(s.peerFilter, s.callsByRules())))
			before := fl.sumOf(s.points, e.inBaseline)
			usual.Merge(&before, 1)
		}
	}
	if e.isStatus() {
		usual = e.usual
	}
	from, to := fl.readableOf(e)
	start, _ := e.cuts.Narrow(fl.line.time(e.from), to)
	read := periodOf(start.Add(-changes.MaxGapSteps*time.Minute), start.Add(min(to.Sub(from), comparedMinutes*time.Minute)))
	q := &parts.VersionQuery{
		Source: f.source, Tenant: f.tenant, OnRead: f.addCompleteness, From: read.Start, To: read.End,
		Calls: spansOf(e.senders(), conditions...), Failed: fl.failedCalls(e.subject),
	}
	return q.FailingAlone(ctx, start, usual.StoredErrors/max(usual.StoredCalls, 1))
}
