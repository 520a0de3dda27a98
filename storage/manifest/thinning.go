package manifest

import (
	"fmt"
	"maps"
	"slices"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/storage/block"
)

// ErrChanged is ErrRefused for a thinning whose rollups may be wrong, because other traces have been removed.
var ErrChanged = fmt.Errorf("%w: other traces were removed meanwhile", ErrRefused)

// Thin replaces blocks with the traces that retention rules keep of them, and with the rollups of the other
// traces. Those rollups also depend on other blocks, so it is refused with ErrChanged if these have changed.
type Thin struct {
	Replace
	// LastTombstone is that of the manifest from which the rollups were computed.
	LastTombstone uint64
	// Needs are other blocks that must be live.
	Needs []ulid.ULID
	// OnlyAfter, if not nil, is a manifest after which no other thinning may have been committed.
	OnlyAfter *State
}

// Apply implements Op.
func (t Thin) Apply(s *State) (*State, error) {
	if !t.done(s) {
		isNew := func(e *Entry) bool { return e.RollupsOnly() && t.OnlyAfter.Block(e.ID) == nil }
		if s.LastTombstone != t.LastTombstone || !s.HasAll(t.Needs) || t.OnlyAfter != nil && slices.ContainsFunc(s.Blocks, isNew) {
			return nil, fmt.Errorf("downsampling %s: %w", t.Job, ErrChanged)
		}
	}
	return t.Replace.Apply(s)
}

// Judge records the decisions of retention rules for blocks that need no rewrite. It ignores blocks that are
// not live.
type Judge map[ulid.ULID]*block.Thinning

// Apply implements Op.
func (j Judge) Apply(s *State) (*State, error) {
	n := s
	for id, t := range j {
		i, found := s.index(id)
		if !found || slices.Equal(encodeThinning(s.Blocks[i].Thinning), encodeThinning(t)) {
			continue
		}
		if n == s {
			n = new(*s)
			n.Blocks = slices.Clone(s.Blocks)
		}
		n.Blocks[i] = new(*s.Blocks[i])
		n.Blocks[i].Thinning = t
	}
	return n, nil
}

// ofThinning reports whether a whole block would count twice beside its inputs.
func (f *scannedBlock) ofThinning() bool {
	return f.meta.Origin != nil && f.meta.Origin.Job != ulid.ULID{}
}

// supersededByThinning returns the blocks that a rebuilt manifest must omit, each with the job that is the
// reason. It omits either the inputs or the rollups of each thinning, because queries cannot recognize that
// rollups and rows count the same spans. They do recognize copies of rows, so in doubt those stay.
func supersededByThinning(blocks map[ulid.ULID]*scannedBlock) map[ulid.ULID]ulid.ULID {
	out, takenWith := map[ulid.ULID]ulid.ULID{}, map[ulid.ULID]evidence{}
	isTaken := func(id ulid.ULID) bool { return takenWith[id] != noEvidence }
	for _, j := range rankedJobs(blocks) {
		if j.evidence != noEvidence && !slices.ContainsFunc(j.inputs, isTaken) {
			for _, id := range j.inputs {
				out[id], takenWith[id] = j.id, j.evidence
			}
			continue
		}
		keepRows := j.mayHaveOnlyCopy(takenWith)
		for _, m := range j.outputs {
			if m.Rows == 0 || !keepRows {
				out[m.Block] = j.id
			}
		}
	}
	supersedeCopies(blocks, takenWith, out)
	return out
}

// supersedeCopies adds to out the other blocks that have the spans of thinned ones: their ancestors, and the
// outputs of merges of either that were never committed. Unlike other duplicates, these would count twice.
func supersedeCopies(blocks map[ulid.ULID]*scannedBlock, thinned map[ulid.ULID]evidence, out map[ulid.ULID]ulid.ULID) {
	committed := map[ulid.ULID][]*block.Meta{} // by input: known outputs of the merge that replaced it
	replaced := map[ulid.ULID]bool{}
	for id := range thinned {
		replaced[id] = true
	}
	for queue := slices.Collect(maps.Keys(thinned)); len(queue) > 0; queue = queue[1:] {
		f := blocks[queue[0]]
		if f == nil || f.meta == nil {
			continue
		}
		for _, id := range f.meta.Lineage {
			if committed[id] = append(committed[id], f.meta); !replaced[id] {
				replaced[id], out[id], queue = true, out[queue[0]], append(queue, id)
			}
		}
	}
	ancestors := ancestorsOfThinned(blocks)
	lacksHeir := func(id ulid.ULID) bool { return !replaced[id] && (blocks[id] == nil || !ancestors[id].IsZero()) }
	for id, f := range blocks {
		if !f.whole() || f.ofThinning() || replaced[id] {
			continue
		}
		// The outputs of one merge have the same lineage, and share no trace.
		isRival := func(o *block.Meta) bool {
			return !slices.Equal(o.Lineage, f.meta.Lineage) || overlap(&o.Normal, &f.meta.Normal) || overlap(&o.Wild, &f.meta.Wild)
		}
		// A merge that may have the only copy of an input yields only to a thinning that was certainly committed.
		yieldsTo := rollupsRepeated
		if slices.ContainsFunc(f.meta.Lineage, lacksHeir) {
			yieldsTo = outputListed
		}
		for _, input := range f.meta.Lineage {
			if thinned[input] >= yieldsTo || slices.ContainsFunc(committed[input], isRival) {
				out[id] = out[input]
			}
		}
	}
}
