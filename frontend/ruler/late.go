package ruler

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql"

	"github.com/clewtrace/clew/frontend/ruler/late"
	"github.com/clewtrace/clew/internal/wait"
)

// One goroutine repeats the evaluations that have missed spans (package late), so that takes at most one of the slots.

const (
	// tallyLead is how long before the evaluations of a minute the tally should be done. Otherwise they are repeated. It
	// is short enough for both to share one read of the manifest.
	tallyLead = 3 * time.Second
	// The rules with due evaluations share roundTime in each minute, but each gets minTurn. So does one that learns its past.
	roundTime, minTurn = 30 * time.Second, 2 * time.Second
	// One query repeats firstPiece evaluations, and each further one twice as many, up to maxPiece.
	firstPiece, maxPiece = 16, 1024
	// maxRecorded bounds the sum of late.Record.Size for a tenant.
	maxRecorded = 100_000
)

var errBehind = errors.New("the evaluations that count them are still being repeated")

// arrivals are the changes that a tally has shown at a time.
type arrivals struct {
	changes []late.Change
	at      time.Time
}

// watchLate raises the alerts that late spans show, until ctx ends.
func (w *worker) watchLate(ctx context.Context, rules *tenantRules, watched map[string]*watchedRule) {
	var previous arrivals
	backoff := wait.Backoff{First: firstRetry, Max: time.Minute}
	for len(watched) > 0 {
		began := time.Now()
		tally, err := w.tally(ctx)
		if ctx.Err() != nil {
			return
		}
		next := w.nextTally(began)
		if err == nil {
			backoff.Reset()
		} else if retry := time.Now().Add(backoff.Next()); retry.Before(next) {
			next = retry
		}
		if tally != nil {
			previous = w.markDue(watched, tally, err == nil, previous)
		}
		turn := w.turnTime()
		for _, key := range slices.Sorted(maps.Keys(watched)) {
			var own error
			if tally != nil {
				own = w.takeTurn(ctx, rules, watched[key], turn)
			}
			if ctx.Err() != nil {
				return
			}
			w.noteLateError(watched[key], cmp.Or(err, own))
		}
		if !wait.Sleep(ctx, min(time.Until(next), 2*time.Minute)) { // the clock may have been set back
			return
		}
	}
}

// nextTally returns when to begin the tally after one that has just ended.
func (w *worker) nextTally(began time.Time) time.Time {
	offset := w.cfg.QueryOffset
	most := min(offset, time.Minute) / 2
	lead := min(tallyLead+time.Since(began), most)
	return floor(began.Add(most-offset), time.Minute).Add(time.Minute + offset - lead)
}

// tally returns both results if the answer is incomplete.
func (w *worker) tally(ctx context.Context) (t *late.Tally, err error) {
	old := w.snapshot().Tally
	w.withLimits(ctx, func(ctx context.Context) {
		req := late.Request(time.Now())
		a, failure := w.o.Querier.Rollups(ctx, w.id, req)
		if failure != nil {
			err = reasonOf(ctx, failure)
			return
		}
		t, err = late.NewTally(req, a, old), lastingGap(describeGap(&a.Completeness))
	})
	return t, err
}

// lastingGap returns the error for what an answer lacks. The spans of a replay count as arriving, like those that are
// sent right after a start.
func lastingGap(lacks string) error {
	if lacks == "" || lacks == replayingGap {
		return nil
	}
	return fmt.Errorf("%w: %s", errIncomplete, lacks)
}

// markDue stores a tally, and marks the evaluations that have missed what it adds.
func (w *worker) markDue(watched map[string]*watchedRule, tally *late.Tally, isComplete bool, previous arrivals) arrivals {
	of := w.o.Limits.Of(w.id)
	var retention time.Duration
	if w.o.Retention != nil {
		retention = w.o.Retention(w.id)
	}
	w.stateMu.Lock()
	defer w.stateMu.Unlock()
	found := arrivals{at: time.Now()}
	if w.state.Tally != nil {
		found.changes = tally.Since(w.state.Tally)
	}
	w.state.Tally = tally
	for key, rule := range watched {
		r, query := w.state.Late[key], rule.query(of)
		if r == nil || r.Query != query || rule.Time(r.Known.Last).After(found.at) { // or the clock was set back
			w.forgetPast(key)
			if !isStepwise(rule.rule) {
				w.state.Late[key] = late.NewRecord(&rule.Rule, query, nil, found.at)
			} else if isComplete {
				w.state.Late[key] = late.NewRecord(&rule.Rule, query, tally, found.at)
			}
			continue
		}
		if rule.readsObjectives && len(previous.changes) > 0 { // their ledgers have these spans by now
			r = r.Mark(&rule.Rule, previous.changes, previous.at)
		}
		r = r.Mark(&rule.Rule, found.changes, found.at).MarkSkipped(&rule.Rule, tally, found.at)
		w.state.Late[key] = r.MarkAged(&rule.Rule, tally, retention, found.at)
	}
	return found
}

