package rollups

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/trace"
)

// Retention rules remove spans and keep their rollups, which cannot be counted again.

// Sum adds up rollups whose spans no longer exist, within the same bounds as a Builder. It converts those that are not
// current. Its ID for operations or weights is empty if the rollups were counted under different ones. The sum of no
// rollups is nil.
func Sum(rules *derived.Rules, list ...*Built) *Built {
	if len(list) == 0 {
		return nil
	}
	list = slices.Clone(list)
	for i, one := range list {
		list[i] = one.Converted(rules)
	}
	b, environmentsID := NewBuilder(rules), environmentsOfSum(rules, list)
	for _, one := range list {
		b.addBuilt(one.withEnvironmentsID(environmentsID))
	}
	slices.SortFunc(b.uncounted, func(x, y trace.ID) int { return bytes.Compare(x[:], y[:]) })
	b.uncounted = slices.Compact(b.uncounted)
	out := b.Finish()
	out.OperationsID, out.WeightsID, out.EnvironmentsID = list[0].OperationsID, list[0].WeightsID, environmentsID
	for _, one := range list {
		out.inheritGaps(one)
	}
	return out
}

// environmentsOfSum returns the EnvironmentsID of a sum. A tenant that has changed its attribute may change it
// back, so the stored environments are given up only for those of the current rules.
func environmentsOfSum(rules *derived.Rules, list []*Built) string {
	if slices.ContainsFunc(list, func(b *Built) bool { return b.hasEnvironmentsOf(rules) }) {
		return rules.EnvironmentsID()
	}
	return list[0].EnvironmentsID
}

// withEnvironmentsID returns the rollups without their environments, unless those have an ID. Only their FineMinutes
// are valid.
func (b *Built) withEnvironmentsID(id string) *Built {
	if b.EnvironmentsID == id {
		return b
	}
	out := &Built{Info: b.Info}
	for subject := range Subject(Subjects) {
		for part, series := range b.Series[subject][FineMinutes] {
			out.Series[subject][FineMinutes][part] = series.rekeyed(forgetEnvironment)
		}
	}
	return out
}

// inheritGaps records in a sum what one of its parts lacks.
func (i *Info) inheritGaps(part *Built) {
	if part.OperationsID != i.OperationsID {
		i.OperationsID = ""
	}
	if part.WeightsID != i.WeightsID {
		i.WeightsID = ""
	}
	i.Graph = min(i.Graph, part.Graph)
	i.LacksNoParent = i.LacksNoParent || part.LacksNoParent
	i.FoldedRevisions = sortedSet(append(i.FoldedRevisions, part.FoldedRevisions...))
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
