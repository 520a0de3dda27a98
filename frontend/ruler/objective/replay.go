package objective

import (
	"context"
	"time"

	"github.com/clewtrace/clew/storage/rollups"
)

// LongestBurn is how far back the alerts of an objective look, including the rounding to full hours.
const LongestBurn = 73 * time.Hour

// Replay holds the calls of each minute of a past time range, to compute the windows that a Ledger had then.
// It reads only rollups. Calls within 2.2 % of a threshold that is not round stay undecided.
type Replay struct {
	from    rollups.Minute
	minutes []Count
	sums    []Count // of the minutes before each index; nil after a change
}

// NewReplay returns a Replay without calls.
func NewReplay(from, to rollups.Minute) *Replay {
	return &Replay{from: from, minutes: make([]Count, to-from)}
}

// Read adds the calls of a part of the time range.
func (r *Replay) Read(ctx context.Context, src Source, i *Indicator, from, to rollups.Minute, weighted bool) (lacks string, err error) {
	q := query{src, i, weighted}
	req := q.request(from, to, 1)
	req.Percentiles = req.Durations
	series, lacks, err := q.calls(ctx, req)
	if err != nil {
		return "", err
	}
	r.sums = nil
	for _, s := range series {
		for n := range s.Points {
			p := &s.Points[n]
			c := &r.minutes[p.Minute-r.from]
			stored, _ := p.Stored()
			c.Calls, c.Stored = c.Calls+Number(p.Calls), c.Stored+Number(stored)
			if !i.IgnoreErrors {
				c.Errors += Number(p.Errors)
			}
			if i.FasterThan > 0 && s.Status != statusError {
				good, unsure := p.Durations.AtMost(int64(i.FasterThan) - 1)
				c.Slow, c.Undecided = c.Slow+minus(Number(p.Calls), Number(good+unsure)), c.Undecided+Number(unsure)
			}
		}
	}
	return lacks, nil
}

// Count returns the calls of a window that ends before a minute, as Ledger.Count does.
func (r *Replay) Count(to rollups.Minute, window time.Duration) Count {
	if r.sums == nil {
		r.sums = make([]Count, len(r.minutes)+1)
		for n, c := range r.minutes {
			s := r.sums[n]
			r.sums[n+1] = Count{Calls: s.Calls + c.Calls, Errors: s.Errors + c.Errors, Slow: s.Slow + c.Slow, Undecided: s.Undecided + c.Undecided, Stored: s.Stored + c.Stored}
		}
	}
	from := start(to, window)
	a, b := r.sums[max(from, r.from)-r.from], r.sums[to-r.from]
	return Count{From: from.Time(), Calls: minus(b.Calls, a.Calls), Errors: minus(b.Errors, a.Errors), Slow: minus(b.Slow, a.Slow),
		Undecided: minus(b.Undecided, a.Undecided), Stored: minus(b.Stored, a.Stored)}
}
