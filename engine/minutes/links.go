package minutes

import (
	"bytes"
	"cmp"
	"context"
	"math"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/trace"
)

// A consumer often begins a trace of its own, and links to the span that sent the message. Such a link is
// a call like that of a parent, but for what the edges of both spans say already: that one sends to a
// queue from which the other takes.

// A link counts if the span that it leads to started so long before or after the one that has it. The
// bound keeps what a block contributes from depending on all others.
const (
	LinkBefore = time.Hour
	LinkAfter  = time.Minute
)

// LinkReach returns when spans start that those which start from one time to another may link to.
func LinkReach(from, to uint64) (first, last uint64) {
	return from - min(from, uint64(LinkBefore)), max(to, to+uint64(LinkAfter))
}

// Links are those of some spans, and what they lead to: Gather or Take them, Find their spans, Count.
// Traces and Find are safe for concurrent use.
type Links struct {
	links   []link
	linking []trace.ID              // by Gather
	wanted  map[linkTarget]struct{} // by Take

	mu      sync.Mutex
	targets map[linkTarget][]linkEnd // those that were found: several spans may have one ID
}

type linkTarget struct {
	trace trace.ID
	span  trace.SpanID
}

type link struct {
	linkTarget
	from       linkEnd
	batch, row int32
	table      *Table
}

// linkEnd is a span, with its queue if it is a consumer that links or a producer that is linked to.
type linkEnd struct {
	span
	queue string
}

// linkBytes is about what a link takes, with its target.
const linkBytes = 384

// Bytes estimates the memory that the links take.
func (l *Links) Bytes() int64 { return int64(len(l.links)) * linkBytes }

var linkTraces, linkSpans = storage.Field{Of: storage.OfLinkTrace}, storage.Field{Of: storage.OfLinkSpan}

// LinkFields and TargetFields are what Gather and Find read in any case.
var (
	LinkFields   = []storage.Field{linkTraces}
	TargetFields = append([]storage.Field{{Of: storage.OfSpanID}}, SpanFields...)
)

// Gather notes the links of some rows of batch n.
func (l *Links) Gather(ctx context.Context, n int, b storage.Batch, rows storage.Bitmap) error {
	if values, _, known := b.Domain(linkTraces); known && len(values) == 0 {
		return nil
	}
	traces, err := b.Column(ctx, linkTraces)
	if err != nil || traces.Values() == 0 {
		return err
	}
	c, err := readColumns(storage.WithRowByRow(ctx), b, linkSpans)
	if err != nil {
		return err
	}
	own, err := storage.TraceIDsOf(ctx, b)
	if err != nil {
		return err
	}
	at, linking := 0, storage.NewBitmap(b.Rows())
	traces.Select(bytes.Repeat([]uint8{1}, traces.Values()), rows, linking)
	for row := range linking.Each {
		for int(own.First[at+1]) <= row {
			at++
		}
		if targets := c.targets(row, valueAt(traces, row).List, own.IDs[at]); len(targets) > 0 {
			from := c.linkEnd(row, kindConsumer)
			l.linking = append(l.linking, own.IDs[at])
			for _, to := range targets {
				l.links = append(l.links, link{linkTarget: to, from: from, batch: int32(n), row: int32(row)})
			}
		}
	}
	return c.err
}

// Linking returns the trace of each span whose links were gathered.
func (l *Links) Linking() []trace.ID { return l.linking }

// Take takes over the links that others have gathered, to be counted in a table. without has, by batch,
// rows whose links are left out; it and its bitmaps may be nil.
func (l *Links) Take(from *Links, without []storage.Bitmap, into *Table) {
	if l.wanted == nil {
		l.wanted, l.targets = map[linkTarget]struct{}{}, map[linkTarget][]linkEnd{}
	}
	for _, k := range from.links {
		if without == nil || without[k.batch] == nil || !without[k.batch].Has(int(k.row)) {
			k.table = into
			l.links, l.wanted[k.linkTarget] = append(l.links, k), struct{}{}
		}
	}
	from.links = nil
}

