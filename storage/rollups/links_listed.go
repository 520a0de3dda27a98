package rollups

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/clewtrace/clew/storage"
)

// If a batch has a list of storage.LinkEnds, only the link columns need to be read.

// gatherListed is Gather for a batch with such a list. traces is the column of the links' trace IDs.
func (l *Links) gatherListed(ctx context.Context, n int, b storage.Batch, rows storage.Bitmap, traces storage.Column, ends []storage.LinkEnd) error {
	own, err := storage.TraceIDsOf(ctx, b)
	if err != nil {
		return err
	}
	spans, err := b.Column(ctx, linkSpans)
	if err != nil {
		return err
	}
	at := 0
	for i := range ends {
		e, row := &ends[i], int(ends[i].Row)
		if !rows.Has(row) || traces.Number(row) < 0 {
			continue
		}
		for own.First[at+1] <= e.Row {
			at++
		}
		isParent := func(id string) bool { return !e.Parent.IsZero() && id == string(e.Parent[:]) }
		if targets := targetsOf(valueAt(traces, row).List, valueAt(spans, row).List, own.IDs[at], isParent); len(targets) > 0 {
			l.add(n, row, own.IDs[at], listedEnd(e, kindConsumer), targets)
		}
	}
	return nil
}

// listedEnd is like columns.linkEnd, for a span from the list.
func listedEnd(e *storage.LinkEnd, kind int32) *linkEnd {
	out := &linkEnd{span: span{service: strings.Clone(e.Service), kind: e.Kind, failed: e.Failed, start: e.Start, duration: e.Duration, weight: 1}}
	if e.Kind == kind {
		out.queue = strings.Clone(e.Queue)
	}
	return out
}

// FindListed is like Find, but searches only the batch's list of link ends. It returns the indexes of the
// traces that still have unresolved targets, in ascending order like places.
func (l *Links) FindListed(ctx context.Context, b storage.Batch, places []uint32) (left []uint32, err error) {
	ends, ok, err := linkEndsOf(ctx, b)
	if !ok {
		return places, err
	}
	traces, err := storage.TraceIDsOf(ctx, b)
	if err != nil {
		return nil, err
	}
	byRow := func(e storage.LinkEnd, row uint32) int { return cmp.Compare(e.Row, row) }
	for _, at := range places {
		from, _ := slices.BinarySearchFunc(ends, traces.First[at], byRow)
		wanted, found := l.into(&traces.IDs[at]), 0
		for ends = ends[from:]; len(ends) > 0 && ends[0].Row < traces.First[at+1]; ends = ends[1:] {
			if list := linksTo(wanted, ends[0].ID); len(list) > 0 && !ends[0].ID.IsZero() {
				l.leadTo(list, listedEnd(&ends[0], kindProducer))
				found += len(list)
			}
		}
		if found < len(wanted) {
			left = append(left, at)
		}
	}
	return left, nil
}

// linkEndsOf uses no list, because the lists lack the weights and HTTP statuses of their spans.
func linkEndsOf(context.Context, storage.Batch) (list []storage.LinkEnd, ok bool, err error) {
	return nil, false, nil
}
