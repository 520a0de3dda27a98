package rollups

import (
	"bytes"
	"cmp"
	"context"
	"math"
	"slices"
	"sort"
	"strings"
	"sync"
	"time"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/trace"
)

// A consumer often starts a new trace and links to the span that sent the message. Such a link counts as a
// call, like a parent-child relation. The exception is when the two spans already have edges that say the
// same: one sends to a queue, and the other receives from it.

// A link counts only if its target started at most LinkBefore before, or LinkAfter after, the linking
// span. Without this bound, the contribution of a block would depend on all other blocks.
const (
	LinkBefore = time.Hour
	LinkAfter  = time.Minute
)

// LinkReach returns the range of start times of the possible targets of spans that start in [from, to].
func LinkReach(from, to uint64) (first, last uint64) {
	return from - min(from, uint64(LinkBefore)), max(to, to+uint64(LinkAfter))
}

// Links holds span links and resolves their targets. Call Gather or Take, then Sort, then Find, then
// Count. Traces, Find and FindListed are safe for concurrent use, and several goroutines may Take from the
// same Links.
type Links struct {
	links   []link
	linking []trace.ID // filled by Gather

	mu sync.Mutex // guards link.to
}

type linkTarget struct {
	trace trace.ID
	span  trace.SpanID
}

func (t *linkTarget) compare(o *linkTarget) int {
	if c := bytes.Compare(t.trace[:], o.trace[:]); c != 0 {
		return c
	}
	return bytes.Compare(t.span[:], o.span[:])
}

type link struct {
	linkTarget
	from, to   *linkEnd // to is nil until the target is found
	batch, row int32
	table      *Table
}

// linkEnd is a span at one end of a link. queue is set for a linking consumer and for a linked producer.
type linkEnd struct {
	span
	queue string
}

// linkBytes is the estimated size of a link and its target.
const linkBytes = 384

// Bytes estimates the size of the links.
func (l *Links) Bytes() int64 { return int64(len(l.links)) * linkBytes }

var linkTraces, linkSpans = storage.Field{Of: storage.OfLinkTrace}, storage.Field{Of: storage.OfLinkSpan}

// LinkFields are the fields that Gather always reads, and TargetFields those that Find always reads.
var (
	LinkFields   = []storage.Field{linkTraces}
	TargetFields = append([]storage.Field{{Of: storage.OfSpanID}}, SpanFields...)
)

// Gather records the links of some rows of batch n.
func (l *Links) Gather(ctx context.Context, n int, b storage.Batch, rows storage.Bitmap) error {
	if values, _, known := b.Domain(linkTraces); known && len(values) == 0 {
		return nil
	}
	traces, err := b.Column(ctx, linkTraces)
	if err != nil || traces.Values() == 0 {
		return err
	}
	if ends, ok, err := linkEndsOf(ctx, b); ok {
		return l.gatherListed(ctx, n, b, rows, traces, ends)
	} else if err != nil {
		return err
	}
	own, err := storage.TraceIDsOf(ctx, b)
	if err != nil {
		return err
	}
	linking := storage.NewBitmap(b.Rows())
	traces.Select(bytes.Repeat([]uint8{1}, traces.Values()), rows, linking)
	places := tracesWith(own, linking)
	few, in, err := storage.ExcerptOf(ctx, b, places, SpanFields)
	if err != nil {
		return err
	}
	there, err := storage.TraceIDsOf(ctx, few)
	if err != nil {
		return err
	}
	c, err := readColumns(storage.WithRowByRow(ctx), few, linkSpans)
	if err != nil {
		return err
	}
	k := 0
	for row := range linking.Each {
		for int(own.First[places[k]+1]) <= row {
			k++
		}
		id, inFew := own.IDs[places[k]], row-int(own.First[places[k]])+int(there.First[in[k]])
		isParent := func(id string) bool {
			return id == valueAt(c.column(storage.Field{Of: storage.OfParentID}), inFew).Text
		}
		if targets := targetsOf(valueAt(traces, row).List, valueAt(c.column(linkSpans), inFew).List, id, isParent); len(targets) > 0 {
			l.add(n, row, id, c.linkEnd(inFew, kindConsumer), targets)
		}
	}
	return c.err
}

// add records the links of the span in a row of batch n.
func (l *Links) add(n, row int, id trace.ID, from *linkEnd, targets []linkTarget) {
	l.linking = append(l.linking, id)
	for _, to := range targets {
		l.links = append(l.links, link{linkTarget: to, from: from, batch: int32(n), row: int32(row)})
	}
}

// tracesWith returns the indexes of the traces that contain any of the rows.
func tracesWith(t *storage.TraceRows, rows storage.Bitmap) (places []uint32) {
	at := uint32(0)
	for row := range rows.Each {
		for int(t.First[at+1]) <= row {
			at++
		}
		if len(places) == 0 || places[len(places)-1] != at {
			places = append(places, at)
		}
	}
	return places
}

// Linking returns the trace of each span whose links were gathered.
func (l *Links) Linking() []trace.ID { return l.linking }

// Take adds the links of another Links, with any targets found so far, to be counted in the table into.
// without has, for each batch, the rows whose links are skipped. It and its elements may be nil.
func (l *Links) Take(from *Links, without []storage.Bitmap, into *Table) {
	l.links = slices.Grow(l.links, len(from.links))
	for _, k := range from.links {
		if without == nil || without[k.batch] == nil || !without[k.batch].Has(int(k.row)) {
			k.table = into
			l.links = append(l.links, k)
		}
	}
}

// Sort prepares the links for Traces and Find.
func (l *Links) Sort() {
	slices.SortFunc(l.links, func(a, b link) int { return a.compare(&b.linkTarget) })
}

