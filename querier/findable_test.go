package querier_test

import (
	"math/rand/v2"
	"slices"
	"testing"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/block/blocktest"
	"github.com/clewtrace/clew/storage/tenant"
)

// oneSpan returns a request with a span that fill completes.
func oneSpan(t *testing.T, fill func(resource pcommon.Map, s ptrace.Span)) []byte {
	td := ptrace.NewTraces()
	rs := td.ResourceSpans().AppendEmpty()
	s := rs.ScopeSpans().AppendEmpty().Spans().AppendEmpty()
	s.SetTraceID(pcommon.TraceID{1})
	s.SetSpanID(pcommon.SpanID{1})
	s.SetStartTimestamp(pcommon.Timestamp(base))
	fill(rs.Resource().Attributes(), s)
	otlp, err := new(ptrace.ProtoMarshaler).MarshalTraces(td)
	if err != nil {
		t.Fatal(err)
	}
	return otlp
}

// inEveryPlace returns queriers that have the spans of a request, by where those are.
func inEveryPlace(t *testing.T, otlp []byte) map[string]*querier.Querier {
	inBlock := func(change func(index []byte) []byte) *querier.Querier {
		blocks, set := newMemoryBlocks(nil), setOf(t, otlp)
		set.Seal()
		id, o := blocks.create(rand.New(rand.NewPCG(1, 0)))
		m, err := block.Write(t.Context(), o, set, set.Order(), block.WriteOptions{ID: id, Tenant: tenant.Single})
		if err != nil {
			t.Fatal(err)
		}
		stored := o.data[block.IndexObject]
		index := change(slices.Clone(stored.Bytes()))
		stored.Reset()
		stored.Write(index)
		m.Objects[slices.IndexFunc(m.Objects, func(o block.ObjectMeta) bool { return o.Name == block.IndexObject })].Size = uint64(len(index))
		blocks.replace(nil, m)
		return newQuerier(sets{}, blocks)
	}
	return map[string]*querier.Querier{
		"live":             newQuerier(sets{setOf(t, otlp)}, newMemoryBlocks(nil)),
		"a block":          inBlock(func(index []byte) []byte { return index }),
		"a block of 0.6.0": inBlock(func(index []byte) []byte { return blocktest.WithoutMapValues(t, index) }),
	}
}

func expectTraces(t *testing.T, place string, q *querier.Querier, want map[string]int) {
	t.Helper()
	for condition, n := range want {
		if a := explained(t.Context(), t, q, "{ "+condition+" }"); len(a.Traces) != n {
			t.Errorf("%s: %s finds %d traces, want %d", place, condition, len(a.Traces), n)
		}
	}
}

func TestValuesInsideMaps(t *testing.T) {
	queriers := inEveryPlace(t, oneSpan(t, func(resource pcommon.Map, s ptrace.Span) {
		resource.PutEmptyMap("labels").PutStr("team", "blue")
		s.Attributes().PutStr("plain", "outside")
		order := s.Attributes().PutEmptyMap("order")
		order.PutStr("id", "ord-4711")
		order.PutEmptySlice("items").AppendEmpty().SetEmptyMap().PutInt("sku", 556677)
		s.Events().AppendEmpty().Attributes().PutEmptyMap("card").PutEmptyBytes("token").FromRaw([]byte{0xab, 0xcd})
		s.Links().AppendEmpty().Attributes().PutEmptyMap("cause").PutDouble("price", 12.5)
	}))
	for place, q := range queriers {
		expectTraces(t, place, q, map[string]int{
			`has("ORD-4711")`: 1, `has("556677")`: 1, `has("blue")`: 1, `has("abcd")`: 1, `has("12.5")`: 1,
			`has("blue") && span.plain = "outside"`: 1, `span.plain = "blue" || has("blue")`: 1,
			`has("ord-4712")`: 0, `has("sku")`: 0, `span.order = "ord-4711"`: 0,
		})
	}
	if a := explained(t.Context(), t, queriers["a block"], `{ has("ord-4712") }`); skippedIn(a.Plan) != 1 {
		t.Errorf("a block with maps is not skipped: %+v", a.Plan)
	}
}

// TestEarlierBlocksWithoutMapsAreSkipped has a list in the resource, as most SDKs send, with and without a map in it.
func TestEarlierBlocksWithoutMapsAreSkipped(t *testing.T) {
	for maps := range 2 {
		q := inEveryPlace(t, oneSpan(t, func(resource pcommon.Map, _ ptrace.Span) {
			list := resource.PutEmptySlice("process.command_args")
			list.AppendEmpty().SetStr("java")
			for range maps {
				list.AppendEmpty().SetEmptyMap().PutStr("team", "blue")
			}
		}))["a block of 0.6.0"]
		if a := explained(t.Context(), t, q, `{ has("blue") }`); len(a.Traces) != maps || skippedIn(a.Plan) != 1-maps {
			t.Errorf("%d maps: %d traces, %+v", maps, len(a.Traces), a.Plan)
		}
	}
}

