package wal

import (
	"cmp"
	"slices"
	"sort"

	"github.com/clewtrace/clew/internal/vfs"
)

// segment is one file of the WAL. Log.mu guards the fields that change after Open.
type segment struct {
	name string
	base Position
	head int      // header size; negative while unknown
	size int64    // offset after the last record
	disk int64    // file size; exceeds size if the file is reused or padded
	end  Position // position after the last record

	file        vfs.Appender // while active
	sealed      bool
	complete    bool     // recs is complete; false only before replay
	noHeader    bool     // the header could not be read
	endUnproven bool     // sealed, but end is only an upper bound
	damaged     bool     // kept for the operator
	deleted     bool     // its deletion is recorded
	statErr     error    // the error from Stat, if even the size is unknown
	syncedEnd   Position // for Inspect: bad bytes from here on were never acknowledged; 0 if unset

	recs  []rec // sorted by pos
	live  int64 // bytes of the records that are still needed
	liveN int
}

// rec is a record of a segment.
type rec struct {
	pos     Position
	size    uint32
	dropped bool // no longer needed here, because it was dropped or moved
}

// location is where a moved record is now.
type location struct {
	seg *segment
	pos Position
}

// at converts a file offset to a position, and offset does the reverse. Within a segment, positions count
// bytes.
func (s *segment) at(off int64) Position {
	return s.base + Position(max(off-int64(max(s.head, 0)), 0))
}

func (s *segment) offset(pos Position) int64 {
	return int64(max(s.head, 0)) + int64(pos-s.base)
}

// add appends a record, which must come after all others.
func (s *segment) add(pos Position, size int64, live bool) {
	s.recs = append(s.recs, rec{pos, uint32(size), !live})
	if live {
		s.live += size
		s.liveN++
	}
}

// find returns the record at pos, or nil.
func (s *segment) find(pos Position) *rec {
	i, ok := slices.BinarySearchFunc(s.recs, pos, func(r rec, pos Position) int { return cmp.Compare(r.pos, pos) })
	if !ok {
		return nil
	}
	return &s.recs[i]
}

// drop marks r as no longer needed in this segment.
func (s *segment) drop(r *rec) {
	if !r.dropped {
		r.dropped = true
		s.live -= int64(r.size)
		s.liveN--
	}
}

// findOriginalLocked returns the original location of a record, if its segment still exists.
func (l *Log) findOriginalLocked(pos Position) (*segment, *rec) {
	i := sort.Search(len(l.segs), func(i int) bool { return l.segs[i].base > pos }) - 1
	if i < 0 {
		return nil, nil
	}
	return l.segs[i], l.segs[i].find(pos)
}

// findLocked returns the current location of a record, or nil.
func (l *Log) findLocked(pos Position) (*segment, *rec) {
	if p, ok := l.moved[pos]; ok {
		return p.seg, p.seg.find(p.pos)
	}
	return l.findOriginalLocked(pos)
}

// takeDroppedEarly reports whether a record was dropped before it was seen.
func (l *Log) takeDroppedEarly(pos Position) bool {
	if !l.droppedEarly[pos] {
		return false
	}
	delete(l.droppedEarly, pos)
	return true
}

// Drop marks the record with Position pos as no longer needed. It returns the size of the record, or 0 if
// the record was not there.
//
// In the background, the cleaner deletes a sealed segment once none of its records are needed. If only a
// few are needed, it moves them first. A record may be dropped twice, and before it is durable or
// replayed. Drops are not persisted: after a restart, a record is back until it is dropped again, unless
// its segment was deleted.
func (l *Log) Drop(pos Position) (size int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	s, r := l.findLocked(pos)
	if r == nil {
		if pos < l.next && (pos >= l.synced || !l.replayed) {
			l.droppedEarly[pos] = true
		}
		return 0
	}
	if !r.dropped {
		size = int64(r.size)
	}
	s.drop(r)
	delete(l.moved, pos)
	if l.replayed && (s.removable() || s.cleanable()) {
		l.wakeCleaner()
	}
	return size
}
