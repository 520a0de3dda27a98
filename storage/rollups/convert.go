package rollups

import (
	"slices"

	"github.com/clewtrace/clew/storage/derived"
)

// Removed spans cannot be counted again. Their counts from formats 4 to 6, or from another table of dialects, are
// converted here: by every query that reads them, until the compactor has stored the result.

// IsFormat4 reports whether the keys lack the fields of ByFormat5.
func (i *Info) IsFormat4() bool { return i.EnvironmentsID == "" }

// Converted returns the rollups of removed spans as current ones. No count changes, but each key says what is not known:
//
//   - Counts of format 4 get derived.UnknownEnvironment.
//   - Counts of formats 4 and 5 get the facts that their names show, and derived.Guessed.
//   - Other counts keep their facts and errors, and get derived.Outdated.
//
// The IDs of operations and weights stay. b may lack some series, and is not modified.
func (b *Built) Converted(rules *derived.Rules) *Built {
	if b.IsCurrent(rules) {
		return b
	}
	out := &Built{Info: b.Info}
	out.Facts, out.Dialects = OutcomeFacts, rules.Dialects()
	if b.Graph >= StagedGraph {
		out.Graph = OutcomeGraph
	}
	if b.IsFormat4() {
		out.EnvironmentsID, out.LacksNoParent = rules.EnvironmentsID(), true
	}
	for subject := range Subject(Subjects) {
		for tier := range Tiers {
			for part, series := range b.Series[subject][tier] {
				out.Series[subject][tier][part] = series.rekeyed(func(k *Key) { b.convertKey(subject, k) })
			}
		}
	}
	return out
}

func (i *Info) convertKey(subject Subject, k *Key) {
	if i.IsFormat4() {
		forgetEnvironment(k)
	}
	switch {
	case i.Facts == 0 && subject == Edges:
		k.Facts = derived.Guessed
	case i.Facts == 0:
		name := k.Name
		if _, dropped := slices.BinarySearch(i.WithoutNames, k.Service); dropped {
			name = ""
		}
		k.Facts = derived.Guessed | derived.GuessFacts(name, k.Operation, k.Kind)
	case !k.Facts.Has(derived.Guessed):
		k.Facts |= derived.Outdated
	}
}

// HidesConversion reports whether the answer for a view depends on what converted counts lack, and has no facts to say so.
func (i *Info) HidesConversion(subject Subject, v *View, counts Packed) bool {
	switch {
	case v.By&ByFacts != 0:
		return false
	case subject == Operations && v.By&ByNoParent != 0 && i.LacksNoParent:
		return true
	case subject == Operations && !v.HTTPErrors && v.By&ByStage == 0: // no dialect changes these counts
		return false
	}
	for e := range counts.Entries {
		if e.Key().Facts.Has(derived.InexactFacts) {
			return true
		}
	}
	return false
}
