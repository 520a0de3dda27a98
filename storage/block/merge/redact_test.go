package merge

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/oklog/ulid/v2"
	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block/blocktest"
	"github.com/clewtrace/clew/storage/block/formattest"
	"github.com/clewtrace/clew/storage/block/read"
	"github.com/clewtrace/clew/storage/block/write"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/redaction"
	"github.com/clewtrace/clew/storage/redaction/redactiontest"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/tenant/redact"
	"github.com/clewtrace/clew/storage/trace"
	"github.com/clewtrace/clew/storage/trace/tracetest"
)

// spansIn returns all spans of some blocks as OTLP.
func spansIn(t *testing.T, blocks ...*read.Block) (otlp []byte) {
	t.Helper()
	for _, b := range blocks {
		parts, err := b.Parts(t.Context())
		for i := 0; i < len(parts) && err == nil; i++ {
			var ids []trace.ID
			ids, _, err = parts[i].(*read.Part).TraceIDs(t.Context())
			for k := 0; k < len(ids) && err == nil; k++ {
				otlp, _, err = parts[i].Fragment(t.Context(), otlp, ids[k])
			}
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	return otlp
}

// TestMergeRedacts merges random blocks with random rules. The outputs must have the redacted spans of the
// inputs, each once, and the attribute names of a block that never had more.
func TestMergeRedacts(t *testing.T) {
	changed := 0
	for seed := range uint64(effort.Rounds(t, 6, 16, 40)) {
		c := newMergeCase(t, seed)
		before := spansIn(t, c.inputs...)
		keys, times := []string{"k2", "user.id"}, []uint64{math.MaxUint64}
		for _, id := range blocktest.TraceIDs(c.all) {
			fragment, _, _ := c.inputs[0].Fragment(t.Context(), nil, id)
			if tr, _ := trace.Assemble(fragment); tr != nil {
				times = append(times, tr.Spans[0].Start, math.MaxUint64)
			}
		}
		parts, _ := c.inputs[0].Parts(t.Context())
		names, err := parts[0].(*read.Part).Names(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		for _, f := range names {
			if f.Key != "service.name" {
				keys = append(keys, f.Key)
			}
		}
		var rules redactiontest.Rules
		for range 1 + c.rng.IntN(6) {
			rules = append(rules, redactiontest.RandomRule(c.rng, keys, blocktest.TraceIDs(c.all), times))
		}
		o := c.options(t)
		o.Redactions = rules.List()
		m := mergeBlocks(t, c.inputs, o)

		stripped, err := o.Redactions.Strip(t.Context(), before)
		got, want := map[[32]byte]int{}, map[[32]byte]int{}
		if err := errors.Join(err, tracetest.Identities(got, spansIn(t, m.open(t, 0, nil))), tracetest.Identities(want, stripped)); err != nil {
			t.Fatal(err)
		}
		if !maps.EqualFunc(got, want, func(n, _ int) bool { return n == 1 }) || m.Spans != uint64(len(want)) {
			t.Fatalf("seed %d, %+v: %d spans in %d rows; want %d, or they differ", seed, rules, len(got), m.Spans, len(want))
		}
		if !maps.EqualFunc(want, c.want, func(int, int) bool { return true }) {
			changed++
		}
		direct := columns.New("direct", columns.DefaultOptions())
		if _, err := direct.Append(stripped, blocktest.RandomArrival); err != nil {
			t.Fatal(err)
		}
		objects, directMeta := formattest.WriteSet(t, direct, formattest.TestOptions())
		var listed [2]string
		for i, b := range []*read.Block{m.open(t, 0, nil), openMemory(t, objects, directMeta, true)} {
			parts, _ := b.Parts(t.Context())
			listed[i] = fmt.Sprint(parts[0].(*read.Part).Names(t.Context()))
		}
		if listed[0] != listed[1] {
			t.Fatalf("seed %d, %+v: the block lists %s, want %s", seed, rules, listed[0], listed[1])
		}
	}
	if changed < 3 {
		t.Errorf("only %d merges had something to redact", changed)
	}
}

// plantedBlock writes 40 traces. With secrets, the first few have attributes in every place, in every type,
// and in those from which operations, peers and weights are derived.
func plantedBlock(t *testing.T, secrets int, promotion write.Promotion) *read.Block {
	td := ptrace.NewTraces()
	for n := range 40 {
		r := td.ResourceSpans().AppendEmpty()
		r.Resource().Attributes().PutStr("service.name", "shop")
		s := r.ScopeSpans().AppendEmpty()
		span := s.Spans().AppendEmpty()
		span.SetTraceID(pcommon.TraceID{byte(n + 1)})
		span.SetSpanID(pcommon.SpanID{1})
		span.SetName("GET")
		span.SetKind(ptrace.SpanKindClient)
		span.SetStartTimestamp(pcommon.Timestamp(blocktest.RandomArrival))
		span.SetEndTimestamp(pcommon.Timestamp(blocktest.RandomArrival + 5))
		event, link := span.Events().AppendEmpty(), span.Links().AppendEmpty()
		for _, m := range []pcommon.Map{r.Resource().Attributes(), s.Scope().Attributes(), span.Attributes(), event.Attributes(), link.Attributes()} {
			if m.PutStr("kept", "value"); n < secrets {
				m.PutStr("password", fmt.Sprint("MARKER", n%3))
				m.PutInt("pin", 4711)
				m.PutEmptyMap("nested").PutStr("inner", "MARKER")
				m.PutStr("http.route", "/MARKER")
				m.PutStr("peer.service", "MARKER")
			}
		}
	}
	request, err := (&ptrace.ProtoMarshaler{}).MarshalTraces(td)
	set := columns.New("planted", columns.DefaultOptions())
	if err == nil {
		_, err = set.Append(request, blocktest.RandomArrival)
	}
	if err != nil {
		t.Fatal(err)
	}
	opts := formattest.TestOptions()
	opts.ID, opts.Promotion = ulid.ULID{1}, promotion
	objects, m := formattest.WriteSet(t, set, opts)
	return openMemory(t, objects, m, true)
}

// TestRedactedBlockNeverHadTheAttribute shows that nothing of a redacted attribute is left in any object, not
// even a bit of a filter: the rewritten block has the same bytes as one whose spans never had it.
func TestRedactedBlockNeverHadTheAttribute(t *testing.T) {
	var firstTen []trace.ID
	for n := range 10 {
		firstTen = append(firstTen, trace.ID{byte(n + 1)})
	}
	for _, selection := range []redaction.Rule{{Traces: redaction.IDs(firstTen...)}, {StartedBefore: blocktest.RandomArrival + 1}} {
		for _, promotion := range mergeRules {
			o := Options{Created: time.Unix(1, 0), Promotion: promotion, rowGroupRows: 16, pageRows: 7}
			if promotion.MaxColumns == 3 { // the secrets would decide whether the input has a column for the others
				promotion = write.DefaultPromotion()
			}
			want := mergeBlocks(t, []*read.Block{plantedBlock(t, 0, promotion)}, o).objects[0]
			same := func() bool {
				return maps.EqualFunc(mergeBlocks(t, []*read.Block{plantedBlock(t, 10, promotion)}, o).objects[0], want, bytes.Equal)
			}
			for _, key := range []string{"password", "pin", "nested", "http.route", "peer.service"} {
				if same() {
					t.Fatalf("%s makes no difference to the block", key)
				}
				selection.Key = key
				o.Redactions = append(slices.Clip(o.Redactions), selection)
			}
			if !same() {
				t.Errorf("%+v, columns by %+v: the block differs from one that never had the attributes", selection, promotion)
			}
		}
	}
}

// TestRetryEqualsRewrittenSpanByBytes checks that the cheap comparison of spans suffices for a retry that
// arrives after the rewrite.
func TestRetryEqualsRewrittenSpanByBytes(t *testing.T) {
	rules := redaction.List{{Key: "password", Traces: redaction.IDs(trace.ID{2})},
		{Key: "pin", StartedBefore: math.MaxUint64}}
	retry := plantedBlock(t, 10, write.DefaultPromotion())
	rewritten := mergeBlocks(t, []*read.Block{retry}, Options{Redactions: rules}).open(t, 0, nil)
	identities := func(b *read.Block, rules redaction.List) [][32]byte {
		parts, _ := b.Parts(t.Context())
		batches, err := parts[0].(storage.Scanner).Batches(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		ids, err := redact.Attributes(batches[0], rules).(storage.Identifier).Identities(t.Context(), trace.SameBytes, []uint32{0, 1, 2})
		if err != nil {
			t.Fatal(err)
		}
		return ids
	}
	if want := identities(rewritten, nil); !slices.Equal(identities(retry, rules), want) || slices.Equal(identities(retry, nil), want) {
		t.Error("the spans must be equal without the attributes, and differ with them")
	}
}
