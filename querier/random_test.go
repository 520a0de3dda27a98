package querier_test

import (
	"math/rand/v2"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/storage"
)

var base = uint64(time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC).UnixNano())

func pick[T any](rng *rand.Rand, list ...T) T { return list[rng.IntN(len(list))] }

func randomAttrs(rng *rand.Rand) []oAttr {
	var out []oAttr
	for _, key := range []string{"k1", "k2", "k3", "error", "span.kind"} {
		if rng.IntN(3) == 0 {
			out = append(out, oAttr{key, pick[any](rng, "a", "b", "true", "7", "1.5", "server", int64(7), int64(-1), true, false, 1.5, 7.0)})
			if key == "k2" && rng.IntN(3) == 0 {
				out[len(out)-1].value = []any{pick(rng, "a", "x"), int64(7)}
			}
		}
	}
	return out
}

func randomSpans(rng *rand.Rand) []*oSpan {
	var out []*oSpan
	resources := [][]oAttr{nil, {{"pod", "p1"}, {"k8s.namespace.name", "n1"}}, {{"pod", int64(7)}, {"k1", "a"}, {"k8s.namespace.name", "n2"}}}
	for t := range 1 + rng.IntN(12) {
		tid := [16]byte{0: byte(rng.IntN(3)), 15: byte(t + 1)}
		n := 1 + rng.IntN(8)
		if rng.IntN(10) == 0 {
			n = 40
		}
		start := base + uint64(rng.IntN(5))*uint64(time.Second)
		if rng.IntN(12) == 0 {
			start = pick(rng, uint64(0), base-uint64(30*24*time.Hour), base+uint64(90*365*24*time.Hour)) // clocks that are far off, also from the real one
		}
		pause := pick(rng, 0, 0, 0, 20*time.Minute, 3*time.Hour, 30*time.Hour)
		for i := range n {
			s := &oSpan{trace: tid, id: [8]byte{7: byte(i + 1)}, service: pick(rng, "a", "b", "c", ""), name: pick(rng, "get", "put", ""),
				scope: pick(rng, "lib", "other"), kind: rng.IntN(6), status: rng.IntN(3), start: start + uint64(rng.IntN(4))*uint64(time.Millisecond),
				attrs: randomAttrs(rng), resource: resources[rng.IntN(3)]}
			s.start -= min(s.start, uint64(rng.IntN(3))*uint64(pause)) // backwards, since a start in the future would count as a wrong clock
			s.end = s.start + uint64(rng.IntN(5))*uint64(time.Millisecond)
			if rng.IntN(20) == 0 && s.start > 1e9 {
				s.end = pick(rng, s.start-1e6, 0) // inverted, or never ended
			}
			switch {
			case i > 0 && rng.IntN(5) > 0:
				s.parent = [8]byte{7: byte(1 + rng.IntN(i))}
			case rng.IntN(4) == 0:
				s.parent = [8]byte{7: 200} // missing
			}
			if s.status != 0 && rng.IntN(2) == 0 {
				s.message = pick(rng, "boom", "bad")
			}
			if rng.IntN(3) == 0 {
				s.event = randomAttrs(rng)
			}
			out = append(out, s)
		}
	}
	return out
}

func encode(t testing.TB, spans []*oSpan) []byte {
	t.Helper()
	td := ptrace.NewTraces()
	put := func(m pcommon.Map, list []oAttr) {
		for _, a := range list {
			if err := m.PutEmpty(a.key).FromRaw(a.value); err != nil {
				t.Fatal(err)
			}
		}
	}
	for _, s := range spans {
		rs := td.ResourceSpans().AppendEmpty()
		if s.service != "" {
			rs.Resource().Attributes().PutStr("service.name", s.service)
		}
		put(rs.Resource().Attributes(), s.resource)
		ss := rs.ScopeSpans().AppendEmpty()
		ss.Scope().SetName(s.scope)
		sp := ss.Spans().AppendEmpty()
		sp.SetTraceID(s.trace)
		sp.SetSpanID(s.id)
		sp.SetParentSpanID(s.parent)
		sp.SetName(s.name)
		sp.SetKind(ptrace.SpanKind(s.kind))
		sp.SetStartTimestamp(pcommon.Timestamp(s.start))
		sp.SetEndTimestamp(pcommon.Timestamp(s.end))
		sp.Status().SetCode(ptrace.StatusCode(s.status))
		sp.Status().SetMessage(s.message)
		put(sp.Attributes(), s.attrs)
		if s.event != nil {
			e := sp.Events().AppendEmpty()
			e.SetName("e")
			put(e.Attributes(), s.event)
		}
	}
	b, err := (&ptrace.ProtoMarshaler{}).MarshalTraces(td)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func randomQuery(rng *rand.Rand) (*storage.Query, int) {
	q := &storage.Query{}
	if rng.IntN(2) == 0 {
		q.Service = pick(rng, "a", "b", "unknown-service", "absent")
	}
	if rng.IntN(3) == 0 {
		q.Operation = pick(rng, "get", "put", "absent")
	}
	if rng.IntN(3) == 0 {
		q.Start = base + uint64(rng.IntN(4))*uint64(time.Second)
		if rng.IntN(2) == 0 {
			q.End = q.Start + uint64(rng.IntN(3_000))*uint64(time.Millisecond)
		}
	}
	if rng.IntN(4) == 0 {
		q.MinDuration = time.Duration(rng.IntN(5)) * time.Millisecond
	}
	if rng.IntN(4) == 0 {
		q.MaxDuration = time.Duration(1+rng.IntN(5)) * time.Millisecond
	}
	for range rng.IntN(3) {
		q.Tags = append(q.Tags, storage.Tag{
			Key:   pick(rng, "k1", "k2", "pod", "error", "span.kind", "otel.status_code", "otel.status_description", "otel.scope.name", "service.name", "absent"),
			Value: pick(rng, "a", "b", "true", "false", "7", "-1", "1.5", "server", "client", "ERROR", "OK", "boom", "lib", "p1", "x", "", `["x",7]`),
		})
	}
	return q, pick(rng, 1, 2, 3, 5, 1000)
}
