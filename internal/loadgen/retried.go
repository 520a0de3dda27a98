package loadgen

import "container/heap"

// A client retries a request when the response is lost, so the server receives the same bytes twice. The
// generator repeats such a request two seconds to a minute later.

// retriedSeed gives retries their own random stream, so that a seed produces the same spans with or
// without retries.
const retriedSeed = 0x7265747269656421

// maybeRetry randomly decides that a request's response is lost, and then schedules a copy of the request.
func (g *Generator) maybeRetry(r Request) {
	if !g.lost.happens(g.retried) {
		return
	}
	r.Body, r.Retry = append([]byte(nil), r.Body...), true
	r.Clock += int64(g.lost.logUniform(2e9, 60e9))
	g.stats.Retries++
	g.stats.RetriedSpans += int64(r.Spans)
	heap.Push(&g.again, r)
}

// releaseRetries queues the retries that are due.
func (g *Generator) releaseRetries(now uint64) {
	for len(g.again) > 0 && uint64(g.again[0].Clock) <= now {
		g.ready = append(g.ready, heap.Pop(&g.again).(Request))
	}
}

// retryHeap is a min-heap of requests by due time.
type retryHeap []Request

func (h retryHeap) Len() int           { return len(h) }
func (h retryHeap) Swap(i, j int)      { h[i], h[j] = h[j], h[i] }
func (h retryHeap) Less(i, j int) bool { return h[i].Clock < h[j].Clock }
func (h *retryHeap) Push(x any)        { *h = append(*h, x.(Request)) }
func (h *retryHeap) Pop() any {
	old := *h
	r := old[len(old)-1]
	old[len(old)-1] = Request{}
	*h = old[:len(old)-1]
	return r
}
