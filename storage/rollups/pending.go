package rollups

import (
	"math/bits"

	"github.com/clewtrace/clew/internal/grow"
)

// pending collects the durations that a Table has observed, and adds them to their histograms in bulk.
// Consecutive spans belong to different histograms, so adding each at once would miss the CPU's cache
// several times.
type pending struct {
	histograms []*Histogram // by Histogram.slot - 1
	observed   []observation
}

type observation struct {
	slot   uint32
	bucket Bucket
}

// maxPending is enough for some dozens of durations in each histogram of a usual block.
const maxPending = 1 << 18

// observe counts a duration in a histogram of one of the table's points. Its bucket is counted by flush.
func (t *Table) observe(h *Histogram, duration int64) {
	if !t.view.Durations {
		return
	}
	b, p := BucketOf(duration), &t.pending
	if !t.view.Percentiles {
		b = coarseBuckets[b]
	}
	if h.slot == 0 {
		p.histograms = append(p.histograms, h)
		h.slot = uint32(len(p.histograms))
	}
	h.addSum(0, uint64(max(duration, 0)))
	p.observed = append(grow.Doubling(p.observed, 1), observation{h.slot, b})
	if len(p.observed) == maxPending {
		t.flush()
	}
}

func (p *pending) bytes() int64 { return 8 * int64(cap(p.histograms)+cap(p.observed)) }

// flush completes the histograms and the logs of the rows. It must be called before they are read.
func (t *Table) flush() {
	t.flushLog()
	p := &t.pending
	if len(p.observed) == 0 {
		return
	}
	ends := make([]uint32, len(p.histograms)+2) // a counting sort by slot
	for _, o := range p.observed {
		ends[o.slot+1]++
	}
	for i := range ends[1:] {
		ends[i+1] += ends[i]
	}
	sorted := make([]Bucket, len(p.observed))
	for _, o := range p.observed {
		sorted[ends[o.slot]] = o.bucket
		ends[o.slot]++
	}
	var one Histogram
	counts, used := make([]uint32, len(bounds)), make([]uint64, (len(bounds)+63)/64)
	for i, h := range p.histograms {
		for _, b := range sorted[ends[i]:ends[i+1]] {
			counts[b]++
			used[b/64] |= 1 << (b % 64)
		}
		one.Counts = one.Counts[:0]
		for w := range used {
			for ; used[w] != 0; used[w] &= used[w] - 1 {
				b := Bucket(64*w + bits.TrailingZeros64(used[w]))
				one.Counts, counts[b] = append(one.Counts, BucketCount{b, float64(counts[b])}), 0
			}
		}
		before := cap(h.Counts)
		h.Add(&one)
		h.slot, t.bytes = 0, t.bytes+int64(cap(h.Counts)-before)*bucketBytes
	}
	p.histograms, p.observed = p.histograms[:0], p.observed[:0]
}
