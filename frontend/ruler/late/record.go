package late

import (
	"maps"
	"math"
	"slices"
	"time"
)

// Record has what the past evaluations of one rule have found, and which of them must be repeated. A series is known by a
// hash of its labels.
type Record struct {
	// Query identifies all that decides the results, apart from the spans.
	Query uint64
	// Known are the evaluations that can be repeated, and of which none was skipped unnoticed.
	Known Range
	// Born is the first evaluation of the rule itself. Unlearned are the earlier ones whose results are not known yet, in
	// order. Without those results, any late span would raise the alerts of the time before the rule.
	Born      int64
	Unlearned []Range           `cbor:",omitempty"`
	Found     map[uint64]spells `cbor:",omitempty"`
	// Size is the number of spells in Found, which take about 40 bytes each.
	Size int `cbor:",omitempty"`
	// Due are the evaluations to repeat, in order.
	Due     []Range               `cbor:",omitempty"`
	Refuted map[uint64]refutation `cbor:",omitempty"`
	// Skipped are the evaluations that have failed or were left out, until nothing is due any more.
	Skipped []Range `cbor:",omitempty"`
	// Aged is the time of the last MarkAged, in seconds since the Unix epoch.
	Aged int64 `cbor:",omitempty"`
	// Error says why late spans could not be counted at the last attempt.
	Error string `cbor:",omitempty"`
}

// refutation is a value that a series had only for lack of late spans, as a rate has 0 while all jobs are still running.
// As long as such spans keep arriving, that very value raises no alert.
type refutation struct {
	_            struct{} `cbor:",toarray"`
	Value        float64
	Since, Until time.Time
	// Recurs is set once a later tally has refuted the value again. One delayed batch says nothing about the next
	// evaluations, and must not hold up their alerts.
	Recurs bool
}

// minRecurrence is how long after the first refutation another one counts as that of a later tally.
const minRecurrence = 30 * time.Second

// renewed returns the refutation after one more evaluation has turned out not to have a value.
func (r refutation) renewed(rule *Rule, value float64, now time.Time) refutation {
	if r.Value != value || r.isOver(now) {
		r = refutation{Value: value, Since: now}
	}
	r.Recurs = now.Sub(r.Since) >= minRecurrence
	left := max(0, r.Until.Sub(now))
	r.Until = now.Add(min(left+rule.Step, max(rule.Reach, rule.Step)))
	return r
}

// isOver waits for one more tally, which may renew it.
func (r refutation) isOver(now time.Time) bool { return now.After(r.Until.Add(time.Minute)) }

// Point is the value of a series in an evaluation.
type Point struct {
	Number int64
	Value  float64
}

// Results are those of some evaluations: the points of each series, in order.
type Results map[uint64][]Point

// News is an alert that late spans have shown.
type News struct {
	// Point is the latest of the evaluations that are new, and Length the time that all of them cover.
	Point
	Length time.Duration
}

// NewRecord returns that of a new rule. If withSpans is not nil, only the evaluations that count its spans are learned.
func NewRecord(rule *Rule, query uint64, withSpans *Tally, now time.Time) *Record {
	past := rule.Past(now)
	r := &Record{Query: query, Known: past, Born: past.Last, Aged: now.Unix(), Unlearned: union([]Range{past})}
	if withSpans != nil {
		r.Unlearned = union(rule.affected(withSpans.All(), past))
	}
	return r
}

// Next returns the newest due evaluations, which may be none. It leaves out one that may still be running.
func (r *Record) Next() Range {
	for _, due := range slices.Backward(r.Due) {
		if due.First <= r.Known.Last {
			return Range{First: due.First, Last: min(due.Last, r.Known.Last)}
		}
	}
	return Range{Last: -1}
}

// Mark returns a record in which those evaluations are due that had begun at a time, and count the spans of changes.
func (r Record) Mark(rule *Rule, changes []Change, at time.Time) *Record {
	past := rule.Past(at)
	past.First = max(past.First, r.Known.First)
	due := append(rule.affected(changes, past), r.Due...)
	r.Refuted = maps.Clone(r.Refuted)
	for series, old := range r.Refuted {
		if old.isOver(at) { // what is still hushed may have been true
			due = append(due, r.Found[series].hushed()...)
			delete(r.Refuted, series)
		}
	}
	r.setDue(due)
	return r.Forget(past.First)
}

// setDue leaves out the evaluations whose earlier results are not known. It reorders its argument.
func (r *Record) setDue(due []Range) {
	r.Due = union(due)
	for _, unlearned := range r.Unlearned {
		r.Due = subtract(r.Due, unlearned)
	}
}

