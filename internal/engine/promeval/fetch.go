package promeval

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"net/http"
	"slices"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/clewtrace/clew/internal/engine/plan"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/rollups"
)

// fetch fills the tables of all selections.
func (q *query) fetch(ctx context.Context) error {
	for _, s := range q.selections {
		if err := q.checkSteps(s.times); err != nil {
			return err
		}
		s.setWindows(q.now)
		if err := q.checkSpansRange(s); err != nil {
			return err
		}
	}
	if err := q.fill(ctx); err != nil {
		return err
	}
	for _, s := range q.selections {
		if err := q.finish(ctx, s); err != nil {
			return err
		}
	}
	if err := q.fetchEvents(ctx); err != nil {
		return err
	}
	// In count_values each value may become a series, for which the engine allocates every step.
	for _, steps := range q.countedSteps {
		if err := q.reserve(0, max(1, q.series)*steps*steps); err != nil {
			return err
		}
	}
	return nil
}

// fill sends one set of requests for parts that need the same minutes. That is cheaper, and both sides of a
// ratio count the same spans even while more arrive.
func (q *query) fill(ctx context.Context) error {
	var groups [][]*part
	for _, s := range q.selections {
		for _, p := range s.parts {
			q.follow(ctx, p)
			i := slices.IndexFunc(groups, func(g []*part) bool { return g[0].sharesRequests(p) })
			if i < 0 {
				i, groups = len(groups), append(groups, nil)
			}
			groups[i] = append(groups[i], p)
		}
	}
	for _, parts := range groups {
		if err := q.fillGroup(ctx, parts); err != nil {
			return err
		}
	}
	return nil
}

// follow gives a part its Follower, if it has one, and asks for the series that this may rename.
func (q *query) follow(ctx context.Context, p *part) {
	if q.opts.Follow != nil && p.by&rollups.ByOperation != 0 {
		p.follower = q.opts.Follow(ctx, q.id, p.matchers)
	}
	if p.follower != nil {
		p.by |= rollups.ByService
	}
}

func (p *part) sharesRequests(o *part) bool {
	return p.subject == o.subject && p.isOfModels() == o.isOfModels() && p.function.isCall() == o.function.isCall() && p.scans == o.scans && slices.Equal(p.attributes, o.attributes) &&
		p.windows.same(o.windows) && p.alive.same(o.alive) && sameEnvironment(p.environment, o.environment)
}

func sameEnvironment(a, b *string) bool { return a == b || a != nil && b != nil && *a == *b }

func (q *query) fillGroup(ctx context.Context, parts []*part) error {
	if parts[0].isOfModels() {
		return q.fillModels(ctx, parts)
	}
	most, scanLimit := uint32(q.maxRange/time.Minute), uint32(0)
	if parts[0].scans {
		scanLimit = max(1, uint32(cmp.Or(q.maxSpansRange, plan.UsualRange)/time.Minute))
	}
	// A long range goes to the Source whole, which then judges its cost. What a shorter range would read too, such as
	// the history of a counter, goes in pieces that each have a budget.
	if scanLimit > 0 && !parts[0].scansLong {
		most = min(cmp.Or(most, scanLimit), scanLimit)
	}
	steps := pace{next: firstFineSteps, most: maxPoints}
	for _, whole := range parts[0].runs(most) {
		if parts[0].function == counter && whole.purpose == forValues && !slices.ContainsFunc(parts, func(p *part) bool { return len(p.tables) > 0 }) {
			break // no counter is alive
		}
		piece := scanLimit
		if isHistory := parts[0].function == counter && uint32(whole.to-whole.from) == whole.step; parts[0].scansLong && !isHistory {
			piece = 0
		}
		runs, err := q.split(ctx, parts, whole, piece)
		if err != nil {
			return err
		}
		for _, r := range runs {
			if err := q.fillRun(ctx, parts, r, &steps); err != nil {
				return err
			}
		}
	}
	return nil
}

// pace is how many steps a request for fine histograms covers. The size of a step is unknown until the first
// response has arrived.
type pace struct{ next, most uint32 }

const (
	firstFineSteps = 96
	// fineAnswerBytes is the size of a response with fine histograms that a pace aims at.
	fineAnswerBytes = 32 << 20
)

