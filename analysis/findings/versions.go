package findings

import (
	"cmp"
	"context"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/clewtrace/clew/analysis/differences"
	"github.com/clewtrace/clew/analysis/findings/tally"
	"github.com/clewtrace/clew/analysis/significance"
	"github.com/clewtrace/clew/query/traceql"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/semconv"
)

// A dependency that refuses the calls of one version, and answers those of another at the same time, works. The remedy
// is a rollback, so the caller is blamed. The rollups of edges have no versions, so this takes a query.

// blamesCaller reports whether the trouble with the calls to a dependency is the fault of the service that makes them.
func (e *linked) blamesCaller() bool { return e.ownPool || e.ownVersion != "" }

// markOwnVersions sets ownVersion in the episodes whose failed calls to a dependency all come from one version.
func (f *finder) markOwnVersions(ctx context.Context, fl *fleet, episodes []*linked) {
	checked := map[*linked]bool{}
	checks := 0
	for _, e := range episodes {
		// The timeouts of one version make the dependency look slow.
		isOrigin := e.cause == nil || e.cause.subject == e.subject && e.accountsFor(e.cause)
		if checked[e] || e.what() != Errors || !isOrigin || e.blamed().Kind == rollups.Service || checks == maxVersionChecks {
			continue
		}
		alongside := slices.DeleteFunc(slices.Clone(episodes), func(o *linked) bool { return !o.isInPlaceOf(e) || !o.overlaps(e.episode) })
		if slices.ContainsFunc(alongside, func(o *linked) bool { return o.what() == Errors && o.service != e.service }) {
			continue
		}
		checks++
		version, err := f.failingVersion(ctx, fl, e.episode)
		if err != nil {
			f.Lacks.Add(NewLack(LackCheckFailed, "failed calls to dependencies were not compared by version").Because(Reason(ctx, err)))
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

// accountsFor reports whether most of the slow calls of another episode can be the failed ones of e.
func (e *linked) accountsFor(slow *linked) bool {
	return slow.ownHarm().Delayed <= 2*e.during.Bad[tally.Failed]
}

// failingVersion returns the version that alone fails to call the dependency of an episode, or "". It reads the start of
// the episode, so that the answer stays the same when a bad version has replaced the good one.
func (f *finder) failingVersion(ctx context.Context, fl *fleet, e *episode) (string, error) {
	var conditions []string
	var usual tally.Calls
	for _, s := range fl.service(e.service).peers {
		if s.dependency == e.dependency { // with its stages: a version that cannot connect sends no query
			conditions = append(conditions, s.narrowed(cmp.Or(s.peerFilter, fl.callsByRules(s))))
			before := fl.sumOf(s.points, e.inBaseline)
			usual.Merge(&before, 1)
		}
	}
	if e.isStatus() {
		usual = e.usual
	}
	from, to := fl.readableOf(e)
	start, _ := e.cuts.narrow(fl.line.time(e.from), to)
	read := periodOf(start.Add(-maxGapSteps*time.Minute), start.Add(min(to.Sub(from), comparedMinutes*time.Minute)))
	counts, err := f.countByVersion(ctx, spansOf(e.senders(), conditions...), fl.failedCalls(e.subject), read)
	if err != nil {
		return "", err
	}
	for _, version := range slices.Sorted(maps.Keys(counts)) {
		if version != "" && counts.failsAlone(version, read.tickAt(start), usual.StoredErrors/max(usual.StoredCalls, 1)) {
			return version, nil
		}
	}
	return "", nil
}

func (p period) tick() time.Duration {
	return time.Duration((p.to-p.from)/versionTicks).Truncate(time.Second) + time.Second
}

func (p period) tickAt(t time.Time) int {
	return int(min(max(t.Sub(time.Unix(0, int64(p.from)))/p.tick(), 0), versionTicks-1))
}

// outcomes counts stored calls, and the failed ones among them, by tick.
type outcomes struct{ calls, failures [versionTicks]float64 }

// versionCounts has the outcomes of each version.
type versionCounts map[string]*outcomes

// countByVersion takes the TraceQL for some calls, and the condition for the failed ones.
func (f *finder) countByVersion(ctx context.Context, calls, failed string, p period) (versionCounts, error) {
	counts := versionCounts{}
	err := f.addByVersion(ctx, calls, p, counts, func(o *outcomes) []float64 { return o.calls[:] })
	if err != nil {
		return nil, err
	}
	return counts, f.addByVersion(ctx, calls+" | { "+failed+" }", p, counts, func(o *outcomes) []float64 { return o.failures[:] })
}

// addByVersion adds the spans of a query to some ticks of each version.
func (f *finder) addByVersion(ctx context.Context, spans string, p period, counts versionCounts, ticks func(*outcomes) []float64) error {
	query, err := traceql.Parse(spans + " | count_over_time() by (resource." + semconv.ServiceVersion + ")")
	if err != nil {
		return err
	}
	a, err := f.source.QueryMetrics(ctx, f.tenant, &traceql.MetricsRequest{Query: query, Start: p.from, End: p.to, Step: uint64(p.tick())})
	if err != nil {
		return err
	}
	f.addCompleteness(&a.Completeness.Completeness)
	for _, series := range a.Series {
		var version string
		for _, label := range series.Labels {
			version = label.Value.S
		}
		if counts[version] == nil {
			counts[version] = new(outcomes)
		}
		for _, point := range series.Points {
			ticks(counts[version])[p.tickAt(time.UnixMilli(point.Time))] += point.Value
		}
	}
	return nil
}

// failsAlone reports whether a version has the failures beyond the usual share, and others succeeded meanwhile.
// start is the first tick of the episode.
func (c versionCounts) failsAlone(version string, start int, usual float64) bool {
	own := *c[version]
	others := c.without(version)
	// What has hit the others before the start is another fault.
	first := lastPositive(others.failures[:start+1]) + 1
	clear(own.failures[:first])
	clear(others.failures[:first])
	added := tally.Total(own.failures[:]) - usual*tally.Total(own.calls[first:])
	expected := usual * tally.Total(others.calls[first:])
	if tally.Total(others.failures[:]) > expected+otherFailureSigmas*math.Sqrt(expected)+maxOtherFailures*added {
		return false
	}
	// Only the time counts in which the failures had begun, had not ended, and could have hit the others.
	from := firstPositive(own.failures[:]) + 1
	to := min(lastPositive(own.failures[:]), lastPositive(others.calls[:]))
	if from >= to {
		return false
	}
	calls := tally.Total(own.calls[from : to+1])
	failures := tally.Total(own.failures[from : to+1])
	otherCalls := tally.Total(others.calls[from:to])
	if failures*otherCalls <= differences.MinContrast*tally.Total(others.failures[from:to])*calls {
		return false
	}
	evidence := (failures - usual*calls) * math.Log1p(otherCalls/calls)
	isNew := tally.Total(others.calls[:firstPositive(own.calls[:])]) >= minBaselineCalls
	return evidence >= minVersionEvidence || isNew && evidence >= minNewVersionEvidence
}

// without adds up the outcomes of the other versions.
func (c versionCounts) without(version string) (all outcomes) {
	for name, o := range c {
		if name == version {
			continue
		}
		for tick := range versionTicks {
			all.calls[tick] += o.calls[tick]
			all.failures[tick] += o.failures[tick]
		}
	}
	return all
}

// sparesVersions reports whether some clues are about the calls of one version to a dependency, while others are about
// more versions. Another error is then another fault, even without a pause.
func sparesVersions(some, others []clue) bool {
	at := some[len(some)/2].at
	if at == nil || at.version == "" || at.place.Origin != Dependency {
		return false
	}
	inOther := func(c clue) bool { return c.at != nil && c.at.service == at.service && c.at.version != at.version }
	here := float64(tally.Count(some, inOther))
	there := float64(tally.Count(others, inOther))
	if here > maxOtherFailures*float64(len(some)) || there <= maxOtherFailures*float64(len(others)) {
		return false
	}
	return significance.Evidence(there, float64(len(others)), here, float64(len(some))) >= minVersionEvidence
}
