package index

import (
	"encoding/binary"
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
	e.B = slices.Grow(e.B, len(r[0])+len(r[1])+len(r)*binary.MaxVarintLen64)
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

// AppendRollupInfo encodes SectionRollupInfo. i must be of the present format.
func AppendRollupInfo(e *Encoder, i *rollups.Info) {
	e.string(i.OperationsID)
	e.string(i.WeightsID)
	appendTexts(e, i.WithoutNames)
	appendTexts(e, i.Folded)
	e.Uvarint(uint64(len(i.Uncounted)))
	for _, id := range i.Uncounted {
		e.Raw(id[:])
	}
	e.string(i.EnvironmentsID)
	e.Uvarint(uint64(i.Graph))
	e.Bool(i.LacksNoParent)
	e.Bool(i.FoldedEnvironments)
	appendTexts(e, i.Environments)
	e.Uvarint(uint64(i.Facts))
	appendTexts(e, i.FoldedRevisions)
	e.Uvarint(uint64(i.Dialects))
}

func appendTexts(e *Encoder, list []string) {
	e.Uvarint(uint64(len(list)))
	for _, text := range list {
		e.string(text)
	}
}

func parseTexts(p *Parser) (list []string) {
	for range p.Count(1) {
		list = append(list, p.string())
	}
	return list
}

func parseRollupInfo(p *Parser) *rollups.Info {
	i := &rollups.Info{OperationsID: p.string(), WeightsID: p.string(), WithoutNames: parseTexts(p), Folded: parseTexts(p)}
	if n := p.Count(len(trace.ID{})); n > 0 {
		i.Uncounted = slices.Clone(AsIDs(p.Raw(n * len(trace.ID{}))))
	}
	if len(p.B) == 0 { // format 4
		return i
	}
	i.EnvironmentsID, i.Graph = p.string(), int(p.Uint32v())
	i.LacksNoParent, i.FoldedEnvironments, i.Environments = p.Bool(), p.Bool(), parseTexts(p)
	if i.IsFormat4() {
		p.Fail()
	}
	if len(p.B) == 0 { // format 5
		return i
	}
	i.Facts = int(p.Uint32v())
	i.FoldedRevisions = parseTexts(p)
	if i.Facts >= rollups.OutcomeFacts {
		i.Dialects = int(p.Uint32v())
	}
	if i.Facts == 0 || i.Facts >= rollups.OutcomeFacts && i.Dialects == 0 {
		p.Fail()
	}
	return i
}
