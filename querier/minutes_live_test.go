package querier_test

import (
	"context"
	"math/rand/v2"
	"testing"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/engine/minutes"
	"github.com/clewtrace/clew/engine/minutes/minutestest"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/testseed"
)

// moment is live columns as a query has found them.
type moment struct {
	sources []storage.Source
	traces  minutestest.Traces
}

type openedSource struct {
	storage.Source
	batches []storage.Batch
}

func (s *openedSource) Batches(context.Context) ([]storage.Batch, error) { return s.batches, nil }

func (m *moment) Recent(context.Context, tenant.ID, uint64) (r storage.Recent, newer uint64) {
	return storage.Recent{Sources: m.sources}, 0
}

func momentOf(f *fleet, set *columns.Set) moment {
	m := moment{traces: f.traces(nil)}
	for _, s := range set.Parts() {
		batches, err := s.(storage.Scanner).Batches(f.t.Context())
		if err != nil {
			f.t.Fatal(err)
		}
		m.sources = append(m.sources, &openedSource{s, batches})
	}
	return m
}

func allMinutes(s minutes.Subject) *minutes.Request {
	from := minutes.Of(minutesBegin)
	return &minutes.Request{Subject: s, From: from, To: from + 300, Step: 1, By: minutes.ByAll, Durations: true, Explain: true}
}

// TestMinutesOfGrowingColumns has spans come one by one, some twice, and queries overtake each other. Each
// gets the answer for the moment that it sees, and reads no trace but that of the new span.
func TestMinutesOfGrowingColumns(t *testing.T) {
	rng := rand.New(rand.NewPCG(testseed.New(t), 0))
	f, seen := newFleet(t, rng), new(moment)
	q, set := newRemembering(seen, f.blocks, 64<<20), f.live.sets[0]
	ask := func(m moment, s minutes.Subject) (read int64) {
		*seen = m
		req := allMinutes(s)
		got, err := q.Minutes(t.Context(), tenant.Single, req)
		if err != nil {
			t.Fatal(err)
		}
		if how := f.differs(t.Context(), req, got, m.traces); how != "" {
			t.Fatal(how)
		}
		for _, step := range got.Plan {
			if step.Step == "count" {
				read += step.Spans
			}
		}
		return read
	}
	spans := minutestest.RandomSpans(rng, minutesBegin, 15)
	spans = append(spans, spans[:10]...)
	rng.Shuffle(len(spans), func(i, k int) { spans[i], spans[k] = spans[k], spans[i] })
	var before []moment
	for n, span := range spans {
		if _, err := set.Append(span, base); err != nil {
			t.Fatal(err)
		}
		f.inLive[0] = append(f.inLive[0], span)
		now := momentOf(f, set)
		most := int64(2 * 9) // the largest trace, as it was and as it is
		for _, b := range now.sources[1].(*openedSource).batches {
			most += 2 * int64(b.Rows()) // those out of window are taken out, and counted by themselves
		}
		for _, s := range []minutes.Subject{minutes.Operations, minutes.Edges} {
			if read := ask(now, s); read > most && n > 0 && len(before[n-1].sources[0].(*openedSource).batches) > 0 {
				t.Fatalf("for span %d, %d were counted", n, read)
			}
			if n > 0 && rng.IntN(3) == 0 {
				ask(before[n-1-rng.IntN(1+rng.IntN(n))], s)
			}
		}
		before = append(before, now)
	}
}

// TestQueuesFromIndex has the index alone tell of queues, and of peers under their newer name. A call
// without a queue has the consumers read.
func TestQueuesFromIndex(t *testing.T) {
	if steps := stepsForQueue(t, "events"); steps["count"] || steps["count consumers"] {
		t.Errorf("spans were read: %v", steps)
	}
	if steps := stepsForQueue(t, ""); steps["count"] || !steps["count consumers"] {
		t.Errorf("want the consumers read, and no more: %v", steps)
	}
}

// stepsForQueue returns those that it takes to count the edges of a block, given what one consumer names.
func stepsForQueue(t *testing.T, queue string) map[string]bool {
	f := newFleet(t, rand.New(rand.NewPCG(testseed.New(t), 0)))
	td := ptrace.NewTraces()
	for i, s := range []struct {
		service    string
		kind       ptrace.SpanKind
		parent     byte
		key, value string
	}{
		{"shop", ptrace.SpanKindServer, 0, "service.peer.name", "app"},
		{"shop", ptrace.SpanKindProducer, 1, "messaging.destination.name", "orders"},
		{"mail", ptrace.SpanKindConsumer, 2, "messaging.system", "kafka"},
		{"stock", ptrace.SpanKindConsumer, 2, "note", "none"},
		{"audit", ptrace.SpanKindConsumer, 1, "service.peer.name", queue},
		{"stock", ptrace.SpanKindClient, 4, "service.peer.name", "mysql"},
		{"stock", ptrace.SpanKindClient, 4, "note", "none"},
	} {
		rs := td.ResourceSpans().AppendEmpty()
		rs.Resource().Attributes().PutStr("service.name", s.service)
		span := rs.ScopeSpans().AppendEmpty().Spans().AppendEmpty()
		span.SetTraceID(pcommon.TraceID{1})
		span.SetSpanID(pcommon.SpanID{byte(i + 1)})
		span.SetParentSpanID(pcommon.SpanID{s.parent})
		span.SetKind(s.kind)
		span.SetStartTimestamp(pcommon.Timestamp(base + uint64(i)*25e9))
		span.SetEndTimestamp(span.StartTimestamp() + 1000<<i)
		span.Status().SetCode(ptrace.StatusCode(i % 3))
		span.Attributes().PutStr(s.key, s.value)
	}
	raw, err := (&ptrace.ProtoMarshaler{}).MarshalTraces(td)
	if err != nil {
		t.Fatal(err)
	}
	f.inBlock[nil] = [][]byte{raw}
	f.blocks.writeGroups(t, f.rng, setOf(t, raw), 100, 0)
	req := allMinutes(minutes.Edges)
	got, err := f.querier.Minutes(t.Context(), tenant.Single, req)
	if err != nil || len(got.Series) < 6 {
		t.Fatalf("%v, %+v", err, got)
	}
	if how := f.differs(t.Context(), req, got, f.traces(nil)); how != "" {
		t.Error(how)
	}
	steps := map[string]bool{}
	for _, step := range got.Plan {
		steps[step.Step] = true
	}
	return steps
}
