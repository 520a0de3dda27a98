package objective

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/rollups"
)

// alwaysRead is the number of latest minutes that are decided regardless of the time that it takes.
const alwaysRead = 5

// Decide finds out which of the undecided calls are slow, newest first. Beyond the latest minutes it continues
// only while more returns true. A slot that cannot be read stays undecided, and the first such error is returned.
//
// Update does not use fine histograms itself: it recounts whole windows, and old blocks have to be scanned for them.
func (l *Ledger) Decide(ctx context.Context, src Source, i *Indicator, more func() bool) error {
	var err error
	if l.Weighted != nil {
		err = l.Weighted.decide(ctx, query{src, i, true}, more)
	}
	return cmp.Or(err, l.decide(ctx, query{src, i, false}, more))
}

func (l *Ledger) decide(ctx context.Context, q query, more func() bool) (first error) {
	for n := len(l.Slots) - 1; n >= 0 && ctx.Err() == nil; n-- {
		s := &l.Slots[n]
		if same(s.Read, s.Near) || s.Expired {
			continue
		}
		if s.Start+alwaysRead < l.To && !more() {
			break
		}
		end := s.Start + 1
		if s.Start < l.Fine {
			end = s.Start + hour
		}
		slow, err := q.nearAndSlow(ctx, s.Start, end)
		if err != nil {
			first = cmp.Or(first, fmt.Errorf("read the spans of %s: %w", s.Start.Time().UTC().Format(time.RFC3339), err))
			continue
		}
		s.Read, s.NearSlow = s.Near, min(slow, s.Near) // more calls may have arrived; Near will grow
	}
	return first
}

// nearAndSlow returns how many calls of a slot's Near are slow. Fine histograms tell that for a round threshold.
// For another one, the spans in the threshold's fine bucket are read.
func (q query) nearAndSlow(ctx context.Context, from, to rollups.Minute) (slow Number, err error) {
	longestGood, coarse := int64(q.FasterThan)-1, q.nearBucket()
	req := q.request(from, to, uint32(to-from))
	req.Percentiles = true
	series, lacks, err := q.calls(ctx, req)
	if err != nil || lacks != "" { // the spans may still be readable
		return q.slowSpans(ctx, from, to, 1<<coarse)
	}
	var near rollups.Histogram
	for i := range series {
		if series[i].Status != statusError {
			near.Add(&series[i].Points[0].Durations)
		}
	}
	good, unsure := near.AtMost(longestGood)
	if slow = minus(Number(near.UpTo(coarse)), Number(good+unsure)); unsure == 0 {
		return slow, nil
	}
	_, longest := rollups.BucketOf(longestGood).Range()
	inBucket, err := q.slowSpans(ctx, from, to, longest)
	return slow + inBucket, err
}

// slowSpans reads spans, and counts the slow calls that take at most longest nanoseconds.
func (q query) slowSpans(ctx context.Context, from, to rollups.Minute, longest uint64) (Number, error) {
	slow := fmt.Sprintf("duration >= %dns && duration <= %dns", int64(q.FasterThan), min(longest, 1<<63-1))
	conditions := append([]string{slow}, q.Conditions()...)
	hint := ""
	if q.weighted {
		hint = " with (extrapolate=true)"
	}
	selected, err := q.src.Select(ctx, q.Service, q.environment(), from, to, strings.Join(conditions, " && "), !q.IgnoreErrors)
	if err != nil {
		return 0, err
	}
	parsed, err := traceql.Parse(selected + " | count_over_time()" + hint)
	if err != nil {
		return 0, err
	}
	// TraceQL counts (a, b], and a slot is [a, b).
	series, lacks, err := q.src.TraceQL(ctx, &traceql.MetricsRequest{Query: parsed, Instant: true,
		Start: uint64(from.Time().UnixNano()) - 1, End: uint64(to.Time().UnixNano()) - 1})
	switch {
	case err != nil:
		return 0, err
	case lacks != "":
		return 0, fmt.Errorf("the answer is incomplete: %s", lacks)
	case len(series) == 0 || len(series[0].Points) == 0:
		return 0, nil
	}
	return Number(series[0].Points[0].Value), nil
}
