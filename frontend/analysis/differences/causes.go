package differences

import (
	"context"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/redact"
)

const (
	// minShownGap is the least by which the two fractions of any reported cause differ.
	minShownGap = 0.05
	// maxChecked limits the candidates for a cause that are checked with further queries.
	maxChecked = 3
	// An attribute with at most maxKinds values may name kinds of calls, whose latencies are compared one by one.
	maxKinds = 30
	// A kind of call has slowed down if minCallsOfKind calls take minSlowdown times as long.
	minCallsOfKind, minSlowdown = 10, 1.5
	// minEarlier is the shortest time before a finding whose calls are read.
	minEarlier = 6 * time.Minute
)

// Cause is a value, a few values or a range of an attribute that the affected calls have in common. Affected and
// Others are the fractions of the affected calls and of the other calls that have it.
type Cause struct {
	Attribute string `json:"attribute"` // in TraceQL syntax
	// Value is a value, a text such as "a, b or c", or a range such as ">= 100".
	Value string `json:"value"`
	// Values is set if Value lists several.
	Values    []string `json:"values,omitempty"`
	Condition string   `json:"condition"`
	Affected  float64  `json:"affected"`
	Others    float64  `json:"others"`
	// Changed is set if the attribute changed in all calls at once. Others is then the fraction of the calls
	// before the incident.
	Changed bool `json:"changed,omitempty"`
	// Operation is set if the incident covers several operations. The fractions are those of this one.
	Operation string `json:"operation,omitempty"`
	// Minutes is set if the fractions are those of only so many minutes of the incident.
	Minutes int `json:"minutes,omitempty"`
	// Flag is the key of a feature flag, whose variant is Value. Attribute is then "feature_flag." and that key. Condition
	// selects the spans that record such an evaluation, and is empty if only log records do.
	Flag string `json:"flag,omitempty"`
	// Sampled is set for a flag, and for a customer whom another span of the trace names. The fractions are those of a
	// sample of so many calls, which have all evaluated the flag or name a customer.
	Sampled int `json:"sampled,omitempty"`
	// Customers is set if the cause is so many customers. Their names are personal data, so Value has only their number,
	// and Values and Condition are empty.
	Customers int `json:"customers,omitempty"`
	// Call is set if Condition selects other spans of the traces than the calls. It is an affected call with the cause.
	Call Call `json:"-"`
	// NamedBy is the service whose span names the customer in the trace of Call.
	NamedBy *string `json:"-"`
}

// Excludes reports whether two causes have the same attribute, and are known to have no value in common.
func (c Cause) Excludes(o Cause) bool {
	if c.Customers > 0 || o.Customers > 0 {
		return false
	}
	others := o.values()
	return c.Attribute == o.Attribute && !slices.ContainsFunc(c.values(), func(v string) bool { return slices.Contains(others, v) })
}

// values returns the values that a cause lists. Of a range it returns the direction, because each sample gives
// another bound.
func (c Cause) values() []string {
	if strings.IndexAny(c.Value, "<>") == 0 {
		return []string{c.Value[:1]}
	}
	return append([]string{c.Value}, c.Values...) // releases up to 0.5.0 store only Value
}

// Query describes the calls of a problem.
type Query struct {
	Source spans.TraceQL
	Tenant tenant.ID
	// OnRead gets the completeness of each comparison.
	OnRead func(*storage.Completeness)

	// Calls is the TraceQL condition for the calls, and Bad is the condition for the affected ones among them. If Bad
	// is empty, all calls count as affected.
	Calls, Bad string
	// Since is when the problem began. The spans that start in (During.Start, During.End] are read.
	Since  time.Time
	During storage.TimeRange
	// Calm, if set, is the time before Since that may be compared with. Other problems may lie outside of it.
	Calm storage.TimeRange
	// Usual is the share of calls that Bad matches in the baseline.
	Usual float64
	// PartAttribute and PartValue are set if the problem was detected in only one version, region or pod.
	PartAttribute, PartValue string
	// PartIsBlamed makes that part the cause, even if another attribute describes the affected calls more closely.
	PartIsBlamed bool
	// Effects are attributes that are known to follow from the failures, and so are no causes.
	Effects []string
	// Service is the name of the service that has the calls, and Flags the result of ReadFlags. Without it, no flag is a cause.
	Service string
	Flags   *Flags
	// Customers are span attributes that name a customer, beside those whose names say so.
	Customers []string
	// IsGradual is set if the problem has grown slowly, as a leak does.
	IsGradual bool
	// Step is by how much Since may be too late.
	Step time.Duration
	// InDependency is set if the problem arises in a dependency, and HitsOthers if its other callers have it too.
	InDependency, HitsOthers bool
	// Weighted is set if the traffic is sampled.
	Weighted bool
}