// fillRun requests a run, in several pieces if it needs fine histograms.
func (q *query) fillRun(ctx context.Context, parts []*part, rest run, steps *pace) error {
	for rest.from < rest.to {
		r, req := rest, q.request(parts, rest)
		n := uint32(r.to-r.from) / r.step
		if req.Percentiles {
			n = min(n, steps.next)
			r.to = r.from + rollups.Minute(n*r.step)
			req.To = r.to
		}
		a, err := q.ask(ctx, req)
		if err == nil {
			err = addSpanNames(ctx, parts, req, a)
		}
		if req.Percentiles && n > 1 && isTooLarge(err) {
			*steps = pace{next: max(1, n/4), most: n / 2}
			continue
		}
		if err != nil {
			return err
		}
		if req.Percentiles {
			size := bytesOf(a)
			steps.next = uint32(max(1, min(int64(n)*fineAnswerBytes/max(size, 1), 4*int64(steps.next), int64(steps.most))))
			if err := q.chargeAnswer(size); err != nil {
				return err
			}
		}
		for _, p := range parts {
			if err := q.take(ctx, p, r, a); err != nil {
				return err
			}
			if r.purpose == forValues {
				if err := q.sweepPart(ctx, p, r.to); err != nil {
					return err
				}
			}
		}
		rest.from = r.to
	}
	return nil
}

func addSpanNames(ctx context.Context, parts []*part, req *rollups.Request, a *rollups.Answer) error {
	for _, p := range parts {
		if p.follower == nil {
			continue
		}
		if err := p.follower.AddSpanNames(ctx, req, a); err != nil {
			return err
		}
	}
	return nil
}

// isTooLarge reports whether the Source refused a request for the size of its answer.
func isTooLarge(err error) bool {
	var refused *storage.RequestError
	return errors.As(err, &refused) && refused.Field == "query"
}

// bytesOf estimates the size of a response.
func bytesOf(a *rollups.Answer) (n int64) {
	const pointBytes, bucketBytes = 136, 16
	for i := range a.Series {
		for j := range a.Series[i].Points {
			p := &a.Series[i].Points[j]
			n += pointBytes + bucketBytes*int64(cap(p.Durations.Counts)+cap(p.ClientDurations.Counts))
		}
	}
	return n
}

// chargeAnswer charges the memory for a response and for the copy of its histograms in sweeps. A query holds
// one response at a time.
func (q *query) chargeAnswer(size int64) error {
	more := max(0, 2*size-q.answerBytes)
	q.answerBytes += more
	return q.charge(more)
}

func (q *query) ask(ctx context.Context, req *rollups.Request) (*rollups.Answer, error) {
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	a, err := q.opts.Source.Rollups(ctx, q.id, req)
	if err == nil {
		q.addCompleteness(&a.Completeness)
	}
	return a, err
}

// split divides a single-step run into runs of at most limit minutes, the most that a querier scans for
// one request. A limit of 0 means unlimited. The run may reach back to 1970, so split first finds the
// periods that have spans, with a request without attributes that the rollups can answer.
func (q *query) split(ctx context.Context, parts []*part, r run, limit uint32) (runs []run, err error) {
	step := rollups.Minute(limit)
	if limit == 0 || r.to-r.from <= step {
		return []run{r}, nil
	}
	periods := rollups.Minute(min((uint64(r.to)+uint64(step)-1)/uint64(step), math.MaxUint32/uint64(step)))
	from, to := r.from-r.from%step, periods*step
	if to <= from {
		return nil, nil // no span starts that late
	}
	a, err := q.ask(ctx, &rollups.Request{Subject: parts[0].subject, From: from, To: to, Step: limit, Services: q.request(parts, r).Services})
	if err != nil {
		return nil, err
	}
	for _, s := range a.Series { // at most one series
		for _, p := range s.Points {
			if from, to := max(p.Minute, r.from), min(p.Minute+step, r.to); from < to {
				runs = append(runs, run{from, to, uint32(to - from), r.purpose})
			}
		}
	}
	return runs, nil
}

