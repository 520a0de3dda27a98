package index

import (
	"slices"

	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/trace"
)

// RollupSection returns the section that has one resolution of the rollups of a subject.
func RollupSection(s rollups.Subject, t rollups.Tier) Section {
	return SectionRollups + Section(s)*rollups.Tiers + Section(t)
}

// Rollup is the content of such a section, by PartNumber.
type Rollup = [rollups.Parts]rollups.Packed

// PartNumber returns 0 for the normal traces of a block, and 1 for those that are out of window.
func PartNumber(outOfWindow bool) int {
	if outOfWindow {
		return 1
	}
	return 0
}

// AppendRollup encodes a RollupSection.
func AppendRollup(e *Encoder, r *Rollup) {
	for _, part := range r {
		e.bytes(part)
	}
}

func rollupSection(name string, s rollups.Subject, t rollups.Tier) sectionInfo {
	return sectionInfo{name: name, optional: true, decode: func(p *Parser, x *Index) {
		for part := range x.Rollups[s][t] {
			x.Rollups[s][t][part] = p.bytes()
		}
	}}
}

// AppendRollupInfo encodes SectionRollupInfo.
func AppendRollupInfo(e *Encoder, i *rollups.Info) {
	e.string(i.OperationsID)
	e.string(i.WeightsID)
	for _, list := range [][]string{i.WithoutNames, i.Folded} {
		e.Uvarint(uint64(len(list)))
		for _, service := range list {
			e.string(service)
		}
	}
	e.Uvarint(uint64(len(i.Uncounted)))
	for _, id := range i.Uncounted {
		e.Raw(id[:])
	}
}

func parseRollupInfo(p *Parser) *rollups.Info {
	i := &rollups.Info{OperationsID: p.string(), WeightsID: p.string()}
	for _, list := range []*[]string{&i.WithoutNames, &i.Folded} {
		for range p.Count(1) {
			*list = append(*list, p.string())
		}
	}
	if n := p.Count(len(trace.ID{})); n > 0 {
		i.Uncounted = slices.Clone(AsIDs(p.Raw(n * len(trace.ID{}))))
	}
	return i
}
