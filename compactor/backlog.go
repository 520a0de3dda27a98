package compactor

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/tenant"
)

// After an outage, or when old spans are loaded, one hour stores the spans of many. Merges sort by trace ID, so
// each output would have all of that time, and a query for one hour would read them all.

// onTime is how long before the hour in which a block was stored most of its spans may start, and still
// belong to that hour.
const onTime = 30 * time.Minute

// hourOf returns the hour that most spans of a block belong to. Its bounds do not tell: one late span moves the
// first, and one of Clew's own the last.
func (p *planner) hourOf(e *manifest.Entry) time.Time {
	stored := time.Unix(0, e.Committed).Truncate(hour.length)
	earliest := stored.Add(-onTime)
	if e.Normal.Rows == 0 || e.Normal.MinStart >= uint64(earliest.UnixNano()) {
		return stored
	}
	if median, ok := p.MedianStart(e); ok && median.Before(earliest) {
		return median.Truncate(hour.length)
	}
	return stored
}

// byHourOfSpans divides blocks that were stored in one hour, the oldest spans first. Hours stay together until
// they are no longer small; but not across a gap before their hour is over, as more may come for that. Each part
// is in the order of in.
func (p *planner) byHourOfSpans(in []*manifest.Entry, over bool) (parts [][]*manifest.Entry) {
	if p.MedianStart == nil || len(in) < 2 || p.allSmall(in) {
		return [][]*manifest.Entry{in}
	}
	hours, bytes := make([]int64, len(in)), map[int64]uint64{}
	for i, e := range in {
		hours[i] = p.hourOf(e).Unix()
		bytes[hours[i]] += e.Bytes()
	}
	partOf, size := map[int64]int{}, uint64(0)
	for _, h := range slices.Sorted(maps.Keys(bytes)) {
		if _, follows := bytes[h-int64(hour.length.Seconds())]; len(parts) == 0 || size >= p.smallBytes() || !over && !follows {
			parts, size = append(parts, nil), 0
		}
		partOf[h], size = len(parts)-1, size+bytes[h]
	}
	for i, e := range in {
		parts[partOf[hours[i]]] = append(parts[partOf[hours[i]]], e)
	}
	return parts
}

// medianStarts returns Limits.MedianStart for a list. Each block is read once. Of one that cannot be read
// the merge will tell.
func (c *Compactor) medianStarts(ctx context.Context, id tenant.ID, s *manifest.State) func(*manifest.Entry) (time.Time, bool) {
	c.mu.Lock()
	known := c.state(id).medians
	c.mu.Unlock()
	maps.DeleteFunc(known, func(b ulid.ULID, _ time.Time) bool { return s.Block(b) == nil })
	inRow := 0 // failures; after some the store may be away
	return func(e *manifest.Entry) (time.Time, bool) {
		median, ok := known[e.ID]
		if ok || inRow == 3 {
			return median, ok
		}
		b, err := c.open(id, e.Meta(id))
		var minutes *block.StartMinutes
		if err == nil {
			minutes, err = b.StartMinutes(ctx)
		}
		if err != nil {
			inRow++
			return median, false
		}
		known[e.ID], inRow = minutes.Median(), 0
		return minutes.Median(), true
	}
}
