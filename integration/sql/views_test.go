package sql

import (
	"bytes"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/querier/traceql/traceqltest"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/spans"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/trace/tracetest"
)

// documented returns the SQL blocks of a section of a page in docs.
func documented(t *testing.T, page, heading string) (queries []string) {
	_, section, _ := strings.Cut(string(must(os.ReadFile("../../docs/"+page))), "\n## "+heading+"\n")
	section, _, _ = strings.Cut(section, "\n## ")
	for _, m := range regexp.MustCompile("(?s)```sql\n(.*?)```").FindAllStringSubmatch(section, -1) {
		queries = append(queries, m[1])
	}
	if len(queries) == 0 {
		t.Fatalf("docs/%s has no SQL under %q", page, heading)
	}
	return queries
}

// TestTenQueries runs the queries of the manual. The results follow from the description of shop.
func TestTenQueries(t *testing.T) {
	effort.RequireSuite(t, effort.DuckDB)
	l := newLab(t)
	l.addShop()
	l.build(smallPages, orders(t, 1000, 1010)) // an unfinished block
	csv := "order_id,country,total\n"
	for n := range sessions {
		csv += fmt.Sprintf("%d,%s,%d\n", 1000+n, []string{"DE", "FR"}[n/30], 10+n)
	}
	if err := os.WriteFile(filepath.Join(l.dataDir, "orders.csv"), []byte(csv), 0o600); err != nil {
		t.Fatal(err)
	}
	want := []string{
		"initech|16.0|444.0\nglobex|12.0|333.0\nacme|8.0|222.0",
		"FR|2|104\nDE|3|66",
		"payment|CardDeclined|5|1",
		"60|30|10",
		"frontend|1|165.0|3.0|400.0\npayment|1|7.0|28.6|200.0\npayment|2|8.0|37.5|200.0",
		"frontend|SELECT price|3|12|" + traceID(0).String(),
		"frontend|payment|8.0",
		"frontend|mailer|15|56000",
		"acme|55.0|90.9\nglobex|55.0|90.9\ninitech|55.0|90.9",
		"session.id|105|60\norder.id|15|15\ncustomer.id|105|3",
	}
	more := strings.SplitAfter(strings.TrimSpace(string(must(os.ReadFile("../../docs/examples.sql")))), ";\n")
	l.expect(strings.Join(append(documented(t, "sql.md", "Example queries"), more...), "SELECT '--';\n"), strings.Join(want, "\n--\n"))
	l.expect(`SELECT span_id, parent_span_id, epoch_us(start_time) % 1000000, duration_ns, service, name, kind, status, status_message,
		attributes, resource->>'service.version', scope_name, scope_version, scope_attributes, weight, retention_weight
		FROM spans WHERE status_message IS NOT NULL ORDER BY start_time LIMIT 1;
		SELECT DISTINCT span_name, name, offset_ns, date_diff('microsecond', start_time, event_time), attributes FROM events`,
		`0000000000000002|0000000000000001|2|200000000|payment|charge|server|error|declined|{}|2|payment-library|1.2|{}|1.0|1`+"\n"+
			`charge|exception|5000|5|{"exception.type":"CardDeclined"}`)
	l.expectSameRows()
}

