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
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups/naming"
	"github.com/clewtrace/clew/storage/trace"
)

// A consumer often starts a new trace and links to the span that sent the message. Such a link counts as a
// call, like a parent-child relation. For a span that names a queue, the links say which messages it
// handles; see links_messages.go.

// A link counts only if its target started at most LinkBefore before, or LinkAfter after, the linking
// span. Without this bound, the contribution of a block would depend on all other blocks.
const (
	LinkBefore = time.Hour
	LinkAfter  = time.Minute
)

// LinkReach returns the range of start times of the spans on which the counts of Links can depend, for
// spans that start in [from, to].
func LinkReach(from, to uint64) (first, last uint64) { return widen(from, to, LinkBefore, ClaimAfter) }

func widen(from, to uint64, before, after time.Duration) (first, last uint64) {
	return from - min(from, uint64(before)), max(to, to+uint64(after))
}

// Links holds span links and resolves their targets. Call Gather or Take, then Sort, then Claim and Find,
// then Count. Traces, Claim and Find are safe for concurrent use, and several goroutines may Take from the
// same Links.
type Links struct {
	links    []link
	linking  []trace.ID // filled by Gather
	traceOf  []trace.ID // filled by Gather, for each span that has some of links
	messages []link     // resolved links, which wait for the other links of their span

	mu sync.Mutex // guards link.to, link.claimed and link.replaced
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

// link leads from a span to a span on which its count depends.
type link struct {
	linkTarget
	from, to   *linkEnd // to is nil until the target is found
	batch, row int32
	table      *Table
	via        uint8
	claimed    bool // another span counts the message that the target has sent
	replaced   bool // other spans count all messages of from
}

// How a span refers to a target. The parent and the span itself are targets only for a span with a role.
const viaLink, viaParent, viaItself = 1, 2, 4

// linkEnd is a span at one end of a link.
type linkEnd struct {
	span
	queue          string
	role           naming.Role
	hasDestination bool  // the queue is not named after the system or the like
	messages       int64 // see columns.messages
}

// linkBytes is the estimated size of a link and its target.
const linkBytes = 512

// Bytes estimates the size of the links. It is 0 only if Linking is empty too.
func (l *Links) Bytes() int64 { return int64(len(l.links)*linkBytes + len(l.linking)*len(trace.ID{})) }

var linkTraces, linkSpans = storage.Field{Of: storage.OfLinkTrace}, storage.Field{Of: storage.OfLinkSpan}

// LinkFields are the fields that Gather always reads.
var LinkFields = append(naming.FieldsOf(naming.Operation, naming.MessagingSystem), linkTraces)

// TargetFields returns the fields that Find usually reads.
func TargetFields(rules *derived.Rules) []storage.Field {
	return withFields(BlockTargetFields(rules), derived.FactFields())
}

// BlockTargetFields is TargetFields for a block. Its index rules out most fields of facts, so they are read on demand.
func BlockTargetFields(rules *derived.Rules) []storage.Field {
	return append(endFields(rules), storage.Field{Of: storage.OfSpanID})
}

func endFields(rules *derived.Rules) []storage.Field {
	return slices.Concat(SpanFields, []storage.Field{namespaceField, nameField, scopeField},
		naming.FieldsOf(naming.Template, naming.Destination, naming.Operation), rules.EnvironmentFields())
}

// Gather records the links of some rows of batch n, and the create and receive spans among these rows.
func (l *Links) Gather(ctx context.Context, n int, b storage.Batch, rows storage.Bitmap) error {
	linking, err := linkingRows(ctx, b, rows)
	if err != nil || !linking.Any() {
		return err
	}
	traces, err := b.Column(ctx, linkTraces)
	if err != nil {
		return err
	}
	spans, err := b.Column(ctx, linkSpans)
	if err != nil {
		return err
	}
	own, err := storage.TraceIDsOf(ctx, b)
	if err != nil {
		return err
	}
	places := tracesWith(own, linking)
	for _, at := range places {
		l.linking = append(l.linking, own.IDs[at])
	}
	rules, err := derived.FromContext(ctx)
	if err != nil {
		return err
	}
	fields := endFields(rules)
	if _, remote := b.(storage.Evaluator); remote { // it rules out no field
		fields = withFields(fields, derived.FactFields())
	}
	few, in, err := storage.ExcerptOf(ctx, b, places, fields)
	if err != nil {
		return err
	}
	there, err := storage.TraceIDsOf(ctx, few)
	if err != nil {
		return err
	}
	c, err := readEnds(ctx, few, derived.FactFields()...)
	if err != nil {
		return err
	}
	k := 0
	for row := range linking.Each {
		for int(own.First[places[k]+1]) <= row {
			k++
		}
		id, inFew := own.IDs[places[k]], row-int(own.First[places[k]])+int(there.First[in[k]])
		from, links := c.linkEnd(inFew), linksOf(storage.ValueAt(traces, row).List, storage.ValueAt(spans, row).List)
		if links = c.targetsOf(inFew, id, from, links); len(links) > 0 {
			l.traceOf = append(l.traceOf, id)
		}
		for _, to := range links {
			to.from, to.batch, to.row = from, int32(n), int32(row)
			l.links = append(l.links, to)
		}
	}
	return c.err
}

// linkingRows returns those of some rows that have links, or that may be create or receive spans.
func linkingRows(ctx context.Context, b storage.Batch, rows storage.Bitmap) (storage.Bitmap, error) {
	fields, err := linkFieldsOf(ctx, b)
	if err != nil {
		return nil, err
	}
	ctx = storage.WithFields(ctx, fields)
	b = derived.Conventional(b)
	out := storage.NewBitmap(b.Rows())
	for _, f := range fields {
		selects := func(v storage.Value) bool {
			if f.Key == naming.Attributes[naming.MessagingSystem].Keys[0] {
				return naming.IsSQS(naming.StringOf(v))
			}
			word := naming.OperationOf(v)
			return f == linkTraces || word == naming.OperationWords[naming.Creates][0] || word == naming.OperationWords[naming.Receives][0]
		}
		if values, _, known := b.Domain(f); known && !slices.ContainsFunc(values, selects) {
			continue
		}
		c, err := b.Column(ctx, f)
		if err != nil {
			return nil, err
		}
		set := make([]uint8, c.Values())
		for i := range set {
			if selects(c.Value(i)) {
				set[i] = 1
			}
		}
		if slices.Contains(set, 1) {
			c.Select(set, rows, out)
		}
	}
	return out, nil
}

// linkFieldsOf returns the LinkFields to read. Another process would send even a column without values, so
// it is asked for its keys first. Other batches are not: for a restricted user, that reads a further column.
func linkFieldsOf(ctx context.Context, b storage.Batch) ([]storage.Field, error) {
	if _, remote := b.(storage.Evaluator); !remote {
		return LinkFields, nil
	}
	keys, err := b.Keys(ctx, storage.OfSpan)
	return slices.DeleteFunc(slices.Clone(LinkFields), func(f storage.Field) bool { return f.Of == storage.OfSpan && !slices.Contains(keys, f.Key) }), err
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

// Linking returns the traces in which Gather has seen LinkingRows. Such a row may count only once it is merged with its
// copies.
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

// Reach returns the range of start times of the spans that Find needs.
func (l *Links) Reach() (first, last uint64) {
	first = math.MaxUint64
	for i := range l.links {
		from, to := l.links[i].reach()
		first, last = min(first, from), max(last, to)
	}
	return first, last
}

func (l *link) reach() (first, last uint64) {
	if l.from.role == naming.Receives {
		return LinkReach(l.from.start, l.from.start)
	}
	return widen(l.from.start, l.from.start, LinkBefore, LinkAfter)
}

// needsTarget reports whether the count depends on what Find finds.
func (l *link) needsTarget() bool { return l.via != viaItself || l.from.role == naming.Receives }

// linksOf pairs the values of a span in the columns linkTraces and linkSpans.
func linksOf(traces, spans []storage.Value) []link {
	out := make([]link, min(len(traces), len(spans)))
	for i := range out {
		copy(out[i].trace[:], traces[i].Text)
		copy(out[i].span[:], spans[i].Text)
		out[i].via = viaLink
	}
	return out
}

// targetsOf returns the distinct targets of the span in a row, given its links.
func (c *columns) targetsOf(row int, in trace.ID, from *linkEnd, links []link) []link {
	if from.role == naming.Settles || len(links) == 0 && (from.role != naming.Creates && from.role != naming.Receives || from.messages == 0) {
		return nil
	}
	if parent, ok := c.spanID(storage.OfParentID, row); ok {
		links = append(links, link{linkTarget: linkTarget{in, parent}, via: viaParent})
	}
	if from.role != naming.NoRole {
		own, _ := c.spanID(storage.OfSpanID, row)
		links = append(links, link{linkTarget: linkTarget{in, own}, via: viaItself})
	}
	slices.SortFunc(links, func(a, b link) int { return a.compare(&b.linkTarget) })
	out := links[:0]
	for _, k := range links {
		if last := len(out) - 1; last >= 0 && out[last].linkTarget == k.linkTarget {
			out[last].via |= k.via
		} else {
			out = append(out, k)
		}
	}
	return slices.DeleteFunc(out, func(k link) bool {
		if from.role == naming.NoRole { // CountEdges counts the call of the parent
			return k.via&viaParent != 0
		}
		return k.via == viaParent && from.role.Produces()
	})
}

// spanID returns the ID of a span or of its parent.
func (c *columns) spanID(of storage.FieldOf, row int) (id trace.SpanID, ok bool) {
	ok = copy(id[:], storage.ValueAt(c.column(storage.Field{Of: of}), row).Text) > 0
	return id, ok
}

// linkEnd copies the span in a row.
func (c *columns) linkEnd(row int) *linkEnd {
	e := &linkEnd{span: c.span(row)}
	e.service.Name, e.service.Namespace = strings.Clone(e.service.Name), strings.Clone(e.service.Namespace)
	e.environment = strings.Clone(e.environment)
	if p := c.queueOf(row, e.kind); p.kind == Queue {
		e.queue, e.role, e.messages = strings.Clone(c.names.Text(p.name)), p.role, c.messages(row)
		e.hasDestination = c.first(row, naming.Template, naming.Destination, naming.RoutingKey) != 0
	}
	return e
}

// Traces returns the sorted IDs of the traces in which Find may need a span that starts in [from, to].
func (l *Links) Traces(from, to uint64) (ids []trace.ID) {
	for i := range l.links {
		if first, last := l.links[i].reach(); first <= to && from <= last && l.links[i].needsTarget() {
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
	rules, err := derived.FromContext(ctx)
	if err != nil {
		return err
	}
	c, err := readEnds(ctx, b, TargetFields(rules)...)
	if err != nil {
		return err
	}
	ids := c.column(storage.Field{Of: storage.OfSpanID})
	for _, at := range places {
		wanted, found := l.into(&traces.IDs[at]), map[trace.SpanID][]*linkEnd{}
		from, to := int(traces.First[at]), int(traces.First[at+1])
		for row := from; row < to; row++ {
			var id trace.SpanID
			copy(id[:], storage.ValueAt(ids, row).Text)
			if len(linksTo(wanted, id)) > 0 {
				found[id] = append(found[id], c.linkEnd(row))
			}
		}
		for id, ends := range found {
			l.leadTo(linksTo(wanted, id), ends...)
		}
		for i := range wanted {
			if wanted[i].from.role == naming.Receives {
				l.apply(c.claimsIn(traces.IDs[at], from, to), wanted)
				break
			}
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
		first, last := widen(k.from.start, k.from.start, LinkBefore, LinkAfter)
		at := sort.Search(len(ends), func(n int) bool { return ends[n].start >= first })
		if at < len(ends) && ends[at].start <= last && (k.to == nil || ends[at].compare(k.to) < 0) {
			k.to = ends[at]
		}
	}
}

// Count removes the links whose targets have been found, and counts those that it can. It keeps a link if
// more reports that other spans of the target's trace may still be found. The last call must pass nil.
func (l *Links) Count(more func(*trace.ID) bool) {
	left := l.links[:0]
	for i := range l.links {
		k := &l.links[i]
		if more != nil && k.needsTarget() && (k.to == nil || more(&k.trace)) {
			left = append(left, *k)
			continue
		}
		if k.from.role != naming.NoRole {
			l.messages = append(l.messages, *k)
		}
		if k.to != nil && k.via&(viaLink|viaParent) == viaLink && !k.from.role.Consumes() {
			k.countCall()
		}
	}
	if l.links = left; more == nil {
		l.countMessages()
	}
}

// countCall counts a link as a call.
func (l *link) countCall() {
	own, to := l.from, l.to
	k := Key{Client: to.service, Server: own.service, Environment: to.environment, Facts: factsOfCall(&to.span, &own.span, to.service == own.service)}
	switch {
	case !isCall(&to.span, &own.span), to.role.Consumes() && to.service == own.service:
	case to.role.Produces():
		l.table.row(own.edgeFrom(to.queue)).countOneEnd(&own.span)
	case to.kind == kindProducer || own.kind == kindConsumer:
		k.Connection = MessagingSystem
		fallthrough
	default:
		l.table.row(k).countBothEnds(&to.span, &own.span)
	}
}

// edgeFrom returns the edge from a queue to the service of a span.
func (s *span) edgeFrom(queue string) Key {
	return Key{Client: Node{Name: queue, Kind: Queue}, Server: s.service, Connection: MessagingSystem, Environment: s.environment, Facts: factsOfCall(s, s, false)}
}

// compare orders spans by their start times, then by their other fields. Of the copies of a span, the one that ends
// last comes first.
func (e *linkEnd) compare(o *linkEnd) int {
	if e.start != o.start {
		return cmp.Compare(e.start, o.start)
	}
	longerFirst := cmp.Or(e.service.Compare(o.service), cmp.Compare(e.kind, o.kind), cmp.Compare(o.duration, e.duration))
	return cmp.Or(longerFirst, e.span.compare(&o.span), cmp.Compare(e.queue, o.queue), cmp.Compare(e.role, o.role), cmp.Compare(e.facts, o.facts))
}
