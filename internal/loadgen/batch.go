package loadgen

import (
	"container/heap"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"
)

// A node batches the spans of its pods and sends them when it has enough, like a per-node collector. One
// request therefore holds several resources, and a trace is spread over the requests of several nodes.
type node struct {
	pods      []*pod
	restarted []*pod // with Config.PodLifetime, the pods that have pending spans
	spans     int
	since     uint64 // when the oldest pending span arrived
	sampled   Tally  // since the previous request
}

// A batcher holds the spans that wait for a request.
type batcher struct {
	nodes   [nodeCount]node
	late    lateHeap
	delayed int // the number of late spans so far
	// A dry batcher only counts spans, and makes no requests. See sampler.unsampled.
	dry bool
}

// batchClock returns the virtual time for a batcher. Reading the daily clock advances it, so the batches of
// sampled traffic use its last reading. See sampler.unsampled.
func (g *Generator) batchClock(b *batcher) uint64 {
	if g.cfg.Daily && g.sampler != nil && !b.dry {
		return g.daily.now
	}
	return g.clock()
}

// place adds an encoded span to its node's batch, and flushes the batch if it is full.
func (g *Generator) place(b *batcher, p *pod, scope int32, span []byte) {
	n := &b.nodes[p.node]
	if !b.dry {
		if g.restarts != nil && !p.pending {
			p.pending, n.restarted = true, append(n.restarted, p)
		}
		gr := &p.groups[scope]
		gr.spans = appendField(gr.spans, tagSpan, span)
	}
	if n.spans == 0 {
		n.since = g.batchClock(b)
	}
	n.spans++
	if n.spans >= g.cfg.SpansPerRequest {
		g.flush(b, n)
	}
}

// flushOld sends batches that have waited for the batch timeout.
func (g *Generator) flushOld(b *batcher, now uint64) {
	if g.cfg.BatchTimeout <= 0 {
		return
	}
	for i := range b.nodes {
		if n := &b.nodes[i]; n.spans > 0 && now-n.since >= uint64(g.cfg.BatchTimeout) {
			g.flush(b, n)
		}
	}
}

// flush encodes a node's waiting spans as one request.
func (g *Generator) flush(b *batcher, n *node) {
	r := Request{Spans: n.spans, Clock: int64(g.batchClock(b)), Sampled: n.sampled}
	n.spans, n.sampled = 0, Tally{}
	if b.dry {
		return
	}
	var buf []byte
	if k := len(g.free); k > 0 {
		buf, g.free = g.free[k-1], g.free[:k-1]
	}
	buf = buf[:0]
	for _, p := range n.pods {
		buf = g.appendPod(buf, p)
	}
	for _, p := range n.restarted {
		buf, p.pending = g.appendPod(buf, p), false
	}
	n.restarted = slices.Delete(n.restarted, 0, len(n.restarted))
	r.Body = buf
	g.ready = append(g.ready, r)
	g.maybeRetry(r)
	g.stats.Requests++
	g.stats.Bytes += int64(len(buf))
}

// appendPod appends a pod's pending spans as a resource_spans field, and clears them.
func (g *Generator) appendPod(b []byte, p *pod) []byte {
	svc := &g.top.services[p.service]
	size := 0
	for i := range p.groups {
		if len(p.groups[i].spans) > 0 {
			n := len(svc.scopes[i].field) + len(p.groups[i].spans)
			size += 1 + protowire.SizeVarint(uint64(n)) + n
		}
	}
	if size == 0 {
		return b
	}
	size += len(p.resource) + 2 + len(schemaURL)
	b = appendUvarint(append(b, tagResourceSpans), uint64(size))
	b = append(b, p.resource...)
	for i := range p.groups {
		gr := &p.groups[i]
		if len(gr.spans) == 0 {
			continue
		}
		field := svc.scopes[i].field
		b = appendUvarint(append(b, tagScopeSpans), uint64(len(field)+len(gr.spans)))
		b = append(b, field...)
		b = append(b, gr.spans...)
		gr.spans = gr.spans[:0]
	}
	return appendText(b, tagSchemaURL, schemaURL)
}

// lateEntry is an encoded span that arrives after its trace.
type lateEntry struct {
	due     uint64
	order   int // tie-breaker for spans that are due at the same time
	pod     *pod
	scope   int32
	span    []byte
	sampled Tally
}

type lateHeap []lateEntry

func (h lateHeap) Len() int      { return len(h) }
func (h lateHeap) Swap(i, j int) { h[i], h[j] = h[j], h[i] }
func (h lateHeap) Less(i, j int) bool {
	return h[i].due < h[j].due || h[i].due == h[j].due && h[i].order < h[j].order
}
func (h *lateHeap) Push(x any) { *h = append(*h, x.(lateEntry)) }
func (h *lateHeap) Pop() any {
	old := *h
	x := old[len(old)-1]
	*h = old[:len(old)-1]
	return x
}

// submit adds a span to its node's batch. If due is not 0, it holds a copy back until then.
func (g *Generator) submit(b *batcher, p *pod, scope int32, span []byte, due uint64, sampled Tally) {
	if due != 0 {
		b.delayed++
		heap.Push(&b.late, lateEntry{due, b.delayed, p, scope, slices.Clone(span), sampled})
		return
	}
	b.nodes[p.node].sampled.Add(sampled)
	g.place(b, p, scope, span)
}

// releaseLate puts the spans that are due in their batches.
func (g *Generator) releaseLate(b *batcher, now uint64) {
	for len(b.late) > 0 && b.late[0].due <= now {
		e := heap.Pop(&b.late).(lateEntry)
		g.submit(b, e.pod, e.scope, e.span, 0, e.sampled)
	}
}
