package indexer

import (
	"context"

	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/rollups"
)

// rollupBuilder collects the rollups of a block.
type rollupBuilder struct {
	*rollups.Builder
	batch     batch
	continued bool // the next row group begins in the middle of a trace
}

func (b *rollupBuilder) add(ctx context.Context, g *RowGroup) error {
	b.batch.reset(g)
	continued := b.continued
	b.continued = g.Traces[len(g.Traces)-1].Cut
	return b.Add(ctx, index.PartNumber(g.OutOfWindow), &b.batch, func(at int) bool { return !g.Traces[at].Cut && (at > 0 || !continued) })
}

// finish returns SectionOperations, and the sections of the rollups.
func (b *rollupBuilder) finish() (operations []byte, sections []index.Packed) {
	built := b.Finish()
	var e index.Encoder
	index.AppendRollupInfo(&e, &built.Info)
	sections = append(sections, index.Pack(index.SectionRollupInfo, e.B))
	for subject := range built.Series {
		for tier := range built.Series[subject] {
			var e index.Encoder
			index.AppendRollup(&e, &built.Series[subject][tier])
			sections = append(sections, index.Pack(index.RollupSection(rollups.Subject(subject), rollups.Tier(tier)), e.B))
		}
	}
	return operationsSection(built.Series[rollups.Operations][rollups.CoarseMinutes][:]), sections
}

// operationsSection derives SectionOperations from the rollups of the block's parts.
func operationsSection(parts []rollups.Packed) []byte {
	var out index.OperationEncoder
	var minutes []index.MinuteStats
	view := rollups.View{By: rollups.ByService | rollups.ByName | rollups.ByKind, Step: 1, Durations: true}
	rollups.EachSeries(view, parts, func(k rollups.Key, points []*rollups.Point) {
		minutes = minutes[:0]
		for _, p := range points {
			m := index.MinuteStats{Minute: uint32(p.Minute), Errors: uint32(p.Errors), DurationSum: p.Durations.SumLow}
			for _, c := range p.Durations.Counts {
				if last := len(m.Durations) - 1; last >= 0 && m.Durations[last].Exp == c.Bucket.Exponent() {
					m.Durations[last].Count += uint32(c.Count)
				} else {
					m.Durations = append(m.Durations, index.Bucket{Exp: c.Bucket.Exponent(), Count: uint32(c.Count)})
				}
			}
			minutes = append(minutes, m)
		}
		out.Add(k.Service, k.Name, k.Kind, minutes)
	})
	return out.Finish()
}
