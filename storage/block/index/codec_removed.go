package index

import (
	"slices"

	"github.com/clewtrace/clew/storage/block/object"
	"github.com/clewtrace/clew/storage/rollups"
)

// RemovedSection is like RollupSection, for the rollups of removed rows.
func RemovedSection(s rollups.Subject, t rollups.Tier) Section {
	return RollupSection(s, t) - SectionRollups + SectionRemoved
}

// RemovedSections is the set of all sections of the rollups of removed rows.
const RemovedSections SectionSet = 1<<SectionRemovedInfo | (1<<(rollups.Subjects*rollups.Tiers)-1)<<SectionRemoved

// CountedSections is the set of the sections that depend on the rules for operations and weights.
const CountedSections SectionSet = 1<<SectionOperations | 1<<SectionRollupInfo | (1<<(rollups.Subjects*rollups.Tiers)-1)<<SectionRollups

// PackRemoved encodes the RemovedSections. It returns none if r is nil.
func PackRemoved(r *rollups.Built) []Packed {
	if r == nil {
		return nil
	}
	var e Encoder
	AppendRollupInfo(&e, &r.Info)
	out := []Packed{Pack(SectionRemovedInfo, e.B)}
	for subject := range r.Series {
		for tier := range r.Series[subject] {
			var e Encoder
			AppendRollup(&e, &r.Series[subject][tier])
			out = append(out, Pack(RemovedSection(rollups.Subject(subject), rollups.Tier(tier)), e.B))
		}
	}
	return out
}

// WithRemoved inserts the result of PackRemoved into the other sections of an index. Queries read those by
// ranges, so they stay together, and the last one stays last.
func WithRemoved(list, removed []Packed) []Packed {
	at := slices.IndexFunc(list, func(s Packed) bool { return s.ID == SectionRollupInfo })
	return slices.Insert(list, max(at, 0), removed...)
}

func parseRemovedInfo(p *Parser, x *Index) { x.Removed = &rollups.Built{Info: *parseRollupInfo(p)} }

func removedSection(name string, s rollups.Subject, t rollups.Tier) sectionInfo {
	return sectionInfo{name: name, needs: []Section{SectionRemovedInfo}, optional: true, required: true, decode: func(p *Parser, x *Index) {
		if x.Removed == nil {
			p.Fail()
			return
		}
		for part := range x.Removed.Series[s][t] {
			x.Removed.Series[s][t][part] = p.bytes()
		}
	}}
}

// CheckRollups returns an error if a decoded section of rollups is malformed. Decoding does not check this,
// because that would make each query read them twice.
func (x *Index) CheckRollups() error {
	for s := range rollups.Subject(rollups.Subjects) {
		for t := range rollups.Tier(rollups.Tiers) {
			for part := range rollups.Parts {
				if !x.Rollups[s][t][part].Valid() {
					return object.Corruptf("section %s is malformed", RollupSection(s, t))
				}
				if x.Removed != nil && !x.Removed.Series[s][t][part].Valid() {
					return object.Corruptf("section %s is malformed", RemovedSection(s, t))
				}
			}
		}
	}
	return nil
}
