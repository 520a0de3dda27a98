package storage

import (
	"context"

	"github.com/clewtrace/clew/storage/trace"
)

// LinkEndLister is a Batch whose index lists the spans between which most links run. They are few, and lie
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
	// Queue is, of a PRODUCER or CONSUMER, the first of its names PeerDestination, PeerService, PeerSystem
	// and PeerAddress.
	Queue  string
	ID     trace.SpanID // of a PRODUCER that shares it with no other span; else zeros
	Parent trace.SpanID // of a span that has links; else zeros
}

// LinkEndsOf returns the LinkEnds of a batch, if it lists them.
func LinkEndsOf(ctx context.Context, b Batch) (list []LinkEnd, ok bool, err error) {
	if l, ok := b.(LinkEndLister); ok {
		return l.LinkEnds(ctx)
	}
	return nil, false, nil
}