// ages are those at which each evaluation of a rule that relates spans is repeated. A tally knows no traces, so any span
// may be the relative of one that started hours before or after it. To repeat the whole day each minute would cost 1,440
// times as much as the rule. This way, an alert is at most three times as late as the relative.
var ages = [...]time.Duration{2 * time.Minute, 5 * time.Minute, 12 * time.Minute, 25 * time.Minute, time.Hour, 3 * time.Hour, 8 * time.Hour, 23 * time.Hour}

// MarkAged returns a record in which those evaluations are due that count spans, and have reached one of the ages since
// the last call. retention is the shortest one of the tenant, or 0 if there is none.
func (r Record) MarkAged(rule *Rule, t *Tally, retention time.Duration, at time.Time) *Record {
	if !rule.Relates {
		return &r
	}
	oldest := Bound
	if retention > 0 { // what is left of older traces could raise a false alert
		oldest = min(oldest, (retention-rule.Reach)/2)
	}
	before, now := time.Unix(r.Aged, 0), time.Unix(at.Unix(), 0)
	counting := *rule
	counting.Relates = false
	spans, due := t.All(), slices.Clone(r.Due)
	for _, age := range ages {
		if age <= oldest {
			first := max(rule.Number(before.Add(-age))+1, rule.Number(now.Add(-oldest)), r.Known.First)
			due = append(due, counting.affected(spans, Range{First: first, Last: min(rule.Number(now.Add(-age)), rule.Past(at).Last)})...)
		}
	}
	r.Aged = at.Unix()
	r.setDue(due)
	return &r
}

// MarkSkipped does the same for the evaluations that have failed or were left out, unless they had no spans to count. An
// alert that fired before them has stayed as it was, so they have no news of it.
func (r Record) MarkSkipped(rule *Rule, t *Tally, at time.Time) *Record {
	skipped := Range{First: max(r.Known.Last+1, r.Known.First), Last: rule.Past(at).Last}
	if skipped.Len() <= 1 { // the latest may still be running
		return &r
	}
	found := maps.Clone(r.Found)
	for series, all := range r.Found {
		if contains(all.lasting(rule), r.Known.Last) {
			found[series] = all.replace(skipped, spells{{When: skipped, Low: -math.MaxFloat64, High: math.MaxFloat64}})
		}
	}
	r.setFound(found)
	r.Due = union(append(rule.affected(t.All(), skipped), r.Due...))
	r.Skipped = union(append([]Range{skipped}, r.Skipped...))
	r.Known.Last = skipped.Last
	return &r
}

// Forget returns a record without the evaluations before one.
func (r Record) Forget(before int64) *Record {
	if before <= r.Known.First {
		return &r
	}
	old := Range{First: math.MinInt64 / 2, Last: before - 1}
	r.Known.First = before
	r.Due = subtract(r.Due, old)
	r.Unlearned = subtract(r.Unlearned, old)
	r.Skipped = subtract(r.Skipped, old)
	r.replace(old, nil)
	return &r
}

// replace gives some evaluations other spells, without changing what r shares with other records.
func (r *Record) replace(evaluations Range, with map[uint64]spells) {
	found := make(map[uint64]spells, len(r.Found))
	for series, all := range r.Found {
		if rest := all.replace(evaluations, with[series]); len(rest) > 0 {
			found[series] = rest
		}
	}
	for series, all := range with {
		if r.Found[series] == nil {
			found[series] = spells{}.replace(evaluations, all)
		}
	}
	r.setFound(found)
}

func (r *Record) setFound(found map[uint64]spells) {
	r.Found = found
	r.Size = 0
	for _, all := range found {
		r.Size += len(all)
	}
}

// plain gives NaN, which is not equal to itself, the value 0.
func plain(v float64) float64 {
	if math.IsNaN(v) {
		return 0
	}
	return v
}

// Hushes reports whether late spans keep showing that a series does not really have a value.
func (r *Record) Hushes(series uint64, value float64, now time.Time) bool {
	refuted := r.Refuted[series]
	return refuted.Recurs && refuted.Value == plain(value) && !refuted.isOver(now)
}

// Held returns for how long a series has been found without a break, if an evaluation finds it too. That is longer than its
// alert knows if late spans have shown the beginning.
func (r *Record) Held(rule *Rule, series uint64, n int64) time.Duration {
	first := n
	for first > r.Born {
		before, found := r.Found[series].at(first - 1)
		if !found || before.Hushed {
			break
		}
		first = max(before.When.First, r.Born)
	}
	return time.Duration(n-first) * rule.Step
}