// Reach returns the range of start times of the links' possible targets.
func (l *Links) Reach() (first, last uint64) {
	first = math.MaxUint64
	for i := range l.links {
		first, last = min(first, l.links[i].from.start), max(last, l.links[i].from.start)
	}
	return LinkReach(first, last)
}

// targetsOf returns the distinct targets of a span's links, except its own parent.
func targetsOf(traces, spans []storage.Value, own trace.ID, isParent func(spanID string) bool) (out []linkTarget) {
	for i := range min(len(traces), len(spans)) {
		var to linkTarget
		if len(traces[i].Text) != len(to.trace) || len(spans[i].Text) != len(to.span) {
			continue
		}
		copy(to.trace[:], traces[i].Text)
		copy(to.span[:], spans[i].Text)
		if to.trace != own || !isParent(spans[i].Text) {
			out = append(out, to)
		}
	}
	slices.SortFunc(out, func(a, b linkTarget) int { return a.compare(&b) })
	return slices.Compact(out)
}

// linkEnd copies the span in a row. It includes the queue if the span is of the given kind.
func (c *columns) linkEnd(row int, kind int32) *linkEnd {
	e := &linkEnd{span: c.span(row)}
	if e.service = strings.Clone(e.service); e.kind == kind {
		e.queue = strings.Clone(queueOf(c.peerOf(row)).Name)
	}
	return e
}

// Traces returns the sorted IDs of the traces that may have a target that starts in [from, to].
func (l *Links) Traces(from, to uint64) (ids []trace.ID) {
	for i := range l.links {
		if first, last := LinkReach(l.links[i].from.start, l.links[i].from.start); first <= to && from <= last {
			ids = append(ids, l.links[i].trace)
		}
	}
	return slices.Compact(ids)
}

// Find looks for the links' targets in the traces at some indexes of a batch.
func (l *Links) Find(ctx context.Context, b storage.Batch, places []uint32) error {
	traces, err := storage.TraceIDsOf(ctx, b)
	if err != nil {
		return err
	}
	c, err := readColumns(storage.WithRowByRow(ctx), b, storage.Field{Of: storage.OfSpanID})
	if err != nil {
		return err
	}
	ids := c.column(storage.Field{Of: storage.OfSpanID})
	for _, at := range places {
		wanted, found := l.into(&traces.IDs[at]), map[trace.SpanID][]*linkEnd{}
		for row := int(traces.First[at]); row < int(traces.First[at+1]); row++ {
			var id trace.SpanID
			copy(id[:], valueAt(ids, row).Text)
			if len(linksTo(wanted, id)) > 0 {
				found[id] = append(found[id], c.linkEnd(row, kindProducer))
			}
		}
		for id, ends := range found {
			l.leadTo(linksTo(wanted, id), ends...)
		}
	}
	return c.err
}

// linksTo narrows the links into one trace to those that target a span ID.
func linksTo(links []link, id trace.SpanID) []link {
	from := sort.Search(len(links), func(i int) bool { return bytes.Compare(links[i].span[:], id[:]) >= 0 })
	links = links[from:]
	return links[:sort.Search(len(links), func(i int) bool { return links[i].span != id })]
}

// into returns the links whose targets are in a trace.
func (l *Links) into(id *trace.ID) []link {
	from := sort.Search(len(l.links), func(i int) bool { return bytes.Compare(l.links[i].trace[:], id[:]) >= 0 })
	to := from
	for to < len(l.links) && l.links[to].trace == *id {
		to++
	}
	return l.links[from:to]
}

// leadTo records candidate targets for some links. If several spans have the target's ID, a link takes the
// first by linkEnd.compare, so that the result does not depend on where the spans are stored.
func (l *Links) leadTo(list []link, ends ...*linkEnd) {
	slices.SortFunc(ends, (*linkEnd).compare)
	l.mu.Lock()
	defer l.mu.Unlock()
	for i := range list {
		k := &list[i]
		first, last := LinkReach(k.from.start, k.from.start)
		at := sort.Search(len(ends), func(n int) bool { return ends[n].start >= first })
		if at < len(ends) && ends[at].start <= last && (k.to == nil || ends[at].compare(k.to) < 0) {
			k.to = ends[at]
		}
	}
}

// Count counts and removes the links whose targets have been found. It keeps a link if more reports that
// other spans of the target's trace may still be found. more may be nil.
func (l *Links) Count(more func(*trace.ID) bool) {
	left := l.links[:0]
	for i := range l.links {
		if k := &l.links[i]; k.to == nil || more != nil && more(&k.trace) {
			left = append(left, *k)
		} else {
			k.count()
		}
	}
	l.links = left
}

func (l *link) count() {
	own, to := l.from, l.to
	if !isCall(&to.span, &own.span) {
		return
	}
	k := Key{Client: Node{Name: to.service}, Server: Node{Name: own.service}}
	if to.kind == kindProducer || own.kind == kindConsumer {
		k.Connection = MessagingSystem
	}
	switch to.queue {
	case "":
		l.table.row(k).countBothEnds(&to.span, &own.span)
	case own.queue:
	default:
		k.Client = Node{Name: to.queue, Kind: Queue}
		l.table.row(k).countOneEnd(&own.span)
	}
}

// compare orders spans by start time, then by their other fields. If all else is equal, a failed span
// comes first.
func (e *linkEnd) compare(o *linkEnd) int {
	c := cmp.Or(cmp.Compare(e.start, o.start), cmp.Compare(e.service, o.service), cmp.Compare(e.kind, o.kind), cmp.Compare(e.duration, o.duration), cmp.Compare(e.queue, o.queue))
	switch {
	case c != 0 || e.failed == o.failed:
		return c
	case e.failed:
		return -1
	}
	return 1
}
