package redact_test

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/storagetest/rowstest"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/tenant/redact"
	"github.com/clewtrace/clew/storage/trace"
)

const now = 1_700_000_000_000_000_000

// spans makes traces over the namespaces n0 to n2, and without one. Each span has an ID of
// its own.
func spans(t *testing.T, rng *rand.Rand, namespaces int) []byte {
	t.Helper()
	td := ptrace.NewTraces()
	put := func(m pcommon.Map) {
		for _, key := range []string{"a", "b", "c", "service.name"} {
			switch rng.IntN(5) {
			case 0:
				m.PutStr(key, fmt.Sprint("text-", rng.IntN(5)))
			case 1:
				m.PutInt(key, int64(rng.IntN(5)))
			}
		}
	}
	for id := range 1 + rng.IntN(40) {
		for i := range 1 + rng.IntN(12) {
			rs := td.ResourceSpans().AppendEmpty()
			if n := rng.IntN(namespaces + 1); n < 3 {
				rs.Resource().Attributes().PutStr("k8s.namespace.name", fmt.Sprint("n", n))
			}
			put(rs.Resource().Attributes())
			ss := rs.ScopeSpans().AppendEmpty()
			ss.Scope().SetName(fmt.Sprint("lib-", rng.IntN(3)))
			put(ss.Scope().Attributes())
			s := ss.Spans().AppendEmpty()
			s.SetTraceID(pcommon.TraceID{15: byte(id + 1)})
			s.SetSpanID(pcommon.SpanID{7: byte(i + 1)})
			s.SetParentSpanID(pcommon.SpanID{7: byte(rng.IntN(i + 1))})
			s.SetName(fmt.Sprint("op-", rng.IntN(9)))
			s.SetKind(ptrace.SpanKind(rng.IntN(6)))
			s.SetStartTimestamp(now + pcommon.Timestamp(rng.IntN(1000)))
			s.SetEndTimestamp(s.StartTimestamp() + pcommon.Timestamp(rng.IntN(1000)))
			s.Status().SetCode(ptrace.StatusCode(rng.IntN(3)))
			s.Status().SetMessage("because")
			put(s.Attributes())
			if rng.IntN(3) == 0 {
				e := s.Events().AppendEmpty()
				e.SetName("event")
				put(e.Attributes())
				put(s.Links().AppendEmpty().Attributes())
			}
		}
	}
	b, err := (&ptrace.ProtoMarshaler{}).MarshalTraces(td)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// seen is a source as a reader sees it.
type seen struct {
	storage.Scanner
	reader *redact.Reader
}

func (s seen) Batches(ctx context.Context) ([]storage.Batch, error) {
	list, err := s.Scanner.Batches(ctx)
	return s.reader.Batches(list), err
}

// TestBatchesAreTraces compares what a reader sees by column with whole traces as the same
// reader sees them.
func TestBatchesAreTraces(t *testing.T) {
	seed := testseed.New(t)
	for i := range 10 {
		rng := rand.New(rand.NewPCG(seed, uint64(i)))
		sent := spans(t, rng, 1+rng.IntN(4))
		traces, err := trace.AssembleAll(sent)
		if err != nil {
			t.Fatal(err)
		}
		for _, namespaces := range []string{"n0", "n0,n1,n2", "n2, absent", ""} {
			reader := redact.Parse(namespaces)
			var want []*trace.Trace
			for _, tr := range traces {
				less, err := reader.Trace(t.Context(), tr)
				if err != nil {
					t.Fatal(err)
				}
				want = append(want, less)
			}
			s, err := columns.Assemble(sent)
			if err != nil {
				t.Fatal(err)
			}
			rowstest.Check(t, []storage.Source{seen{s, reader}}, want)
		}
	}
}

// TestTree compares redacted traces with what was sent. Every span must be present in its place, and spans
// of other namespaces must reveal no more than is allowed.
func TestTree(t *testing.T) {
	seed := testseed.New(t)
	traces, err := trace.AssembleAll(spans(t, rand.New(rand.NewPCG(seed, 0)), 3))
	if err != nil {
		t.Fatal(err)
	}
	place := func(tr *trace.Trace) (out []string) {
		for _, res := range tr.Resources {
			namespace := trace.ResourceText(res.Raw, "k8s.namespace.name")
			for _, sc := range tr.Scopes[res.First:res.End] {
				for _, s := range tr.Spans[sc.First:sc.End] {
					out = append(out, fmt.Sprint(tr.ID, s.ID, s.Parent, s.Start, s.End, s.Kind, s.Status, s.Name(), " ", res.Service, " ", namespace))
				}
			}
		}
		slices.Sort(out)
		return out
	}
	for _, tr := range traces {
		less, err := redact.Parse("n0").Trace(t.Context(), tr)
		if err != nil {
			t.Fatal(err)
		}
		if got, want := place(less), place(tr); !slices.Equal(got, want) {
			t.Errorf("the reader sees\n%q\nof\n%q", got, want)
		}
		for _, rs := range trace.Decode(less).ResourceSpans().All() {
			if namespace, ok := rs.Resource().Attributes().Get("k8s.namespace.name"); ok && namespace.AsString() == "n0" {
				continue
			}
			for _, ss := range rs.ScopeSpans().All() {
				for _, s := range ss.Spans().All() {
					if rs.Resource().Attributes().Len() > 2 || ss.Scope().Name() != "" || ss.Scope().Attributes().Len()+s.Attributes().Len()+s.Events().Len()+s.Links().Len() > 0 || s.Status().Message() != "" {
						t.Errorf("a span of others says more than its place: %v %v %v", rs.Resource().Attributes().AsRaw(), ss.Scope().Name(), s.Attributes().AsRaw())
					}
				}
			}
		}
	}
}

// TestTwins uses log records that share an ID and are identical after redaction. They must remain apart,
// even when the trace is reassembled elsewhere.
func TestTwins(t *testing.T) {
	td := ptrace.NewTraces()
	for i := range 3 {
		rs := td.ResourceSpans().AppendEmpty()
		rs.Resource().Attributes().PutStr("service.name", "s")
		s := rs.ScopeSpans().AppendEmpty().Spans().AppendEmpty()
		s.SetTraceID(pcommon.TraceID{15: 1})
		id := pcommon.SpanID{3: 1}
		binary.BigEndian.PutUint32(id[4:], uint32(trace.RecordHash(trace.ID(s.TraceID()), trace.SpanID{}, 0)))
		s.SetSpanID(id)
		s.SetName("log")
		s.SetKind(ptrace.SpanKindInternal)
		s.Attributes().PutStr("secret", fmt.Sprint("secret", i))
	}
	b, err := (&ptrace.ProtoMarshaler{}).MarshalTraces(td)
	if err != nil {
		t.Fatal(err)
	}
	whole, err := trace.Assemble(b, b)
	if err != nil {
		t.Fatal(err)
	}
	less, err := redact.Parse("x").Trace(t.Context(), whole)
	if err != nil {
		t.Fatal(err)
	}
	again, err := trace.Assemble(less.Wire(), less.Wire())
	if err != nil {
		t.Fatal(err)
	}
	if len(whole.Spans) != 3 || len(less.Spans) != 3 || len(again.Spans) != 3 || bytes.Contains(less.Wire(), []byte("secret")) {
		t.Errorf("%d spans, redacted %d, put together again %d: %q", len(whole.Spans), len(less.Spans), len(again.Spans), less.Wire())
	}
	if n := trace.Decode(less).SpanCount(); n != 3 {
		t.Errorf("%d spans are decoded", n)
	}
}

// TestValues checks that a value that only redacted spans have appears nowhere in a column.
func TestValues(t *testing.T) {
	td := ptrace.NewTraces()
	for i, ns := range []string{"seen", "hidden", "seen"} {
		rs := td.ResourceSpans().AppendEmpty()
		rs.Resource().Attributes().PutStr("k8s.namespace.name", ns)
		s := rs.ScopeSpans().AppendEmpty().Spans().AppendEmpty()
		s.SetTraceID(pcommon.TraceID{15: 1})
		s.SetSpanID(pcommon.SpanID{7: byte(i + 1)})
		s.Attributes().PutStr("whose", ns)
	}
	b, err := (&ptrace.ProtoMarshaler{}).MarshalTraces(td)
	if err != nil {
		t.Fatal(err)
	}
	s, err := columns.Assemble(b)
	if err != nil {
		t.Fatal(err)
	}
	batches, err := seen{s, redact.Parse("seen")}.Batches(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	c, err := batches[0].Column(t.Context(), storage.Field{Of: storage.OfSpan, Key: "whose"})
	if err != nil {
		t.Fatal(err)
	}
	found := false
	for i := range c.Values() {
		v := c.Value(i)
		found = found || v.Text == "seen"
		if v.Text == "hidden" {
			t.Errorf("value %d is that of a hidden span", i)
		}
	}
	if !found {
		t.Error("a value that can be seen is missing")
	}
}

func TestParse(t *testing.T) {
	for list, want := range map[string]string{"": "", " ": "", "b,a": "a,b", "a, b,": "a,b"} {
		if got := redact.Parse(list).String(); got != want {
			t.Errorf("Parse(%q) is %q, want %q", list, got, want)
		}
	}
	if redact.FromContext(t.Context()) != nil {
		t.Error("a reader where there is none")
	}
	one := []storage.Batch{nil}
	var all *redact.Reader
	if !slices.Equal(all.Batches(one), one) {
		t.Error("who sees all sees other batches")
	}
}
