// Package inventory groups the blocks of a manifest by the hour in which they were stored. The compactor plans from
// it, so that a decision looks only at the hours that have work, however many blocks the tenant has.
//
// An Inventory follows a manifest from version to version, and revisits only the hours that have changed.
package inventory

import (
	"cmp"
	"iter"
	"maps"
	"slices"
	"time"

	"github.com/clewtrace/clew/storage/manifest"
)

// Inventory describes the blocks of one version of a manifest. It is immutable. A nil *Inventory has no blocks.
type Inventory struct {
	blocks []*manifest.Entry
	hours  []*Hour // oldest first
}

// Hour is the blocks that were stored in one hour. Callers must not modify it.
type Hour struct {
	Number int64             // of hours since 1970
	Blocks []*manifest.Entry // sorted by ID; never empty
	Totals

	samples []*manifest.Entry // the smallest block of each kind
}

// Totals summarizes some blocks.
type Totals struct {
	Bytes, Spans uint64
	// FirstStart is the earliest start of a span that is not out of window, or 0.
	FirstStart uint64
}

func (t *Totals) add(o Totals) {
	t.Bytes, t.Spans = t.Bytes+o.Bytes, t.Spans+o.Spans
	if t.FirstStart == 0 || o.FirstStart != 0 && o.FirstStart < t.FirstStart {
		t.FirstStart = o.FirstStart
	}
}

// A Filter selects blocks. An Inventory asks it about one block of each kind and hour, and skips the hour if none
// is selected. So it may depend only on these properties of a block:
//
//   - the hour of Committed
//   - Level, MinReader, Assembly, Dialects, Rules and AppliedTombstones
//   - whether it has traces, or only rollups
//   - Thinning, except for Kept
//   - whether DataBytes is below some limit
type Filter func(*manifest.Entry) bool

// kind has the properties on which a Filter may depend, except for the hour and the size.
type kind struct {
	applied                      uint64
	at, until                    time.Duration
	rules, share, weight, policy uint32
	dialects                     uint32
	level, minReader, assembly   uint8
	hasTraces, rollupsOnly       bool
	judged, waiting              bool
}

func kindOf(e *manifest.Entry) kind {
	k := kind{applied: e.AppliedTombstones, rules: e.Rules, dialects: e.Dialects, level: e.Level, minReader: e.MinReader, assembly: e.Assembly,
		hasTraces: e.Traces() > 0, rollupsOnly: e.RollupsOnly()}
	if t := e.Thinning; t != nil {
		k.judged, k.waiting, k.at, k.until, k.share, k.weight, k.policy = true, t.Waiting, t.At, t.Until, t.Share, t.Weight, t.Policy
	}
	return k
}

func hourOf(e *manifest.Entry) int64 {
	return time.Unix(0, e.Committed).Truncate(time.Hour).Unix() / int64(time.Hour/time.Second)
}

// Of returns the inventory of some blocks that are sorted by ID.
func Of(blocks []*manifest.Entry) *Inventory { return (*Inventory)(nil).Update(blocks) }

// Update is Of, but shares the hours that have not changed with v.
func (v *Inventory) Update(blocks []*manifest.Entry) *Inventory {
	if v == nil {
		v = new(Inventory)
	}
	gone, added := manifest.Diff(v.blocks, blocks)
	next := &Inventory{blocks: blocks, hours: v.hours}
	if len(gone)+len(added) == 0 {
		return next
	}
	type change struct{ gone, added []*manifest.Entry }
	changes := map[int64]*change{}
	of := func(e *manifest.Entry) *change {
		n := hourOf(e)
		if changes[n] == nil {
			changes[n] = new(change)
		}
		return changes[n]
	}
	for _, e := range gone {
		c := of(e)
		c.gone = append(c.gone, e)
	}
	for _, e := range added {
		c := of(e)
		c.added = append(c.added, e)
	}
	next.hours = slices.Clone(v.hours)
	for _, n := range slices.Sorted(maps.Keys(changes)) {
		i, found := next.find(n)
		if !found {
			next.hours = slices.Insert(next.hours, i, &Hour{Number: n})
		}
		if next.hours[i] = next.hours[i].with(changes[n].gone, changes[n].added); len(next.hours[i].Blocks) == 0 {
			next.hours = slices.Delete(next.hours, i, i+1)
		}
	}
	return next
}

func (v *Inventory) find(number int64) (int, bool) {
	return slices.BinarySearchFunc(v.hours, number, func(h *Hour, n int64) int { return cmp.Compare(h.Number, n) })
}

// with returns a changed copy of h. Both lists are sorted by ID, and h has all blocks of the first.
func (h *Hour) with(gone, added []*manifest.Entry) *Hour {
	next := &Hour{Number: h.Number, Blocks: make([]*manifest.Entry, 0, len(h.Blocks)-len(gone)+len(added))}
	next.Bytes = h.Bytes + bytesOf(added) - bytesOf(gone) // the size of a block is a sum over its Bloom filters
	for _, e := range h.Blocks {
		if len(gone) > 0 && e == gone[0] {
			gone = gone[1:]
			continue
		}
		for len(added) > 0 && added[0].ID.Compare(e.ID) < 0 {
			next.Blocks, added = append(next.Blocks, added[0]), added[1:]
		}
		next.Blocks = append(next.Blocks, e)
	}
	next.Blocks = append(next.Blocks, added...)
	var kinds []kind // of the samples; there are few
	for _, e := range next.Blocks {
		t, k := Totals{Spans: e.Rows()}, kindOf(e)
		if e.Normal.Rows > 0 {
			t.FirstStart = e.Normal.MinStart
		}
		next.add(t)
		if i := slices.Index(kinds, k); i < 0 {
			kinds, next.samples = append(kinds, k), append(next.samples, e)
		} else if e.DataBytes < next.samples[i].DataBytes {
			next.samples[i] = e
		}
	}
	return next
}

func bytesOf(blocks []*manifest.Entry) (bytes uint64) {
	for _, e := range blocks {
		bytes += e.Bytes()
	}
	return bytes
}

// Hours returns the hours that have blocks, oldest first. Callers must not modify the list.
func (v *Inventory) Hours() []*Hour {
	if v == nil {
		return nil
	}
	return v.hours
}

// Totals returns the totals of all blocks.
func (v *Inventory) Totals() (t Totals) {
	for _, h := range v.Hours() {
		t.add(h.Totals)
	}
	return t
}

// Select returns the blocks that a filter selects, sorted by hour and then by ID.
func (v *Inventory) Select(f Filter) (list []*manifest.Entry) {
	for _, h := range v.Hours() {
		if slices.ContainsFunc(h.samples, f) {
			for _, e := range h.Blocks {
				if f(e) {
					list = append(list, e)
				}
			}
		}
	}
	return list
}

// Newest yields the result of Select in reverse order. It looks no further than its caller reads.
func (v *Inventory) Newest(f Filter) iter.Seq[*manifest.Entry] {
	return func(yield func(*manifest.Entry) bool) {
		for _, h := range slices.Backward(v.Hours()) {
			if !slices.ContainsFunc(h.samples, f) {
				continue
			}
			for _, e := range slices.Backward(h.Blocks) {
				if f(e) && !yield(e) {
					return
				}
			}
		}
	}
}

// Oldest returns the blocks of as many of the oldest hours as add up to some bytes, and at least those of one.
func (v *Inventory) Oldest(bytes int64) (list []*manifest.Entry) {
	for _, h := range v.Hours() {
		if list, bytes = append(list, h.Blocks...), bytes-int64(h.Bytes); bytes <= 0 {
			break
		}
	}
	return list
}
