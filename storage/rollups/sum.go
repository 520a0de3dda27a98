package rollups

import (
	"bytes"
	"slices"

	"github.com/clewtrace/clew/storage/trace"
)

// Sum adds up rollups whose spans no longer exist, within the same bounds as a Builder. An ID of the result
// is empty if they were counted under different rules. The sum of no rollups is nil.
func Sum(list ...*Built) *Built {
	if len(list) == 0 {
		return nil
	}
	b := NewBuilder(nil)
	for _, one := range list {
		b.addBuilt(one)
	}
	slices.SortFunc(b.uncounted, func(x, y trace.ID) int { return bytes.Compare(x[:], y[:]) })
	b.uncounted = slices.Compact(b.uncounted)
	out := b.Finish()
	out.OperationsID, out.WeightsID = list[0].OperationsID, list[0].WeightsID
	for _, one := range list {
		if one.OperationsID != out.OperationsID {
			out.OperationsID = ""
		}
		if one.WeightsID != out.WeightsID {
			out.WeightsID = ""
		}
	}
	return out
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
