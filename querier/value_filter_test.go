package querier_test

import (
	"context"
	"encoding/hex"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/querier/snapshot"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/querier/traceql/traceqltest"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/redact"
	"github.com/clewtrace/clew/storage/trace"
)

// rareValues makes spans whose values are nearly all unique, so that a value that a filter lacks by mistake
// is not supplied by another span. It records queries for each value.
type rareValues struct {
	rng        *rand.Rand
	conditions []string
	tags       []storage.Tag
}

// value returns a value, and texts and TraceQL literals that may or may not match it.
func (r *rareValues) value(depth int) (v any, texts, literals []string) {
	n := r.rng.Int64N(1 << 30)
	switch r.rng.IntN(8 - depth) {
	case 0:
		n = pick(r.rng, n, -n, n<<32|1, 0)
		v, texts = n, []string{fmt.Sprint(n)}
		literals = []string{texts[0], fmt.Sprintf("%d.0", n), fmt.Sprintf("%dns", n)}
	case 1:
		f := pick(r.rng, float64(n), float64(n)/8, float64(n)*1e15, math.Copysign(0, -1), math.Inf(1), math.NaN())
		v, texts = f, []string{strconv.FormatFloat(f, 'g', -1, 64), strconv.FormatFloat(f, 'f', -1, 64), pick(r.rng, "0", "Infinity")}
		if math.Abs(f) < 1e18 {
			literals = []string{fmt.Sprintf("%.3f", f), fmt.Sprint(int64(f))}
		}
	case 2:
		b := []byte{byte(n), byte(n >> 8), byte(n >> 16)}
		v, texts = b, []string{hex.EncodeToString(b), strings.ToUpper(hex.EncodeToString(b))}
	case 3:
		v, texts, literals = n%2 == 0, []string{"true", "false"}, []string{"true", "false"}
	case 4, 5:
		s := fmt.Sprintf(pick(r.rng, "%d", "00%d", "-%d", "%d.5", "Order-%d", "%x", "Größe %d", "Заказ%d", "Բարեւ%d", "a rather LONG text with the number %d in it", "[%d]"), n)
		if r.rng.IntN(12) == 0 {
			s = ""
		}
		v, texts = s, []string{s, strings.ToUpper(s), strings.ToLower(s)}
	default:
		var list []any
		for range r.rng.IntN(3) {
			e, t, l := r.value(depth + 1)
			list, texts, literals = append(list, e), append(texts, t...), append(literals, l...)
		}
		v, texts = append(list, n), append(texts, fmt.Sprint(n), fmt.Sprintf("[%d]", n))
		if r.rng.IntN(2) == 0 {
			v = map[string]any{"inner": v}
		}
	}
	for _, text := range texts {
		literals = append(literals, strconv.Quote(text))
	}
	return v, texts, literals
}

func (r *rareValues) fill(t *testing.T, m pcommon.Map, scopes ...string) {
	for range r.rng.IntN(3) {
		key := pick(r.rng, "a", "b", fmt.Sprint("k", r.rng.IntN(50)))
		v, texts, literals := r.value(0)
		if err := m.PutEmpty(key).FromRaw(v); err != nil {
			t.Fatal(err)
		}
		text := pick(r.rng, texts...)
		r.tags = append(r.tags, storage.Tag{Key: key, Value: text})
		r.conditions = append(r.conditions, fmt.Sprintf("has(%q)", pick(r.rng, texts...)), fmt.Sprintf("tag(%q, %q)", key, text),
			fmt.Sprintf("%s.%s = %s", pick(r.rng, scopes...), key, pick(r.rng, literals...)))
	}
}

