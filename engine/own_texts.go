package engine

import (
	"hash/maphash"
	"strings"
)

// ownTexts copies texts out of the memory of batches, side by side. It knows most of those that it
// has copied: values come again with every batch.
type ownTexts struct {
	arena *strings.Builder
	known []string // by hash, the last one
}

const (
	ownTextBytes = 64 << 10
	// knownTexts is a power of two.
	knownTexts = 1 << 15
)

var ownTextSeed = maphash.MakeSeed()

// copyOf returns a copy of a text. isNew is false if there surely was one before.
func (o *ownTexts) copyOf(s string) (own string, isNew bool) {
	if o.known == nil {
		o.known = make([]string, knownTexts)
	}
	e := &o.known[maphash.String(ownTextSeed, s)%knownTexts]
	if *e == s && s != "" {
		return *e, false
	}
	if o.arena == nil || o.arena.Len()+len(s) > o.arena.Cap() {
		o.arena = new(strings.Builder)
		o.arena.Grow(max(ownTextBytes, len(s)))
	}
	from := o.arena.Len()
	o.arena.WriteString(s)
	*e = o.arena.String()[from:]
	return *e, true
}
