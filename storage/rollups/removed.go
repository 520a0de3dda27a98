package rollups

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/trace"
)

// Retention rules remove spans and keep their rollups, which cannot be counted again.

// Sum adds up rollups whose spans no longer exist, within the same bounds as a Builder. The result has the form
// that blocks have under the generation of rules. Its ID for operations or weights is empty if the rollups were
// counted under different ones. The sum of no rollups is nil.
func Sum(rules *derived.Rules, list ...*Built) *Built {
	if len(list) == 0 {
		return nil
	}
	b, environmentsID := NewBuilder(rules), environmentsOfSum(rules, list)
	dialects := dialectsOfSum(rules, list)
	for _, one := range list {
		b.addBuilt(one.asPartOfSum(environmentsID, rules.HasFacts(), dialects))
	}
	slices.SortFunc(b.uncounted, func(x, y trace.ID) int { return bytes.Compare(x[:], y[:]) })
	b.uncounted = slices.Compact(b.uncounted)
	out := b.Finish()
	out.OperationsID = operationsOfSum(rules, list)
	out.WeightsID = weightsOfSum(rules, list)
	out.EnvironmentsID = environmentsID
	out.Dialects = dialects
	if !out.IsFormat4() {
		for _, one := range list {
			out.inheritGaps(one)
		}
	}
	return out
}

// operationsOfSum returns the OperationsID of a sum. Parts of older generations do not make it inexact if their
// operations are the same in the newest.
func operationsOfSum(rules *derived.Rules, list []*Built) string {
	outdated := func(b *Built) bool {
		return slices.ContainsFunc(b.Series[Operations][FineMinutes][:], func(p Packed) bool { return !b.hasOperationsOf(rules, &Finest, p) })
	}
	switch first := list[0].OperationsID; {
	case !slices.ContainsFunc(list, func(b *Built) bool { return b.OperationsID != first }):
		return first
	case rules.HasFacts() && !slices.ContainsFunc(list, outdated):
		return rules.OperationsID()
	}
	return ""
}

// weightsOfSum is like operationsOfSum, for the WeightsID.
func weightsOfSum(rules *derived.Rules, list []*Built) string {
	outdated := func(b *Built) bool {
		return slices.ContainsFunc(b.Series[Operations][FineMinutes][:], func(p Packed) bool { return !b.hasWeightsOf(rules, p) })
	}
	switch {
	case !slices.ContainsFunc(list, outdated):
		return rules.WeightsID()
	case slices.ContainsFunc(list, func(b *Built) bool { return b.WeightsID != list[0].WeightsID }):
		return ""
	}
	return list[0].WeightsID
}

// dialectsOfSum returns the Dialects of a sum. It is the newest version of any part, because an older process holds the
// cluster back only for a while, and derived.Outdated stays for good.
func dialectsOfSum(rules *derived.Rules, list []*Built) int {
	if !rules.HasOutcomes() {
		return 0
	}
	newest := slices.MaxFunc(list, func(a, b *Built) int { return cmp.Compare(a.Dialects, b.Dialects) })
	return cmp.Or(newest.Dialects, rules.Dialects())
}

// environmentsOfSum returns the EnvironmentsID of a sum. A tenant that has changed its attribute may change it
// back, so the stored environments are given up only for those of the current rules.
func environmentsOfSum(rules *derived.Rules, list []*Built) string {
	stored := slices.IndexFunc(list, func(b *Built) bool { return !b.IsFormat4() })
	if rules.Earlier() || stored < 0 || slices.ContainsFunc(list, func(b *Built) bool { return b.hasEnvironmentsOf(rules) }) {
		return rules.EnvironmentsID()
	}
	return list[stored].EnvironmentsID
}

// asPartOfSum returns the rollups with the keys that a sum has. Only their FineMinutes are valid.
func (b *Built) asPartOfSum(environmentsID string, hasFacts bool, dialects int) *Built {
	kept := byEverything // whatever the format of b is, because WithEdges may have added keys of a later one
	if environmentsID == "" {
		kept &^= ByFormat5
	}
	if !hasFacts {
		kept &^= ByFacts
	}
	sameEnvironments := b.EnvironmentsID == environmentsID
	sameFacts := b.Facts != 0 && b.Dialects == dialects
	if kept == byEverything && sameEnvironments && sameFacts {
		return b
	}
	out := &Built{Info: b.Info}
	for subject := range Subject(Subjects) {
		for part, series := range b.Series[subject][FineMinutes] {
			out.Series[subject][FineMinutes][part] = b.amongDialects(dialects, series).rekeyed(func(k *Key) {
				if !sameEnvironments {
					forgetEnvironment(k)
				}
				if b.Facts == 0 {
					b.guessFactsOf(subject, k)
				}
				*k = k.Only(kept)
			})
		}
	}
	return out
}

