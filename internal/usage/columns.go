package usage

import (
	"cmp"
	"maps"
	"slices"
	"sync"

	"github.com/klauspost/compress/zstd"

	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/manifest"
)

// Typical stored sizes, in bytes. They only weigh what shares a column.
const (
	repeatedValueBytes = 0.5
	eventTimeBytes     = 4
	// jsonRatio bounds the size of the JSON for SQL engines, relative to the columns that it repeats.
	jsonRatio = 1.25
)

// sizes are the stored bytes of the parts of a block. What they leave out is the same for all spans.
type sizes struct {
	promoted map[string]float64 // by key
	shared   [scopes]float64    // see poolOf
	filter   float64            // the value filter
}

// poolOf maps a scope to the scope under which the size of its columns is recorded.
var poolOf = [scopes]scope{spanScope, resourceScope, eventScope, linkScope, resourceScope, baseScope, eventScope, linkScope, statusScope, deletedScope}

func columnSizes(x *block.Index, header *block.IndexHeader, e *manifest.Entry) (*sizes, error) {
	fixed, err := x.Fixed()
	if err != nil {
		return nil, err
	}
	s, outside := &sizes{promoted: map[string]float64{}}, float64(e.DataBytes)
	pools := map[int]scope{fixed.Rest: spanScope, fixed.Events: eventScope, fixed.Links: linkScope, fixed.StatusMessage: statusScope, fixed.SpanRest: statusScope}
	for g := range x.RowGroups {
		outside -= float64(x.RowGroups[g].Bytes)
		for i := range x.RowGroups[g].Chunks {
			from, to := x.RowGroups[g].Chunks[i].Extent()
			if pool, ok := pools[i]; ok {
				s.shared[pool] += float64(to - from)
			} else if x.Columns[i].Attr {
				s.promoted[x.Columns[i].Key] += float64(to - from)
			}
		}
	}
	// Between the row groups, blocks with a column of weights repeat three columns as JSON.
	if repeated := s.shared[spanScope] + s.shared[eventScope] + s.shared[linkScope]; fixed.Weight >= 0 && repeated > 0 {
		for _, pool := range []scope{spanScope, eventScope, linkScope} {
			s.shared[pool] *= 1 + min(jsonRatio, max(outside, 0)/repeated)
		}
	}
	for _, section := range header.Sections {
		switch section.ID {
		case block.SectionTables:
			s.shared[resourceScope] = float64(section.Length)
		case block.SectionValues, block.SectionMapValues:
			s.filter += float64(section.Length)
		}
	}
	return s, nil
}

// pool is a part of a block that some cells share.
type pool struct {
	scope    scope
	promoted bool
	key      string
}

func (s *sizes) poolOf(a *attribute) (pool, float64) {
	if bytes, ok := s.promoted[a.key]; ok && a.scope == spanScope && !a.label.summary {
		return pool{spanScope, true, a.key}, bytes
	}
	return pool{scope: poolOf[a.scope]}, s.shared[poolOf[a.scope]]
}

// compressors compress like the writer of blocks.
var compressors = sync.Pool{New: func() any {
	z, err := zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1), zstd.WithEncoderCRC(false),
		zstd.WithSingleSegment(true), zstd.WithWindowSize(512<<10))
	if err != nil {
		panic(err) // the options are constants
	}
	return z
}}

// ratios estimates how well the distinct values of each attribute compress.
func (c *counter) ratios() []float64 {
	z := compressors.Get().(*zstd.Encoder)
	defer compressors.Put(z)
	out := make([]float64, len(c.attributes))
	for i := range c.attributes {
		if v := c.attributes[i].values; len(v) > 0 {
			c.scratch = z.EncodeAll(v, c.scratch[:0])
			out[i] = min(1, float64(len(c.scratch))/float64(len(v)))
		}
	}
	return out
}

// profile divides each part of the block among the cells that have values in it, by how much room their
// values would take. The rest of the block is divided by spans. The profile has no times yet.
func (c *counter) profile(s *sizes, e *manifest.Entry) *profile {
	keys := c.sortedCells()
	ratios, weights, poolWeights := c.ratios(), make([]float64, len(keys)), map[pool]float64{}
	var novel, spans, received, deleted, deletedSpans float64
	for i, k := range keys {
		t, a := c.cells[k], &c.attributes[k.attribute]
		weights[i] = t.novelBytes*ratios[k.attribute] + (t.novel+t.seen)*repeatedValueBytes
		received += t.received
		switch a.scope {
		case eventsScope:
			weights[i] += t.spans * eventTimeBytes
		case baseScope:
			spans += t.spans
		case deletedScope:
			deleted += t.received
			deletedSpans += t.spans
		case spanScope, resourceScope, eventScope, linkScope, instrumentationScope:
			novel += t.novel
		}
		in, _ := s.poolOf(a)
		poolWeights[in] += weights[i]
	}
	p := &profile{origins: c.origins, cells: make([]cell, len(keys)), sampled: c.spans}
	total, divided := float64(e.Bytes()), 0.0
	for i, k := range keys {
		t, a := c.cells[k], &c.attributes[k.attribute]
		p.cells[i] = cell{k.origin, k.attribute, amount{spans: t.spans / (spans + deletedSpans), received: t.received / (spans + deletedSpans)}}
		in, bytes := s.poolOf(a)
		stored := ratio(weights[i], poolWeights[in]) * bytes
		if a.scope < baseScope {
			stored += ratio(t.novel, novel) * s.filter
		}
		p.cells[i].stored, divided = stored/total, divided+stored/total
	}
	// Deleted data takes the same share of the block as of the received bytes.
	deleted = ratio(deleted, received)
	for i, k := range keys {
		to, s := &p.cells[i], c.attributes[k.attribute].scope
		if s == baseScope {
			to.stored = max(1-divided, 0) * ratio(c.cells[k].spans, spans)
		}
		if to.stored *= (1 - deleted) / max(divided, 1); s == deletedScope {
			to.stored = deleted
		}
	}
	for i := range c.attributes {
		p.attributes = append(p.attributes, c.attributes[i].label)
	}
	p.addUp()
	return p
}

func ratio(part, all float64) float64 {
	if all <= 0 {
		return 0
	}
	return part / all
}

// timelines divides each origin over time as the sample does.
func (c *counter) timelines() ([]*timeline, grid) {
	out := make([]*timeline, len(c.origins))
	for i := range out {
		out[i] = new(timeline)
	}
	keys := slices.SortedFunc(maps.Keys(c.slots), func(a, b slotKey) int { return cmp.Or(cmp.Compare(a.origin, b.origin), cmp.Compare(a.slot, b.slot)) })
	for _, k := range keys {
		out[k.origin].add(k.slot, c.slots[k].spans, c.slots[k].received)
	}
	return out, grid{c.times, c.slotWidth}
}

// sortedCells gives sums of floats the same order in every process.
func (c *counter) sortedCells() []cellKey {
	return slices.SortedFunc(maps.Keys(c.cells), func(a, b cellKey) int { return int(cmp.Or(a.origin-b.origin, a.attribute-b.attribute)) })
}
