package sql

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	collectortrace "go.opentelemetry.io/proto/otlp/collector/trace/v1"
	"google.golang.org/protobuf/proto"

	"github.com/clewtrace/clew/integration/harness"
	"github.com/clewtrace/clew/storage/backend/s3test"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
)

// running is a site with a running Clew.
type running struct {
	*site
	shop shop
	p    *harness.Process
}

func (s *site) start() *running {
	flags := append([]string{"--set", "deletion.enabled=true", "--set", "compactor.interval=1s"}, s.flags...)
	return &running{s, shop{time.Now().Add(-3 * time.Hour).Truncate(time.Hour)}, harness.Start(s.T, s.dataDir, flags...)}
}

// store sends a request, and flushes it into a block.
func (r *running) store(otlp []byte) {
	request := new(collectortrace.ExportTraceServiceRequest)
	if err := proto.Unmarshal(otlp, request); err != nil {
		r.Fatal(err)
	}
	r.p.MustSend(r.T, request)
	r.p.Flush(r.T)
}

// history calls check after retries, after a merge, and after deletions, with the number of spans at that time.
func (r *running) history(check func(when string, spans int)) {
	for _, request := range r.shop.batches(r.T) {
		r.store(request)
	}
	check("after retries", shopSpans)

	// The compactor merges 16 blocks of one hour. It may take more if the hour ends meanwhile.
	blocks := len(r.shop.batches(r.T))
	testwait.Until(r.T, "blocks are merged", func() bool {
		r.store(r.shop.request(r.T, blocks%sessions, blocks%sessions+1))
		blocks++
		return blocks > 16 && strings.Count(r.views(), "/data.parquet") < blocks
	})
	r.store(r.shop.request(r.T, 0, 30)) // duplicates of merged spans
	check("after a merge", shopSpans)

	for _, request := range []map[string]any{
		{"query": `{ span.order.id = 1024 }`},
		{"traceIds": []string{traceID(0).String()}},
		{"query": `{ name = "POST /cart" }`, "attribute": "customer.id"},
	} {
		if _, err := (harness.API{Address: r.p.Tempo}).Submit(request); err != nil {
			r.Fatal(err)
		}
	}
	r.store(r.shop.request(r.T, 0, 30)) // late spans of the deleted traces, and the redacted values again
	check("after deletions", shopSpans-2-13)
}

// end is after the shop's spans, and before those in which Clew traces its own queries.
func (r *running) end() string { return fmt.Sprint(r.shop.began.Add(150 * time.Minute).Unix()) }

// count returns the result of a TraceQL metrics query over the shop's time.
func (r *running) count(query string) (sum float64) {
	r.Helper()
	parameters := url.Values{"q": {query}, "start": {fmt.Sprint(r.shop.began.Add(-time.Hour).Unix())}, "end": {r.end()}}
	status, body := harness.Get(r.T, "http://"+r.p.Tempo+"/api/metrics/query?"+parameters.Encode())
	var answer struct {
		Series []struct{ Value float64 }
		Status string
	}
	if err := json.Unmarshal(body, &answer); err != nil || status != http.StatusOK || answer.Status == "PARTIAL" {
		r.Fatalf("%s: %d %s", query, status, body)
	}
	for _, s := range answer.Series {
		sum += s.Value
	}
	return sum
}

// counts returns the number of spans that TraceQL finds, and their weight, as "SPANS|WEIGHT".
func (r *running) counts(search string) string {
	r.Helper()
	return fmt.Sprintf("%.0f|%.1f", r.count(search+" | count_over_time()"), r.count(search+" | count_over_time() with(extrapolate=true)"))
}

// compare checks the views and an export of each question against TraceQL.
func (r *running) compare(when string, spans int) {
	const counts = "SELECT count(*), coalesce(sum(weight), 0) FROM "
	var want []string
	var onViews, onExports string
	for _, q := range questions {
		want = append(want, r.counts(q.traceQL))
		onViews += counts + "spans WHERE " + q.where + ";\n"
		onExports += counts + "'" + r.export("--query", q.traceQL, "--end", r.end()) + "/spans/*/*.parquet';\n"
	}
	if !strings.HasPrefix(want[0], fmt.Sprint(spans, "|")) || slices.Contains(want, "0|0.0") {
		r.Errorf("%s: TraceQL counts %v, want %d first and no 0", when, want, spans)
	}
	for name, statements := range map[string]string{"the views": r.views("--end", r.end()) + onViews, "the exports": onExports} {
		if got := strings.Fields(r.sql(statements)); !slices.Equal(got, want) {
			r.Errorf("%s: %s count %v, and TraceQL %v", when, name, got, want)
		}
	}
}

func TestCountsEqualTraceQL(t *testing.T) {
	effort.RequireSuite(t, effort.DuckDB)
	r := newSite(t).start()
	r.history(r.compare)
}

func TestCountsEqualTraceQLOnABucket(t *testing.T) {
	effort.RequireSuite(t, effort.DuckDB)
	s := newSite(t)
	program := must(filepath.EvalSymlinks(duckDBShell(t)))
	extensions := must(filepath.Glob(filepath.Join(program, "../../duckdb/extensions/*/*/httpfs.duckdb_extension")))
	if s.prelude = "LOAD httpfs;\n"; len(extensions) > 0 {
		s.prelude = "LOAD '" + extensions[0] + "';\n"
	}
	shell := []string{duckDBShell(t), "-unsigned", "-init", os.DevNull, "-batch", "-bail", "-list", "-noheader"} // conda-forge's extensions are not signed
	if out, err := runIn(t, shell, s.dataDir, nil, s.prelude); err != nil {
		t.Fatalf("%s: integration/duckdb.sh installs DuckDB with this extension", out)
	}
	server := s3test.Start(t)
	s.flags = append(harness.OnS3(server), "--set", "storage.prefix=some/folder")
	env := []string{"AWS_ACCESS_KEY_ID=" + server.AccessKey, "AWS_SECRET_ACCESS_KEY=" + server.SecretKey}
	s.run = func(t *testing.T, dir, statements string) (string, error) {
		return runIn(t, shell, dir, env, statements)
	}
	r := s.start()
	r.history(func(when string, spans int) {
		if when == "after deletions" { // the store makes no difference to the earlier steps
			r.compare(when, spans)
		}
	})
	if strings.Contains(r.views(), server.SecretKey) {
		t.Error("the statements have the secret key")
	}
}
