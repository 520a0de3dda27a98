package indexer

import (
	"math"

	"github.com/clewtrace/clew/storage/block/meta"
	"github.com/clewtrace/clew/storage/rollups"
)

// PartsWith is like Parts, but widens the time bounds to the minutes of the rollups of removed rows, so that
// queries which prune blocks by time find those too. removed may be nil.
func (b *Builder) PartsWith(removed *rollups.Built) (normal, outOfWindow meta.Part) {
	const minute = 60e9
	normal, outOfWindow = b.Parts()
	for n, p := range []*meta.Part{&normal, &outOfWindow} {
		first, last, ok := removed.Minutes(n)
		if !ok {
			continue
		}
		from, to := uint64(first)*minute, uint64(last)*minute
		to += min(minute-1, math.MaxUint64-to)
		if p.Traces == 0 || from < p.MinStart {
			p.MinStart = from
		}
		p.MaxStart, p.MaxEnd, p.MaxTraceStart = max(p.MaxStart, to), max(p.MaxEnd, to), max(p.MaxTraceStart, to)
	}
	return normal, outOfWindow
}
