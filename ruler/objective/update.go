package objective

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/rollups"
)

const (
	// recent is the number of minutes that each update recounts, and review the minutes between full recounts.
	recent, review = 60, 10
	// alwaysRead is the number of latest minutes whose spans are read regardless of the time that it takes.
	alwaysRead = 5

	statusError = 2 // of OTLP
)

// Source runs queries for one tenant. lacks describes what is missing from an answer, and is empty if it is
// complete.
type Source interface {
	Rollups(context.Context, *rollups.Request) (series []rollups.Series, lacks string, err error)
	TraceQL(context.Context, *traceql.MetricsRequest) (series []traceql.Series, lacks string, err error)
}

// Update counts the calls before a minute, for windows up to a given length. Lacks reports what could not be
// counted.
func (l *Ledger) Update(ctx context.Context, src Source, i *Indicator, window time.Duration, to rollups.Minute) {
	oldest := to - rollups.Minute(History/time.Minute)
	fine := start(oldest, FineWindow)
	fine -= fine % hour
	from := min(start(oldest, window), fine)
	if fine < l.Fine { // the previous owner's clock was ahead, and hourly slots cannot be split
		l.Slots = l.Slots[:l.find(fine)]
	}
	l.age(from, fine)
	all := l.To == 0 || from < l.From || to < l.To || to-l.Reviewed >= review
	if all || l.HoursLack != "" {
		l.HoursLack = l.count(ctx, src, i, from, fine, hour)
	}
	since := fine
	if !all && l.MinutesLack == "" {
		since = to - recent
	}
	l.MinutesLack = l.count(ctx, src, i, since, to, 1)
	if l.From, l.To = from, to; all {
		l.Reviewed = to
	}
}

// count adds the counts from the rollups, and returns what is missing.
func (l *Ledger) count(ctx context.Context, src Source, i *Indicator, from, to rollups.Minute, step uint32) string {
	if from == to {
		return ""
	}
	req := &rollups.Request{From: from, To: to, Step: step, By: rollups.ByKind, Services: []string{i.Service}, Durations: i.FasterThan > 0}
	if i.Operation != "" {
		req.By |= rollups.ByName
	}
	if req.Durations && !i.IgnoreErrors {
		req.By |= rollups.ByStatus // a slow error is one bad call
	}
	series, lacks, err := src.Rollups(ctx, req)
	if err != nil {
		return err.Error()
	}
	counted := map[rollups.Minute]*Slot{}
	for _, s := range series {
		if s.Name != i.Operation || !i.Kinds.has(s.Kind) {
			continue
		}
		l.Kinds |= 1 << (s.Kind & 7)
		for p := range s.Points {
			point := &s.Points[p]
			if counted[point.Minute] == nil {
				counted[point.Minute] = &Slot{Start: point.Minute}
			}
			counted[point.Minute].add(i.slotOf(point, s.Status))
		}
	}
	l.enter(counted, from, to, lacks == "")
	return lacks
}

// nearBucket is the bucket of the longest good duration.
func (i *Indicator) nearBucket() uint8 { return rollups.BucketOf(int64(i.FasterThan) - 1).Exponent() }

func (i *Indicator) slotOf(p *rollups.Point, status int32) *Slot {
	s := &Slot{Calls: uint64(p.Calls)}
	if !i.IgnoreErrors {
		s.Errors = uint64(p.Errors)
	}
	if i.FasterThan > 0 && status != statusError {
		e := i.nearBucket()
		s.Near = uint64(p.Durations.UpTo(e))
		s.Slow = uint64(p.Durations.Count()) - s.Near
		if e > 0 {
			s.Near -= uint64(p.Durations.UpTo(e - 1))
		}
	}
	return s
}

// nearAndSlow returns the query for how many of Slot.Near are slow.
func (i *Indicator) nearAndSlow() (*traceql.Query, error) {
	text := func(s string) traceql.Value { return traceql.Value{Type: traceql.String, S: s} }
	conditions := []string{
		fmt.Sprintf("resource.service.name = %s", text(i.Service)),
		fmt.Sprintf("duration >= %dns && duration <= %dns", int64(i.FasterThan), min(uint64(1)<<i.nearBucket(), 1<<63-1)),
	}
	if i.Operation != "" {
		conditions = append(conditions, fmt.Sprintf("name = %s", text(i.Operation)))
	}
	if i.Kinds != 0 {
		conditions = append(conditions, "(kind = "+strings.Join(i.Kinds.Names(), " || kind = ")+")")
	}
	if !i.IgnoreErrors {
		conditions = append(conditions, "status != error")
	}
	return traceql.Parse("{ " + strings.Join(conditions, " && ") + " } | count_over_time()")
}

// Decide reads the spans of undecided calls, newest first. Beyond the latest minutes it continues only while
// more returns true. A slot that cannot be read stays undecided, and the first such error is returned.
func (l *Ledger) Decide(ctx context.Context, src Source, i *Indicator, more func() bool) (first error) {
	query, err := i.nearAndSlow()
	if err != nil {
		return err
	}
	for n := len(l.Slots) - 1; n >= 0 && ctx.Err() == nil; n-- {
		s := &l.Slots[n]
		if s.Read == s.Near || s.Expired {
			continue
		}
		if s.Start+alwaysRead < l.To && !more() {
			break
		}
		end := s.Start + 1
		if s.Start < l.Fine {
			end = s.Start + hour
		}
		// One query for each slot: TraceQL counts (a, b], a slot is [a, b), and steps cannot be shifted.
		series, lacks, err := src.TraceQL(ctx, &traceql.MetricsRequest{Query: query, Instant: true,
			Start: uint64(s.Start.Time().UnixNano()) - 1, End: uint64(end.Time().UnixNano()) - 1})
		if err == nil && lacks != "" {
			err = fmt.Errorf("the answer is incomplete: %s", lacks)
		}
		if err != nil {
			if first == nil {
				first = fmt.Errorf("read the spans of %s: %w", s.Start.Time().UTC().Format(time.RFC3339), err)
			}
			continue
		}
		s.Read, s.NearSlow = s.Near, 0
		if len(series) > 0 && len(series[0].Points) > 0 {
			s.NearSlow = min(uint64(series[0].Points[0].Value), s.Near) // more calls may have arrived; Near will grow
		}
	}
	return first
}
