package breakdown

import (
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/storage/trace"
)

// Observed describes one request. Its strings are valid only until Request.OnRequest returns.
type Observed struct {
	IsBaseline bool
	Trace      trace.ID
	Operation  string
	// Calls has the operation of each call that the request's own service has made for it. A call inside
	// another one, such as the HTTP request of an SDK, does not count.
	Calls []string
}

// observe describes the request that begins at a span.
func (t *spanTree) observe(side int, id trace.ID, root int32) *Observed {
	first := &t.list[root]
	o := &Observed{IsBaseline: side == baseline, Trace: id, Operation: first.operation}
	visit := append([]int32{}, first.children...)
	for len(visit) > 0 {
		s := &t.list[visit[len(visit)-1]]
		visit = visit[:len(visit)-1]
		switch {
		case s.service != first.service || s.isStage:
		case s.kind == ptrace.SpanKindClient || s.kind == ptrace.SpanKindProducer:
			o.Calls = append(o.Calls, s.operation)
		default:
			visit = append(visit, s.children...)
		}
	}
	return o
}