// TestTextIsFoundAsItIsShown uses both forms in which answers show a character that was cut after two bytes.
func TestTextIsFoundAsItIsShown(t *testing.T) {
	for place, q := range inEveryPlace(t, oneSpan(t, func(resource pcommon.Map, s ptrace.Span) {
		resource.PutStr("service.name", "caf\xe9")
		s.SetName("pay (\xe2\x82")
		s.Attributes().PutStr("text", "5 \xe2\x82")
		s.Events().AppendEmpty().Attributes().PutStr("note", "\xff\xfe!")
	})) {
		for _, cut := range []string{"\uFFFD", "\uFFFD\uFFFD"} {
			expectTraces(t, place, q, map[string]int{
				`name = "pay (` + cut + `"`: 1, `name != "pay (` + cut + `"`: 0, `"5 ` + cut + `" = .text`: 1, `event.note = "` + cut + `!"`: 1,
				`name =~ "pay .\xe2\x82"`: 1, `has("5 ` + cut + `")`: 1, `tag("text", "5 ` + cut + `")`: 1, `span.text = "6 ` + cut + `"`: 0,
			})
			query := &storage.Query{Service: "caf\uFFFD", Operation: "pay (" + cut, Tags: []storage.Tag{{Key: "note", Value: cut + "!"}}}
			if ids := tracesOfSearch(t.Context(), t, q, query); len(ids) != 1 {
				t.Errorf("%s: %+v finds %v", place, query, ids)
			}
		}
		if list, _, err := q.Operations(t.Context(), tenant.Single, "caf\uFFFD"); err != nil || len(list) != 1 {
			t.Errorf("%s: operations %+v, %v", place, list, err)
		}
	}
}

// TestKeyIsFoundAsItIsShown has a key with invalid UTF-8 in each scope.
func TestKeyIsFoundAsItIsShown(t *testing.T) {
	const stored, shown = "gr\xf6\xdfe", "gr\uFFFDe"
	for place, q := range inEveryPlace(t, oneSpan(t, func(resource pcommon.Map, s ptrace.Span) {
		resource.PutStr(stored, "r")
		s.Attributes().PutStr(stored, "s")
		s.Attributes().PutInt("n\xff", 7)
		s.Events().AppendEmpty().Attributes().PutStr(stored, "e")
		s.Links().AppendEmpty().Attributes().PutStr(stored, "l")
	})) {
		key := `"` + shown + `"`
		expectTraces(t, place, q, map[string]int{
			`resource.` + key + ` = "r"`: 1, `span.` + key + ` = "s"`: 1, `event.` + key + ` = "e"`: 1, `link.` + key + ` =~ "l.*"`: 1,
			`.` + key + ` = "s"`: 1, `span.` + key + ` = "r"`: 0, `span.` + key + ` = nil`: 0, `tag(` + key + `, "e")`: 1,
			"span.\"gr\uFFFD\uFFFDe\" != nil": 1, "span.\"n\uFFFD\" > 6": 1, "span.\"gr\uFFFD\" != nil": 0, `has("s")`: 1,
		})
		if ids := tracesOfSearch(t.Context(), t, q, &storage.Query{Tags: []storage.Tag{{Key: shown, Value: "s"}}}); len(ids) != 1 {
			t.Errorf("%s: the tag finds %v", place, ids)
		}
		values, err := q.TagValues(t.Context(), tenant.Single, &traceql.TagValuesRequest{Field: &traceql.Field{Scope: traceql.ScopeSpan, Name: shown}, Limit: 10})
		if err != nil || len(values.Values) != 1 || values.Values[0].S != "s" {
			t.Errorf("%s: the values are %+v, %v", place, values, err)
		}
		m, err := q.QueryMetrics(t.Context(), tenant.Single, &traceql.MetricsRequest{Query: parse(t, "{ } | sum_over_time(span.\"n\uFFFD\") by (span."+key+")"), Start: base - 1, End: base + 1e9, Instant: true})
		if err != nil || len(m.Series) != 1 || m.Series[0].Points[0].Value != 7 || m.Series[0].Labels[0].Value.S != "s" {
			t.Errorf("%s: the sums are %+v, %v", place, m, err)
		}
	}
}