// forgetPast drops the record of a rule, and lets the alerts end that only late spans have shown. stateMu is held.
func (w *worker) forgetPast(key string) {
	delete(w.state.Late, key)
	if old := w.state.Rules[key]; old != nil {
		rs := *old
		rs.Alerts = slices.Clone(rs.Alerts)
		for i := range rs.Alerts {
			rs.Alerts[i].Owed = 0
		}
		w.state.Rules[key] = &rs
	}
}

func (w *worker) recordOf(key string) *late.Record {
	w.stateMu.Lock()
	defer w.stateMu.Unlock()
	return w.state.Late[key]
}

// setRecord stores a record, without as much of its past as exceeds the tenant's limit. stateMu is held.
func (w *worker) setRecord(key string, r *late.Record) {
	room := maxRecorded
	for other, its := range w.state.Late {
		if other != key && len(r.Found) > 0 {
			room -= its.Size
		}
	}
	for r.Size > max(room, 0) && r.Known.Len() > 1 {
		r = r.Forget(r.Known.First + r.Known.Len()/2)
	}
	w.state.Late[key] = r
}

// turnTime returns how long a rule may go on to repeat evaluations before the next has its turn.
func (w *worker) turnTime() time.Duration {
	due := 0
	for _, r := range w.snapshot().Late {
		if len(r.Due) > 0 {
			due++
		}
	}
	return min(max(roundTime/time.Duration(max(due, 1)), minTurn), w.cfg.Timeout/2)
}

// takeTurn repeats the due evaluations of a rule, and then learns those before it. Both go from the newest to the oldest.
func (w *worker) takeTurn(ctx context.Context, rules *tenantRules, rule *watchedRule, turn time.Duration) (err error) {
	r := w.recordOf(rule.rule.Key)
	if r == nil || r.Next().Len() <= 0 && len(r.Unlearned) == 0 {
		return nil
	}
	w.withLimits(ctx, func(ctx context.Context) {
		began := time.Now()
		for size := int64(firstPiece); err == nil; size = min(2*size, maxPiece) {
			switch due := r.Next(); {
			case due.Len() > 0 && time.Since(began) > turn:
				err = errBehind
			case due.Len() > 0:
				err = w.revise(ctx, rules, rule, w.newest(rule, due, size))
			case len(r.Unlearned) > 0 && time.Since(began) <= minTurn:
				err = w.learn(ctx, rule, w.newest(rule, r.Unlearned[len(r.Unlearned)-1], size))
			default:
				return
			}
			r = w.recordOf(rule.rule.Key)
		}
	})
	return err
}

// newest returns the last of some evaluations: up to size, if one query can repeat so many.
func (w *worker) newest(rule *watchedRule, among late.Range, size int64) late.Range {
	size = min(size, int64(w.own.longestRead(w.id)/rule.Step))
	if size < 1 || isStepwise(rule.rule) {
		size = 1
	}
	return late.Range{First: max(among.First, among.Last-size+1), Last: among.Last}
}

// learn records what a rule would have found before it existed.
func (w *worker) learn(ctx context.Context, rule *watchedRule, piece late.Range) error {
	past, err := w.repeat(ctx, rule, piece)
	if err != nil {
		return err
	}
	if err := lastingGap(past.lacks); err != nil {
		return err
	}
	w.stateMu.Lock()
	defer w.stateMu.Unlock()
	w.setRecord(rule.rule.Key, w.state.Late[rule.rule.Key].Enter(piece, past.results, time.Now()))
	return nil
}

// repeated is the answer for some past evaluations.
type repeated struct {
	results late.Results
	labels  map[uint64]labels.Labels // of the series in results
	lacks   string
}

func (w *worker) repeat(ctx context.Context, rule *watchedRule, piece late.Range) (*repeated, error) {
	ctx, err := w.own.contextOf(ctx, rule.rule)
	if err != nil {
		return nil, err
	}
	ctx, release := w.o.Memory.Account(ctx)
	defer release()
	ctx, missing := withGaps(ctx)
	m, err := w.own.of(rule.rule).evaluations(ctx, w.id, rule.rule, rule.Time(piece.First), rule.Time(piece.Last))
	if err != nil {
		return nil, reasonOf(ctx, err)
	}
	past := &repeated{late.Results{}, map[uint64]labels.Labels{}, missing.String()}
	for _, s := range m {
		id := labels.StableHash(s.Metric)
		past.labels[id] = s.Metric
		for _, p := range s.Floats {
			past.results[id] = append(past.results[id], late.Point{Number: rule.Number(time.UnixMilli(p.T)), Value: p.F})
		}
	}
	return past, nil
}

