package findings

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/clewtrace/clew/analysis/traffic"
	"github.com/clewtrace/clew/query/traceql"
	"github.com/clewtrace/clew/storage/tenant/redact"
)

const (
	// minShownGap is the least by which the two fractions of any reported cause differ.
	minShownGap = 0.05
	// maxChecked limits the candidates for a cause that are checked with further queries.
	maxChecked = 3
	// An attribute with at most maxKinds values may name kinds of calls, whose latencies are compared one by one.
	maxKinds = 30
	// minEarlier is the shortest time before a finding whose calls are read.
	minEarlier = 6 * time.Minute
)

// Cause is a value, a few values or a range of an attribute that the affected calls have in common. Affected and
// Others are the fractions of the affected calls and of the other calls that have it.
type Cause struct {
	Attribute string `json:"attribute"` // in TraceQL syntax
	// Value is a value, a text such as "a, b or c", or a range such as ">= 100".
	Value     string  `json:"value"`
	Condition string  `json:"condition"`
	Affected  float64 `json:"affected"`
	Others    float64 `json:"others"`
	// Changed is set if the attribute changed in all calls at once. Others is then the fraction of the calls
	// before the finding.
	Changed bool `json:"changed,omitempty"`
	// Operation is set if the finding covers several operations. The fractions are those of this one.
	Operation string `json:"operation,omitempty"`
	// Minutes is set if the fractions are those of only so many minutes of the finding.
	Minutes int `json:"minutes,omitempty"`
}

// causeQuery describes the calls of a finding to findCauses.
type causeQuery struct {
	service traffic.Service
	// calls is the TraceQL condition for the calls among the spans of service, and bad is the condition for the
	// affected ones among them. If bad is empty, all calls count as affected.
	calls, bad string
	// since and until are the limits of the finding. during is the part of that time whose spans are read.
	since, until time.Time
	during       period
	// usual is the share of calls that bad matches in the baseline.
	usual float64
	// part is set if the finding was detected in only one version, region or pod.
	part part
	// weighted is set if the traffic is sampled.
	weighted bool
	// compared is the comparison of bad with the other calls, if the caller has already made it.
	compared *Differences
}

// selection returns the TraceQL condition for the affected calls.
func (q *causeQuery) selection() string {
	if q.bad == "" {
		return "true"
	}
	return q.bad
}

// earlier returns the time before the finding that is compared with it. It leaves out the last minute, in which
// the problem may have begun unnoticed.
func (q *causeQuery) earlier() period {
	end := q.since.Add(-time.Minute)
	return periodOf(end.Add(-max(time.Duration(q.during.to-q.during.from)/2, minEarlier)), end)
}

// causeSearch looks for the causes of one finding.
type causeSearch struct {
	*finder
	*causeQuery
	now    *Differences // the affected calls against the others
	before *Differences // the second half of the earlier time against the first; see readEarlier
}

// findCauses sets the Causes and AttributesCompared of a finding. It returns q.calls, narrowed to the calls
// that have the first cause.
func (f *finder) findCauses(ctx context.Context, found *Finding, q *causeQuery) (calls string, err error) {
	s := &causeSearch{finder: f, causeQuery: q, now: q.compared}
	if s.now == nil {
		if s.now, err = f.compareCalls(ctx, q, q.calls, q.selection(), q.during, period{}); err != nil {
			return q.calls, err
		}
	}
	causes, err := s.among(ctx)
	conclusive := s.now.conclusive()
	if len(causes) == 0 && err == nil {
		var change *Differences
		if causes, change, err = s.changed(ctx); err == nil {
			conclusive = conclusive || s.now.spans[rest] < minShareGap*s.now.spans[selected] && change.conclusive()
		}
	}
	for _, c := range causes {
		if read := time.Duration(q.during.to - q.during.from); read+time.Minute <= q.until.Sub(q.since) {
			c.Minutes = int(read.Round(time.Minute).Minutes())
		}
		if found.Operation == "" && found.Dependency == "" && found.group != nil {
			c.Operation = found.group.lead().operation
		}
		found.Causes = append(found.Causes, c)
	}
	found.AttributesCompared = len(causes) > 0 || conclusive && err == nil && s.now.isVisibleTo(redact.FromContext(ctx))
	if len(causes) == 0 {
		return q.calls, err
	}
	return q.calls + " && " + causes[0].Condition, err
}

