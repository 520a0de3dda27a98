package manifest

import (
	"fmt"
	"slices"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/storage/trace"
)

// Tombstone hides traces, or one attribute of their spans, from all queries. It outlives the removal of
// the data, so that late spans stay out. Package deletion tests whether it names a trace.
type Tombstone struct {
	Seq uint64    // starts at 1
	ID  ulid.ULID // identifies the deletion request, so that a retry adds no second tombstone
	// Traces and Runs together name its traces, each once.
	Traces []trace.ID
	Runs   []Run `json:",omitempty"`
	// StoredBefore is set if the whole tenant was deleted at this time, in Unix nanoseconds by the store's
	// clock. The blocks of that time left the manifest when the tombstone was added, so queries ignore
	// this field. It applies to data outside the manifest, such as blocks that are imported later.
	StoredBefore int64 `json:",omitempty"`
	// Attribute, if not empty, is redacted from the spans of the traces, and from all spans that start
	// before StartedBefore. Such a tombstone deletes no trace.
	Attribute     string `json:",omitempty"`
	StartedBefore uint64 `json:",omitempty"`
	// Rollups selects rows in the rollups of spans that retention rules have removed. It is an encoded
	// deletion.RollupSelection, and only ever grows.
	Rollups []byte `json:",omitempty"`
}

// Run names an immutable object with sorted trace IDs. Large sets of IDs are stored in runs, to keep the
// manifest small.
type Run struct {
	Name  ulid.ULID `json:"name"`
	Count int       `json:"count"`
}

// Count returns the number of traces that the tombstone names.
func (t *Tombstone) Count() int {
	n := len(t.Traces)
	for _, r := range t.Runs {
		n += r.Count
	}
	return n
}

// size grows with each version of a deletion's tombstone.
func (t *Tombstone) size() int { return t.Count() + len(t.Rollups) }

// Tombstone returns the tombstone of a deletion, or nil.
func (s *State) Tombstone(id ulid.ULID) *Tombstone {
	for i := len(s.Tombstones) - 1; i >= 0; i-- {
		if s.Tombstones[i].ID == id {
			return &s.Tombstones[i]
		}
	}
	return nil
}

// AddTombstone adds a Tombstone with the same fields. If the manifest has a tombstone with this ID that
// names fewer traces or rollups, the new one replaces it under a new sequence number. Commit it with
// Manifests.AddTombstone, so that it survives a rebuild.
type AddTombstone struct {
	ID            ulid.ULID
	Traces        []trace.ID
	Runs          []Run
	StoredBefore  int64
	Attribute     string
	StartedBefore uint64
	Rollups       []byte
	// Blocks are deleted whole. Those that are live leave the manifest.
	Blocks []ulid.ULID
	// Expect lists blocks that must still be live when the tombstone is first added. It prevents a
	// concurrent merge from moving the spans of Blocks into a block that stays.
	Expect []ulid.ULID
}

// DropTombstone removes a tombstone once no block contains its traces.
type DropTombstone struct{ Seq uint64 }

// Op returns the operation that adds the tombstone to another manifest.
func (t *Tombstone) Op() AddTombstone {
	return AddTombstone{ID: t.ID, Traces: t.Traces, Runs: t.Runs, StoredBefore: t.StoredBefore, Attribute: t.Attribute, StartedBefore: t.StartedBefore, Rollups: t.Rollups}
}

func (h AddTombstone) tombstone(seq uint64) Tombstone {
	return Tombstone{Seq: seq, ID: h.ID, Traces: h.Traces, Runs: h.Runs, StoredBefore: h.StoredBefore, Attribute: h.Attribute, StartedBefore: h.StartedBefore, Rollups: h.Rollups}
}

// Apply implements Op.
func (h AddTombstone) Apply(s *State) (*State, error) {
	added, old := h.tombstone(s.LastTombstone+1), s.Tombstone(h.ID)
	if old != nil && old.size() >= added.size() {
		return s, nil
	}
	for _, id := range h.Expect {
		if old == nil && s.Block(id) == nil {
			return nil, fmt.Errorf("deletion %s: %w: block %s is no longer in the manifest", h.ID, ErrRefused, id)
		}
	}
	n := *s.removeBlocks(h.Blocks, Dropped, h.ID)
	n.LastTombstone = added.Seq
	n.Tombstones = append(slices.DeleteFunc(slices.Clone(s.Tombstones), func(t Tombstone) bool { return t.ID == h.ID }), added)
	return &n, nil
}

// Apply implements Op.
func (u DropTombstone) Apply(s *State) (*State, error) {
	i := slices.IndexFunc(s.Tombstones, func(m Tombstone) bool { return m.Seq == u.Seq })
	if i < 0 {
		return s, nil
	}
	n := *s
	n.Tombstones = slices.Concat(s.Tombstones[:i], s.Tombstones[i+1:])
	return &n, nil
}

// ApplyTombstones records that the given blocks contain no trace of any tombstone up to Seq. It ignores
// blocks that are not live.
type ApplyTombstones struct {
	Blocks []ulid.ULID
	Seq    uint64
}

// Apply implements Op.
func (c ApplyTombstones) Apply(s *State) (*State, error) {
	var blocks []*Entry
	for _, id := range c.Blocks {
		i, found := s.index(id)
		if !found || s.Blocks[i].AppliedTombstones >= c.Seq {
			continue
		}
		if blocks == nil {
			blocks = slices.Clone(s.Blocks)
		}
		e := *s.Blocks[i]
		e.AppliedTombstones = c.Seq
		blocks[i] = &e
	}
	if blocks == nil {
		return s, nil
	}
	n := *s
	n.Blocks = blocks
	return &n, nil
}
