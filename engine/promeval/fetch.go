package promeval

import (
	"context"
	"fmt"
	"math"
	"net/http"
	"slices"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/clewtrace/clew/engine/minutes"
)

// origin returns the minute from which counters count. It is the same for all of a query, so that they can be
// subtracted from each other.
func (q *query) origin() (minutes.Minute, error) {
	first, last, back := int64(math.MaxInt64), int64(math.MinInt64), q.maxRange
	why := "limits.query.max_range"
	for _, s := range q.selections {
		if s.function == counter {
			first, last = min(first, s.times.first), max(last, s.times.last())
			if s.readsSpans() {
				back, why = q.attributesBack(), "spans are read for the labels of attributes"
			}
		}
	}
	if back == 0 || first > last {
		return 0, nil
	}
	origin := clamp(endOf(first) - max(1, int64(back/time.Minute)))
	note(&q.notes.Infos, fmt.Sprintf("counters count from %s on (%s)", origin.Time().UTC().Format(time.RFC3339), why))
	return origin, q.checkRange(millis(last - first))
}

// fetch fills the tables of all selections.
func (q *query) fetch(ctx context.Context) error {
	origin, err := q.origin()
	if err != nil {
		return err
	}
	for _, s := range q.selections {
		if err := q.checkSteps(s.times); err != nil {
			return err
		}
		s.windows = newWindows(s.times, s.minutes(), origin, q.now)
	}
	if err := q.fill(ctx); err != nil {
		return err
	}
	for _, s := range q.selections {
		if err := s.finish(); err != nil {
			return err
		}
	}
	// Each value may become a series, for which the engine makes room at every step.
	for _, steps := range q.countedSteps {
		if err := q.hold(0, max(1, q.series)*steps*steps); err != nil {
			return err
		}
	}
	return nil
}

// fill asks once for parts that need the same minutes. That is cheaper, and errors and calls of a ratio are those
// of the same spans, even while more come.
func (q *query) fill(ctx context.Context) error {
	var groups [][]*part
	for _, s := range q.selections {
		if s.readsSpans() {
			if err := q.checkSpansRange(s.windows); err != nil {
				return err
			}
		}
		for _, p := range s.parts {
			i := slices.IndexFunc(groups, func(g []*part) bool {
				return g[0].subject == p.subject && slices.Equal(g[0].attributes, p.attributes) && g[0].windows.same(p.windows)
			})
			if i < 0 {
				i, groups = len(groups), append(groups, nil)
			}
			groups[i] = append(groups[i], p)
		}
	}
	for _, parts := range groups {
		for _, r := range parts[0].windows.runs(uint32(q.maxRange / time.Minute)) {
			a, err := q.opts.Source.Minutes(ctx, q.id, q.request(parts, r))
			if err != nil {
				return err
			}
			q.addCompleteness(&a.Completeness)
			for _, p := range parts {
				if err := q.take(ctx, p, r, a); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

func (q *query) request(parts []*part, r run) *minutes.Request {
	req := &minutes.Request{Subject: parts[0].subject, From: r.from, To: r.to, Step: r.step}
	for _, i := range parts[0].attributes {
		req.Attributes = append(req.Attributes, q.attributes[i])
	}
	all := false
	for _, p := range parts {
		req.By |= p.by
		req.Durations = req.Durations || p.durations && p.function != present
		req.Services, all = append(req.Services, p.services...), all || p.services == nil
	}
	slices.Sort(req.Services)
	if req.Services = slices.Compact(req.Services); all {
		req.Services = nil
	}
	return req
}

// take adds an answer to the tables of a part.
func (q *query) take(ctx context.Context, p *part, r run, a *minutes.Answer) error {
	var b labels.ScratchBuilder
	var key []byte
	w := p.windows
	for i := range a.Series {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		s := &a.Series[i]
		set, ok := p.labelsOf(&s.Key, q.attributeNames, &b)
		if !ok {
			continue
		}
		key = set.Bytes(key)
		t, segment := p.tables[string(key)], r.segment
		for j := range s.Points {
			point := &s.Points[j]
			if point.Minute < r.from || point.Minute >= r.to {
				return fmt.Errorf("minute %d is in the answer for those from %d to %d", point.Minute, r.from, r.to)
			}
			if segment >= 0 {
				for point.Minute >= w.cuts[segment+1] {
					segment++
				}
				if !w.needed[segment] {
					continue
				}
			}
			if t == nil {
				if err := q.hold(p.size()); err != nil {
					return err
				}
				t = p.newTable(set)
				p.tables[string(key)] = t
			}
			t.add(segment, point)
		}
	}
	return nil
}

// finish makes the tables ready to be read.
func (s *selection) finish() error {
	seen := map[string]*table{}
	for _, p := range s.parts {
		for key, t := range p.tables {
			t.accumulate()
			if len(s.parts) == 1 || !s.function.isCall() {
				continue
			}
			if p.perBucket() {
				key += boundLabel
			}
			if first := seen[key]; first != nil { // the function drops the names
				return errorf(http.StatusUnprocessableEntity, "vector cannot contain metrics with the same labelset: %s and %s both have %s", first.name, p.name, t.labels)
			}
			seen[key] = t
		}
	}
	return nil
}
