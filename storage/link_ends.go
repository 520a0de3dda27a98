package storage

import "github.com/clewtrace/clew/storage/trace"

// LinkEnd is a span that has links, or that is a likely target of links. Blocks of format 3 list these
// spans for earlier releases, which resolve links with them.
type LinkEnd struct {
	Row      uint32
	Kind     int32
	Failed   bool
	Start    uint64
	Duration int64 // never negative
	Service  string
	// Queue is the first of PeerDestination, PeerService, PeerSystem and PeerAddress that a PRODUCER or
	// CONSUMER span has.
	Queue  string
	ID     trace.SpanID // set for a PRODUCER, unless another span may have the same ID
	Parent trace.SpanID // set for a span that has links
}

// MaxLinkEnds returns the longest list of link ends that a batch with this many rows keeps. A longer list
// would cost more than a byte per span in the index, and reading columns is efficient for so many spans
// anyway.
func MaxLinkEnds(rows int) int { return max(256, rows/16) }