// inheritGaps records in a sum of format 5 or later what one of its parts lacks.
func (i *Info) inheritGaps(part *Built) {
	i.LacksNoParent = i.LacksNoParent || part.LacksNoParent || part.IsFormat4()
	if i.Facts != 0 {
		i.FoldedRevisions = sortedSet(append(i.FoldedRevisions, part.FoldedRevisions...))
	}
	if part.graph() <= EarlierGraph && part.MayHaveStages(part.Series[Operations][FineMinutes]) {
		i.Graph = 0
	}
	if !part.FoldedEnvironments || part.EnvironmentsID != i.EnvironmentsID {
		return
	}
	if !i.FoldedEnvironments {
		i.FoldedEnvironments, i.Environments = true, slices.Clone(part.Environments)
	}
	i.Environments = slices.DeleteFunc(i.Environments, part.mayHaveFolded)
}

func (b *Builder) addBuilt(one *Built) {
	f := folding{censuses: b.censuses}
	for _, service := range one.WithoutNames {
		f.censusOf(service).namesAreFolded = true
	}
	for _, service := range one.Folded {
		f.censusOf(service).folded = true
	}
	b.uncounted = append(b.uncounted, one.Uncounted...)
	for part := range b.counts {
		for subject := range b.counts[part] {
			s := &b.counts[part][subject]
			s.packed = append(s.packed, one.Series[subject][FineMinutes][part])
		}
		for e := range one.Series[Operations][FineMinutes][part].Entries {
			k := e.Key()
			c := f.censusOf(k.Service)
			c.admits(k.Operation, false)
			c.addName(k.Name, k.Operation)
		}
	}
}

// Spans returns the number of stored spans that the rollups count. b may be nil.
func (b *Built) Spans() (n uint64) {
	if b == nil {
		return 0
	}
	var r Reader
	for _, part := range b.Series[Operations][FineHours] {
		for e := range part.Entries {
			for p := range r.Points(e) {
				if !e.IsExtra() {
					n += uint64(p.Calls)
				}
			}
		}
	}
	return n
}

// Minutes returns the first and the last minute in which a part has counts. ok is false if it has none. b
// may be nil.
func (b *Built) Minutes(part int) (first, last Minute, ok bool) {
	if b == nil {
		return 0, 0, false
	}
	var r Reader
	first = ^Minute(0)
	for subject := range b.Series {
		for e := range b.Series[subject][CoarseMinutes][part].Entries {
			for p := range r.Points(e) {
				first, last, ok = min(first, p.Minute), max(last, p.Minute), true
			}
		}
	}
	return first, last, ok
}

// AddTimes is AddMoved with each span standing for n spans. Only a total allows more than 1.
func (t *Table) AddTimes(p Packed, n uint32, move func(Minute) (Minute, bool)) {
	t.moreTimes = float64(n - 1)
	t.AddMoved(p, move)
	t.moreTimes = 0
}

// NamedByOperation returns operations in which the spans whose names were dropped have the names of their
// operations.
func (p Packed) NamedByOperation() Packed {
	return p.rekeyed(func(k *Key) { k.Name = cmp.Or(k.Name, k.Operation) })
}

// BetweenServices returns the direct calls between services, without anything that depends on attributes:
// namespaces, environments, facts, weights and HTTP statuses. Every user may see these.
func (p Packed) BetweenServices() Packed {
	t := NewTable(View{By: ByClient | ByServer | ByEnvironment | ByFacts, Step: 1, Durations: true, Percentiles: true})
	var one pointReader
	for e := range p.Entries {
		if k := e.Key(); k.Client.Kind == Service && k.Server.Kind == Service && k.Connection == Direct {
			k.Environment = derived.UnknownEnvironment
			k.Facts = derived.Guessed
			t.row(k).addEntry(e, &one, 1, nil)
		}
	}
	t.HideSampling()
	return t.Pack()
}

// HideSampling sets Point.Sampled to 0 in a table that is not weighted.
func (t *Table) HideSampling() {
	t.flush()
	for _, r := range t.rows {
		for point := range r.each {
			point.Sampled = 0
		}
	}
}