// TestHiddenBeforePurge has tombstones that no compactor has applied.
func TestHiddenBeforePurge(t *testing.T) {
	effort.RequireSuite(t, effort.DuckDB)
	l := newLab(t)
	withTokens := func(from, to int) []byte {
		td := must((&ptrace.ProtoUnmarshaler{}).UnmarshalTraces(orders(t, from, to)))
		for _, rs := range td.ResourceSpans().All() {
			scope := rs.ScopeSpans().At(0)
			s := scope.Spans().At(0)
			for _, m := range []pcommon.Map{s.Attributes(), rs.Resource().Attributes(), scope.Scope().Attributes(), s.Events().AppendEmpty().Attributes(), s.Links().AppendEmpty().Attributes()} {
				m.PutStr("to'ken", "secret")
			}
		}
		return marshal(t, td)
	}
	l.add(smallPages, withTokens(0, 100))
	l.add(block.WriteOptions{Promotion: block.Promotion{MinShare: 2}}, withTokens(0, 30), withTokens(100, 200))
	const tokens = `CREATE MACRO n(j) AS count(j->>'to''ken');
		SELECT count(*), n(attributes), n(resource), n(scope_attributes), (SELECT n(attributes) FROM events), (SELECT n(attributes) FROM links) FROM spans`
	l.expect(tokens, "400|400|400|400|400|400")

	l.hide(manifest.AddTombstone{}, 0, 1, 70, 199) // the rows of traces 0 and 1 hold the JSON of the resources
	l.expect(tokens, "392|392|392|392|392|392")

	l.hide(manifest.AddTombstone{Attribute: `resource."to'ken"`}, 2, 3, 150)
	l.hide(manifest.AddTombstone{Attribute: `event."to'ken"`}, 3)
	l.hide(manifest.AddTombstone{Attribute: `span."to'ken"`, StartedBefore: now + 20*1e6})
	l.expect(tokens, "392|356|386|392|390|392")
	l.expectSameRows()

	l.hide(manifest.AddTombstone{Attribute: `."to'ken"`, StartedBefore: now + 1e9})
	l.expect(tokens, "392|0|0|0|0|0")
	if views := l.views(); strings.Contains(views, "secret") || strings.Contains(views, traceID(70).String()) {
		t.Errorf("the statements name what was deleted:\n%s", views)
	}
	for _, args := range [][]string{{}, {"--whole-traces"}} {
		otlp := readFiles(t, l.export(append(args, "--format", "otlp")...))
		if strings.Contains(string(otlp[0]), "secret") || len(identities(t, otlp...)) != 392 {
			t.Errorf("OTLP with %v has the redacted value, or not 392 spans", args)
		}
	}
	if out := l.clew("export", "--out", t.TempDir(), "--query", `{ span."to'ken" = "secret" }`); !strings.Contains(out, "Exported 0 spans") {
		t.Errorf("a query still finds the redacted value: %s", out)
	}
}

// TestAttributeColumns has keys that DuckDB would confuse or convert if it read all blocks together.
func TestAttributeColumns(t *testing.T) {
	effort.RequireSuite(t, effort.DuckDB)
	l := newLab(t)
	for n, attributes := range []map[string]any{
		{"id": 7}, {"id": "7"}, {"id": 7.0}, {"id": true}, {"id": []byte{0xff}}, {"id": []any{1, "a"}}, {"id": math.Inf(-1)},
		{"ID": 8}, {"ID": "upper", "id": "lower"}, {"other": 1}, {"a\x00b": 1}, {"a\n.quit\n": 2}, {`"); DROP TABLE x; --'{{`: 3},
	} {
		td := ptrace.NewTraces()
		_, s := addSpan(td, "shop", n)
		if err := s.Attributes().FromRaw(attributes); err != nil {
			t.Fatal(err)
		}
		l.add(block.WriteOptions{}, marshal(t, td))
	}
	want := []string{"7|NULL", `"7"|NULL`, "7.0|NULL", "true|NULL", `"/w=="|NULL`, `[1,"a"]|NULL`, `"-Infinity"|NULL`, "NULL|8", `"lower"|"upper"`}
	l.expect(`SELECT attributes->'id', attributes->'ID' FROM spans ORDER BY trace_id LIMIT 9`, strings.Join(want, "\n"))
	l.expectSameRows()
}

// TestViewsOfRandomSpans has every feature of OTLP, colliding IDs, duplicates and out-of-window traces.
func TestViewsOfRandomSpans(t *testing.T) {
	effort.RequireSuite(t, effort.DuckDB)
	l := newLab(t)
	all := l.addRandom()
	l.expect("SELECT count(*) FROM spans", fmt.Sprint(len(all)))
	l.expectSameRows()
}

