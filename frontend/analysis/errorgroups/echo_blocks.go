package errorgroups

import (
	"cmp"
	"maps"
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/clewtrace/clew/internal/engine/errorcount"
)

// A bucket delivers a whole row group for one trace, so a sample that is spread over all blocks costs as much as all
// spans. The sample therefore comes from some blocks. A block's chance grows with the largest share that it has of any
// group, and its traces count by the inverse of that chance. An outage is thus always read, and does not outweigh the
// hours that were left out.
const (
	// blockShare is the share of the spans that is read.
	blockShare = 1.0 / 3
	// fewestDrawn is the number of blocks that must fit into that share. Larger blocks are always read.
	fewestDrawn = 4
)

// blockChoice is a sample of blocks.
type blockChoice struct {
	oneIn   map[string]float64 // see traceql.TraceFilter.Blocks
	leftOut int                // spans with errors
}

// chooseBlocks draws blocks with at least so many spans. The choice is empty if that takes all.
func chooseBlocks(parts []errorcount.BlockErrors, least int) (c blockChoice) {
	blocks := wholeBlocks(parts)
	var budget float64
	for before := -1; len(blocks) != before; {
		before, budget = len(blocks), max(blockShare*spansOf(blocks), float64(least))
		blocks = slices.DeleteFunc(blocks, func(b errorcount.BlockErrors) bool { return float64(b.Spans) > budget/fewestDrawn })
	}
	if spansOf(blocks) <= budget {
		return c
	}
	// This is Pareto sampling. Its random numbers belong to the blocks, so a refresh finds most of the sample cached.
	chances, ranks := chancesOf(blocks, budget), map[string]float64{}
	for name, chance := range chances {
		random := (float64(xxhash.Sum64String(name)>>12) + 0.5) / (1 << 52)
		ranks[name] = random / (1 - random) * (1 - chance) / chance
	}
	slices.SortStableFunc(blocks, func(a, b errorcount.BlockErrors) int { return cmp.Compare(ranks[a.Name], ranks[b.Name]) })
	c.oneIn = map[string]float64{}
	for _, b := range blocks {
		if budget >= float64(b.Spans)/2 {
			c.oneIn[b.Name] = 1 / chances[b.Name]
		} else {
			c.oneIn[b.Name] = 0
			c.leftOut += b.Errors
		}
		budget -= float64(b.Spans)
	}
	return c
}

// wholeBlocks adds up what several shards report of the same block, and sorts by name.
func wholeBlocks(parts []errorcount.BlockErrors) []errorcount.BlockErrors {
	byName := map[string]errorcount.BlockErrors{}
	for _, b := range parts {
		b.Errors += byName[b.Name].Errors
		b.Share = max(b.Share, byName[b.Name].Share)
		b.Spans = max(b.Spans, 1)
		byName[b.Name] = b
	}
	return slices.SortedFunc(maps.Values(byName), func(a, b errorcount.BlockErrors) int { return cmp.Compare(a.Name, b.Name) })
}

func spansOf(blocks []errorcount.BlockErrors) (spans float64) {
	for _, b := range blocks {
		spans += float64(b.Spans)
	}
	return spans
}

// chancesOf returns the chances by which so many spans are drawn on average, which must be fewer than all. Every block has
// some, because the queriers do not count the unanswered requests.
func chancesOf(blocks []errorcount.BlockErrors, budget float64) map[string]float64 {
	all := spansOf(blocks)
	need := func(b errorcount.BlockErrors) float64 { return max(b.Share, float64(b.Spans)/all) }
	var needed float64 // by the blocks without a chance so far
	for _, b := range blocks {
		needed += need(b) * float64(b.Spans)
	}
	chances := map[string]float64{}
	// The most needed come first, because a chance ends at 1, and the others then share what is left.
	for _, b := range slices.SortedStableFunc(slices.Values(blocks), func(a, b errorcount.BlockErrors) int { return cmp.Compare(need(b), need(a)) }) {
		chances[b.Name] = min(1, need(b)*budget/needed)
		budget -= chances[b.Name] * float64(b.Spans)
		needed -= need(b) * float64(b.Spans)
	}
	return chances
}
