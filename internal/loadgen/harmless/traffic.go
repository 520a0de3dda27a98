package harmless

import (
	"cmp"
	"iter"
	"maps"
	"slices"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/plog"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/storage/semconv"
)

const (
	// flushInterval is how often the SDKs and Envoy send their spans by default.
	flushInterval = 5 * time.Second
	// maxDepth ends the walk through the ancestors of a span that is its own ancestor.
	maxDepth = 1000
)

// The flags of a span. An SDK that does not know whether the parent is remote sets neither of the last two.
const (
	flagSampled     = 0x001
	flagKnowsRemote = 0x100
	flagRemote      = 0x200
)

// traffic is decoded pushes. Each span and record points to its origin, so a change can move it alone.
type traffic struct {
	// start and end are the arrival of the first and the last push.
	start, end time.Time
	spans      []*span
	records    []*record
	pushes     []*push
	flushes    map[int64]*push // the added pushes, by their arrival in Unix nanoseconds

	options Options
	result  Result
}

type push struct {
	received time.Time
	logs     bool
}

// origin says who made a span or a record, and how it arrived.
type origin struct {
	push    *push
	process *process
	scope   *scope
}

type scope struct {
	pcommon.InstrumentationScope
	schemaURL string
}

type record struct {
	plog.LogRecord
	origin
}

type span struct {
	ptrace.Span
	origin
	// parent and children are as the last call of link found them. parent is nil if it was not sent.
	parent   *span
	children []*span
}

type spanKey struct {
	trace pcommon.TraceID
	span  pcommon.SpanID
}

func (t *traffic) length() time.Duration { return t.end.Sub(t.start) }

func (t *traffic) link() {
	byKey := make(map[spanKey]*span, len(t.spans))
	for _, s := range t.spans {
		s.children = nil
		if byKey[s.key()] == nil {
			byKey[s.key()] = s
		}
	}
	for _, s := range t.spans {
		s.parent = byKey[spanKey{s.TraceID(), s.ParentSpanID()}]
		if s.parent != nil {
			s.parent.children = append(s.parent.children, s)
		}
	}
	for _, s := range t.spans {
		s.children = byKey[s.key()].children // a span may have been sent twice
	}
}

// traces returns the spans of each trace, in the order of their arrival.
func (t *traffic) traces() [][]*span {
	return groupBy(t.spans, (*span).TraceID)
}

// flushAfter returns the push for added spans that are ready at a time. The last one arrives as the traffic ends.
func (t *traffic) flushAfter(ready time.Time) *push {
	at := ready.Truncate(flushInterval).Add(flushInterval)
	at = earlier(later(at, t.start), t.end)
	if t.flushes[at.UnixNano()] == nil {
		p := &push{received: at}
		t.flushes[at.UnixNano()] = p
		t.pushes = append(t.pushes, p)
	}
	return t.flushes[at.UnixNano()]
}

// addRoot adds a span that is a trace of its own, unless it is still running when the traffic ends.
func (t *traffic) addRoot(s *span, d dice) {
	if s.end().After(t.end) {
		return
	}
	s.SetTraceID(d.traceID())
	s.SetSpanID(d.spanID())
	s.SetFlags(flagSampled | flagKnowsRemote)
	s.push = t.flushAfter(s.end())
	t.spans = append(t.spans, s)
}

func newScope(name string) *scope {
	s := &scope{InstrumentationScope: pcommon.NewInstrumentationScope()}
	s.SetName(name)
	return s
}

func newSpan(from origin, kind ptrace.SpanKind, name string, start, end time.Time) *span {
	s := &span{Span: ptrace.NewSpan(), origin: from}
	s.SetKind(kind)
	s.SetName(name)
	s.SetStartTimestamp(pcommon.NewTimestampFromTime(start))
	s.SetEndTimestamp(pcommon.NewTimestampFromTime(end))
	return s
}