// Reach returns when spans start that the links may lead to.
func (l *Links) Reach() (first, last uint64) {
	first = math.MaxUint64
	for i := range l.links {
		first, last = min(first, l.links[i].from.start), max(last, l.links[i].from.start)
	}
	return LinkReach(first, last)
}

// targets returns what a span links to, each once, without its parent.
func (c *columns) targets(row int, traces []storage.Value, own trace.ID) (out []linkTarget) {
	spans := valueAt(c.column(linkSpans), row).List
	for i := range min(len(traces), len(spans)) {
		var to linkTarget
		if len(traces[i].Text) != len(to.trace) || len(spans[i].Text) != len(to.span) {
			continue
		}
		copy(to.trace[:], traces[i].Text)
		copy(to.span[:], spans[i].Text)
		if to.trace != own || spans[i].Text != valueAt(c.column(storage.Field{Of: storage.OfParentID}), row).Text {
			out = append(out, to)
		}
	}
	slices.SortFunc(out, func(a, b linkTarget) int {
		return cmp.Or(bytes.Compare(a.trace[:], b.trace[:]), bytes.Compare(a.span[:], b.span[:]))
	})
	return slices.Compact(out)
}

// linkEnd returns a span with texts of its own, and with its queue if it is of a kind.
func (c *columns) linkEnd(row int, kind int32) linkEnd {
	e := linkEnd{span: c.span(row)}
	if e.service = strings.Clone(e.service); e.kind == kind {
		e.queue = strings.Clone(queueOf(c.peerOf(row)).Name)
	}
	return e
}

// Traces returns those, sorted, that may have linked spans which start from one time to another.
func (l *Links) Traces(from, to uint64) (ids []trace.ID) {
	for i := range l.links {
		if first, last := LinkReach(l.links[i].from.start, l.links[i].from.start); first <= to && from <= last {
			ids = append(ids, l.links[i].trace)
		}
	}
	slices.SortFunc(ids, func(a, b trace.ID) int { return bytes.Compare(a[:], b[:]) })
	return slices.Compact(ids)
}

// Find looks for linked spans in the traces at some places of a batch.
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
		for row := int(traces.First[at]); row < int(traces.First[at+1]); row++ {
			to := linkTarget{trace: traces.IDs[at]}
			copy(to.span[:], valueAt(ids, row).Text)
			if _, ok := l.wanted[to]; ok {
				found := c.linkEnd(row, kindProducer)
				l.mu.Lock()
				l.targets[to] = append(l.targets[to], found)
				l.mu.Unlock()
			}
		}
	}
	return c.err
}

// Count counts the links whose spans were found.
func (l *Links) Count() {
	for i := range l.links {
		own, to := &l.links[i].from, l.sender(&l.links[i])
		if to == nil || !isCall(&to.span, &own.span) {
			continue
		}
		k := Key{Client: Node{Name: to.service}, Server: Node{Name: own.service}}
		if to.kind == kindProducer || own.kind == kindConsumer {
			k.Connection = MessagingSystem
		}
		switch to.queue {
		case "":
			l.links[i].table.row(k).countBothEnds(&to.span, &own.span)
		case own.queue:
		default:
			k.Client = Node{to.queue, Queue}
			l.links[i].table.row(k).countOneEnd(&own.span)
		}
	}
}

// sender returns the span that a link leads to; nil if there is none. Of several it is the first by what
// they say, so that it does not matter where they lie.
func (l *Links) sender(k *link) (best *linkEnd) {
	first, last := LinkReach(k.from.start, k.from.start)
	found := l.targets[k.linkTarget]
	for i := range found {
		if e := &found[i]; e.start >= first && e.start <= last && (best == nil || e.before(best)) {
			best = e
		}
	}
	return best
}

func (e *linkEnd) before(o *linkEnd) bool {
	c := cmp.Or(cmp.Compare(e.start, o.start), cmp.Compare(e.service, o.service), cmp.Compare(e.kind, o.kind), cmp.Compare(e.duration, o.duration), cmp.Compare(e.queue, o.queue))
	return c < 0 || c == 0 && e.failed && !o.failed
}
