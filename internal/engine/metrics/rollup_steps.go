package metrics

import (
	"math"

	"github.com/cespare/xxhash/v2"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/rollups"
)

// A rollup says only in which minute a span started. If a step ends within that minute, a query scans the spans
// instead. Those that retention rules have removed cannot be scanned, so they are taken to be spread evenly over
// their minute. Each still counts once, and the answer is an estimate.

// starts is the times at which the spans of a rollup's point may have started, including both ends.
type starts struct{ first, last uint64 }

func (s starts) overlaps(r storage.TimeRange) bool { return s.last >= r.Start && s.first < r.End }

// startsOf returns the starts of a minute. If the steps are hourly, the minute stands for its hour. A step
// includes its end, but a minute includes its start, so rollups keep the spans that start exactly then apart.
func (q *metricsQuery) startsOf(minute rollups.Minute, state rollups.State) starts {
	start := uint64(minute) * nanosPerMinute
	if state&rollups.OnMinute == 0 || state&rollups.OnHour == 0 && q.hourly() {
		return starts{start + 1, start + nanosPerMinute - 1}
	}
	return starts{start, start}
}

// divides reports whether a step begins or ends within some starts that overlap the query's range.
func (q *metricsQuery) divides(s starts) bool {
	first, hasFirst := q.steps.Of(s.first)
	last, hasLast := q.steps.Of(s.last)
	return !hasFirst || !hasLast || first != last
}

// minutePart is the part of a minute that lies in one step. from and to are fractions of the minute.
type minutePart struct {
	point    int
	from, to float64
}

// stepCursor divides minutes among the steps of a query. The minutes must come in time order.
type stepCursor struct {
	query *metricsQuery
	parts []minutePart // of the last minute
	until uint64       // later starts that end before this time have the same parts
}

// partsOf returns the parts of some starts that lie in the query's range. They are valid until the next call.
func (c *stepCursor) partsOf(s starts) []minutePart {
	if s.last >= c.until {
		c.moveTo(s)
	}
	return c.parts
}

func (c *stepCursor) moveTo(s starts) {
	steps := &c.query.steps
	within := c.query.within()
	c.parts = c.parts[:0]
	c.until = within.Start
	length := float64(s.last - s.first + 1)
	for at := max(s.first, within.Start); at <= s.last && at < within.End; {
		point, _ := steps.Of(at)
		end := steps.First + uint64(point)*steps.Step + 1
		if at == s.first && end > s.last {
			c.parts = append(c.parts, minutePart{point, 0, 1})
			c.until = end
			return
		}
		next := min(end, s.last+1)
		c.parts = append(c.parts, minutePart{point, float64(at-s.first) / length, float64(next-s.first) / length})
		at = next
	}
}

// of returns how many of the spans in one count of a row belong to the part. The results for all parts of a
// minute add up to the count.
func (p minutePart) of(spans float64, row *rollupRow, minute rollups.Minute, bucket rollups.Bucket) float64 {
	if p.from == 0 && p.to == 1 {
		return spans
	}
	return p.shareOf(spans, row, minute, bucket)
}

func (p minutePart) shareOf(spans float64, row *rollupRow, minute rollups.Minute, bucket rollups.Bucket) float64 {
	if row.entry.IsExtra() { // a weight, which need not be whole
		return spans * (p.to - p.from)
	}
	// Each count is rounded at another offset. Otherwise all single spans would fall into the same step.
	const spread = 0x9e3779b97f4a7c15
	hash := (xxhash.Sum64String(row.Service+row.Name+row.Operation) + uint64(minute) + uint64(bucket)) * spread
	offset := float64(hash>>48) / (1 << 16)
	return math.Floor(spans*p.to+offset) - math.Floor(spans*p.from+offset)
}
