package meta

import (
	"bytes"

	"github.com/clewtrace/clew/storage/trace"
)

// BloomVersion is the newest version of bloom objects.
const BloomVersion = 2

// Kinds is a set of trace kinds: normal, out-of-window or both.
type Kinds uint8

const (
	NormalTraces Kinds = 1 << iota
	OutOfWindowTraces
)

// Bloom describes one bloom-N object. The ID ranges of a block's bloom objects do not overlap. In format
// 1, an object holds either normal or out-of-window traces, and only ranges of the same kind are disjoint.
type Bloom struct {
	IDs    IDRange `json:"ids"`
	Wild   bool    `json:"wild,omitempty"` // the object has out-of-window traces
	Traces uint64  `json:"traces"`
	// Probe is the length of the prefix of the object that is enough to rule out a trace.
	Probe uint64 `json:"probe"`
	Size  uint64 `json:"size"`
}

// Kinds returns the kinds of traces that an object may have.
func (m *Bloom) Kinds(version uint16) Kinds {
	switch {
	case !m.Wild:
		return NormalTraces
	case version > 1:
		return NormalTraces | OutOfWindowTraces
	}
	return OutOfWindowTraces
}

// Covers reports whether an ID lies in the range of the object.
func (m *Bloom) Covers(id *trace.ID) bool {
	return CompareIDs(&m.IDs.Min, id) <= 0 && CompareIDs(id, &m.IDs.Max) <= 0
}

// BloomVersion is the version of the bloom objects.
func (m *Meta) BloomVersion() uint16 { return uint16(min(m.MinReader, BloomVersion)) }

// MayHold reports whether bloom-n can contain the trace with one of the wanted kinds. This is true for at
// most one object of a block, or in version 1 for at most one object per kind.
func (m *Meta) MayHold(n int, id *trace.ID, want Kinds) bool {
	s := &m.Blooms[n]
	return s.Covers(id) && s.Kinds(m.BloomVersion())&want != 0
}

// CompareIDs orders trace IDs as blocks do.
func CompareIDs(a, b *trace.ID) int { return bytes.Compare(a[:], b[:]) }
