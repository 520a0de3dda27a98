package records_test

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/klauspost/compress/zstd"
	"github.com/oklog/ulid/v2"
	"go.opentelemetry.io/collector/pdata/plog"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/frontend/archived"
	"github.com/clewtrace/clew/frontend/records"
	"github.com/clewtrace/clew/integration/lab"
	"github.com/clewtrace/clew/internal/engine/call"
	"github.com/clewtrace/clew/internal/loadgen"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/archive"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/record"
	"github.com/clewtrace/clew/storage/storagetest/spans"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// shop is generated traffic in which every span has logged one record.
type shop struct {
	spans, logs [][]byte // requests
	count       int      // of spans, and of records
	text        []byte   // the bodies and the attribute values of the records
	trace       trace.ID // of the last span
}

func newShop(t testing.TB, count int64) *shop {
	cfg := loadgen.DefaultConfig()
	cfg.Spans = count
	g, err := loadgen.New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	s, rng := new(shop), rand.New(rand.NewPCG(1, 0))
	for r, ok := g.Next(nil); ok; r, ok = g.Next(nil) {
		traces, err := new(ptrace.ProtoUnmarshaler).UnmarshalTraces(r.Body)
		if err != nil {
			t.Fatal(err)
		}
		logs, err := new(plog.ProtoMarshaler).MarshalLogs(s.logsOf(traces, rng))
		if err != nil {
			t.Fatal(err)
		}
		s.spans, s.logs = append(s.spans, r.Body), append(s.logs, logs)
	}
	return s
}

func (s *shop) logsOf(traces ptrace.Traces, rng *rand.Rand) plog.Logs {
	logs := plog.NewLogs()
	for _, resource := range traces.ResourceSpans().All() {
		out := logs.ResourceLogs().AppendEmpty()
		resource.Resource().CopyTo(out.Resource())
		list := out.ScopeLogs().AppendEmpty().LogRecords()
		for _, scope := range resource.ScopeSpans().All() {
			for _, span := range scope.Spans().All() {
				body := fmt.Sprintf("%s took %d ms at attempt %d, and is tried again", span.Name(), rng.IntN(2000), rng.IntN(4))
				order := fmt.Sprintf("order-%06d", rng.IntN(1e6))
				r := list.AppendEmpty()
				r.SetTraceID(span.TraceID())
				r.SetSpanID(span.SpanID())
				r.SetTimestamp(span.EndTimestamp())
				r.SetSeverityNumber(plog.SeverityNumberWarn)
				r.SetSeverityText("WARN")
				r.Body().SetStr(body)
				r.Attributes().PutStr("order.id", order)
				s.count, s.text, s.trace = s.count+1, append(s.text, body+order...), trace.ID(span.TraceID())
			}
		}
	}
	return logs
}

func (s *shop) pushSpans(l *lab.Lab, id tenant.ID) {
	for n, req := range s.spans {
		l.PushOTLP(id, req, n == len(s.spans)-1)
	}
}

func (s *shop) pushRecords(l *lab.Lab, id tenant.ID, flush bool) {
	var c record.Converter
	for n, req := range s.logs {
		stored, _, err := c.Convert(req, record.Selection{}, 0)
		if err != nil {
			l.Fatal(err)
		}
		l.PushOTLP(id.Logs(), stored, flush && n == len(s.logs)-1)
	}
}

// TestBytesOfARecord checks that a stored record takes at most 60 bytes beyond its compressed text.
func TestBytesOfARecord(t *testing.T) {
	l, s := lab.New(t), newShop(t, 20_000)
	s.pushRecords(l, "a", true)
	state, err := l.Blocks.View(t.Context(), tenant.ID("a").Logs(), 0)
	if err != nil {
		t.Fatal(err)
	}
	stored := 0.0
	for _, b := range state.Blocks {
		stored += float64(b.Bytes())
	}
	packer, err := zstd.NewWriter(nil)
	if err != nil {
		t.Fatal(err)
	}
	defer packer.Close()
	each, text := stored/float64(s.count), float64(len(packer.EncodeAll(s.text, nil)))/float64(s.count)
	t.Logf("a record takes %.1f bytes, and its compressed text %.1f", each, text)
	if each < text || each > text+60 {
		t.Error("want at most 60 bytes more")
	}
}

