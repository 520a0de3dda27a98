package storage

import (
	"context"

	"github.com/clewtrace/clew/storage/trace"
)

// LinkEndLister is a Batch that lists the spans between which most links run. They are few, and lie
// in nearly every page. Answers do not depend on it.
type LinkEndLister interface {
	Batch
	// LinkEnds returns them by row: all spans that have links, and all PRODUCER spans. ok is false if
	// there is no list. Texts may lie in memory that others read.
	LinkEnds(ctx context.Context) (list []LinkEnd, ok bool, err error)
}

// LinkEnd is a span that has links, or that links are likely to lead to.
type LinkEnd struct {
	Row      uint32
	Kind     int32
	Failed   bool
	Start    uint64
	Duration int64 // not below 0
	Service  string
	// Queue is, of a PRODUCER or CONSUMER, the first of its QueueNames.
	Queue  string
	ID     trace.SpanID // of a PRODUCER, unless another span may share it; else zeros
	Parent trace.SpanID // of a span that has links; else zeros
}

// QueueNames are the places in PeerNames of which the first that a span has names its queue.
var QueueNames = []int{PeerDestination, PeerService, PeerSystem, PeerAddress}

// MaxLinkEnds is up to how many among some rows there is a list. More would take more than a byte a span in
// an index, and columns are read for many at once anyway.
func MaxLinkEnds(rows int) int { return max(256, rows/16) }

// LinkEndsOf returns the LinkEnds of a batch, if it lists them.
func LinkEndsOf(ctx context.Context, b Batch) (list []LinkEnd, ok bool, err error) {
	if l, ok := b.(LinkEndLister); ok {
		return l.LinkEnds(ctx)
	}
	return nil, false, nil
}