// among returns up to two causes that distinguish the affected calls from the other calls of the same time.
func (s *causeSearch) among(ctx context.Context) ([]Cause, error) {
	first, ok, err := s.firstValid(ctx, s.now.candidates(s.usual))
	if !ok && err == nil {
		first, ok, err = s.frequentValues(ctx)
	}
	if !ok && err == nil && s.part != (part{}) {
		// The detection has already found this part to be significantly worse than before.
		first = s.now.causeOf(s.part.attribute(), strconv.Quote(s.part.value))
		if ok = first.Affected-first.Others >= minShownGap && s.now.hasBothSides(); ok {
			return []Cause{first}, nil
		}
	}
	if !ok || err != nil {
		return nil, err
	}
	// Look for a second cause among the calls that have the first. That rules out attributes that are merely
	// correlated with the first, such as the pods of a version.
	within, err := s.compareCalls(ctx, s.causeQuery, s.calls+" && "+first.Condition, s.bad, s.during, period{})
	if err != nil {
		return []Cause{first}, err
	}
	first.Affected, first.Others = s.now.fractions(within.spans) // exact, also where a list of values was cut
	next, ok, err := s.firstValid(ctx, slices.DeleteFunc(within.candidates(s.usual), func(c candidate) bool { return c.Attribute == first.Attribute }))
	if ok {
		next, err = s.recount(ctx, next)
	}
	if !ok || err != nil || next.Affected-next.Others < minShownGap {
		return []Cause{first}, err
	}
	return []Cause{first, next}, nil
}

// firstValid returns the first candidate that does not merely accompany the problem.
func (s *causeSearch) firstValid(ctx context.Context, candidates []candidate) (Cause, bool, error) {
	for _, c := range candidates[:min(len(candidates), maxChecked)] {
		spurious, err := s.isSpurious(ctx, &c)
		if !spurious || err != nil {
			return c.Cause, err == nil, err
		}
	}
	return Cause{}, false, nil
}

// isSpurious reports whether one of the checks of a candidate rules it out.
func (s *causeSearch) isSpurious(ctx context.Context, c *candidate) (bool, error) {
	for _, check := range []func(context.Context, *candidate) (bool, error){s.marksKind, s.drifts, s.wasAlwaysBad, s.wasAlwaysSlower} {
		is, err := check(ctx, c)
		if is || err != nil {
			return is, err
		}
	}
	return false, nil
}

// marksKind reports whether a candidate is the only value of an attribute that some kinds of spans always have, and
// others never: the port in the spans of queries, but not in those of a pool. It tells no calls of one kind apart.
func (s *causeSearch) marksKind(ctx context.Context, c *candidate) (bool, error) {
	of, names := s.now.compared[c.Attribute], s.now.compared["name"]
	if of == nil || names == nil || len(of.values) != 1 || len(names.values) < 2 {
		return false, nil
	}
	with, err := s.count(ctx, s.calls+" && "+c.Condition)
	if err != nil || with.compared["name"] == nil {
		return false, err
	}
	var alike float64
	for name := range with.compared["name"].values {
		alike += names.count(name).both()
	}
	return with.spans.both() >= (1-minShownGap)*alike, nil
}

// wasAlwaysBad reports whether too few of the affected calls with a candidate are new. The calls of a large model may
// always have been slow, and those of a crawler may always have failed.
func (s *causeSearch) wasAlwaysBad(ctx context.Context, c *candidate) (bool, error) {
	bad, all := s.now.spans[selected], s.now.spans.both()
	areFew := func(usual float64) bool { return c.Affected*bad-usual*all < minCovered*(bad-s.usual*all) }
	if s.bad == "" || !areFew(s.usual) { // even if all usual bad calls had it
		return false, nil
	}
	comparison, err := s.comparison(s.calls+" && "+s.bad, c.Condition, s.earlier(), period{})
	if err != nil {
		return false, err
	}
	earlier, err := s.countCalls(ctx, comparison, false)
	if err != nil {
		return false, err
	}
	return areFew(s.usual * earlier.spans[selected] / max(earlier.spans.both(), 1)), nil
}

// readEarlier sets s.before.
func (s *causeSearch) readEarlier(ctx context.Context) error {
	if s.before != nil {
		return nil
	}
	p := s.earlier()
	c, err := s.comparison(s.calls, "true", p, period{p.from + (p.to-p.from)/2, p.to})
	if err != nil {
		return err
	}
	d, err := s.countCalls(ctx, c, true)
	if err == nil {
		d.rank(c.Selection)
		s.before = d
	}
	return err
}