// TestTenantWithoutRecordsIsAskedOnce counts the calls of a lookup. A tenant's first records must still be found at
// once, also when only a block has them.
func TestTenantWithoutRecordsIsAskedOnce(t *testing.T) {
	lab.At(t, time.Date(2040, 1, 1, 0, 0, 0, 0, time.UTC), func(t *testing.T) {
		l, s := lab.New(t), newShop(t, 50)
		var calls atomic.Int64
		counted := call.RunnerFunc(func(ctx context.Context, c call.Call) (any, error) {
			calls.Add(1)
			return call.To(l.Querier).Run(ctx, c)
		})
		q := records.Attach(counted)
		expect := func(when string, id tenant.ID, wantCalls int64, wantRecords bool) {
			t.Helper()
			calls.Store(0)
			found, c, err := q.Trace(t.Context(), id, s.trace, storage.TimeRange{})
			if err != nil || found == nil || !c.Complete() {
				t.Fatalf("%s: %v, %+v, %v", when, found, c, err)
			}
			has := bytes.Contains(found.Spans[0].Raw, []byte("is tried again"))
			if calls.Load() != wantCalls || has != wantRecords {
				t.Errorf("%s: %d calls, records: %t; want %d, %t", when, calls.Load(), has, wantCalls, wantRecords)
			}
		}
		for _, id := range []tenant.ID{"a", "b"} {
			s.pushSpans(l, id)
		}
		expect("just after the ingester's start", "a", 2, false)
		time.Sleep(time.Minute)
		expect("the lookup that finds out", "a", 2, false)
		expect("without records", "a", 1, false)
		expect("the first lookup of another tenant", "b", 2, false)
		expect("several tenants without records", "a|b", 1, false)
		manifests, err := manifest.Open(l.Blocks.Store(), manifest.Options{Cluster: "test"})
		if err != nil {
			t.Fatal(err)
		}
		twin := manifest.AddTombstone{ID: ulid.Make(), Traces: []trace.ID{{1}}}
		if _, err := manifests.AddTombstone(t.Context(), tenant.ID("a").Logs(), twin); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute) // until the querier has read that manifest
		expect("after a deletion", "a", 1, false)

		s.pushRecords(l, "a", false)
		expect("live records", "a", 2, true)
		expect("one of several tenants has records", "a|b", 2, true)
		expect("another tenant", "b", 1, false)

		stored, _, err := new(record.Converter).Convert(slices.Concat(s.logs...), record.Selection{}, 0)
		if err != nil {
			t.Fatal(err)
		}
		batch, err := new(ptrace.ProtoUnmarshaler).UnmarshalTraces(stored)
		if err != nil {
			t.Fatal(err)
		}
		l.Next = spans.From(batch)
		l.AddBlock(tenant.ID("b").Logs(), 1000)
		expect("records that this ingester never had", "b", 2, true)
	})
}

// TestRecordsOnlyInTheArchive looks up an archived trace of a tenant for which queriers know no records.
func TestRecordsOnlyInTheArchive(t *testing.T) {
	lab.At(t, time.Date(2040, 1, 1, 0, 0, 0, 0, time.UTC), func(t *testing.T) {
		l, s := lab.New(t), newShop(t, 1)
		s.pushSpans(l, "a")
		stored, _, err := new(record.Converter).Convert(s.logs[len(s.logs)-1], record.Selection{}, 0)
		if err != nil {
			t.Fatal(err)
		}
		kept := archive.New(l.Blocks.Store(), archive.DefaultConfig(), func(ctx context.Context, id tenant.ID) (*manifest.State, error) {
			return l.Blocks.View(ctx, id, 0)
		})
		for id, otlp := range map[tenant.ID][]byte{"a": s.spans[len(s.spans)-1], tenant.ID("a").Logs(): stored} {
			fetch := func(context.Context) (*trace.Trace, error) { return trace.Assemble(otlp) }
			if _, err := kept.Add(t.Context(), id, s.trace, archive.Note{At: time.Now().UnixMilli()}, fetch); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(time.Minute)
		if _, c, err := l.Querier.Traces(t.Context(), "a", []trace.ID{s.trace}, storage.TimeRange{}); err != nil || !c.NoRecords {
			t.Fatalf("the querier should know no records: %+v, %v", c, err)
		}
		withArchive := archived.New(l.Querier, archived.Options{Store: kept, Ready: func() error { return nil }})
		found, _, err := records.Attach(withArchive).Trace(t.Context(), "a", s.trace, storage.TimeRange{})
		if err != nil || found == nil {
			t.Fatal(found, err)
		}
		if !bytes.Contains(found.Wire(), []byte("is tried again")) {
			t.Error("the archived records are missing")
		}
	})
}

// BenchmarkIngest takes spans and records from their requests into a block. Run it with -cpu 1, so that its time is
// CPU time.
func BenchmarkIngest(b *testing.B) {
	s := newShop(b, 20_000)
	for name, push := range map[string]func(*lab.Lab, tenant.ID){
		"span":   s.pushSpans,
		"record": func(l *lab.Lab, id tenant.ID) { s.pushRecords(l, id, true) },
	} {
		b.Run(name, func(b *testing.B) {
			l := lab.New(b)
			for b.Loop() {
				push(l, "a")
			}
			b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*s.count), "ns/"+name)
		})
	}
}

// BenchmarkLookup looks up a trace that has no records.
func BenchmarkLookup(b *testing.B) {
	l, s := lab.New(b), newShop(b, 20_000)
	s.pushSpans(l, "none")
	s.pushSpans(l, "others")
	(&shop{logs: s.logs[:len(s.logs)/2]}).pushRecords(l, "others", true)
	time.Sleep(11 * time.Second) // a new ingester does not vouch that a tenant has no records
	q := records.Attach(l.Querier)
	for _, c := range []struct {
		name string
		ctx  context.Context
		id   tenant.ID
	}{
		{"only spans", records.Without(b.Context()), "none"},
		{"tenant without records", b.Context(), "none"},
		{"tenant with other records", b.Context(), "others"},
	} {
		b.Run(c.name, func(b *testing.B) {
			for b.Loop() {
				if found, _, err := q.Trace(c.ctx, c.id, s.trace, storage.TimeRange{}); err != nil || found == nil {
					b.Fatal(found, err)
				}
			}
		})
	}
}