// push returns span k of each of a few traces. It is the child of span k-1.
func (r *rareValues) push(t *testing.T, k int, salt byte) []byte {
	td := ptrace.NewTraces()
	for n := range byte(4) {
		rs := td.ResourceSpans().AppendEmpty()
		r.fill(t, rs.Resource().Attributes(), "resource", "")
		ss := rs.ScopeSpans().AppendEmpty()
		r.fill(t, ss.Scope().Attributes(), "instrumentation")
		s := ss.Spans().AppendEmpty()
		s.SetTraceID(pcommon.TraceID{1, n})
		s.SetSpanID(pcommon.SpanID{salt, n, byte(k + 1)})
		s.SetParentSpanID(pcommon.SpanID{salt, n, byte(k)})
		s.SetStartTimestamp(pcommon.Timestamp(traceqltest.Now - uint64(r.rng.IntN(1e9))))
		s.SetEndTimestamp(pcommon.Timestamp(traceqltest.Now))
		s.SetName(fmt.Sprint("Name ", r.rng.Uint32()))
		s.Status().SetMessage(pick(r.rng, "", fmt.Sprint("Message ", r.rng.Uint32())))
		r.fill(t, s.Attributes(), "span", "")
		r.fill(t, s.Events().AppendEmpty().Attributes(), "event")
		r.fill(t, s.Links().AppendEmpty().Attributes(), "link")
		r.tags = append(r.tags, storage.Tag{Key: "otel.status_description", Value: s.Status().Message()})
		r.conditions = append(r.conditions, fmt.Sprintf("name = %q", s.Name()), fmt.Sprintf("statusMessage = %q", s.Status().Message()),
			fmt.Sprintf("span:id = %q", s.SpanID()), fmt.Sprintf("has(%q)", strings.ToUpper(pick(r.rng, s.Name(), s.Status().Message(), s.SpanID().String()))))
	}
	b, err := (&ptrace.ProtoMarshaler{}).MarshalTraces(td)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// pipeline returns a query for the given condition, alone or together with another.
func (r *rareValues) pipeline(condition string) string {
	form := pick(r.rng, "{ %s || %s }", "{ %s && %s }", "{ %s && !(%s) }", "{ !(%s) || %s }", "{ %s } && { %s }", "{ %s } || { %s }",
		"{ %s } >> { %s }", "{ %s } !<< { %s }", "{ %s } << { !(%s) }", "{ %s || %s } | count() > 1")
	if r.rng.IntN(3) > 0 {
		return "{ " + condition + " }"
	}
	return fmt.Sprintf(form, condition, pick(r.rng, r.conditions...))
}

// TestValueFilterOracle asks for rare values of every type and in every place, in traces that are split
// over blocks, before and after merges. TraceQL is compared with the brute-force evaluator. That lacks has()
// and tag(), so these and Jaeger's search are compared with a scan of live spans, which have no filter.
func TestValueFilterOracle(t *testing.T) {
	seed, skipped, found := testseed.New(t), 0, 0
	for round := range effort.Size(t, 2, 4) {
		r := &rareValues{rng: rand.New(rand.NewPCG(seed, uint64(round)))}
		blocks, live := newMemoryBlocks(newCache(t, r.rng)), sets{}
		var pushes [][]byte
		for k := range 4 {
			pushes = append(pushes, r.push(t, k, pick[byte](r.rng, 0x12, 0xab)))
			appended := func() *columns.Set {
				set := columns.New("set", columns.DefaultOptions())
				if _, err := set.Append(pushes[k], traceqltest.Now); err != nil {
					t.Fatal(err)
				}
				return set
			}
			set := appended()
			set.Seal()
			id, o := blocks.create(r.rng)
			m, err := block.Write(t.Context(), o, set, set.Order(), block.WriteOptions{ID: id, Tenant: tenant.Single, RowGroupRows: 1 + r.rng.IntN(4),
				Promotion: block.Promotion{MaxColumns: pick(r.rng, 1, 100), MinShare: 1e-9}})
			if err != nil {
				t.Fatal(err)
			}
			blocks.replace(nil, m)
			live = append(live, appended())
		}
		if round%2 == 1 {
			blocks.merge(t, r.rng)
		}
		truth, err := traceqltest.Read(pushes...)
		if err != nil {
			t.Fatal(err)
		}
		q, unfiltered := newQuerier(sets{}, blocks), newQuerier(live, newMemoryBlocks(nil))
		for n, condition := range r.conditions {
			text := r.pipeline(condition)
			search, metrics := truth.Search, truth.Metrics
			if strings.Contains(text, "has(") || strings.Contains(text, "tag(") {
				search, metrics = answering(t, unfiltered.SearchTraceQL), answering(t, unfiltered.QueryMetrics)
			}
			req := &traceql.SearchRequest{Query: parse(t, text), Limit: 10, SpansPerSpanset: 10, Explain: true}
			got := answering(t, q.SearchTraceQL)(req)
			if diff := traceqltest.DiffSearch(got, search(req)); diff != "" {
				t.Fatalf("round %d: %s: %s", round, text, diff)
			}
			skipped, found = skipped+skippedIn(got.Plan), found+len(got.Traces)
			if n%4 > 0 {
				continue
			}
			count := &traceql.MetricsRequest{Query: parse(t, text+" | count_over_time()"), Start: traceqltest.Now - 60e9, End: traceqltest.Now + 60e9, Step: 60e9}
			if diff := traceqltest.DiffMetrics(answering(t, q.QueryMetrics)(count), metrics(count)); diff != "" {
				t.Fatalf("round %d: metrics of %s: %s", round, text, diff)
			}
		}
		for _, tag := range r.tags {
			query := &storage.Query{Tags: []storage.Tag{tag}}
			if got, want := tracesOfSearch(t.Context(), t, q, query), tracesOfSearch(t.Context(), t, unfiltered, query); !slices.Equal(got, want) {
				t.Fatalf("round %d: %+v finds %v, want %v", round, tag, got, want)
			}
		}
	}
	if skipped < 200 || found < 200 {
		t.Errorf("only %d blocks were skipped and %d traces found", skipped, found)
	}
}

// answering adapts a method of a querier that must not fail.
func answering[R, A any](t *testing.T, method func(context.Context, tenant.ID, R) (A, error)) func(R) A {
	return func(req R) A {
		a, err := method(t.Context(), tenant.Single, req)
		if err != nil {
			t.Fatalf("%+v: %v", req, err)
		}
		return a
	}
}

func skippedIn(steps []traceql.PlanStep) (n int) {
	for _, s := range steps {
		if s.Step == snapshot.FilterStep && strings.HasPrefix(s.Note, "skipped") {
			n++
		}
	}
	return n
}

func tracesOfSearch(ctx context.Context, t *testing.T, q *querier.Querier, query *storage.Query) (ids []trace.ID) {
	t.Helper()
	list, c, err := q.Search(ctx, tenant.Single, query, 10)
	if err != nil || !c.Complete() {
		t.Fatalf("%+v: %v, %+v", query, err, c)
	}
	for _, s := range list {
		ids = append(ids, s.ID)
	}
	return ids
}

// orderBlocks returns a block for each element of filtered. If that is false, the block is listed as one of format 3,
// which has no value filter. In block b, span n is trace {b+1, n>>8, n} and has the
// attributes order0, order1 and so on, with the values "o-b-n-0", "o-b-n-1" and so on. The first half of the
// spans is in the namespace "mine".
func orderBlocks(t *testing.T, cache *block.Cache, spans, attributes int, filtered ...bool) *memoryBlocks {
	blocks, rng := newMemoryBlocks(cache), rand.New(rand.NewPCG(1, 0))
	for b, hasFilter := range filtered {
		var list []*oSpan
		for n := range spans {
			start := base - uint64(b)*uint64(time.Hour)
			s := &oSpan{trace: [16]byte{byte(b + 1), byte(n >> 8), byte(n)}, id: [8]byte{1}, service: "shop", name: "buy", start: start, end: start + 1,
				resource: []oAttr{{"k8s.namespace.name", []string{"mine", "other"}[2*n/spans]}}}
			for k := range attributes {
				s.attrs = append(s.attrs, oAttr{fmt.Sprint("order", k), fmt.Sprintf("o-%d-%d-%d", b, n, k)})
			}
			list = append(list, s)
		}
		set := setOf(t, encode(t, list))
		set.Seal()
		id, o := blocks.create(rng)
		o.local, o.cached = false, nil
		m, err := block.Write(t.Context(), o, set, set.Order(), block.WriteOptions{ID: id, Tenant: tenant.Single, RowGroupRows: spans / 4})
		if err != nil {
			t.Fatal(err)
		}
		if !hasFilter {
			m.Format, m.MinReader = 3, 2
		}
		blocks.replace(nil, m)
	}
	return blocks
}

func explained(ctx context.Context, t *testing.T, q *querier.Querier, text string) *traceql.SearchAnswer {
	t.Helper()
	a, err := q.SearchTraceQL(ctx, tenant.Single, &traceql.SearchRequest{Query: parse(t, text), Limit: 10, SpansPerSpanset: 1, Explain: true})
	if err != nil || !a.Complete() {
		t.Fatalf("%s: %v, %+v", text, err, a)
	}
	return a
}

// readsOf returns the requests and bytes that ask causes.
func readsOf(blocks *memoryBlocks, ask func()) (gets, bytes int64) {
	ask()
	for _, e := range blocks.list() {
		o := blocks.objects(e.ID)
		gets, bytes = gets+o.gets.Swap(0), bytes+o.bytes.Swap(0)
	}
	return gets, bytes
}

// TestValueFilterReads uses a remote block with four row groups in two segments.
func TestValueFilterReads(t *testing.T) {
	const spans = 8000
	blocks, ctx := orderBlocks(t, nil, spans, 50, true), t.Context()
	q := newQuerier(sets{}, blocks)
	const header, piece = 2 << 10, 8 << 10
	for text, values := range map[string]int64{`{ has("nothing") }`: 1, `{ has("987654321") }`: 1, `{ has("abcdef0123456789") }`: 1, `{ tag("order1", "nothing") }`: 1,
		`{ span.order1 = "nothing" }`: 1, `{ .order1 = 7 && duration > 0 }`: 1, `{ resource.pod = "nothing" }`: 1, `{ event.x = 1.5 || link.x = "nothing" }`: 2,
		`{ name = "buy" } >> { span.order1 = "nothing" }`: 1, `{ span.order1 = "nothing" } >> { span.order1 = "o-0-7000-1" }`: 1} {
		var a *traceql.SearchAnswer
		gets, bytes := readsOf(blocks, func() { a = explained(ctx, t, q, text) })
		if gets > 1+values || bytes > header+values*piece+(values-1)*128<<10 || skippedIn(a.Plan) != 1 {
			t.Errorf("%s: %d requests for %d bytes: %+v", text, gets, bytes, a.Plan)
		}
		if c := a.Completeness; c.Spans != spans || c.SourcesRead != 1 {
			t.Errorf("%s covers %+v", text, c)
		}
	}
	tag := func(value string) *storage.Query {
		return &storage.Query{Tags: []storage.Tag{{Key: "order1", Value: value}}}
	}
	if gets, bytes := readsOf(blocks, func() { tracesOfSearch(ctx, t, q, tag("nothing")) }); gets != 2 || bytes > header+piece {
		t.Errorf("a Jaeger search makes %d requests for %d bytes", gets, bytes)
	}

	var used block.Usage
	if ids := tracesOfSearch(block.WithUsage(ctx, &used), t, q, tag("o-0-7000-1")); len(ids) != 1 || used.RowGroups.Load() != 2 {
		t.Errorf("a Jaeger search for a rare value finds %v in %d row groups", ids, used.RowGroups.Load())
	}
	matching := func(text string) (bytes int64) {
		for _, s := range explained(ctx, t, q, text).Plan {
			if s.Step == "match" {
				bytes += s.Bytes
			}
		}
		return bytes
	}
	if one, both := matching(`{ has("O-0-7000-1") }`), matching(`{ has("O-0-7000-1") || duration > 1h }`); one == 0 || one > both*3/4 {
		t.Errorf("a value in one of two segments costs %d bytes, and a scan %d", one, both)
	}
	counting := func(text string) (bytes int64) {
		a, err := q.QueryMetrics(ctx, tenant.Single, &traceql.MetricsRequest{Query: parse(t, text), Start: base - 60e9, End: base + 60e9, Step: 60e9, Explain: true})
		if err != nil {
			t.Fatal(err)
		}
		return a.Plan[len(a.Plan)-1].Bytes
	}
	// Only the cache merges concurrent reads. Without it, each row group and the prefetch may read the piece.
	if absent, scan := counting(`{ has("nothing") } | rate()`), counting(`{ has("nothing") || duration > 1h } | rate()`); absent > header+5*piece || scan < 20*piece {
		t.Errorf("metrics of an absent value cost %d bytes, and a scan %d", absent, scan)
	}

	var err error
	if blocks.cache, err = block.NewCache(64<<20, nil); err != nil {
		t.Fatal(err)
	}
	defer blocks.cache.Close()
	readsOf(blocks, func() { explained(ctx, t, q, `{ has("nothing") }`) })
	blocks.cache.Wait()
	if gets, _ := readsOf(blocks, func() { explained(ctx, t, q, `{ span.order2 = "NOTHING" }`) }); gets != 0 {
		t.Errorf("%d requests although the piece is cached", gets)
	}
}

func TestBlocksWithoutUsableFilterAreScanned(t *testing.T) {
	blocks, reg := orderBlocks(t, nil, 8, 1, false, true, true, true), prometheus.NewRegistry()
	damaged := blocks.objects(blocks.list()[1].ID).data[block.IndexObject].Bytes()
	h, err := block.ParseIndexHeader(damaged)
	if err != nil {
		t.Fatal(err)
	}
	for _, s := range h.Sections {
		if s.ID.String() == "values" {
			clear(damaged[s.Offset+16 : s.Offset+s.Length]) // without a checksum, it would rule out everything
		}
	}
	q := querier.New(querier.DefaultConfig(), sets{}, blocks, querier.Options{Registerer: reg})
	if a := explained(t.Context(), t, q, `{ has("o-0-1-0") || has("o-1-1-0") || has("o-2-1-0") }`); len(a.Traces) != 3 {
		t.Errorf("%d traces, want 3: %+v", len(a.Traces), a.Plan)
	}
	families, err := reg.Gather()
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, f := range families {
		for _, m := range f.GetMetric() {
			if f.GetName() == "clew_querier_value_filter_blocks_total" {
				got = append(got, fmt.Sprint(m.GetLabel()[0].GetValue(), " ", m.GetCounter().GetValue()))
			}
		}
	}
	if want := []string{"read 1", "skipped 1", "unfiltered 2"}; !slices.Equal(got, want) {
		t.Errorf("counted %v, want %v", got, want)
	}
}

// TestValueFilterRevealsNothing compares what a user can observe of a query for a hidden value and for an
// absent one. It includes the reads, which show in timing.
func TestValueFilterRevealsNothing(t *testing.T) {
	same := func(ctx context.Context, blocks *memoryBlocks) {
		t.Helper()
		observe := func(value string) (out string) {
			q := newQuerier(sets{}, blocks)
			gets, bytes := readsOf(blocks, func() {
				a := explained(ctx, t, q, fmt.Sprintf(`{ span.order0 = %q }`, value))
				m, err := q.QueryMetrics(ctx, tenant.Single, &traceql.MetricsRequest{Query: parse(t, fmt.Sprintf(`{ span.order0 = %q } | rate()`, value)),
					Start: base - 60e9, End: base + 60e9, Step: 60e9, Explain: true})
				if err != nil {
					t.Fatal(err)
				}
				out = fmt.Sprintf("%d traces, %+v, %+v", len(a.Traces), a.Completeness, m.Completeness)
				for _, s := range slices.Concat(a.Plan, m.Plan) {
					out += fmt.Sprintf("\n%s %d %d %s", s.Step, s.Bytes, s.Spans, s.Note)
				}
			})
			return fmt.Sprint(out, gets, bytes)
		}
		if hidden, absent := observe("o-0-1500-0"), observe("o-0-9999-0"); hidden != absent {
			t.Errorf("a hidden value gives\n%s\nand an absent one\n%s", hidden, absent)
		}
	}
	blocks := orderBlocks(t, nil, 2000, 1, true)
	blocks.objects(blocks.list()[0].ID).local = true // without prefetches, the number of reads is deterministic
	same(redact.NewContext(t.Context(), redact.Parse("mine")), blocks)
	blocks.markDeleted(trace.ID{1, 1500 >> 8, 1500 & 0xff})
	same(t.Context(), blocks)

	state := *blocks.state
	applied := *state.Blocks[0]
	applied.AppliedTombstones = 1
	state.Blocks = []*manifest.Entry{&applied}
	blocks.state = &state
	if a := explained(t.Context(), t, newQuerier(sets{}, blocks), `{ has("nothing") }`); skippedIn(a.Plan) != 1 {
		t.Errorf("the filter is not used after the tombstone was applied: %+v", a.Plan)
	}
}
