package manifest

import (
	"slices"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/storage/trace"
)

// AddTombstone deletes traces: queries no longer find them. DropTombstone removes a tombstone once no
// block contains its traces.
type (
	AddTombstone struct {
		ID     ulid.ULID
		Traces []trace.ID
	}
	DropTombstone struct{ Seq uint64 }
)

// Apply implements Op.
func (h AddTombstone) Apply(s *State) (*State, error) {
	if slices.ContainsFunc(s.Tombstones, func(m Tombstone) bool { return m.ID == h.ID }) {
		return s, nil
	}
	n := *s
	n.LastTombstone++
	n.Tombstones = append(slices.Clone(s.Tombstones), Tombstone{Seq: n.LastTombstone, ID: h.ID, Traces: h.Traces})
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