// selection returns the TraceQL condition for the affected calls.
func (q *Query) selection() string {
	if q.Bad == "" {
		return "true"
	}
	return q.Bad
}

// earlier returns the time before the finding that is compared with it. It leaves out the last minute, in which
// the problem may have begun unnoticed.
func (q *Query) earlier() storage.TimeRange {
	end := q.Since.Add(-time.Minute)
	if at := uint64(max(end.UnixNano(), 0)); q.Calm.End != 0 && (at > q.Calm.End || at <= q.Calm.Start) {
		end = time.Unix(0, int64(q.Calm.End))
	}
	start := end.Add(-max(time.Duration(q.During.End-q.During.Start)/2, minEarlier))
	return storage.TimeRange{Start: max(uint64(max(start.UnixNano(), 0)), q.Calm.Start), End: uint64(max(end.UnixNano(), 0))}
}

// causeSearch looks for the causes of one finding.
type causeSearch struct {
	*Query
	now    *Differences // the affected calls against the others
	before *Differences // the second half of the earlier time against the first; see readEarlier
	// earlierFlags is a sample of the earlier time; see readEarlierFlags.
	earlierFlags []flaggedCall
	// onlyReleases keeps other changes from being causes.
	onlyReleases bool
}

// FindCauses returns up to two causes. now is the result of q.Compare. compared reports whether the attributes could
// be compared: only then does the lack of a cause mean that none distinguishes the affected calls.
func (q *Query) FindCauses(ctx context.Context, now *Differences) (causes []Cause, compared bool, err error) {
	s := &causeSearch{Query: q, now: now}
	if now.effects, err = s.findErrorCodes(ctx); err != nil {
		return nil, false, err
	}
	now.effects = append(now.effects, q.Effects...)
	causes, err = s.among(ctx)
	if len(causes) == 1 && err == nil {
		causes, err = s.withRelease(ctx, causes[0])
	}
	conclusive := now.conclusive()
	if len(causes) == 0 && err == nil {
		var change *Differences
		causes, change, err = s.changed(ctx)
		if err == nil {
			conclusive = conclusive || now.spans[rest] < minShareGap*now.spans[selected] && change.conclusive()
		}
	}
	return causes, len(causes) > 0 || conclusive && err == nil && now.isVisibleTo(redact.FromContext(ctx)), err
}

// among returns up to two causes that distinguish the affected calls from the other calls of the same time.
func (s *causeSearch) among(ctx context.Context) ([]Cause, error) {
	// The detection has already found this part to be significantly worse than before.
	part := s.now.causeOf(s.PartAttribute, strconv.Quote(s.PartValue))
	partStandsOut := part.Affected-part.Others >= minShownGap && s.now.hasBothSides()
	if partStandsOut && s.PartIsBlamed {
		return []Cause{part}, nil
	}
	candidates := s.now.candidates(s.Usual)
	flags := s.Flags.candidates(s.now, s.Usual)
	for _, c := range flags {
		candidates = byWeight(candidates, c)
	}
	first, ok, err := s.firstOwn(ctx, customerFirst(candidates, s.Customers))
	if !ok && err == nil {
		first, ok, err = s.frequentValues(ctx)
	}
	if (!ok || isPath(first.Attribute)) && err == nil {
		var customer []Cause
		if customer, err = s.customerOfTraces(ctx, first); customer != nil {
			return customer, err
		}
	}
	if !ok && err == nil && partStandsOut {
		return []Cause{part}, nil
	}
	if !ok || err != nil {
		return nil, err
	}
	if first.Flag != "" { // no condition selects the calls that have it
		return []Cause{first}, nil
	}
	// Look for a second cause among the calls that have the first. That rules out attributes that are merely
	// correlated with the first, such as the pods of a version.
	within, err := s.With(first).Compare(ctx)
	if err != nil {
		return []Cause{first}, err
	}
	within.effects = s.now.effects
	first.Affected, first.Others = s.now.fractions(within.spans) // exact, also where a list of values was cut
	if flags != nil {
		next, err := s.flagWithin(ctx, first, within, flags)
		if next != nil || err != nil {
			return append([]Cause{first}, next...), err
		}
	}
	next, ok, err := s.firstOwn(ctx, slices.DeleteFunc(within.candidates(s.Usual), func(c candidate) bool { return c.Attribute == first.Attribute }))
	if ok {
		next, err = s.recount(ctx, next)
	}
	if !ok || err != nil || next.Affected-next.Others < minShownGap {
		return []Cause{first}, err
	}
	return []Cause{first, next}, nil
}

