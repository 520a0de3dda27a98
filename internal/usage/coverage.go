package usage

import (
	"slices"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block"
)

// pageClass separates pages that cannot stand for each other.
type pageClass uint8

const (
	usualPage pageClass = iota
	// A heavyPage has reached the writer's limit of bytes with few rows. So the index shows where large spans are.
	heavyPage
	wildPage // out of window
	// The other classes exist only in a block with several kinds of trace IDs; see classifyByIDs.
	shortIDPage
	crowdedIDPage
	mixedIDPage
	pageClasses
)

const (
	// heavyFactor is how many times fewer rows a heavy page has than the page of an average span.
	heavyFactor = 8
	// One in heavyShare pages must be heavy to be worth a further row group.
	heavyShare = 32
)

// page is what the index says about a page.
type page struct {
	group, number int
	batch, first  int // the batch, and the first row in it
	rows          int
	starts        interval
	class         pageClass
	counted       bool
}

// size is the page's share of its class. Heavy pages are alike in their bytes, but not in their rows.
func (p *page) size() float64 {
	if p.class == heavyPage {
		return 1
	}
	return float64(p.rows)
}

// listPages returns the pages of a block, given all of its batches and the result of classifyByIDs.
func listPages(x *block.Index, batches []storage.Batch, classes map[pagePlace]pageClass) (pages []*page) {
	var batch, first int
	var usualRows float64
	for g := range x.RowGroups {
		for n, zone := range x.RowGroups[g].Pages {
			p := &page{group: g, number: n, batch: batch, first: first, rows: int(zone.Rows), starts: interval{millis(zone.MinStart), millis(zone.MaxStart) + 1}}
			p.class = classes[pagePlace{g, n}]
			if x.RowGroups[g].Wild {
				p.class = wildPage
			}
			pages = append(pages, p)
			usualRows += p.size() * p.size() / float64(x.Rows)
			first += p.rows
			if first == batches[batch].Rows() {
				batch++
				first = 0
			}
		}
	}
	heavy := filter(pages, func(p *page) bool {
		return p.class != wildPage && p.size()*heavyFactor < usualRows && p.number < len(x.RowGroups[p.group].Pages)-1
	})
	if len(heavy)*heavyShare >= len(pages) {
		for _, p := range heavy {
			p.class = heavyPage
		}
	}
	return pages
}

func filter[T any](list []T, keep func(T) bool) []T {
	return slices.DeleteFunc(slices.Clone(list), func(v T) bool { return !keep(v) })
}

// coverage says how the counted pages of a class stand for all of them.
type coverage struct {
	weight float32 // of a counted span at its own time
	// elsewhere is its further weight by slot, for pages of other times.
	elsewhere []float64
}

// cover marks which pages of a class to count: those in the row groups of the sample, or else in one other.
func (c *census) cover(pages []*page, sampled []groupPages) coverage {
	if len(pages) == 0 {
		return coverage{}
	}
	chosen := filter(pages, func(p *page) bool {
		return slices.ContainsFunc(sampled, func(g groupPages) bool { return g.group == p.group })
	})
	if len(chosen) == 0 {
		chosen = filter(pages, func(p *page) bool { return p.group == pages[len(pages)/2].group })
	}
	var counted, alike float64
	for _, p := range chosen {
		p.counted = true
		counted += p.size()
	}
	elsewhere := make([]float64, c.slots)
	slots := axis{within: interval{c.first * c.slotWidth, (c.first + int64(c.slots)) * c.slotWidth}, start: c.first * c.slotWidth, step: c.slotWidth}
	core := coreOf(pages)
	for _, p := range pages {
		if p.counted || p.class == wildPage || p.starts.overlap(core) == core.to-core.from {
			alike += p.size()
		} else {
			slots.spread(p.starts, amount{spans: p.size() / counted}, func(i int, a amount) { elsewhere[i] += a.spans })
		}
	}
	return coverage{float32(alike / counted), elsewhere}
}

// coreOf returns the times in which half of some pages have their middle. With random trace IDs, every page covers
// them. If IDs begin with the time, as those of AWS X-Ray do, none does.
func coreOf(pages []*page) interval {
	var middles []int64
	for _, p := range pages {
		middles = append(middles, (p.starts.from+p.starts.to)/2)
	}
	slices.Sort(middles)
	return interval{middles[len(middles)/4], middles[len(middles)*3/4] + 1}
}

// addElsewhere gives a stratum its share of the pages of other times. It adds whole spans, so that a rare stratum
// fills few slots.
func (v *coverage) addElsewhere(s *stratum, counted uint32) {
	due := 0.5
	for i, weight := range v.elsewhere {
		due += weight * float64(counted)
		whole := int(due)
		s.normal[i] += float32(whole)
		due -= float64(whole)
	}
}
