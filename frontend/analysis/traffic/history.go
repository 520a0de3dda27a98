package traffic

import (
	"slices"
	"strings"

	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
)

// Two things about an operation depend on what it has always been like: whether it is a stream that nothing marks, and
// whether a span without a code is unusual. An operation that has become so is a hang, or has stopped answering.

// Presumed is added to the facts of a stream that nothing marks, if its operation has no earlier calls. It may as well be
// a new operation that hangs. It is never stored.
const Presumed derived.Facts = 1 << 61

// The durations are exponents of two in nanoseconds, because coarse histograms are exact for those.
const (
	quickExponent  = 30 // 1.1 s
	longExponent   = 33 // 8.6 s
	minuteExponent = 35 // 34 s

	minStreams       = 3
	minStreamSeconds = 60
	maxQuickShare    = 0.05
	minLongShare     = 0.6
	minLeftShare     = 0.8
	minCodedShare    = 0.1
)

// conduct is how the calls of an operation have ended.
type conduct struct {
	// calls leaves out those that were refused. quick has the successes up to quickExponent, and left those whose client has.
	calls, quick, long, left, faults float64
	seconds                          float64
	// coded and uncoded have the calls that show whether the operation records codes.
	coded, uncoded float64
	// blurred has the calls that another release has counted, which may not show that their clients have left.
	blurred float64
}

func (c *conduct) add(k *rollups.Key, p *rollups.Point) {
	outcome := k.Facts.Outcome()
	switch {
	case k.Facts.Has(derived.Guessed | derived.Outdated):
		c.blurred += p.Calls
	case outcome == derived.OutcomeUnknown:
		c.uncoded += p.Calls
	case outcome == derived.OutcomeOK || k.Facts.Code() != 0:
		c.coded += p.Calls
	}
	if outcome == derived.OutcomeRefused {
		return
	}
	c.calls += p.Calls
	c.seconds += p.Durations.Seconds()
	c.long += longerThan(p, longExponent)
	switch {
	case outcome == derived.OutcomeCancelled || outcome == derived.OutcomeUnknown:
		c.left += p.Calls
	case outcome == derived.OutcomeOK:
		c.quick += p.Calls - longerThan(p, quickExponent)
	case k.Facts.Code() != 0:
		c.faults += p.Calls
	}
}

func longerThan(p *rollups.Point, exponent uint8) float64 {
	return p.Durations.Count() - p.Durations.UpTo(exponent)
}

// lasts reports whether the calls, if there are any, are long, and have not mostly run into a timeout.
func (c *conduct) lasts() bool {
	return c.quick <= maxQuickShare*c.calls && c.long >= minLongShare*c.calls && c.faults <= c.calls/2
}

func (c *conduct) isStream() bool {
	endsAsStream := c.seconds >= minStreamSeconds*c.calls || c.left >= minLeftShare*c.calls
	return c.calls >= minStreams && c.lasts() && endsAsStream
}

// mayHaveBeen reports whether calls that another release has counted may have been like later ones. A hang lasts longer.
func (c *conduct) mayHaveBeen(later *conduct) bool {
	return c.blurred > c.calls/2 && c.lasts() && later.seconds*c.calls <= 2*c.seconds*later.calls
}

// conductOf returns the conduct of each operation with server spans.
func conductOf(series []rollups.Series) map[string]*conduct {
	all := map[string]*conduct{}
	for i := range series {
		s := &series[i]
		if !isServer(derived.KindOf(s.Facts, s.Kind)) || s.Facts.Has(derived.Stream) {
			continue
		}
		if all[s.Operation] == nil {
			all[s.Operation] = new(conduct)
		}
		for j := range s.Points {
			all[s.Operation].add(&s.Key, &s.Points[j])
		}
	}
	return all
}

// findConduct sets the streams and the operations with codes. earlier has the series before the time range.
func (h *habits) findConduct(totals, earlier []rollups.Series) {
	h.streams = map[string]derived.Facts{}
	h.routesAreCoded = routesAreCoded(slices.Concat(totals, earlier))
	h.coded = map[string]bool{}
	past := conductOf(earlier)
	for operation, now := range conductOf(totals) {
		before := past[operation]
		if before == nil {
			before = new(conduct)
		}
		coded := now.coded + before.coded
		h.coded[operation] = coded > minCodedShare*(coded+now.uncoded+before.uncoded)
		switch {
		case operation == "" || operation == rollups.OtherOperations:
		case before.isStream() && now.lasts(), before.mayHaveBeen(now) && now.isStream():
			h.streams[operation] = derived.Stream
		case now.isStream() && before.calls < minStreams && before.lasts():
			h.streams[operation] = derived.Stream | Presumed
		}
	}
}

