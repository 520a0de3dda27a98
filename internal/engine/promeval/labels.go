package promeval

import (
	"cmp"
	"context"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	promstorage "github.com/prometheus/prometheus/storage"

	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/rollups/promnames"
	"github.com/clewtrace/clew/storage/tenant"
)

// Listing selects the series that have calls in a time range.
type Listing struct {
	// Match holds selectors, of which a series must match at least one. If it is empty, all series match.
	Match [][]*labels.Matcher
	// Without a Start the listing covers limits.query.max_range, or the whole retention. Without an End
	// it ends now.
	Start, End time.Time
}

// Series returns the labels of series, sorted.
func (e *Engine) Series(ctx context.Context, id tenant.ID, l Listing) ([]labels.Labels, Notes, error) {
	q := e.newQuery(ctx, id)
	var all []labels.Labels
	err := q.list(ctx, l, everyLabel, func(r promstorage.Querier, hints *promstorage.SelectHints, matchers []*labels.Matcher) error {
		set := r.Select(ctx, false, hints, matchers...)
		for set.Next() {
			all = append(all, set.At().Labels())
		}
		return set.Err()
	})
	for _, s := range q.selections {
		for _, one := range s.series() {
			all = append(all, one.Labels())
		}
	}
	all = append(all, q.listedEvents...)
	slices.SortFunc(all, labels.Compare)
	return slices.CompactFunc(all, labels.Equal), q.caveats.addTo(q.notes), err
}

// LabelNames returns the sorted label names that series of the matching metrics can have, including the
// optional ones.
func (e *Engine) LabelNames(ctx context.Context, id tenant.ID, l Listing) ([]string, Notes, error) {
	q := e.newQuery(ctx, id)
	var all []string
	err := q.list(ctx, l, noLabel, func(r promstorage.Querier, _ *promstorage.SelectHints, matchers []*labels.Matcher) error {
		some, _, err := r.LabelNames(ctx, &promstorage.LabelHints{}, matchers...)
		all = append(all, some...)
		return err
	})
	for _, s := range q.selections {
		for _, p := range s.parts {
			if len(p.tables) == 0 {
				continue
			}
			all = append(all, nameLabel)
			for _, label := range p.fields {
				all = append(all, label.Name)
			}
			if p.isOfModels() {
				all = append(all, promnames.LabelEnvironment)
				continue
			}
			for _, label := range q.optionalLabels(p.subject) {
				all = append(all, label.Name)
			}
			if p.subject == rollups.Operations {
				all = append(all, q.attributeNames...)
			}
			if p.buckets != nil {
				all = append(all, boundLabel)
			}
		}
	}
	for _, listed := range q.listedEvents {
		listed.Range(func(l labels.Label) { all = append(all, l.Name) })
	}
	slices.Sort(all)
	return slices.Compact(all), q.notes, err
}

// LabelValues returns the values of a label, sorted.
func (e *Engine) LabelValues(ctx context.Context, id tenant.ID, name string, l Listing) ([]string, Notes, error) {
	q := e.newQuery(ctx, id)
	all := map[string]bool{}
	if len(l.Match) == 0 {
		l.Match = [][]*labels.Matcher{nil}
		if name == nameLabel {
			for _, f := range slices.Concat(e.EventFamilies(), e.ModelFamilies(ctx, id, cmp.Or(l.End, q.now))) {
				all[f.Name] = true
			}
		}
	}
	// Metrics without the label need not be read.
	has := labels.MustNewMatcher(labels.MatchNotEqual, name, "")
	l.Match = slices.Clone(l.Match)
	for i, matchers := range l.Match {
		l.Match[i] = append(slices.Clip(matchers), has)
	}
	err := q.list(ctx, l, func(label string) bool { return label == name }, func(r promstorage.Querier, _ *promstorage.SelectHints, matchers []*labels.Matcher) error {
		some, _, err := r.LabelValues(ctx, name, &promstorage.LabelHints{}, matchers...)
		for _, v := range some {
			all[v] = true
		}
		return err
	})
	for _, s := range q.selections {
		for _, one := range s.series() {
			all[one.Labels().Get(name)] = true
		}
	}
	for _, listed := range q.listedEvents {
		all[listed.Get(name)] = true
	}
	return slices.Sorted(maps.Keys(all)), q.caveats.addTo(q.notes), err
}

// list creates and fills a selection for each selector. It also calls extra for each selector that may
// match extra series.
func (q *query) list(ctx context.Context, l Listing, keep func(string) bool, extra func(promstorage.Querier, *promstorage.SelectHints, []*labels.Matcher) error) error {
	if len(l.Match) == 0 {
		l.Match = [][]*labels.Matcher{{labels.MustNewMatcher(labels.MatchNotEqual, nameLabel, "")}}
	}
	if l.End.IsZero() {
		l.End = q.now
	}
	if !l.Start.IsZero() {
		if err := q.checkRange(l.End.Sub(l.Start)); err != nil {
			return err
		}
	}
	to := min(rollups.Of(l.End), math.MaxUint32-1) + 1
	for _, matchers := range l.Match {
		q.named = namedLabels{}
		q.named.addMatchers(matchers)
		s, start := q.newSelection(matchers, keep), l.Start
		if start.IsZero() && q.maxRange > 0 {
			start = to.Time().Add(-q.maxRange)
		}
		s.function, s.times = present, grid{to.Time().UnixMilli(), 1, 1}
		s.alive = newWindows(s.times, func(int64) (int64, int64) { return int64(min(rollups.Of(start), to)), int64(to) })
		q.selections = append(q.selections, s)
		if err := q.listEvents(ctx, matchers, start, l.End); err != nil {
			return err
		}
		if !q.mayBeExtra(matchers) {
			continue
		}
		hints := &promstorage.SelectHints{Start: max(0, start.UnixMilli()), End: l.End.UnixMilli(), Func: "series"}
		r, err := q.extra().Querier(hints.Start, hints.End)
		if err != nil {
			return err
		}
		err = extra(r, hints, matchers)
		_ = r.Close() // it was only read
		if err != nil {
			return err
		}
	}
	return q.fill(ctx)
}
