package manifest

import (
	"fmt"
	"slices"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/storage/block"
)

// Undecided is a block that a rebuild has kept or omitted without knowing whether it was ever in the manifest. If
// the choice is wrong, the spans that retention rules have removed from its time count twice or not at all.
type Undecided struct {
	Block       ulid.ULID
	First, Last time.Time // the starts of its spans
	Kept        bool
}

func (u Undecided) String() string {
	choice := "omitted"
	if u.Kept {
		choice = "kept"
	}
	return fmt.Sprintf("block %s was %s, but nothing shows whether its compaction was committed: spans that retention rules have removed from %s to %s may count twice or not at all",
		u.Block, choice, u.First.UTC().Format(time.RFC3339), u.Last.UTC().Format(time.RFC3339))
}

// undecided returns, by ID, the blocks whose fate in a rebuilt manifest is a guess that can change a count. omitted is
// the result of superseded.
func undecided(blocks map[ulid.ULID]*scannedBlock, omitted map[ulid.ULID]ulid.ULID) (out []Undecided) {
	isKept := func(id ulid.ULID) bool { return blocks[id] != nil && omitted[id].IsZero() }
	jobs, isInput := scanJobs(blocks)
	ancestors := ancestorsOfThinned(blocks)
	thinned := map[block.Fingerprint]bool{} // the blocks that kept outputs of thinnings descend from
	accounted := map[ulid.ULID]bool{}       // the inputs of the committed jobs whose rollups were not dropped
	for _, j := range jobs {
		if j.committed && (j.rollups == nil || isKept(j.rollups.Block) || isInput[j.rollups.Block]) {
			for _, id := range j.inputs {
				accounted[id] = true
			}
		}
		for _, m := range j.outputs {
			if isKept(m.Block) {
				addSources(thinned, m)
			}
		}
	}
	isLost := func(id ulid.ULID) bool { return !accounted[id] && (blocks[id] == nil || !ancestors[id].IsZero()) }
	for _, j := range jobs {
		for _, m := range j.outputs {
			isReplaced := isInput[m.Block] || !ancestors[m.Block].IsZero()
			switch {
			case isKept(m.Block) && !j.committed:
				out = append(out, newUndecided(m, true))
			case !isKept(m.Block) && m == j.rollups && !isReplaced && slices.ContainsFunc(j.inputs, isLost):
				out = append(out, newUndecided(m, false))
			}
		}
	}
	wasThinned := func(id ulid.ULID) bool { return thinned[block.FingerprintOf(id)] }
	for id, f := range blocks { // an ordinary merge may have lost to a thinning
		if f.whole() && !f.ofThinning() && isKept(id) && !f.listed && slices.ContainsFunc(f.meta.Lineage, wasThinned) {
			out = append(out, newUndecided(f.meta, true))
		}
	}
	slices.SortFunc(out, func(a, b Undecided) int { return a.Block.Compare(b.Block) })
	return out
}

// addSources adds the inputs of a block to a set, and the ancestors that findAncestors has left it.
func addSources(to map[block.Fingerprint]bool, m *block.Meta) {
	for _, id := range m.Lineage {
		to[block.FingerprintOf(id)] = true
	}
	for ancestor := range m.Origin.Ancestors.All() {
		to[ancestor] = true
	}
}

func newUndecided(m *block.Meta, kept bool) Undecided {
	first, last := ^uint64(0), uint64(0)
	for _, p := range []*block.PartMeta{&m.Normal, &m.Wild} {
		if p.MaxStart > 0 {
			first, last = min(first, p.MinStart), max(last, p.MaxStart)
		}
	}
	return Undecided{Block: m.Block, First: time.Unix(0, int64(min(first, last))), Last: time.Unix(0, int64(last)), Kept: kept}
}
