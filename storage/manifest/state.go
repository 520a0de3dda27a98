package manifest

import (
	"bytes"
	"slices"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/storage/block"
)

// State is one version of a tenant's manifest. It is immutable: callers must not modify it.
type State struct {
	Version uint64   // grows with every change
	Cluster string   // ID of the cluster that wrote it
	Blocks  []*Entry // live blocks, sorted by ID
	// Removed holds the blocks that left the manifest but whose objects may still exist, sorted by ID.
	// Queries that started earlier may still read them.
	Removed []Removed
	// Aborted holds the blocks that can never be added, sorted by ID. Their objects have been or will be
	// deleted.
	Aborted []Removed
	// ForgottenUpTo is the highest version whose entries were dropped from Removed or Aborted. A block
	// that was started before this version may be one of the forgotten blocks.
	ForgottenUpTo uint64
	Tombstones    []Tombstone // by sequence number
	LastTombstone uint64      // the highest sequence number assigned so far
	Pins          []Pin       // by name
	// Coverage records, per stream, which portions are in live or removed blocks.
	Coverage []Stream
	// Undecided is what a rebuild had to guess. It is not stored, so only the result of a rebuild has it.
	Undecided []Undecided `json:"-"`

	format       header
	forked       bool // joined from several heads in LIST mode
	rootBytes    int
	versionTimes []versionTime
	chunks       []Chunk // hold most of the items
	rest         *items  // the items that are in the root; nil unless the version was read or written
	// These are Blocks and Removed as chunks and rest describe them. They differ from those after an Op.
	storedBlocks  []*Entry
	storedRemoved []Removed
}

// Chunks returns the chunks that this version references. Callers must not modify them.
func (s *State) Chunks() []Chunk { return s.chunks }

// Stream is the coverage of one stream of portions.
type Stream struct {
	block.Coverage
	Version uint64 // of the last change
}

// Removed is a block that was removed from the manifest, or aborted before it was added.
type Removed struct {
	ID      ulid.ULID
	Version uint64 // the first version without the block
	Blooms  uint32 // number of its bloom objects
	Why     Reason
	// Job is the ID of the merge or other job that removed the block. Its timestamp is roughly the time of
	// the removal.
	Job ulid.ULID
}

// Reason is why a block was removed.
type Reason uint8

// The values of Reason are stored in manifests.
const (
	Merged  Reason = 1 // its spans are in another block
	Expired Reason = 2 // its tenant's retention has passed
	Dropped Reason = 3 // all of its traces were deleted
	Orphan  Reason = 4 // it was never added
)

// Objects returns the names of the objects that the block may have.
func (r *Removed) Objects() []string { return objectsOf(int(r.Blooms)) }

// Pin keeps the objects of all blocks that are removed after Version, so that a
// bucket can be copied while Clew runs.
type Pin struct {
	Name    string
	Version uint64
}

func (s *State) index(id ulid.ULID) (int, bool) {
	return slices.BinarySearchFunc(s.Blocks, id, func(e *Entry, id ulid.ULID) int { return bytes.Compare(e.ID[:], id[:]) })
}

// Block returns a live block, or nil.
func (s *State) Block(id ulid.ULID) *Entry {
	i, found := s.index(id)
	if !found {
		return nil
	}
	return s.Blocks[i]
}

// HasAll reports whether all of some blocks are live.
func (s *State) HasAll(ids []ulid.ULID) bool {
	return !slices.ContainsFunc(ids, func(id ulid.ULID) bool { return s.Block(id) == nil })
}

// withBlock returns Blocks with e inserted. Unless inPlace is set it is a copy, with room for more.
func (s *State) withBlock(e *Entry, inPlace bool) []*Entry {
	blocks := s.Blocks
	if !inPlace {
		blocks = append(make([]*Entry, 0, len(blocks)+1+len(blocks)/1024), blocks...)
	}
	i, _ := s.index(e.ID)
	return slices.Insert(blocks, i, e)
}

func find(list []Removed, id ulid.ULID) (int, bool) {
	return slices.BinarySearchFunc(list, id, func(r Removed, id ulid.ULID) int { return bytes.Compare(r.ID[:], id[:]) })
}

// WasRemoved reports whether the block was removed and has not been forgotten yet.
func (s *State) WasRemoved(id ulid.ULID) bool { _, ok := find(s.Removed, id); return ok }

// IsAborted reports whether the block was aborted and has not been forgotten yet.
func (s *State) IsAborted(id ulid.ULID) bool { _, ok := find(s.Aborted, id); return ok }

// IsPinned reports whether a pin keeps the objects of a removed block.
func (s *State) IsPinned(r *Removed) bool {
	return slices.ContainsFunc(s.Pins, func(p Pin) bool { return r.Version > p.Version })
}

func (s *State) stream(c *block.Coverage) (int, bool) {
	return slices.BinarySearchFunc(s.Coverage, c, func(a Stream, b *block.Coverage) int { return block.CompareStreams(&a.Coverage, b) })
}

// Stream returns the coverage of the stream that c identifies, or nil if there is none. It ignores the
// intervals of c.
func (s *State) Stream(c *block.Coverage) *Stream {
	if i, found := s.stream(c); found {
		return &s.Coverage[i]
	}
	return nil
}

// Covered reports whether portion seq of a stream is in a block. The intervals of
// c are ignored.
func (s *State) Covered(c *block.Coverage, seq uint64) bool {
	i, found := s.stream(c)
	return found && s.Coverage[i].Intervals.Contains(seq)
}

// CoversAll reports whether all of the portions are in blocks.
func (s *State) CoversAll(cs []block.Coverage) bool {
	for k := range cs {
		i, found := s.stream(&cs[k])
		if len(cs[k].Intervals) > 0 && (!found || !s.Coverage[i].Intervals.ContainsAll(cs[k].Intervals)) {
			return false
		}
	}
	return true
}