// drifts reports whether a candidate's values are new, and its attribute was already changing before the finding,
// as a counter or the ID of a batch does. Such values coincide with any change in time.
func (s *causeSearch) drifts(ctx context.Context, c *candidate) (bool, error) {
	if c.interval == (interval{}) && (!isID(c.Attribute) || isInstance(c.Attribute)) {
		return false, nil
	}
	if err := s.readEarlier(ctx); err != nil {
		return false, err
	}
	of := s.before.compared[c.Attribute]
	if of == nil || c.count(of).both() > maxEarlierShare*c.Affected*s.before.spans.both() {
		return false, nil
	}
	return s.before.shift(c.Attribute) >= minDrift, nil
}

// wasAlwaysSlower reports whether many calls without a candidate have slowed down about as much as those with it.
// If all calls take longer, the slowest are those that were always slower, such as large requests. Each other value
// is judged by itself: a small model may have slowed down with the large one, while embeddings have not.
func (s *causeSearch) wasAlwaysSlower(ctx context.Context, c *candidate) (bool, error) {
	if !strings.HasPrefix(s.bad, "duration") || strings.HasPrefix(c.Attribute, "resource.") {
		return false, nil
	}
	with, err := s.slowdowns(ctx, c.Condition, "")
	if err != nil || with[""] == 0 {
		return false, err
	}
	isAlike := func(slowdown float64) bool { return slowdown >= minFactor && slowdown >= math.Sqrt(with[""]) }
	without, err := s.slowdowns(ctx, "!("+c.Condition+")", "")
	of := s.now.compared[c.Attribute]
	if err != nil || isAlike(without[""]) || c.literals == nil || of == nil || len(of.values) < 3 || len(of.values) > maxKinds {
		return isAlike(without[""]), err
	}
	byValue, err := s.slowdowns(ctx, "!("+c.Condition+")", c.Attribute)
	var alike float64
	for value, slowdown := range byValue {
		if n := of.count(value).both(); n >= minBaselineCalls/2 && isAlike(slowdown) {
			alike += n
		}
	}
	return alike >= c.count(of).both()/2, err
}

// slowdowns returns the factor by which the median of the calls that match a condition has risen. It has one for each
// literal of the attribute by, or else one for "".
func (s *causeSearch) slowdowns(ctx context.Context, condition, by string) (map[string]float64, error) {
	text := spansOf(s.service, s.calls+" && "+condition) + " | quantile_over_time(duration, 0.5)"
	if by != "" {
		text += " by (" + by + ")"
	}
	q, err := traceql.Parse(text)
	if err != nil {
		return nil, err
	}
	medians := [2]map[string]float64{{}, {}}
	for i, p := range []period{s.earlier(), s.during} {
		a, err := s.source.QueryMetrics(ctx, s.tenant, &traceql.MetricsRequest{Query: q, Start: p.from, End: p.to, Instant: true})
		if err != nil {
			return nil, err
		}
		for _, series := range a.Series {
			value := ""
			if at := slices.IndexFunc(series.Labels, func(l traceql.Attribute) bool { return l.Name == by }); at >= 0 {
				value = series.Labels[at].Value.String()
			}
			if len(series.Points) > 0 {
				medians[i][value] = series.Points[0].Value
			}
		}
	}
	factors := map[string]float64{}
	for value, before := range medians[0] {
		if before > 0 {
			factors[value] = medians[1][value] / before
		}
	}
	return factors, nil
}

// frequentValues looks for a cause in the attributes that have too many values to be compared, such as IDs. The
// affected calls alone have few values if some of them are the cause.
func (s *causeSearch) frequentValues(ctx context.Context) (best Cause, ok bool, err error) {
	names := slices.DeleteFunc(slices.Clone(s.now.Skipped), func(name string) bool { return !s.now.mayExplain(&Difference{Attribute: name}) })
	if len(names) == 0 {
		return best, false, nil
	}
	affected, err := s.count(ctx, s.calls+" && "+s.bad)
	if err != nil {
		return best, false, err
	}
	var candidates []candidate
	for _, name := range names {
		c, ok := affected.commonest(name)
		if !ok || len(candidates) == maxChecked {
			continue
		}
		if c.Cause, err = s.recount(ctx, c.Cause); err != nil {
			return best, false, err
		}
		if c.evidence = s.now.evidenceFor(c.Affected, c.Others) - float64(len(c.literals))*math.Log(s.now.stored.spans.both()); s.now.explains(&c, s.usual) {
			candidates = append(candidates, c)
		}
	}
	return s.firstValid(ctx, candidates)
}

