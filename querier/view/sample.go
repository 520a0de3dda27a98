package view

import (
	"cmp"
	"encoding/binary"
	"math"
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/clewtrace/clew/querier/snapshot"
)

// sampledBlocks is about how many blocks a sample is drawn from. Each costs its trace table, however few of its
// row groups are read.
const sampledBlocks = 32

// blockSample says which batches of a block a query reads.
type blockSample struct {
	stride, phase int     // it reads every stride-th batch, from the one numbered phase
	oneIn         float64 // how many traces each trace of those batches stands for
}

func (s blockSample) has(batch int) bool { return s.stride <= 1 || batch%s.stride == s.phase }

// Sample restricts the query to batches with about most spans of the blocks among some sources, and returns the sources
// that are left. It restricts nothing if most is 0, or if the blocks have less than twice as many spans. The results of
// sampled views must not be cached.
func (s *Set) Sample(sources []int32, most int64) []int32 {
	s.sampled = sampleBlocks(s.Sources, sources, most)
	return s.leftInSample(sources)
}

// SampleAs is Sample for a choice of whole blocks. See traceql.TraceFilter.Blocks.
func (s *Set) SampleAs(sources []int32, oneIn map[string]float64) []int32 {
	s.sampled = map[int32]blockSample{}
	for _, i := range sources {
		if n, ok := oneIn[s.Sources[i].Name()]; ok {
			s.sampled[i] = blockSample{stride: 1, oneIn: n}
		}
	}
	return s.leftInSample(sources)
}

func (s *Set) leftInSample(sources []int32) []int32 {
	left := slices.DeleteFunc(slices.Clone(sources), func(i int32) bool {
		sample, ok := s.sampled[i]
		return ok && sample.oneIn == 0
	})
	s.Completeness.SourcesPruned += len(sources) - len(left)
	return left
}

// IsSampled reports whether Sample has left out batches.
func (s *Set) IsSampled() bool { return s.sampled != nil }

// OneIn returns how many traces each trace of a sampled source stands for. It is 0 for a source that is read whole.
func (s *Set) OneIn(source int32) float64 { return s.sampled[source].oneIn }

// SkipsBatchesOf reports whether the sample has only some batches of a source.
func (s *Set) SkipsBatchesOf(source int32) bool { return s.sampled[source].stride > 1 }

// inSample returns the elements of a list that belong to the sampled batches of a view. The list begins with the
// batch numbered first, because a shard may have only a run of them.
func inSample[T any](v View, first int, byBatch []T) (kept []T) {
	sample := v.set.sampled[v.Source]
	if sample.stride <= 1 {
		return byBatch
	}
	for n := range byBatch {
		if sample.has(first + n) {
			kept = append(kept, byBatch[n])
		}
	}
	return kept
}

// sampleBlocks chooses batches with about most spans from the blocks among some sources, without reading anything.
// The result has a zero blockSample for a block that is left out, and no entry for a source that is read whole. It
// is nil if the blocks are small enough to be read whole.
//
// The blocks are lined up by time and cut into sampledBlocks parts with equal numbers of spans. Each part draws
// one span, and with it that span's block. The sample therefore covers the whole time range, cannot fall in step
// with a daily pattern, and does not depend on how trace IDs are made. Its random numbers belong to the blocks, so most
// of the sample stays when blocks enter or leave the time range, and a repeat finds it cached.
func sampleBlocks(all []snapshot.Source, sources []int32, most int64) map[int32]blockSample {
	blocks, total := make([]int32, 0, len(sources)), 0.0
	for _, i := range sources {
		if all[i].InManifest() {
			blocks, total = append(blocks, i), total+float64(all[i].Bounds.Spans)
		}
	}
	if most <= 0 || total < 2*float64(most) {
		return nil
	}
	slices.SortFunc(blocks, func(a, b int32) int {
		x, y := &all[a].Bounds, &all[b].Bounds
		return cmp.Or(cmp.Compare(x.MaxStart, y.MaxStart), cmp.Compare(x.MinStart, y.MinStart), cmp.Compare(x.Spans, y.Spans))
	})
	share := float64(most) / total
	chanceOf := func(i int32) float64 { return min(1, max(share, float64(all[i].Bounds.Spans)*sampledBlocks/total)) }
	draws := map[int32]float64{}
	seeds := make([]uint64, len(all))
	var parts []race
	at := 0.0 // on the line, in parts
	for k, i := range blocks {
		seeds[i] = all[i].Bounds.MaxStart
		if k > 0 && all[blocks[k-1]].Bounds.MaxStart == seeds[i] {
			seeds[i] = seeds[blocks[k-1]] + 1<<32
		}
		if chanceOf(i) == 1 {
			draws[i] = 1
			continue
		}
		for end := at + chanceOf(i); at < end; {
			if int(at) == len(parts) {
				parts = append(parts, race{best: math.Inf(1)})
			}
			next := min(end, float64(len(parts)))
			parts[len(parts)-1].enter(i, next-at, random(seeds[i], 0))
			at = next
		}
	}
	if rest := float64(len(parts)) - at; rest > 0 { // the last part is short, so it may draw nothing
		parts[len(parts)-1].enter(-1, rest, random(seeds[blocks[0]], 2))
	}
	for _, p := range parts {
		draws[p.winner]++
	}
	out := make(map[int32]blockSample, len(blocks))
	for _, i := range blocks {
		out[i] = blockSample{}
		if draws[i] > 0 {
			stride := math.Round(chanceOf(i) / share)
			out[i] = blockSample{int(stride), int(stride * random(seeds[i], 1)), draws[i] * stride / chanceOf(i)}
		}
	}
	return out
}

// race draws one of several sources, each with a probability in proportion to its length. Each gets an exponentially
// distributed time with that rate, and the shortest wins.
type race struct {
	winner int32
	best   float64
}

func (r *race) enter(source int32, length, random float64) {
	if time := -math.Log1p(-random) / length; time < r.best {
		*r = race{source, time}
	}
}

// random returns the n-th number in [0, 1) of a seed.
func random(seed, n uint64) float64 {
	return float64(xxhash.Sum64(binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, seed), n))>>11) / (1 << 53)
}