// flagWithin returns one of some flags that also explains which of the calls with a cause are affected, if any does.
func (s *causeSearch) flagWithin(ctx context.Context, first Cause, within *Differences, flags []candidate) ([]Cause, error) {
	f, err := s.With(first).ReadFlags(ctx, within)
	if err != nil {
		return nil, err
	}
	for _, c := range f.candidates(within, s.Usual) {
		if at := slices.IndexFunc(flags, func(o candidate) bool { return o.Flag == c.Flag }); at >= 0 {
			next, ok, err := s.firstOwn(ctx, flags[at:at+1])
			if !ok {
				return nil, err
			}
			return []Cause{next}, nil
		}
	}
	return nil, nil
}

// A check reports whether a candidate merely accompanies the problem.
type check func(context.Context, *candidate) (bool, error)

// firstOwn returns the first candidate that does not merely accompany the problem.
func (s *causeSearch) firstOwn(ctx context.Context, candidates []candidate) (Cause, bool, error) {
	return s.firstValid(ctx, candidates, s.marksKind, s.sizesFailure, s.splitsAtDuration, s.drifts, s.wasAlwaysBad, s.wasAlwaysSlower, s.cameLater, s.ranWell)
}

// firstValid returns the first candidate that is no timer, and that no check rules out.
func (s *causeSearch) firstValid(ctx context.Context, candidates []candidate, checks ...check) (Cause, bool, error) {
	candidates, err := s.withoutTimers(ctx, candidates)
	for _, c := range candidates[:min(len(candidates), maxChecked)] {
		spurious := false
		for i := 0; i < len(checks) && !spurious; i++ {
			if spurious, err = checks[i](ctx, &c); err != nil {
				return Cause{}, false, err
			}
		}
		if !spurious {
			return c.Cause, true, nil
		}
	}
	return Cause{}, false, err
}

// marksKind reports whether a candidate is the only value of an attribute that some kinds of spans always have, and
// others never: the port in the spans of queries, but not in those of a pool. It tells no calls of one kind apart.
func (s *causeSearch) marksKind(ctx context.Context, c *candidate) (bool, error) {
	of, names := s.now.compared[c.Attribute], s.now.compared["name"]
	if of == nil || names == nil || len(of.values) != 1 || len(names.values) < 2 {
		return false, nil
	}
	with, err := s.count(ctx, s.Calls+" && "+c.Condition)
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
	areFew := func(usual float64) bool { return c.Affected*bad-usual*all < minCovered*(bad-s.Usual*all) }
	if s.Bad == "" || !areFew(s.Usual) { // even if all usual bad calls had it
		return false, nil
	}
	if c.Flag != "" {
		share, err := s.earlierBadWith(ctx, c)
		return areFew(s.Usual * share), err
	}
	earlier, err := s.countEarlier(ctx, s.Calls+" && "+s.Bad, c.Condition)
	if err != nil {
		return false, err
	}
	return areFew(s.Usual * earlier.spans[selected] / max(earlier.spans.both(), 1)), nil
}