// changed returns the attribute, if any, that changed in all calls when the finding began. It also returns the
// comparison of the affected calls with the earlier calls.
func (s *causeSearch) changed(ctx context.Context) ([]Cause, *Differences, error) {
	if err := s.readEarlier(ctx); err != nil {
		return nil, nil, err
	}
	c, err := s.comparison(s.calls, s.selection(), s.during, period{})
	if err == nil && !s.now.hasBothSides() { // Compare had no reason to count the numbers
		err = s.now.countNumbers(ctx, s.source, s.tenant, c)
	}
	if err != nil {
		return nil, nil, err
	}
	d := &Differences{comparison: s.now.against(s.before.comparison), stored: s.now.stored.against(s.before.stored), Completeness: s.now.Completeness}
	if !s.before.complete() {
		d.Completeness = s.before.Completeness
	}
	d.rank(c.Selection)
	return d.newValue(s.before, s.now), d, nil
}

// recount returns a cause with its fractions among all calls.
func (s *causeSearch) recount(ctx context.Context, c Cause) (Cause, error) {
	with, err := s.count(ctx, s.calls+" && "+c.Condition)
	if err == nil {
		c.Affected, c.Others = s.now.fractions(with.spans)
	}
	return c, err
}

// count counts the values of some of the calls, with the affected ones as the selection.
func (s *causeSearch) count(ctx context.Context, calls string) (*Differences, error) {
	c, err := s.comparison(calls, s.bad, s.during, period{})
	if err != nil {
		return nil, err
	}
	return s.countCalls(ctx, c, false)
}

func (f *finder) countCalls(ctx context.Context, c *Comparison, withNumbers bool) (*Differences, error) {
	d, err := countValues(ctx, f.source, f.tenant, c)
	if err == nil && withNumbers {
		err = d.countNumbers(ctx, f.source, f.tenant, c)
	}
	if err == nil {
		f.addCompleteness(&d.Completeness.Completeness)
	}
	return d, err
}

// comparison compares the calls that match two conditions with those that match only the first.
func (q *causeQuery) comparison(calls, selection string, all, selected period) (*Comparison, error) {
	parsed, err := traceql.Parse(spansOf(q.service, calls) + " | { " + selection + " }")
	if err != nil {
		return nil, err
	}
	stages := parsed.Pipeline.Stages
	c := &Comparison{Spans: &traceql.Pipeline{Stages: stages[:1]}, Start: all.from, End: all.to, SelectionStart: selected.from, SelectionEnd: selected.to, Weighted: q.weighted}
	c.Selection, _ = stages[1].(*traceql.Filter)
	return c, nil
}

// compareCalls runs and ranks a comparison.
func (f *finder) compareCalls(ctx context.Context, of *causeQuery, calls, selection string, all, selected period) (*Differences, error) {
	c, err := of.comparison(calls, selection, all, selected)
	if err != nil {
		return nil, err
	}
	d, err := Compare(ctx, f.source, f.tenant, c)
	if err == nil {
		f.addCompleteness(&d.Completeness.Completeness)
	}
	return d, err
}

// causeSentences describes the causes of a finding, with a space before each sentence. adjective describes the
// affected calls, as "slow" does.
func causeSentences(f *Finding, adjective string) string {
	var b strings.Builder
	for _, c := range f.Causes {
		calls, others, sample := "the "+adjective+" calls", "the others", ""
		if c.Operation != "" {
			calls += " to " + operationWords(c.Operation)
		}
		if c.Changed {
			others = "the calls before"
		}
		if c.Minutes > 0 {
			sample = fmt.Sprintf(", in a sample of %d minutes", c.Minutes)
		}
		share := percent(c.Affected) // may begin with a word
		fmt.Fprintf(&b, " %s of %s have %s, and %s of %s%s.", strings.ToUpper(share[:1])+share[1:], calls, c.Condition, percent(c.Others), others, sample)
	}
	return b.String()
}
