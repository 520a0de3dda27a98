package sql

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/trace/tracetest"
)

func traceID(n int) (id pcommon.TraceID) {
	binary.BigEndian.PutUint64(id[:], uint64(n+1)) // DuckDB compares only the first 8 bytes with bounds
	return id
}

func addSpan(td ptrace.Traces, service string, trace int) (ptrace.ResourceSpans, ptrace.Span) {
	rs := td.ResourceSpans().AppendEmpty()
	rs.Resource().Attributes().PutStr("service.name", service)
	scope := rs.ScopeSpans().AppendEmpty()
	scope.Scope().SetName(service + "-library")
	scope.Scope().SetVersion("1.2")
	s := scope.Spans().AppendEmpty()
	s.SetTraceID(traceID(trace))
	s.SetSpanID(pcommon.SpanID{service[0], 6: byte(trace >> 8), 7: byte(trace)})
	s.SetName(service)
	s.SetStartTimestamp(pcommon.Timestamp(now + trace*1e6))
	s.SetEndTimestamp(s.StartTimestamp() + pcommon.Timestamp(trace+1))
	return rs, s
}

func marshal(t *testing.T, td ptrace.Traces) []byte {
	t.Helper()
	b, err := (&ptrace.ProtoMarshaler{}).MarshalTraces(td)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// orders returns the traces [from, to), each a span of the shop with a child in the payment service. One
// shop span in 50 has a coupon, one in 10 an event, and one in 20 a link to its child. Every other trace was
// sampled one in four.
func orders(t *testing.T, from, to int) []byte {
	td := ptrace.NewTraces()
	for n := from; n < to; n++ {
		shop, parent := addSpan(td, "shop", n)
		_, child := addSpan(td, "payment", n)
		shop.Resource().Attributes().PutStr("k8s.pod.name", fmt.Sprint("shop-", (n+from/200)%2))
		child.SetParentSpanID(parent.SpanID())
		parent.Attributes().PutEmptySlice("tags").AppendEmpty().SetStr("new")
		if n%50 == 0 {
			parent.Attributes().PutInt("coupon.percent", 15)
		}
		if n%10 == 0 {
			e := parent.Events().AppendEmpty()
			e.SetName("retry")
			e.SetTimestamp(parent.StartTimestamp() + 7)
			e.Attributes().PutDouble("wait", 0.5)
		}
		if n%20 == 0 {
			l := parent.Links().AppendEmpty()
			l.SetTraceID(child.TraceID())
			l.SetSpanID(child.SpanID())
			l.Attributes().PutBool("own", true)
		}
		if n%2 == 0 {
			parent.TraceState().FromRaw("ot=th:c")
			child.TraceState().FromRaw("ot=th:c")
		}
	}
	return marshal(t, td)
}

// TestRead reads a written block and a merged one together.
func TestRead(t *testing.T) {
	effort.RequireSuite(t, effort.DuckDB)
	dir := t.TempDir()
	write(t, dir, block.WriteOptions{RowGroupRows: 64, PageRows: 20, PageBytes: 100}, orders(t, 0, 200))
	writeMerged(t, dir, orders(t, 200, 400), orders(t, 400, 600))
	expect(t, dir, `
		WITH resources AS (SELECT filename, resource_id, resource_json FROM spans WHERE resource_json IS NOT NULL),
		     scopes AS (SELECT filename, scope_id, scope_json FROM spans WHERE scope_json IS NOT NULL)
		SELECT r.resource_json->>'$.attributes."k8s.pod.name"', c.scope_json->>'name', c.scope_json->>'version', count(*)
		FROM spans JOIN resources r USING (filename, resource_id) JOIN scopes c USING (filename, scope_id) GROUP BY ALL ORDER BY ALL`,
		"shop-0|shop-library|1.2|300\nshop-1|shop-library|1.2|300\nNULL|payment-library|1.2|600")
	expect(t, dir, `SELECT count(attrs_json), sum((attrs_json->>'$."coupon.percent"')::INT), count(*) FILTER (("s.tags"->>0) = 'new') FROM spans`, "12|180|600")
	expect(t, dir, `SELECT e->>'name', e->>'offset_ns', count(*), sum((e->>'$.attributes.wait')::DOUBLE)
		FROM spans, unnest(events_json::JSON[]) u(e) GROUP BY ALL`, "retry|7|60|30.0")
	expect(t, dir, `SELECT target.service, l->>'$.attributes.own', count(*)
		FROM (SELECT unnest(links_json::JSON[]) l FROM spans)
		JOIN spans target ON target.trace_id = unhex(l->>'trace_id') AND target.span_id = unhex(l->>'span_id') GROUP BY ALL`, "payment|true|30")
	expect(t, dir, `SELECT count(*), count(weight), sum(coalesce(weight, 1)) FROM spans`, "1200|600|3000.0")
	expect(t, dir, `SELECT p.service, c.service, count(*) FROM spans c
		JOIN spans p ON p.filename = c.filename AND p.file_row_number = c.file_row_number - c.parent_delta
		WHERE c.parent_delta > 0 AND p.trace_id = c.trace_id GROUP BY ALL`, "shop|payment|600")
}

// TestSkipRowGroups destroys the first row group. Only queries that the statistics keep away from it can succeed.
func TestSkipRowGroups(t *testing.T) {
	effort.RequireSuite(t, effort.DuckDB)
	dir := t.TempDir()
	f, m := write(t, dir, block.WriteOptions{RowGroupRows: 100}, orders(t, 0, 200))
	r, err := block.Inspect(t.Context(), f, m)
	if err != nil {
		t.Fatal(err)
	}
	name := filepath.Join(string(f), block.DataObject)
	data, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	copy(data[len("PAR1"):], bytes.Repeat([]byte{0xff}, int(r.RowGroups[0].Bytes)))
	if err := os.WriteFile(name, data, 0o644); err != nil {
		t.Fatal(err)
	}
	if out, err := duckDB(t, dir, `SELECT count(*) FROM spans WHERE duration_ns > 10`); err == nil {
		t.Fatalf("the first row group can still be read: %s", out)
	}
	for condition, want := range map[string]int{
		"duration_ns > 150":                                 100,
		"start_unix_nano >= '2023-11-14 22:13:20.190Z'":     20,
		fmt.Sprintf("trace_id = unhex('%s')", traceID(170)): 2,
		"service = 'warehouse'":                             0,
		"weight > 4":                                        0,
		"status_message IS NOT NULL":                        0,
	} {
		expect(t, dir, "SELECT count(*) FROM spans WHERE "+condition, "%d", want)
	}
}

// readAll is a query that decodes every value of every column, and returns the number of rows.
const readAll = `CREATE TABLE copied AS FROM spans;
	SELECT count(*) FROM copied
	WHERE hash(attrs_json::JSON::MAP(VARCHAR, JSON), resource_json::JSON, scope_json::JSON, events_json::JSON[], links_json::JSON[]) <> 1`

// TestOddValues puts each odd value into a promoted column, into the remaining attributes, and into all
// other places that have attributes.
func TestOddValues(t *testing.T) {
	effort.RequireSuite(t, effort.DuckDB)
	odd := func(m pcommon.Map) {
		m.PutStr("text", "a\xffb\x00")
		m.PutStr("key\xff", "first")
		m.PutStr("key\xfe", "second")
		m.PutDouble("nan", math.NaN())
		m.PutDouble("inf", math.Inf(-1))
		m.PutInt("twice-1", 1)
		m.PutInt("twice-2", 2)
		m.PutEmpty("empty")
		m.PutEmptyBytes("bytes").FromRaw([]byte{0xff})
		m.PutEmptyMap("nested").PutEmptySlice("list").AppendEmpty().SetEmptyMap().PutStr("deep", "\xc3")
	}
	td := ptrace.NewTraces()
	starts := []uint64{now, now, 0, math.MaxInt64, math.MaxInt64 + 1, math.MaxInt64 + 2, math.MaxUint64}
	for n, start := range starts {
		rs, s := addSpan(td, "odd\xff", n)
		s.SetStartTimestamp(pcommon.Timestamp(start))
		s.Status().SetMessage("\x80")
		for _, m := range []pcommon.Map{s.Attributes(), rs.Resource().Attributes(), rs.ScopeSpans().At(0).Scope().Attributes(),
			s.Events().AppendEmpty().Attributes(), s.Links().AppendEmpty().Attributes()} {
			odd(m)
		}
	}
	request := bytes.ReplaceAll(marshal(t, td), []byte("twice-2"), []byte("twice-1"))

	promoted := t.TempDir()
	write(t, promoted, block.WriteOptions{RowGroupRows: 1}, request)
	expect(t, promoted, readAll, "%d", len(starts))
	expect(t, promoted, `SELECT DISTINCT service, name, status_message, hex("s.text"), "s.nan", "s.twice-1", "s.nested"->>'$.list[0].deep', attrs_json FROM spans`,
		"odd\uFFFD|odd\uFFFD|\uFFFD|61EFBFBD6200|nan|1|\uFFFD|"+`{"key`+"\uFFFD"+`":"first","empty":null}`)
	expect(t, promoted, `SELECT count(*) FROM spans WHERE service = 'odd' || chr(65533) AND "s.nan" > 1`, "%d", len(starts))

	remaining := t.TempDir()
	write(t, remaining, block.WriteOptions{Promotion: block.Promotion{MinShare: 2}}, request)
	expect(t, remaining, readAll, "%d", len(starts))
	expect(t, remaining, `SELECT DISTINCT a->>'nan', (a->>'inf')::DOUBLE, a->>'twice-1', hex(from_base64(a->>'bytes')), a->>'$.nested.list[0].deep'
		FROM (SELECT unnest([attrs_json::JSON, resource_json->'attributes', scope_json->'attributes', events_json->0->'attributes', links_json->0->'attributes']) a FROM spans)
		WHERE a IS NOT NULL`, "NaN|-inf|1|FF|\uFFFD")
}

// TestRandomSpans reads spans that use every feature of OTLP.
func TestRandomSpans(t *testing.T) {
	effort.RequireSuite(t, effort.DuckDB)
	gen := tracetest.New(rand.New(rand.NewPCG(testseed.New(t), 1)), tracetest.Config{Traces: 100, Now: now})
	var requests [][]byte
	for range 40 {
		requests = append(requests, gen.Request())
	}
	dir := t.TempDir()
	_, m := write(t, dir, block.WriteOptions{RowGroupRows: 100, PageRows: 30}, requests...)
	expect(t, dir, readAll, "%d", m.Rows)
}