func (q *query) request(parts []*part, r run) *rollups.Request {
	req := &rollups.Request{Subject: parts[0].subject, From: r.from, To: r.to, Step: r.step, Weighted: q.weighted && parts[0].function != present}
	req.Environment = parts[0].environment
	for _, i := range parts[0].attributes {
		req.Attributes = append(req.Attributes, q.attributes[i])
	}
	all := false
	for _, p := range parts {
		req.By |= p.by
		req.Durations = req.Durations || p.durations && r.purpose != forAlive
		req.Percentiles = req.Percentiles || p.needsFine() && r.purpose != forAlive
		req.Services, all = append(req.Services, p.services...), all || p.services == nil
	}
	if req.Subject == rollups.Edges {
		req.Services = append(req.Services, rollups.OtherPeers) // see notePeers
	}
	slices.Sort(req.Services)
	if req.Services = slices.Compact(req.Services); all {
		req.Services = nil
	}
	return req
}

// take adds a response to the tables of a part.
func (q *query) take(ctx context.Context, p *part, r run, a *rollups.Answer) error {
	var b labels.ScratchBuilder
	var key []byte
	sampled := false
	for i := range a.Series {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		s := &a.Series[i]
		if s.Operation == rollups.OtherOperations && p.by&rollups.ByOperation != 0 { // also if it does not match: it may hide what does
			q.caveats.addOmission(foldedInfo)
		}
		if info := environmentInfos[s.Environment]; info != "" && p.by&rollups.ByEnvironment != 0 {
			q.caveats.addOmission(info)
		}
		set, ok := p.labelsOf(&s.Key, q.attributeNames, &b)
		if !ok {
			continue
		}
		key = set.Bytes(key)
		t := p.tables[string(key)]
		if t == nil && p.function == counter && r.purpose == forValues {
			continue // the series is not alive at any time of the query
		}
		for j := range s.Points {
			point := &s.Points[j]
			if point.Minute < r.from || point.Minute >= r.to {
				return fmt.Errorf("the response has minute %d, outside the requested range from %d to %d", point.Minute, r.from, r.to)
			}
			segment, alive := -1, p.alive.segmentOf(point.Minute, r.step)
			if r.purpose == forValues {
				segment = p.windows.segmentOf(point.Minute, r.step)
			}
			if segment < 0 && alive < 0 && r.purpose != forMinuteBefore {
				continue
			}
			if t == nil {
				if err := q.reserve(p.size(q.weighted)); err != nil {
					return err
				}
				t = p.newTable(set, q.weighted)
				p.tables[string(key)] = t
			}
			if alive >= 0 {
				t.aliveSpans[alive] = true
			}
			if segment >= 0 || r.purpose == forMinuteBefore {
				t.add(segment, point)
				sampled = sampled || point.Sampled > 0
			}
		}
	}
	q.noteSampling(sampled)
	p.notePeers(a.Series)
	return nil
}

func (q *query) noteSampling(sampled bool) {
	if sampled && q.weighted {
		q.caveats.add(EstimatesInfo)
	}
}

// finish makes the tables of a selection ready to be read.
func (q *query) finish(ctx context.Context, s *selection) error {
	seen := map[string]*table{}
	for _, p := range s.parts {
		if err := q.sweepPart(ctx, p, math.MaxUint32); err != nil {
			return err
		}
		q.noteInterpolation(p)
		if p.mayLackPeers() {
			q.caveats.addOmission(foldedPeersInfo)
		}
		for key, t := range p.tables {
			t.finish()
			if len(s.parts) == 1 || !s.function.isCall() {
				continue
			}
			if p.perBucket() {
				key += boundLabel
			}
			if first := seen[key]; first != nil { // the function drops the metric names
				return errorf(http.StatusUnprocessableEntity, "vector cannot contain metrics with the same labelset: %s and %s both have %s", first.name, p.name, t.labels)
			}
			seen[key] = t
		}
	}
	return nil
}

// noteInterpolation states the error of each bound that a part does not count exactly.
func (q *query) noteInterpolation(p *part) {
	bounds := p.buckets
	if p.statistic != nil {
		bounds = p.statistic.bounds
	}
	for _, b := range bounds {
		if b.isInterpolated() && p.function != present {
			q.caveats.add(p.naming.interpolationInfo(b))
		}
	}
}
