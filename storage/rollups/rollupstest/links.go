package rollupstest

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/clewtrace/clew/storage/rollups"
)

// links returns the distinct targets of a span's links.
func (s *span) links() (out []spanID) {
	for _, l := range s.Links().All() {
		if to := (spanID{l.TraceID(), l.SpanID()}); !s.hidden && !slices.Contains(out, to) {
			out = append(out, to)
		}
	}
	return out
}

func (s *span) isChildOf(id spanID) bool {
	return !s.ParentSpanID().IsEmpty() && id == spanID{s.TraceID(), s.ParentSpanID()}
}

// startsNear reports whether a span starts at most so long before and after another.
func (s *span) startsNear(o *span, before, after time.Duration) bool {
	if s.StartTimestamp() > o.StartTimestamp() {
		return uint64(s.StartTimestamp()-o.StartTimestamp()) <= uint64(after)
	}
	return uint64(o.StartTimestamp()-s.StartTimestamp()) <= uint64(before)
}

// target returns the first of the spans with an ID that is within reach of s, or nil.
func (g *graph) target(s *span, id spanID) *span {
	found := slices.DeleteFunc(slices.Clone(g.byID[id]), func(o *span) bool { return !o.startsNear(s, time.Hour, time.Minute) })
	if len(found) == 0 {
		return nil
	}
	operation := func(s *span) int {
		return slices.IndexFunc([]string{"create", "send", "receive", "process", "settle"}, func(name string) bool { return s.does(name) })
	}
	return slices.MinFunc(found, func(a, b *span) int {
		longerFirst := cmp.Or(cmp.Compare(a.StartTimestamp(), b.StartTimestamp()), a.node().Compare(b.node()), cmp.Compare(a.kind(), b.kind()),
			cmp.Compare(max(b.duration(), 0), max(a.duration(), 0)))
		return cmp.Or(longerFirst, compare(a, b), cmp.Compare(a.queue(), b.queue()), operation(a)-operation(b), cmp.Compare(a.factsAsEnd(), b.factsAsEnd()))
	})
}

// isClaimed reports whether a list has a span of the service of s that may take over messages, and passes a
// test.
func isClaimed(s *span, among []*span, test func(*span) bool) bool {
	return slices.ContainsFunc(among, func(o *span) bool {
		return o.node() == s.node() && o.startsNear(s, time.Minute, 10*time.Minute) && test(o)
	})
}

// followLinks counts what depends on the links from and to a span.
func (g *graph) followLinks(s *span) {
	for _, id := range s.links() {
		if from := g.target(s, id); from != nil && !s.isChildOf(id) && !s.consumes() {
			g.link(from, s)
		}
	}
	switch linked := len(s.links()) > 0; {
	case s.does("create") && !isClaimed(s, g.linking[s.id()], func(o *span) bool { return o.does("send") }):
		g.alone(s.node(), queue(s.queue()), s, s.messages())
	case s.does("send") && linked:
		g.sendLinked(s)
	case s.does("process") && linked, s.does("receive") && (linked || s.messages() > 0) && !g.isProcessed(s):
		g.consumeLinked(s)
	}
}

func (g *graph) link(from, s *span) {
	switch {
	case !from.calls(s), from.consumes() && from.node() == s.node():
	case from.produces():
		g.alone(queue(from.queue()), s.node(), s, 1)
	case from.is(producer) || s.is(consumer):
		g.between(from, s, rollups.MessagingSystem)
	default:
		g.between(from, s, rollups.Direct)
	}
}

// isProcessed reports whether other spans stand for all messages of a receive span.
func (g *graph) isProcessed(s *span) bool {
	return isClaimed(s, g.linking[s.id()], func(o *span) bool { return o.does("process") }) || isClaimed(s, g.byTrace[s.TraceID()], func(o *span) bool {
		return o.does("process", "receive") && o.isChildOf(s.id()) ||
			o.does("process") && (o.queue() == s.queue() || s.template()+s.destination()+s.routingKey() == "")
	})
}

func (g *graph) sendLinked(s *span) {
	byQueue, rest := map[string]int{}, s.messages()
	for _, id := range s.links() {
		switch o := g.target(s, id); {
		case o == nil || o.node() != s.node():
		case o.does("create"):
			byQueue[o.queue()]++
			rest--
		case s.is(client) && o.is(producer) && o.queue() == s.queue():
			rest--
		}
	}
	for name, n := range withRest(byQueue, s.queue(), max(rest, 0)) {
		g.alone(s.node(), queue(name), s, n)
	}
}

func (g *graph) consumeLinked(s *span) {
	targets, parent := s.links(), spanID{s.TraceID(), s.ParentSpanID()}
	if o := g.target(s, parent); s.isChildOf(parent) && o != nil && o.produces() && !slices.Contains(targets, parent) {
		targets = append(targets, parent)
	}
	processes := func(o *span) bool { return o.does("process") || o.is(consumer) && o.queue() == "" }
	byQueue, rest, unnamed := map[string]int{}, s.messages(), 0
	for _, id := range targets {
		o := g.target(s, id)
		if id == s.id() || o != nil && o.node() == s.node() && !o.produces() {
			continue
		}
		switch rest--; {
		case s.does("receive") && (isClaimed(s, g.linking[id], processes) || isClaimed(s, g.byTrace[id.trace], func(o *span) bool { return processes(o) && o.isChildOf(id) })):
		case o != nil && o.produces():
			byQueue[o.queue()]++
		case o != nil && o.is(producer) && !s.isChildOf(id):
			g.link(o, s)
		default:
			unnamed++
		}
	}
	for name, n := range withRest(byQueue, s.queue(), unnamed+max(rest, 0)) {
		g.alone(queue(name), s.node(), s, n)
	}
}

// withRest adds the messages whose queue no link names.
func withRest(byQueue map[string]int, own string, rest int) map[string]int {
	if names := slices.Sorted(maps.Keys(byQueue)); len(names) > 0 && !slices.Contains(names, own) {
		own = names[0]
	}
	byQueue[own] += rest
	return byQueue
}
