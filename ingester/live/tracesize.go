package live

import (
	"github.com/clewtrace/clew/storage/trace"
)

// traceSizes holds the sizes in bytes of a tenant's recent traces. It covers the open head and the
// previous head.
type traceSizes struct{ now, before map[trace.ID]int64 }

// rotate forgets the previous head's sizes and starts a new head.
func (s *traceSizes) rotate() { s.now, s.before = nil, s.now }

// add adds n bytes to a trace and returns its new size.
func (s *traceSizes) add(id trace.ID, n int64) int64 {
	have, ok := s.now[id]
	if !ok {
		have = s.before[id]
	}
	if s.now == nil {
		s.now = map[trace.ID]int64{}
	}
	s.now[id] = have + n
	return have + n
}

// countSizes counts the traces that a portion pushes over the size limit. Their spans are still stored.
// The caller holds the lock of t.
func (s *Spans) countSizes(t *tenantState, raw []byte) {
	most := int64(s.opts.Limits.Known(t.id).Ingest.MaxTraceBytes)
	if most == 0 {
		return
	}
	eachSpan(raw, func(id trace.ID, size int64) {
		total := t.sizes.add(id, size)
		if total <= most || total-size > most {
			return
		}
		s.m.large.WithLabelValues(string(t.id)).Inc()
		if s.logLimit.Allow("large " + string(t.id)) {
			s.logger.Warn("a trace is large; it is kept whole", "tenant", t.id, "trace", id, "bytes", total, "max_trace_bytes", most)
		}
	})
}

// eachSpan calls yield for each span in OTLP TracesData that has a trace ID.
func eachSpan(b []byte, yield func(id trace.ID, size int64)) {
	trace.EachOccurrence(b, 1, func(resource []byte) {
		trace.EachOccurrence(resource, 2, func(scope []byte) {
			trace.EachOccurrence(scope, 2, func(span []byte) {
				trace.EachOccurrence(span, 1, func(id []byte) {
					if tid, ok := trace.IDFromBytes(id); ok {
						yield(tid, int64(len(span)))
					}
				})
			})
		})
	})
}