func (s *span) key() spanKey     { return spanKey{s.TraceID(), s.SpanID()} }
func (s *span) start() time.Time { return s.StartTimestamp().AsTime() }
func (s *span) end() time.Time   { return s.EndTimestamp().AsTime() }
func (s *span) hasFailed() bool  { return s.Status().Code() == ptrace.StatusCodeError }
func (s *span) isServer() bool   { return s.Kind() == ptrace.SpanKindServer }
func (s *span) isHTTP() bool     { return s.text(semconv.HTTPMethod...) != "" }
func (s *span) isGRPC() bool     { return s.text(semconv.RPCSystem...) == "grpc" }
func (s *span) isProxy() bool    { return s.text(semconv.Component...) == "proxy" }

// text returns the first of some attributes that the span has.
func (s *span) text(keys ...string) string { return firstText(s.Attributes(), keys) }

// ancestors yields the parent first.
func (s *span) ancestors() iter.Seq[*span] {
	return func(yield func(*span) bool) {
		above := s.parent
		for depth := 0; above != nil && depth < maxDepth && yield(above); depth++ {
			above = above.parent
		}
	}
}

// entry returns the span with which the work of this one entered its process.
func (s *span) entry() *span {
	entry := s
	for above := range s.ancestors() {
		sends := above.Kind() == ptrace.SpanKindClient || above.Kind() == ptrace.SpanKindProducer
		receives := entry.isServer() || entry.Kind() == ptrace.SpanKindConsumer
		if above.process != s.process || sends && receives {
			break
		}
		entry = above
	}
	return entry
}

// isRequest reports whether the span is the outermost one of an application for a call that it has received.
func (s *span) isRequest() bool { return s.isServer() && !s.isProxy() && s.entry() == s }

// retime maps the times of the span and of its events.
func (s *span) retime(to func(time.Time) time.Time) {
	s.SetStartTimestamp(mapTime(s.StartTimestamp(), to))
	s.SetEndTimestamp(mapTime(s.EndTimestamp(), to))
	for _, e := range s.Events().All() {
		e.SetTimestamp(mapTime(e.Timestamp(), to))
	}
}

func (r *record) retime(to func(time.Time) time.Time) {
	r.SetTimestamp(mapTime(r.Timestamp(), to))
	r.SetObservedTimestamp(mapTime(r.ObservedTimestamp(), to))
}

func (r *record) time() time.Time {
	return cmp.Or(r.Timestamp(), r.ObservedTimestamp(), pcommon.NewTimestampFromTime(r.push.received)).AsTime()
}

// mapTime leaves a time that is not set as it is.
func mapTime(at pcommon.Timestamp, to func(time.Time) time.Time) pcommon.Timestamp {
	if at == 0 {
		return 0
	}
	return pcommon.NewTimestampFromTime(to(at.AsTime()))
}

func earlier(a, b time.Time) time.Time {
	if b.Before(a) {
		return b
	}
	return a
}

func later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}

// attributes hold strings, ints and bools.
type attributes map[string]any

// putInto adds the attributes in the order of their keys, and leaves out empty strings.
func (a attributes) putInto(m pcommon.Map) {
	for _, key := range slices.Sorted(maps.Keys(a)) {
		switch value := a[key].(type) {
		case int:
			m.PutInt(key, int64(value))
		case bool:
			m.PutBool(key, value)
		case string:
			if value != "" {
				m.PutStr(key, value)
			}
		}
	}
}

func firstText(m pcommon.Map, keys []string) string {
	for _, key := range keys {
		if value, ok := m.Get(key); ok {
			return value.AsString()
		}
	}
	return ""
}

// groupBy keeps the order of the items, and returns the groups in the order of their first items.
func groupBy[T any, K comparable](items []T, keyOf func(T) K) [][]T {
	var groups [][]T
	index := map[K]int{}
	for _, item := range items {
		key := keyOf(item)
		i, ok := index[key]
		if !ok {
			i = len(groups)
			index[key] = i
			groups = append(groups, nil)
		}
		groups[i] = append(groups[i], item)
	}
	return groups
}