// readEarlier sets s.before.
func (s *causeSearch) readEarlier(ctx context.Context) error {
	if s.before != nil {
		return nil
	}
	p := s.earlier()
	c, err := s.comparison(s.Calls, "true", p)
	if err != nil {
		return err
	}
	c.SelectionStart, c.SelectionEnd = p.Start+(p.End-p.Start)/2, p.End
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
	isCounted := c.Flag == "" && isID(c.Attribute) && !isInstance(c.Attribute)
	if c.interval == (interval{}) && !isCounted {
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
	if !strings.HasPrefix(s.Bad, "duration") || strings.HasPrefix(c.Attribute, "resource.") {
		return false, nil
	}
	if c.Flag != "" {
		with, without, err := s.flagSlowdowns(ctx, c)
		return areAlike(with, without), err
	}
	with, err := s.slowdowns(ctx, c.Condition, "")
	if err != nil || with[""] == 0 {
		return false, err
	}
	isAlike := func(slowdown float64) bool { return areAlike(with[""], slowdown) }
	without, err := s.slowdowns(ctx, "!("+c.Condition+")", "")
	of := s.now.compared[c.Attribute]
	if err != nil || isAlike(without[""]) || c.literals == nil || of == nil || len(of.values) < 3 || len(of.values) > maxKinds {
		return isAlike(without[""]), err
	}
	byValue, err := s.slowdowns(ctx, "!("+c.Condition+")", c.Attribute)
	var alike float64
	for value, slowdown := range byValue {
		if n := of.count(value).both(); n >= minCallsOfKind && isAlike(slowdown) {
			alike += n
		}
	}
	return alike >= c.count(of).both()/2, err
}

// areAlike reports whether the calls without a candidate have slowed down about as much as those with it.
func areAlike(with, without float64) bool {
	return without >= minSlowdown && without >= math.Sqrt(with)
}

// slowdowns returns the factor by which the median of the calls that match a condition has risen. It has one for each
// literal of the attribute by, or else one for "".
func (s *causeSearch) slowdowns(ctx context.Context, condition, by string) (map[string]float64, error) {
	text := "{ " + s.Calls + " && " + condition + " } | quantile_over_time(duration, 0.5)"
	if by != "" {
		text += " by (" + by + ")"
	}
	q, err := traceql.Parse(text)
	if err != nil {
		return nil, err
	}
	medians := [2]map[string]float64{{}, {}}
	for i, p := range []storage.TimeRange{s.earlier(), s.During} {
		a, err := s.Source.QueryMetrics(ctx, s.Tenant, &traceql.MetricsRequest{Query: q, Start: p.Start, End: p.End, Instant: true})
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
	affected, err := s.count(ctx, s.Calls+" && "+s.Bad)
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
		if c.evidence = s.now.evidenceFor(c.Affected, c.Others) - float64(len(c.literals))*math.Log(s.now.stored.spans.both()); s.now.explains(&c, s.Usual) {
			candidates = append(candidates, c)
		}
	}
	return s.firstOwn(ctx, candidates)
}

// recount returns a cause with its fractions among all calls.
func (s *causeSearch) recount(ctx context.Context, c Cause) (Cause, error) {
	with, err := s.count(ctx, s.Calls+" && "+c.Condition)
	if err == nil {
		c.Affected, c.Others = s.now.fractions(with.spans)
	}
	return c, err
}

// count counts the values of some of the calls, with the affected ones as the selection.
func (s *causeSearch) count(ctx context.Context, calls string) (*Differences, error) {
	c, err := s.comparison(calls, s.Bad, s.During)
	if err != nil {
		return nil, err
	}
	return s.countCalls(ctx, c, false)
}

// countEarlier counts the values of some calls in the time before the problem.
func (q *Query) countEarlier(ctx context.Context, calls, selection string) (*Differences, error) {
	c, err := q.comparison(calls, selection, q.earlier())
	if err != nil {
		return nil, err
	}
	return q.countCalls(ctx, c, false)
}

func (q *Query) countCalls(ctx context.Context, c *Comparison, withNumbers bool) (*Differences, error) {
	d, err := countValues(ctx, q.Source, q.Tenant, c)
	if err == nil && withNumbers {
		err = d.countNumbers(ctx, q.Source, q.Tenant, c)
	}
	if err == nil {
		q.OnRead(&d.Completeness.Completeness)
	}
	return d, err
}

// comparison compares the calls that match two conditions with those that match only the first.
func (q *Query) comparison(calls, selection string, in storage.TimeRange) (*Comparison, error) {
	parsed, err := traceql.Parse("{ " + calls + " } | { " + selection + " }")
	if err != nil {
		return nil, err
	}
	stages := parsed.Pipeline.Stages
	c := &Comparison{Spans: &traceql.Pipeline{Stages: stages[:1]}, Start: in.Start, End: in.End, Weighted: q.Weighted}
	c.Selection, _ = stages[1].(*traceql.Filter)
	return c, nil
}

// Compare compares the affected calls with the others.
func (q *Query) Compare(ctx context.Context) (*Differences, error) {
	c, err := q.comparison(q.Calls, q.selection(), q.During)
	if err != nil {
		return nil, err
	}
	d, err := Compare(ctx, q.Source, q.Tenant, c)
	if err == nil {
		q.OnRead(&d.Completeness.Completeness)
	}
	return d, err
}

// With returns the query for the calls that have a cause.
func (q Query) With(c Cause) *Query {
	q.Calls += " && " + c.Condition
	return &q
}
