package record

import (
	"cmp"
	"context"
	"slices"

	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/storage/semconv"
	"github.com/clewtrace/clew/storage/trace"
)

// MaxAttached is the most records that a lookup attaches to one trace.
const MaxAttached = 10_000

// Limit returns at most n of some records, in their order. It prefers exceptions and messages, then the most severe,
// and then the oldest. It may modify list.
func Limit(list []Record, n int) []Record {
	if len(list) <= n {
		return list
	}
	var room [essential + 1]int // how many records of each rank are kept
	for i := range list {
		room[list[i].rank()]++
	}
	for rank := essential; rank >= 0; rank-- {
		room[rank] = min(room[rank], n)
		n -= room[rank]
	}
	kept := list[:0]
	for _, r := range list {
		rank := r.rank()
		if room[rank] > 0 {
			kept = append(kept, r)
			room[rank]--
		}
	}
	return kept
}

// essential is the rank of exceptions and messages. That of other records is their severity number.
const essential = maxSeverity + 1

func (r *Record) rank() uint64 {
	if r.Kind == Exception || r.Kind == Message {
		return essential
	}
	return r.severity
}

// Attach returns a trace whose spans have records as events, after their own. A record whose span is missing
// goes to the earliest root, and is marked with semconv.LogSpanID. One that names no service takes that of its span,
// or else that of its pod. t is not modified. The new spans are charged to the memory account of ctx.
//
// The result is only for showing and analyzing. A span with more events has another identity, so it must never be
// stored or merged with stored spans.
func Attach(ctx context.Context, t *trace.Trace, list []Record) (*trace.Trace, error) {
	if t == nil || len(t.Spans) == 0 || len(list) == 0 {
		return t, nil
	}
	places := placesOf(t)
	services := servicesOfPods(t, list, places)
	events := map[int][]byte{} // by index in t.Spans
	for i := range list {
		r := &list[i]
		at, own := places.of(r)
		before := len(events[at])
		ofSpan := t.Service(&t.Spans[at])
		service := r.Service
		if service == "" && own {
			service = ofSpan
		}
		service = cmp.Or(service, services[r.source.pod], r.source.unnamed)
		events[at] = r.appendTo(events[at], own, service, ofSpan)
		if err := memory.Of(ctx).Charge(int64(len(events[at]) - before)); err != nil {
			return nil, err
		}
	}
	out := *t
	out.Spans = slices.Clone(t.Spans)
	for at, added := range events {
		s := &out.Spans[at]
		if err := memory.Of(ctx).Charge(int64(len(s.Raw) + len(added))); err != nil {
			return nil, err
		}
		s.Raw = slices.Concat(s.Raw, added)
	}
	return &out, nil
}

// servicesOfPods returns the service of each pod that has written records without a service, as the spans of those
// records or the pod's own spans show it. That of a pod with several services is empty.
func servicesOfPods(t *trace.Trace, list []Record, places *places) map[pod]string {
	services := map[pod]string{}
	add := func(p pod, service string) {
		if other, ok := services[p]; ok && other != service || p.name == "" {
			service = ""
		}
		services[p] = service
	}
	if !slices.ContainsFunc(list, func(r Record) bool { return r.source.pod.name != "" }) {
		return nil
	}
	for i := range t.Resources {
		add(podOf(&t.Resources[i]), t.Resources[i].Service)
	}
	for i := range list {
		if at, own := places.of(&list[i]); own {
			add(list[i].source.pod, t.Service(&t.Spans[at]))
		}
	}
	return services
}

// appendTo appends a record of a service as an event of a span of the service ofSpan. own says whether that is the
// record's span.
func (r *Record) appendTo(b []byte, own bool, service, ofSpan string) []byte {
	b, start := open(b, spanEvents)
	b = r.appendShown(b)
	b = appendText(b, semconv.LogKind, string(r.Kind))
	if r.Scope != "" {
		b = appendText(b, semconv.LogScope, r.Scope)
	}
	switch {
	case r.Span.IsZero():
		b = appendText(b, semconv.LogSpanID, "")
	case !own:
		b = appendText(b, semconv.LogSpanID, r.Span.String())
	}
	if service != ofSpan {
		b = appendText(b, semconv.LogService, service)
	}
	if !own || r.Service != ofSpan {
		b = append(b, r.source.origin...)
	}
	return trace.CloseField(b, start)
}

// places finds the span that shows a record.
type places struct {
	byID      map[trace.SpanID]int
	byService map[spanOfService]int // only spans that share an ID, as Zipkin's clients and servers do
	root      int
}

type spanOfService struct {
	id      trace.SpanID
	service string
}

func placesOf(t *trace.Trace) *places {
	p := &places{byID: make(map[trace.SpanID]int, len(t.Spans)), byService: map[spanOfService]int{}, root: -1}
	for i, parent := range t.Parents() {
		s := &t.Spans[i]
		if _, shared := p.byID[s.ID]; shared {
			p.byService[spanOfService{s.ID, t.Service(s)}] = i
			if s.Kind == kindServer { // a client hardly logs within its call
				p.byService[spanOfService{id: s.ID}] = i
			}
		} else {
			p.byID[s.ID] = i
		}
		if parent == trace.NoParent && (p.root < 0 || s.Start < t.Spans[p.root].Start) {
			p.root = i
		}
	}
	p.root = max(p.root, 0)
	return p
}

// of returns an index in the trace's spans, and whether that is the record's own span.
func (p *places) of(r *Record) (at int, own bool) {
	if i, ok := p.byService[spanOfService{r.Span, r.Service}]; ok {
		return i, true
	}
	if i, ok := p.byID[r.Span]; ok {
		return i, true
	}
	return p.root, false
}