// Enter returns a record with the results of some evaluations, whose alerts need not be raised.
func (r Record) Enter(evaluations Range, results Results, now time.Time) *Record {
	with := make(map[uint64]spells, len(results))
	for series, points := range results {
		for _, p := range points {
			value := plain(p.Value)
			hushed := r.Hushes(series, value, now)
			with[series] = append(with[series], spell{When: Range{First: p.Number, Last: p.Number}, Low: value, High: value, Hushed: hushed})
		}
	}
	r.replace(evaluations, with)
	r.Unlearned = subtract(r.Unlearned, evaluations)
	r.Skipped = subtract(r.Skipped, evaluations)
	if evaluations.First <= r.Known.Last+1 {
		r.Known.Last = max(r.Known.Last, evaluations.Last)
	}
	return &r
}

// Revise is Enter for due evaluations that were repeated. It also returns the alerts that they would have fired, and
// that late spans have a part in.
func (r Record) Revise(rule *Rule, evaluations Range, results Results, now time.Time) (*Record, map[uint64]News) {
	r.Due = subtract(r.Due, evaluations)
	suspects := r.refute(rule, evaluations, results, now)
	next := r.Enter(evaluations, results, now)
	news := map[uint64]News{}
	for series, points := range results {
		lasting := next.Found[series].lasting(rule)
		for _, p := range points {
			if r.Hushes(series, p.Value, now) || !r.isNews(rule, series, p) {
				continue
			}
			if contains(lasting, p.Number) && !r.hasFiredSince(rule, series, p.Number, lasting) {
				news[series] = News{p, news[series].Length + rule.Step}
			}
			suspects = append(suspects, r.neighbours(rule, series, p.Number, evaluations)...)
		}
	}
	if len(suspects) > 0 {
		next.setDue(append(suspects, next.Due...))
	}
	if len(next.Due) == 0 {
		next.Skipped = nil
	}
	return next, news
}

// hasFiredSince reports whether an evaluation was skipped, and is only an earlier part of an alert that later ones have
// fired. runs are the lasting ones of the series, with the result of that evaluation.
func (r *Record) hasFiredSince(rule *Rule, series uint64, n int64, runs []Range) bool {
	if !contains(r.Skipped, n) {
		return false
	}
	raised := slices.DeleteFunc(slices.Clone(r.Found[series]), func(s spell) bool { return s.Hushed })
	return slices.ContainsFunc(raised.lasting(rule), func(fired Range) bool {
		return n < fired.First && slices.ContainsFunc(runs, func(run Range) bool { return run.First <= n && fired.First <= run.Last })
	})
}

// neighbours returns the other evaluations that may count the same span as one of some, whose result has changed. Each
// would otherwise show a relative of that span only at its own next age, and so fire or refute a value once more.
func (r *Record) neighbours(rule *Rule, series uint64, n int64, revised Range) (out []Range) {
	if !rule.Relates {
		return nil
	}
	reach := max(1, int64(rule.Reach/rule.Step))
	if n == revised.First {
		out = append(out, Range{First: max(n-reach, r.Known.First), Last: n - 1})
	}
	own, found := r.Found[series].at(n)
	// The newest are revised first, so the next one is done if it differs from the former result.
	if after, alike := r.Found[series].at(n + 1); n == revised.Last && alike == found && after.High == own.High {
		out = append(out, Range{First: n + 1, Last: min(n+reach, r.Known.Last)})
	}
	return out
}

// rounding is the relative difference that the same value can have in two queries.
const rounding = 1e-9

// isNews reports whether an evaluation had not found a series, or whether the late spans alone exceed the threshold.
func (r *Record) isNews(rule *Rule, series uint64, p Point) bool {
	was, found := r.Found[series].at(p.Number)
	if !found || was.Hushed {
		return true
	}
	gain := p.Value - was.High
	return rule.Exceeds != nil && gain > rounding*math.Abs(p.Value) && rule.Exceeds(gain)
}

// refute notes the values of the series that repeated evaluations no longer find, and returns their neighbours.
func (r *Record) refute(rule *Rule, evaluations Range, results Results, now time.Time) (suspects []Range) {
	refuted := map[uint64]refutation{}
	maps.Copy(refuted, r.Refuted)
	for series, all := range r.Found {
		still := map[int64]bool{}
		for _, p := range results[series] {
			still[p.Number] = true
		}
		for _, s := range all {
			for n := max(s.When.First, evaluations.First); n <= min(s.When.Last, evaluations.Last); n++ {
				if s.Low == s.High && !still[n] {
					refuted[series] = refuted[series].renewed(rule, s.High, now)
					suspects = append(suspects, r.neighbours(rule, series, n, evaluations)...)
				}
			}
		}
	}
	r.Refuted = refuted
	return suspects
}
