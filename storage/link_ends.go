package storage

import (
	"context"

	"github.com/clewtrace/clew/storage/trace"
)

// LinkEndLister is a Batch that lists the spans at the ends of most links. Such spans are few, but are
// spread over nearly every page. It is only an optimization.
type LinkEndLister interface {
	Batch
	// LinkEnds returns all spans that have links and all PRODUCER spans, in row order. ok is false if the
	// batch has no such list. The strings may point into shared memory.
	LinkEnds(ctx context.Context) (list []LinkEnd, ok bool, err error)
}

// LinkEnd is a span that has links, or that is a likely target of links.
type LinkEnd struct {
	Row      uint32
	Kind     int32
	Failed   bool
	Start    uint64
	Duration int64 // never negative
	Service  string
	// Queue is the first of the QueueNames that a PRODUCER or CONSUMER span has.
	Queue  string
	ID     trace.SpanID // set for a PRODUCER, unless another span may have the same ID
	Parent trace.SpanID // set for a span that has links
}

// QueueNames lists the indexes in PeerNames that can name a span's queue, in order of preference.
var QueueNames = []int{PeerDestination, PeerService, PeerSystem, PeerAddress}

// MaxLinkEnds returns the longest list of link ends that a batch with this many rows keeps. A longer list
// would cost more than a byte per span in the index, and reading columns is efficient for so many spans
// anyway.
func MaxLinkEnds(rows int) int { return max(256, rows/16) }

// LinkEndsOf returns the link ends of a batch, if the batch lists them.
func LinkEndsOf(ctx context.Context, b Batch) (list []LinkEnd, ok bool, err error) {
	if l, ok := b.(LinkEndLister); ok {
		return l.LinkEnds(ctx)
	}
	return nil, false, nil
}