// routesAreCoded reports whether the outer spans of a service that have a route usually have a code.
func routesAreCoded(series []rollups.Series) bool {
	var c conduct
	for i := range series {
		s := &series[i]
		if ClassOf(&s.Key) == derived.ClassCall && s.Facts&(derived.Routed|derived.RPC) == derived.Routed {
			c.add(&s.Key, &s.Points[0])
		}
	}
	return c.coded > c.uncoded
}

// usuallyHasCode also holds for the calls whose name has no path, if those with a route have codes. A crash loses both.
func (h *habits) usuallyHasCode(p *part) bool {
	isUnnamed := isOuterCall(p) && lacksRoute(p) && !strings.Contains(p.Operation, "/")
	return h.coded[p.Operation] || h.routesAreCoded && isUnnamed
}

// dependsOnConduct reports whether a series may be of a stream, or has spans without a code.
func dependsOnConduct(s *rollups.Series) bool {
	if !isServer(derived.KindOf(s.Facts, s.Kind)) || s.Facts.Has(derived.Stream|derived.ProbeFacts|derived.Guessed) {
		return false
	}
	return s.Facts.Has(derived.NoCode) || lastsLikeStream(s)
}

// lastsLikeStream reports whether some calls of an operation or an edge last as long as streams do.
func lastsLikeStream(s *rollups.Series) bool {
	exponent := uint8(minuteExponent)
	if s.Facts.Has(derived.Cancelled) {
		exponent = longExponent
	}
	isLong := func(p rollups.Point) bool {
		counts := p.Durations.Counts
		return len(counts) > 0 && counts[len(counts)-1].Bucket.Exponent() > exponent
	}
	return slices.ContainsFunc(s.Points, isLong)
}

// withConduct returns the names of the services that have a series which dependsOnConduct.
func withConduct(series []rollups.Series) (names []string) {
	for i := range series {
		if dependsOnConduct(&series[i]) {
			names = append(names, series[i].Service)
		}
	}
	return names
}

// isInDoubt reports whether earlier spans could change what the totals of a service say about an operation.
func isInDoubt(totals []rollups.Series) bool {
	for _, c := range conductOf(totals) {
		lacksCodes := c.uncoded > 0 && c.coded <= minCodedShare*(c.coded+c.uncoded)
		if lacksCodes || c.calls > 0 && c.lasts() {
			return true
		}
	}
	return false
}

// lookBack reads the earlier spans of those of some sorted nodes that are in doubt.
func (q *reading) lookBack(nodes []rollups.Node) error {
	if q.rules.Recall == 0 {
		return nil
	}
	var names []string
	for _, n := range nodes {
		if isInDoubt(q.totals[n]) {
			names = append(names, n.Name)
		}
	}
	if len(names) == 0 {
		return nil
	}
	series, err := q.readHistory(slices.Compact(names))
	if err != nil {
		return err
	}
	for _, s := range series {
		n := CallerOf(&s.Key)
		_, isWanted := slices.BinarySearchFunc(nodes, n, rollups.Node.Compare)
		if isWanted {
			q.earlier[q.owner(n)] = append(q.earlier[q.owner(n)], totalOf(&s))
			delete(q.habits, q.owner(n))
		}
	}
	return nil
}

// readHistory reads whole hours, and then the minutes up to the time range. A hang must not be its own history.
func (q *reading) readHistory(names []string) (series []rollups.Series, err error) {
	hours := q.earlierRange(ByOperation|ByReason, q.rules.Recall)
	hours.Services = names
	hours.NoOutgoing = true
	minutes := *hours
	if hours.To > q.from {
		hours.To -= min(hours.To, minutesOfHour)
	}
	minutes.From = hours.To
	minutes.To = q.from
	for _, req := range []*rollups.Request{hours, &minutes} {
		if req.To <= req.From {
			continue
		}
		req.Step = uint32(req.To - req.From)
		a, err := q.source.Rollups(q.ctx, q.tenant, req) // the time is too long to be scanned for exact facts
		if err != nil {
			return nil, err
		}
		q.note(&a.Completeness)
		series = append(series, a.Series...)
	}
	return series, nil
}
