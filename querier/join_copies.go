package querier

import (
	"github.com/clewtrace/clew/querier/join"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/copies"
)

// maxPairedFragments is of how many fragments of a trace each pair is looked up. Of more, as a constant ID has
// them, identities tell the copies: that grows with the spans, and not with the square of the blocks.
const maxPairedFragments = 16

// markKnownCopies sets the Copies of the fragments of a trace, as far as blocks have been compared before.
// where says where each lies. Those without a Part could not be read, so nothing is a copy of theirs.
func (scan *columnScan) markKnownCopies(where []fragment, fragments []join.Fragment) {
	if len(fragments) > maxPairedFragments {
		return
	}
	keyOf := func(i int) (k copies.Key, ok bool) {
		s := &scan.plan.sources[where[i].source]
		if fragments[i].Part == nil || s.entry == nil || s.outOfWindow { // of the others ordinals are places
			return k, false
		}
		return copies.Key{Block: s.entry.ID}, true
	}
	for i := range fragments {
		later, ok := keyOf(i)
		for o := 0; ok && o < len(fragments); o++ {
			earlier, there := keyOf(o)
			if !there || earlier.Compare(later) >= 0 {
				continue
			}
			known, _ := scan.plan.knownCopies(earlier, later)
			if t, found := known.At(where[i].ordinal); found {
				markCopies(&fragments[i], t.Spans)
			}
		}
	}
}

// markCopies adds spans to the Copies of a fragment; nil: all.
func markCopies(f *join.Fragment, spans []uint32) {
	if f.Copies == nil {
		f.Copies = storage.NewBitmap(f.Spans())
	}
	if spans == nil {
		f.Copies.SetRange(0, f.Spans())
	}
	for _, place := range spans {
		f.Copies.Set(int(place))
	}
}