// TestViewsOfCopies has differing copies in several blocks. One is of 0.6.0, and has parents in links too.
func TestViewsOfCopies(t *testing.T) {
	effort.RequireSuite(t, effort.DuckDB)
	l, rng := newLab(t), rand.New(rand.NewPCG(testseed.New(t), 1))
	job := func(end pcommon.Timestamp, namespace string, attributes map[string]any) []byte {
		td := ptrace.NewTraces()
		rs, s := addSpan(td, "jobs", 1)
		rs.Resource().Attributes().PutStr("k8s.namespace.name", namespace)
		s.SetEndTimestamp(s.StartTimestamp() + end)
		s.Events().AppendEmpty().Attributes().PutStr("token", "secret of "+namespace)
		spans.ChildOf(s, spans.ID(7))
		_ = s.Attributes().FromRaw(attributes)
		return marshal(t, td)
	}
	pushes := traceqltest.WithCopies(rng, traceqltest.RandomSet(rng)).OTLP()
	half := len(pushes) / 2
	l.addEarlier(append(pushes[:half:half], job(1, "a", map[string]any{"it's/": "early", "m": map[string]any{"x": 1, "y": 1}}))...)
	l.add(smallPages, append(pushes[half:], job(2, "b", map[string]any{"m": map[string]any{"y": 2}}))...)
	const jobs = `SELECT duration_ns, parent_span_id, attributes->'/it''s~1', attributes->'/m/x', attributes->'/m/y', resource->'k8s.namespace.name',
		(SELECT count(attributes->'token') FROM events WHERE service = 'jobs') FROM spans WHERE service = 'jobs'`
	want := `2|` + pcommon.SpanID(spans.ID(7)).String() + `|"early"|1|2|["a","b"]|`
	l.expect(jobs, want+"2")
	l.expectSameRows()
	if views := l.views(); strings.Contains(views, "early") || strings.Contains(views, "secret") {
		t.Errorf("the statements have a value:\n%s", views)
	}
	l.hide(manifest.AddTombstone{Attribute: "event.token"}, 1)
	l.expect(jobs, want+"0")
	l.hide(manifest.AddTombstone{}, 1)
	l.expect(jobs, "")
}

// addRandom adds blocks that share spans and traces, and returns the identities of the spans.
func (l *lab) addRandom() map[[32]byte]int {
	gen := tracetest.New(rand.New(rand.NewPCG(testseed.New(l.T), 1)), tracetest.Config{Traces: 60, Now: now})
	var requests [][]byte
	for range 30 {
		// Starts in 2554 are moved to 2228, because Parquet's nanoseconds end in 2262.
		request := gen.Request()
		for low := range byte(3) {
			start := []byte{7<<3 | 1, 0xff - low, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff}
			request = bytes.ReplaceAll(request, slices.Concat(start, []byte{0xff}), slices.Concat(start, []byte{0x70}))
		}
		requests = append(requests, request)
	}
	for from := 0; from < 24; from += 8 {
		l.add(smallPages, requests[from:from+14]...)
	}
	return identities(l.T, requests...)
}

func TestWeights(t *testing.T) {
	effort.RequireSuite(t, effort.DuckDB)
	l := newLab(t)
	td := ptrace.NewTraces()
	for n, rate := range []any{10, " 2.5", 0.25, "many", nil, nil, 10} {
		rs, s := addSpan(td, "shop", n)
		if n == 0 || n == 4 {
			rs.Resource().Attributes().PutInt("sample/rate", 3)
		}
		if n == 6 {
			s.TraceState().FromRaw("ot=th:8")
		}
		if rate != nil {
			_ = s.Attributes().PutEmpty("sample/rate").FromRaw(rate)
		}
	}
	l.add(block.WriteOptions{Thinning: &block.Thinning{Share: 50_000, Weight: 20}}, marshal(t, td))
	const query = `SELECT string_agg(weight / 20, ' ' ORDER BY trace_id), sum(retention_weight) FROM spans`
	l.expect(query, "1.0 1.0 1.0 1.0 1.0 1.0 2.0|140")
	l.expect(query, "1.0 1.0 4.0 1.0 1.0 1.0 2.0|140", "--set", "limits.metrics.weight_attribute=span.sample/rate", "--set", "limits.metrics.weight_attribute_is=probability")

	override := `{"metrics":{"weight_attribute":".sample/rate","weight_attribute_is":"one_in_n"}}`
	if err := l.store.Put(t.Context(), string(l.tenant)+"/overrides.json", []byte(override)); err != nil {
		t.Fatal(err)
	}
	l.expect(query, "10.0 2.5 1.0 1.0 3.0 1.0 2.0|140")
	l.expect(query, "10.0 2.5 1.0 1.0 3.0 8.0 2.0|140", "--set", "limits.metrics.sampling_ratios={shop: 1/8}")

	history := backend.Seal([]byte(`{"format":1,"current":{"shop":0.5},"earlier":[{"until":1000},{"until":4000000000000,"ratios":{"shop":0.25}}]}`))
	if err := l.store.Put(t.Context(), string(l.tenant)+"/state/sampling_ratios", history); err != nil {
		t.Fatal(err)
	}
	l.expect(query, "10.0 2.5 1.0 1.0 3.0 4.0 2.0|140")
}