// revise repeats some due evaluations, and raises the alerts that they show.
func (w *worker) revise(ctx context.Context, rules *tenantRules, rule *watchedRule, piece late.Range) error {
	ctx = withRenameReport(ctx)
	past, err := w.repeat(ctx, rule, piece)
	if err != nil {
		return err
	}
	if past.lacks != "" {
		return fmt.Errorf("%w: %s", errIncomplete, past.lacks)
	}
	key := rule.rule.Key
	_, news := w.recordOf(key).Revise(&rule.Rule, piece, past.results, time.Now())
	raised, err := w.alertsOfNews(ctx, rules, rule, news, past.labels)
	if err != nil {
		return err
	}
	w.stateMu.Lock()
	defer w.stateMu.Unlock()
	if err := w.raise(&outcome{key: key, group: rule.rule.Group.Name, name: rule.rule.Name, found: raised}, max(rule.Reach, rule.Step)); err != nil {
		return err
	}
	next, _ := w.state.Late[key].Revise(&rule.Rule, piece, past.results, time.Now()) // a regular evaluation may have changed it
	w.setRecord(key, next)
	return nil
}

// alertsOfNews returns the alerts as their evaluations would have made them, so their links lead to the late spans.
func (w *worker) alertsOfNews(ctx context.Context, rules *tenantRules, rule *watchedRule, news map[uint64]late.News, names map[uint64]labels.Labels) (all []alert, err error) {
	if err := w.checkSeries(rule.rule, len(news)); err != nil {
		return nil, err
	}
	ctx, err = w.own.contextOf(ctx, rule.rule)
	if err != nil {
		return nil, err
	}
	for id, n := range news {
		found, err := w.alertsOf(ctx, rules, rule.rule, promql.Vector{{Metric: names[id], F: n.Value}}, rule.Time(n.Number))
		if err != nil {
			return nil, err
		}
		found[0].Owed = n.Length
		all = append(all, found[0])
	}
	return all, nil
}

// withoutRefuted divides the result of a regular evaluation by late.Record.Hushes.
func (w *worker) withoutRefuted(key string, v promql.Vector) (kept, hushed promql.Vector) {
	r := w.recordOf(key)
	if r == nil || len(r.Refuted) == 0 {
		return v, nil
	}
	for _, s := range v {
		if r.Hushes(labels.StableHash(s.Metric), s.F, time.Now()) {
			hushed = append(hushed, s)
		} else {
			kept = append(kept, s)
		}
	}
	return kept, hushed
}

// setHeld sets Held of the alerts that a regular evaluation has made of some samples. rule may be nil.
func (w *worker) setHeld(rule *watchedRule, found []alert, v promql.Vector, at time.Time) {
	if rule == nil || !floor(at, rule.Step).Equal(at) {
		return
	}
	if r := w.recordOf(rule.rule.Key); r != nil {
		for i, s := range v {
			found[i].Held = r.Held(&rule.Rule, labels.StableHash(s.Metric), rule.Number(at))
		}
	}
}

// enterFound adds the result of a regular evaluation to the record of its rule, which may be nil.
func (w *worker) enterFound(rule *watchedRule, at time.Time, v promql.Vector) {
	if rule == nil || !floor(at, rule.Step).Equal(at) {
		return
	}
	n, results := rule.Number(at), late.Results{}
	for _, s := range v {
		results[labels.StableHash(s.Metric)] = []late.Point{{Number: n, Value: s.F}}
	}
	query := rule.query(w.o.Limits.Of(w.id))
	w.stateMu.Lock()
	defer w.stateMu.Unlock()
	if r := w.state.Late[rule.rule.Key]; r != nil && r.Query == query {
		w.setRecord(rule.rule.Key, r.Enter(late.Range{First: n, Last: n}, results, time.Now()))
	}
}

// noteLateError keeps a rule from being healthy while it cannot see late spans. err may be nil.
func (w *worker) noteLateError(rule *watchedRule, err error) {
	text := ""
	if err != nil {
		text = errorText(fmt.Errorf("long and late spans may be missed: %w", err))
	}
	w.stateMu.Lock()
	defer w.stateMu.Unlock()
	var r late.Record
	if old := w.state.Late[rule.rule.Key]; old != nil {
		r = *old
	}
	if r.Error == text {
		return
	}
	if r.Error == "" && w.logLimit.Allow(string(w.id)+text) {
		w.log.Warn("cannot repeat the evaluations of a rule for late spans", "group", rule.rule.Group.Name, "rule", rule.rule.Name, "err", text)
	}
	r.Error = text
	w.state.Late[rule.rule.Key] = &r
	signal(w.changed)
}
