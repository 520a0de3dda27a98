package differences

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/clewtrace/clew/frontend/analysis/course"
	"github.com/clewtrace/clew/frontend/analysis/significance"
	"github.com/clewtrace/clew/storage"
)

// A change is a cause only if it came first. People deploy and switch flags because of an incident, and what they have
// changed then differs from the time before it as clearly as its cause does.

const (
	// onsetPrecision is how long after Query.Since a problem may have begun.
	onsetPrecision = time.Minute
	// changeTick is the precision of the time of a change.
	changeTick = 15 * time.Second
	// maxReleaseLead is how long before a problem the earlier calls may end, if a release since then is a second cause.
	maxReleaseLead = 3 * time.Minute
	// leakReach is how long before a gradual problem its release is looked for.
	leakReach = time.Hour
)

// onset returns Since in nanoseconds since the Unix epoch.
func (q *Query) onset() uint64 { return uint64(max(q.Since.UnixNano(), 0)) }

// changed returns the attribute or the flag, if any, that changed in all calls when the problem began. It also returns
// the comparison of the affected calls with the earlier calls.
func (s *causeSearch) changed(ctx context.Context) ([]Cause, *Differences, error) {
	causes, d, err := s.changedSinceEarlier(ctx)
	if causes != nil || err != nil {
		return causes, d, err
	}
	if s.hasNewRelease() && s.During.End > s.onset()+uint64(minEarlier) { // it may have replaced the cause
		first := *s.Query
		first.During = storage.TimeRange{Start: s.onset(), End: s.onset() + uint64(minEarlier/2)}
		causes, err = first.changedRelease(ctx, nil)
	}
	if causes == nil && err == nil && s.IsGradual {
		longAgo := *s.Query
		longAgo.Calm = storage.TimeRange{End: s.onset() - min(uint64(leakReach), s.onset())}
		causes, err = longAgo.changedRelease(ctx, s.now)
	}
	return causes, d, err
}

// withRelease adds the release, if any, that began to fail the sort of calls that a cause names. Once a rollout is
// complete, the release no longer sets the affected calls apart from the others.
func (s *causeSearch) withRelease(ctx context.Context, first Cause) ([]Cause, error) {
	if first.Flag != "" || strings.HasPrefix(first.Attribute, "resource.") { // it names a change or a place itself
		return []Cause{first}, nil
	}
	if s.isOneCustomer(first) { // its own data explains that better
		return []Cause{first}, nil
	}
	if s.earlier().End+uint64(maxReleaseLead) < s.onset() {
		return []Cause{first}, nil
	}
	release, err := s.changedRelease(ctx, s.now)
	if release == nil || err != nil {
		return []Cause{first}, err
	}
	worked, err := s.workedWithout(ctx, first.Condition, release[0].Condition)
	if !worked || err != nil {
		return []Cause{first}, err
	}
	return []Cause{first, release[0]}, nil
}

// workedWithout reports whether a sort of calls existed earlier, and has stayed good wherever it lacks a release.
func (s *causeSearch) workedWithout(ctx context.Context, sort, release string) (bool, error) {
	calls := s.Calls + " && " + sort
	earlier, err := s.countByTick(ctx, calls, s.earlier())
	if sum(earlier) < minCallsOfKind || err != nil {
		return false, err
	}
	calls += " && !(" + release + ")"
	without, err := s.countByTick(ctx, calls, s.beginning())
	if sum(without) == 0 || err != nil {
		return err == nil, err
	}
	bad, err := s.countByTick(ctx, calls+" && "+s.selection(), s.beginning())
	return !s.areUnusual(sum(bad), sum(without)), err
}

// beginning returns the first time of the problem. It is as long as During.
func (q *Query) beginning() storage.TimeRange {
	return storage.TimeRange{Start: q.onset(), End: min(q.onset()+q.During.End-q.During.Start, q.During.End)}
}

// areUnusual reports whether significantly more of some stored calls are bad than in the baseline.
func (s *causeSearch) areUnusual(bad, calls float64) bool {
	all := s.now.stored.spans.both()
	return significance.Evidence(bad, calls, s.Usual*all, all) >= minEvidence
}

// changedRelease is changedSinceEarlier for releases alone. now is the result of q.Compare, or nil.
func (q Query) changedRelease(ctx context.Context, now *Differences) (causes []Cause, err error) {
	q.Flags = nil
	s := &causeSearch{Query: &q, now: now, onlyReleases: true}
	if now == nil {
		s.now, err = q.Compare(ctx)
	}
	if err == nil {
		causes, _, err = s.changedSinceEarlier(ctx)
	}
	for i := range causes {
		causes[i].Minutes = int(time.Duration(q.During.End - q.During.Start).Round(time.Minute).Minutes())
	}
	return causes, err
}

// changedSinceEarlier is changed for only the times During and earlier.
func (s *causeSearch) changedSinceEarlier(ctx context.Context) ([]Cause, *Differences, error) {
	if err := s.readEarlier(ctx); err != nil {
		return nil, nil, err
	}
	c, err := s.comparison(s.Calls, s.selection(), s.During)
	if err == nil && !s.now.hasBothSides() { // Compare had no reason to count the numbers
		err = s.now.countNumbers(ctx, s.Source, s.Tenant, c)
	}
	if err != nil {
		return nil, nil, err
	}
	d := &Differences{comparison: s.now.against(s.before.comparison), stored: s.now.stored.against(s.before.stored), Completeness: s.now.Completeness}
	if !s.before.complete() {
		d.Completeness = s.before.Completeness
	}
	d.effects = s.now.effects
	d.rank(c.Selection)
	found := slices.DeleteFunc(d.newValues(s.before, s.now), func(c candidate) bool { return s.onlyReleases && !isRelease(c.Attribute) })
	flags, err := s.changedFlags(ctx)
	if err != nil {
		return nil, d, err
	}
	first, ok, err := s.firstValid(ctx, asChanges(append(found, flags...)), s.sizesFailure, s.cameLater, s.ranWell)
	if !ok {
		return nil, d, err
	}
	return []Cause{first}, d, nil
}