func TestTimeRangeAndTenants(t *testing.T) {
	effort.RequireSuite(t, effort.DuckDB)
	l := newLab(t)
	l.refuses("has no blocks", "sql", "views")
	l.addShop()
	at := func(minutes int) string {
		return theShop.began.Add(time.Duration(minutes) * time.Minute).Format(time.RFC3339)
	}
	const count = "SELECT count(*), (SELECT count(*) FROM events), (SELECT count(*) FROM links) FROM spans;"
	l.expect(count, "45|1|3", "--start", at(40), "--end", at(60)) // sessions 20 to 29
	l.expect(count, "0|0|0", "--start", at(600))

	l.tenant = "other's*"
	l.add(smallPages, orders(t, 0, 5))
	l.refuses("choose one with --tenant", "sql", "views")
	l.refuses("tenants with blocks include [other's* single-tenant]", "export", "--out", t.TempDir(), "--tenant", "nobody")
	l.expect(count, "10|1|1", "--tenant", "other's*")

	moved := filepath.Join(t.TempDir(), "mount")
	views := l.views("--tenant", "other's*", "--location", moved+"/")
	if err := os.Rename(filepath.Join(l.dataDir, "store"), moved); err != nil {
		t.Fatal(err)
	}
	if got := l.sql(views + count); got != "10|1|1" {
		t.Errorf("with --location: %s", got)
	}
}

// TestNeverLess checks that what cannot be read causes an error, and not a smaller result.
func TestNeverLess(t *testing.T) {
	effort.RequireSuite(t, effort.DuckDB)
	l := newLab(t)
	begun := must(l.blocks.BeginBlock(l.Context(), l.tenant))
	old := l.build(smallPages, theShop.request(t, 0, 30))
	old.Format, old.MinReader = 3, 2 // the manifest then lists it as a block that SQL engines cannot read
	must(l.blocks.Add(l.Context(), old, begun))
	l.add(smallPages, theShop.request(t, 30, 45))
	last := l.add(smallPages, theShop.request(t, 45, sessions))
	l.refuses("leave them out with --start 2023-11-14T19:58:01Z", "sql", "views")
	if got := l.sql(exported(l.export(), "") + "SELECT count(*) FROM spans"); got != fmt.Sprint(shopSpans) {
		t.Errorf("an export with that block has %s spans", got)
	}

	views := l.views("--start", "2023-11-14T19:58:01Z") + "SELECT count(*) FROM spans"
	if got := l.sql(views); got != "107" {
		t.Errorf("the later blocks have %s spans", got)
	}
	if err := os.RemoveAll(filepath.Dir(l.dataFile(last))); err != nil {
		t.Fatal(err)
	}
	if out, err := runDuckDB(t, l.dataDir, views); err == nil || !strings.Contains(out, last.Block.String()) {
		t.Errorf("without a block, DuckDB says: %s", out)
	}
	out := t.TempDir()
	l.refuses("cannot read block "+last.Block.String(), "sql", "views", "--start", "2023-11-14T19:58:01Z")
	l.refuses("cannot read block "+last.Block.String(), "export", "--out", out)
	if left := must(os.ReadDir(out)); len(left) > 0 {
		t.Errorf("a failed export left %v", left)
	}
}
