package manifest

import (
	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/storage/block"
)

// When the files of two backups are combined, the older one may have spans that are thinned in the newer one, while
// the merged blocks between the two are in neither. So a block names its ancestors beyond its lineage.

// byFingerprint indexes the IDs of some blocks.
func byFingerprint(blocks map[ulid.ULID]*scannedBlock) map[block.Fingerprint]ulid.ULID {
	index := make(map[block.Fingerprint]ulid.ULID, len(blocks))
	for id := range blocks {
		index[block.FingerprintOf(id)] = id
	}
	return index
}

// findAncestors replaces the block's list of ancestors, which may be long, with those that are in the store. A
// block without rows also keeps its list, for laterRollups.
func (f *scannedBlock) findAncestors(stored map[block.Fingerprint]ulid.ULID) {
	if f.meta == nil || f.meta.Origin == nil {
		return
	}
	for ancestor := range f.meta.Origin.Ancestors.All() {
		if id, ok := stored[ancestor]; ok {
			f.ancestors = append(f.ancestors, id)
		}
	}
	if f.meta.Rows > 0 {
		f.meta.Origin.Ancestors = ""
	}
}

// ancestorsOfThinned returns the blocks that a rebuilt manifest must omit, each with the job that is the reason.
// Even if that job was never committed, its inputs had replaced them. The ancestors of other blocks may stay, because
// queries recognize their spans as duplicates.
func ancestorsOfThinned(blocks map[ulid.ULID]*scannedBlock) map[ulid.ULID]ulid.ULID {
	out := map[ulid.ULID]ulid.ULID{}
	for _, f := range blocks {
		if f.whole() && f.ofThinning() {
			for _, id := range f.ancestors {
				out[id] = f.meta.Origin.Job
			}
		}
	}
	return out
}

// replacedByMissingBlocks returns the ancestors whose path to a thinning is not in the store. A job that has one as
// its input must keep its other outputs: they may be the only copy of the traces that it kept.
func replacedByMissingBlocks(blocks map[ulid.ULID]*scannedBlock, isInput map[ulid.ULID]bool) map[ulid.ULID]ulid.ULID {
	out := ancestorsOfThinned(blocks)
	for id, f := range blocks {
		if f.whole() && isInput[id] {
			for _, input := range f.meta.Lineage {
				delete(out, input)
			}
		}
	}
	return out
}

// onlyCopies returns the blocks whose traces are lost if a rebuild wrongly takes them for thinned. These are the blocks
// with rows that are no ancestor of another, and the missing inputs of ordinary merges, whose outputs would be
// omitted in their place.
func onlyCopies(blocks map[ulid.ULID]*scannedBlock) map[ulid.ULID]bool {
	out := map[ulid.ULID]bool{}
	for id, f := range blocks {
		out[id] = f.whole() && f.meta.Rows > 0
	}
	for _, f := range blocks {
		for _, id := range f.ancestors {
			delete(out, id)
		}
	}
	for id := range mergeOutputsByInput(blocks) {
		out[id] = out[id] || blocks[id] == nil || !blocks[id].whole()
	}
	return out
}
