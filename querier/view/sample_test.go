package view

import (
	"math"
	"math/rand/v2"
	"testing"

	"github.com/clewtrace/clew/querier/snapshot"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/manifest"
)

// The work of a sample does not grow with the number of blocks, and its weights estimate every part of the range.
func TestSampleBlocks(t *testing.T) {
	const most, batchSpans, seeds = 8_000_000, 50_000, 200
	rng := rand.New(rand.NewPCG(1, 2))
	for name, c := range map[string]struct {
		blocks  int
		opened  int // at most
		batches func(block int) int
	}{
		"a day":           {12, 12, func(int) int { return 120 }},
		"two weeks":       {168, 33, func(int) int { return 120 }},
		"a year":          {4380, 33, func(int) int { return 120 }},
		"small blocks":    {2000, 161, func(int) int { return 1 }},
		"a daily pattern": {768, 34, func(block int) int { return 1 + 20*(block%24) }},
		"any sizes":       {500, 40, func(int) int { return 1 << rng.IntN(11) }},
	} {
		all, list, want := make([]snapshot.Source, c.blocks+1), make([]int32, c.blocks+1), [2]float64{}
		for i := range c.blocks { // the last source is live
			all[i] = snapshot.Source{Entry: &manifest.Entry{}, Bounds: storage.Bounds{Spans: c.batches(i) * batchSpans}}
			list[i+1], want[2*i/c.blocks] = int32(i+1), want[2*i/c.blocks]+float64(all[i].Bounds.Spans)
		}
		var mean [2]float64
		for seed := range seeds {
			for i := range all {
				all[i].Bounds.MaxStart = uint64(seed*1e6 + i)
			}
			sample, opened, read, estimate := sampleBlocks(all, list, most), 0, 0, 0.0
			for i, s := range sample {
				if s.oneIn == 0 {
					continue
				}
				opened++
				for batch := range all[i].Bounds.Spans / batchSpans {
					if s.has(batch) {
						read, estimate = read+batchSpans, estimate+s.oneIn*batchSpans
						mean[2*int(i)/c.blocks] += s.oneIn * batchSpans / seeds
					}
				}
			}
			if len(sample) != c.blocks || opened > c.opened || read < most*3/4 || read > most*5/4 || math.Abs(estimate/(want[0]+want[1])-1) > 0.1 {
				t.Fatalf("%s: reads %d spans of %d blocks, and estimates %.0f spans of %.0f", name, read, opened, estimate, want[0]+want[1])
			}
		}
		for half := range want {
			if math.Abs(mean[half]/want[half]-1) > 0.02 {
				t.Errorf("%s: half %d has %.0f spans, and the mean estimate is %.0f", name, half, want[half], mean[half])
			}
		}
		if total := int64(want[0] + want[1]); sampleBlocks(all, list, total/2+1) != nil || sampleBlocks(all, list, 0) != nil {
			t.Errorf("%s: samples without need", name)
		}
	}
}

func TestSampleStaysWhenTheRangeMoves(t *testing.T) {
	const blocks = 168
	var all []snapshot.Source
	var list []int32
	for i := range int32(blocks + 1) {
		all = append(all, snapshot.Source{Entry: &manifest.Entry{}, Bounds: storage.Bounds{Spans: 6_000_000, MaxStart: uint64(i)}})
		list = append(list, i)
	}
	before := sampleBlocks(all, list[:blocks], 8_000_000)
	same := 0
	for i, s := range sampleBlocks(all, list[1:], 8_000_000) {
		if s.oneIn > 0 && s.stride == before[i].stride && s.phase == before[i].phase {
			same++
		}
	}
	if same < sampledBlocks*2/3 {
		t.Errorf("one block later, only %d blocks have the same row groups in the sample", same)
	}
}
