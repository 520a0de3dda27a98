package plan

import (
	"maps"
	"slices"
	"time"

	"github.com/clewtrace/clew/storage/manifest"
)

// After an outage, or when old spans are loaded, the blocks stored in one hour hold the spans of many
// hours. Merges sort by trace ID, so every output would cover that whole period, and a query for one hour
// would read all of them.

// onTime is how long before the hour in which a block was stored its median span may start while the block
// still belongs to that hour.
const onTime = 30 * time.Minute

// hourOf returns the hour that most spans of a block belong to. The block's time range cannot tell: a
// single late span moves its start, and one of Clew's own spans moves its end.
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

// byHourOfSpans groups blocks that were stored in one hour by the hour of their spans, oldest first. A
// group takes consecutive hours until it is no longer small. Until the storage hour is over, a group does
// not extend across a gap, because blocks for the missing hours may still arrive. Each group keeps the
// order of in.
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
