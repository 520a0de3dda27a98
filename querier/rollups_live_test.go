package querier_test

import (
	"bytes"
	"context"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/rollups/rollupstest"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/tenant"
)

// moment is a snapshot of live columns as one query saw them.
type moment struct {
	sources []storage.Source
	traces  rollupstest.Traces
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

func allMinutes(s rollups.Subject) *rollups.Request {
	from := rollups.Of(minutesBegin)
	return &rollups.Request{Subject: s, From: from, To: from + 300, Step: 1, By: rollups.ByAll, Durations: true, Explain: true}
}

// TestRollupsOfGrowingColumns adds spans one by one, some twice, while queries overtake each other. Each
// query must get the answer for its own snapshot, and a repeated query must count nothing again.
func TestRollupsOfGrowingColumns(t *testing.T) {
	rng := rand.New(rand.NewPCG(testseed.New(t), 0))
	f, seen := newFleet(t, rng), new(moment)
	q, set := newCaching(seen, f.blocks, 64<<20), f.live.sets[0]
	ask := func(m moment, s rollups.Subject) (read int64) {
		*seen = m
		req := allMinutes(s)
		got, err := q.Rollups(t.Context(), tenant.Single, req)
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
	spans := rollupstest.RandomSpans(rng, minutesBegin, 15)
	spans = append(spans, spans[:10]...)
	rng.Shuffle(len(spans), func(i, k int) { spans[i], spans[k] = spans[k], spans[i] })
	var before []moment
	for n, span := range spans {
		if _, err := set.Append(span, base); err != nil {
			t.Fatal(err)
		}
		f.inLive[0] = append(f.inLive[0], span)
		now := momentOf(f, set)
		for _, s := range []rollups.Subject{rollups.Operations, rollups.Edges} {
			if _, again := ask(now, s), ask(now, s); again > 0 {
				t.Fatalf("after span %d, the second query counted %d", n, again)
			}
			if n > 0 && rng.IntN(3) == 0 {
				ask(before[n-1-rng.IntN(1+rng.IntN(n))], s)
			}
		}
		before = append(before, now)
	}
}

func TestRollupsByServiceAreCountedOnceForAPage(t *testing.T) {
	rng := rand.New(rand.NewPCG(testseed.New(t), 0))
	f := newFleet(t, rng)
	for _, span := range rollupstest.RandomSpans(rng, minutesBegin, 15) {
		if _, err := f.live.sets[0].Append(span, base); err != nil {
			t.Fatal(err)
		}
		f.inLive[0] = append(f.inLive[0], span)
	}
	now := momentOf(f, f.live.sets[0])
	q := newCaching(&now, f.blocks, 64<<20)
	const byRole = rollups.ByService | rollups.ByNamespace | rollups.ByFacts | rollups.ByNoParent
	for i, asked := range []rollups.Request{{By: byRole}, {By: byRole, Percentiles: true}, {}} {
		req := allMinutes(rollups.Operations)
		req.By = asked.By
		req.Percentiles = asked.Percentiles
		req.HTTPErrors = asked.By != 0 // as pages ask
		got, err := q.Rollups(t.Context(), tenant.Single, req)
		if err != nil {
			t.Fatal(err)
		}
		if how := f.differs(t.Context(), req, got, now.traces); how != "" {
			t.Fatal(how)
		}
		counted := false
		for _, step := range got.Plan {
			counted = counted || step.Step == "count" && step.Spans > 0
		}
		if counted != (i == 0) {
			t.Errorf("request %d: spans were counted: %t", i, counted)
		}
	}
}

// callsOfMinute returns traces of 40 spans that start in one minute, or one late span for each of them.
// Their clients name more peers than a counter caches.
func callsOfMinute(t *testing.T, minute, traces int, late bool) []byte {
	td := ptrace.NewTraces()
	for n, service := range []string{"shop", "stock"} {
		rs := td.ResourceSpans().AppendEmpty()
		rs.Resource().Attributes().PutStr("service.name", service)
		spans := rs.ScopeSpans().AppendEmpty().Spans()
		for k := range traces {
			for i := n; i <= 40; i += 2 {
				if late != (i == 1) {
					continue
				}
				span := spans.AppendEmpty()
				span.SetTraceID(pcommon.TraceID{1, byte(minute), byte(k >> 8), byte(k)})
				span.SetSpanID(pcommon.SpanID{byte(i + 1)})
				span.SetParentSpanID(pcommon.SpanID{byte((i + 1) / 2)})
				span.SetKind(ptrace.SpanKind(2 + i%3%2))
				span.SetStartTimestamp(pcommon.NewTimestampFromTime(minutesBegin.Add(time.Duration(minute)*time.Minute + time.Duration(k+i)*time.Millisecond)))
				span.SetEndTimestamp(span.StartTimestamp() + 1000<<(i%20))
				span.Attributes().PutStr("peer.service", "bank"+strconv.Itoa(i%7))
				span.Attributes().PutInt("server.address", int64(k*40+i))
			}
		}
	}
	raw, err := (&ptrace.ProtoMarshaler{}).MarshalTraces(td)
	if err != nil {
		t.Fatal(err)
	}
	return raw
}

// TestRollupsSkipNewerTraces uses live columns with several batches. Batches that start after the
// requested range must be skipped. Later requests must count them, including spans that were added
// meanwhile.
func TestRollupsSkipNewerTraces(t *testing.T) {
	const traces, spans = 420, 420 * 40 // per minute, which is one batch
	f, seen := newFleet(t, rand.New(rand.NewPCG(testseed.New(t), 0))), new(moment)
	q, set := newCaching(seen, f.blocks, 64<<20), f.live.sets[0]
	push := func(minute, traces int, late bool) {
		raw := callsOfMinute(t, minute, traces, late)
		if _, err := set.Append(raw, base); err != nil {
			t.Fatal(err)
		}
		f.inLive[0] = append(f.inLive[0], raw)
	}
	ask := func(m moment, upTo rollups.Minute, least, most int64) {
		t.Helper()
		*seen = m
		for _, s := range []rollups.Subject{rollups.Operations, rollups.Edges} {
			req := allMinutes(s)
			req.To = req.From + upTo
			got, err := q.Rollups(t.Context(), tenant.Single, req)
			if err != nil {
				t.Fatal(err)
			}
			if how := f.differs(t.Context(), req, got, m.traces); how != "" {
				t.Fatal(how)
			}
			read := int64(0)
			for _, step := range got.Plan {
				if step.Step == "count" {
					read += step.Spans
				}
			}
			if read < least || read > most {
				t.Errorf("%d spans were counted for %d minutes, want %d to %d", read, upTo, least, most)
			}
		}
	}
	for minute := range 4 {
		push(minute, traces, false)
	}
	before := momentOf(f, set)
	ask(before, 1, spans, 2*spans)
	for minute := range 4 {
		push(minute, 5, true)
	}
	after := momentOf(f, set)
	ask(after, 1, spans, 2*spans)
	ask(before, 3, spans, 3*spans) // the later request has overtaken this one
	ask(after, 4, spans, 3*spans+20)
	ask(after, 2, 0, 0)
	push(3, 9, true)
	last := momentOf(f, set)
	ask(last, 1, 0, 0)
	ask(last, 4, 1, spans+20) // only the batch with the late spans
	ask(last, 4, 0, 0)
}

// TestRollupsOfOddLiveSpans has a producer that shares its ID with the real target of a link, and spans of
// one operation at the smallest and largest timestamps.
func TestRollupsOfOddLiveSpans(t *testing.T) {
	f := newFleet(t, rand.New(rand.NewPCG(testseed.New(t), 0)))
	td := ptrace.NewTraces()
	for i, s := range []struct {
		service   string
		kind      ptrace.SpanKind
		trace, id byte
		start     uint64
	}{
		{"shop", ptrace.SpanKindProducer, 1, 1, base + 2},
		{"stock", ptrace.SpanKindClient, 1, 1, base + 1},
		{"mail", ptrace.SpanKindConsumer, 2, 1, base + 3},
		{"clock", ptrace.SpanKindInternal, 3, 1, math.MaxUint64 - 1},
		{"clock", ptrace.SpanKindInternal, 4, 1, 1},
	} {
		rs := td.ResourceSpans().AppendEmpty()
		rs.Resource().Attributes().PutStr("service.name", s.service)
		span := rs.ScopeSpans().AppendEmpty().Spans().AppendEmpty()
		span.SetTraceID(pcommon.TraceID{s.trace})
		span.SetSpanID(pcommon.SpanID{s.id})
		span.SetKind(s.kind)
		span.SetStartTimestamp(pcommon.Timestamp(s.start))
		span.SetEndTimestamp(pcommon.Timestamp(s.start))
		if i == 2 {
			link := span.Links().AppendEmpty()
			link.SetTraceID(pcommon.TraceID{1})
			link.SetSpanID(pcommon.SpanID{1})
		}
	}
	raw, err := (&ptrace.ProtoMarshaler{}).MarshalTraces(td)
	if err == nil {
		_, err = f.live.sets[0].Append(raw, base)
	}
	if err != nil {
		t.Fatal(err)
	}
	f.inLive[0] = [][]byte{raw}
	q := newCaching(f.live, f.blocks, 0)
	for _, s := range []rollups.Subject{rollups.Operations, rollups.Edges} {
		req := allMinutes(s)
		req.From = 0
		got, err := q.Rollups(t.Context(), tenant.Single, req)
		if err != nil || len(got.Series) == 0 {
			t.Fatalf("%v, %+v", err, got)
		}
		if how := f.differs(t.Context(), req, got, f.traces(nil)); how != "" {
			t.Error(how)
		}
	}
}

// TestQueuesFromIndex checks that the block index alone gives queues, calls without a queue, and peers under
// the newer attribute name.
func TestQueuesFromIndex(t *testing.T) {
	for _, queue := range []string{"events", ""} {
		if steps := stepsForQueue(t, queue); steps["count"] || !steps["count from the index"] {
			t.Errorf("queue %q: spans were read: %v", queue, steps)
		}
	}
}

// stepsForQueue returns the steps needed to count the edges of a block, given the attributes of one
// consumer.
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
		{"stock", ptrace.SpanKindClient, 4, "peer.service", ""},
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
		if span.Attributes().PutStr(s.key, s.value); s.key == "peer.service" {
			span.Attributes().PutStr("peer.second_", "ledger") // the same key again, which does not count
		}
	}
	raw, err := (&ptrace.ProtoMarshaler{}).MarshalTraces(td)
	if err != nil {
		t.Fatal(err)
	}
	raw = bytes.ReplaceAll(raw, []byte("peer.second_"), []byte("peer.service"))
	f.inBlock[nil] = [][]byte{raw}
	f.blocks.writeGroups(t, f.rng, setOf(t, raw), 100, 0)
	req := allMinutes(rollups.Edges)
	got, err := f.querier.Rollups(t.Context(), tenant.Single, req)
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

// callOfTrace returns the client of a call, which names a peer, or its server.
func callOfTrace(t *testing.T, id byte, server bool, start, lasts time.Duration) []byte {
	s := oSpan{id: [8]byte{1}, service: "shop", kind: int(ptrace.SpanKindClient), attrs: []oAttr{{"peer.service", "warehouse"}}}
	if server {
		s = oSpan{id: [8]byte{2}, parent: s.id, service: "stock", kind: int(ptrace.SpanKindServer)}
	}
	s.trace, s.start = [16]byte{id}, uint64(minutesBegin.Add(start).UnixNano())
	s.end = s.start + uint64(lasts)
	return encode(t, []*oSpan{&s})
}

// TestRollupsSkipLateSpansOfOtherTimes has two calls with the clients in a block and the servers in live
// columns, among spans of other minutes. Each call must be joined only for the minutes in which it has
// spans.
func TestRollupsSkipLateSpansOfOtherTimes(t *testing.T) {
	f := newFleet(t, rand.New(rand.NewPCG(testseed.New(t), 0)))
	f.inBlock[nil] = [][]byte{callOfTrace(t, 1, false, 0, time.Second), callOfTrace(t, 2, false, 0, time.Second)}
	f.blocks.writeGroups(t, f.rng, setOf(t, slices.Concat(f.inBlock[nil]...)), 100, 0)
	f.inLive[0] = [][]byte{callOfTrace(t, 1, true, time.Minute, time.Second), callOfTrace(t, 2, true, 4*time.Minute, 0), callOfTrace(t, 3, false, 2*time.Minute, time.Hour)}
	if _, err := f.live.sets[0].Append(slices.Concat(f.inLive[0]...), base); err != nil {
		t.Fatal(err)
	}
	for minute, want := range []bool{true, true, false, false, true, false} {
		req := allMinutes(rollups.Edges)
		req.From += rollups.Minute(minute)
		req.To = req.From + 1
		got, err := newCaching(f.live, f.blocks, 64<<20).Rollups(t.Context(), tenant.Single, req)
		if err != nil {
			t.Fatal(err)
		}
		if how := f.differs(t.Context(), req, got, f.traces(nil)); how != "" {
			t.Error(how)
		}
		if joined := slices.ContainsFunc(got.Plan, func(s traceql.PlanStep) bool { return s.Step == "count traces of several sources" }); joined != want {
			t.Errorf("minute %d: traces were put together: %t, want %t", minute, joined, want)
		}
	}
}

// TestLiveBatchesAreOneWave continues a block's traces in more live batches than are read concurrently.
// The block must be read once for all of them.
func TestLiveBatchesAreOneWave(t *testing.T) {
	f := newFleet(t, rand.New(rand.NewPCG(testseed.New(t), 0)))
	for minute := range 3 {
		f.inBlock[nil], f.inLive[0] = append(f.inBlock[nil], callsOfMinute(t, minute, 5, true)), append(f.inLive[0], callsOfMinute(t, minute, 420, false))
	}
	f.blocks.writeGroups(t, f.rng, setOf(t, slices.Concat(f.inBlock[nil]...)), 100, 0)
	cfg, req := querier.DefaultConfig(), allMinutes(rollups.Edges)
	cfg.Concurrency = 1
	got, err := querier.New(cfg, sets{setOf(t, slices.Concat(f.inLive[0]...))}, f.blocks, querier.Options{}).Rollups(t.Context(), tenant.Single, req)
	if err != nil {
		t.Fatal(err)
	}
	if how := f.differs(t.Context(), req, got, f.traces(nil)); how != "" {
		t.Error(how)
	}
	if waves := slices.DeleteFunc(got.Plan, func(s traceql.PlanStep) bool { return s.Step != "count traces of several sources" }); len(waves) != 1 {
		t.Errorf("%d waves, want 1", len(waves))
	}
}