// hasNewRelease reports whether some calls have a release that none had earlier.
func (s *causeSearch) hasNewRelease() bool {
	for attribute, of := range s.now.compared {
		before := s.before.compared[attribute]
		isNew := func(literal string) bool { return before.count(literal).both() == 0 }
		if isRelease(attribute) && slices.ContainsFunc(slices.Collect(maps.Keys(of.values)), isNew) {
			return true
		}
	}
	return false
}

// ranWell reports whether a candidate is a release that the problem did not begin with, and that no other release does
// better than at the same time.
func (s *causeSearch) ranWell(ctx context.Context, c *candidate) (bool, error) {
	if !isRelease(c.Attribute) || !c.Changed && !s.InDependency {
		return false, nil
	}
	k := course.NewClock(storage.TimeRange{Start: s.earlier().Start, End: s.beginning().End}, course.Tick)
	var counts [3][]float64
	for i, calls := range []string{c.Condition, c.Condition + " && " + s.selection(), "!(" + c.Condition + ")"} {
		var err error
		if counts[i], err = s.reader().Read(ctx, "{ "+s.Calls+" && "+calls+" }", "count_over_time()", k); err != nil {
			return false, err
		}
	}
	with := make(course.Course, len(counts[0]))
	for i, bad := range counts[1] {
		with[i] = course.Count{Calls: max(counts[0][i], bad), Bad: bad}
	}
	calm := course.Count{Calls: sum(counts[0]), Bad: s.Usual * sum(counts[0])}
	t, released := with.Worst(calm), k.Time(with.First())
	isSoon := s.onset() <= released+uint64(course.Soon+s.Step)
	switch {
	case !c.Changed && sum(counts[2][t.From:t.To]) >= minCallsOfKind:
		return false, nil
	case s.HitsOthers:
		return true, nil
	case isSoon && (!s.InDependency || s.IsGradual || s.Bad == ""):
		return false, nil
	case s.Bad != "" && t.Calls > 0 && k.BeganLater(with, t, calm) < t.Doubtful():
		return false, nil
	}
	grows, err := s.reader().Grows(ctx, "{ "+s.Calls+" && "+c.Condition+" }", storage.TimeRange{Start: released, End: s.onset()})
	return !grows, err
}

// cameLater reports whether a candidate is a change, and the calls without it were bad before it was made.
func (s *causeSearch) cameLater(ctx context.Context, c *candidate) (bool, error) {
	if c.Flag != "" {
		return s.Flags.cameLater(c), nil
	}
	if !c.Changed && !strings.HasPrefix(c.Attribute, "resource.") {
		return false, nil
	}
	isLate, err := s.beganWithout(ctx, c.Condition)
	if !isLate || err != nil {
		return false, err
	}
	if c.Changed || isRelease(c.Attribute) {
		return true, nil
	}
	if err := s.readEarlier(ctx); err != nil { // a pod or a region that ran before is no change
		return false, err
	}
	of := s.before.compared[c.Attribute]
	return of == nil || c.count(of).both() == 0, nil
}

// beganWithout reports whether a problem began before its calls met a condition. It reads as much time as During has.
func (s *causeSearch) beganWithout(ctx context.Context, condition string) (bool, error) {
	first := s.beginning()
	with := s.Calls + " && " + condition
	badWith, err := s.countByTick(ctx, with+" && "+s.selection(), first)
	if err != nil {
		return false, err
	}
	if sum(badWith) == 0 { // the first calls of a gradual problem are not bad yet
		calls, err := s.countByTick(ctx, with, first)
		if sum(calls) == 0 || err != nil {
			return err == nil, err
		}
	}
	bad, err := s.countByTick(ctx, s.Calls+" && "+s.selection(), first)
	if err != nil {
		return false, err
	}
	var earlyBad float64
	ticks := 0
	for ; ticks < len(bad) && badWith[ticks] <= minCovered*bad[ticks]; ticks++ {
		earlyBad += bad[ticks] - badWith[ticks]
	}
	if time.Duration(ticks)*changeTick < onsetPrecision {
		return false, nil
	}
	first.End = min(first.End, first.Start+uint64(ticks)*uint64(changeTick))
	early, err := s.countByTick(ctx, s.Calls, first)
	return s.areUnusual(earlyBad, sum(early)), err
}

// countByTick counts the stored calls that match a condition in each changeTick of a time range.
func (q *Query) countByTick(ctx context.Context, calls string, r storage.TimeRange) ([]float64, error) {
	return q.reader().Read(ctx, "{ "+calls+" }", "count_over_time()", course.NewClock(r, changeTick))
}

func (q *Query) reader() course.Reader {
	return course.Reader{Source: q.Source, Tenant: q.Tenant, OnRead: q.OnRead}
}

func sum(numbers []float64) (all float64) {
	for _, n := range numbers {
		all += n
	}
	return all
}
