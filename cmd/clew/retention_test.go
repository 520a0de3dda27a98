package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/clewtrace/clew/cmd/internal/commands/inspect"
	"github.com/clewtrace/clew/cmd/internal/commands/trial"
	"github.com/clewtrace/clew/compactor"
	"github.com/clewtrace/clew/frontend"
	it "github.com/clewtrace/clew/internal/transfer/importer/importertest"
	"github.com/clewtrace/clew/internal/vfs"
	"github.com/clewtrace/clew/querier/thin"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/local"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/blocklist"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/rollups/rollupstest"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
	"github.com/clewtrace/clew/storage/storeclock"
	"github.com/clewtrace/clew/storage/tenant"
)

// thinnedStore fills a data directory with the same spans for three tenants. Retention rules have thinned those
// of "thinned", and have judged those of "judged" without removing any. It returns when the spans start.
func thinnedStore(t *testing.T, dataDir string) (at time.Time) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	cfg := compactor.DefaultConfig()
	cfg.Interval, cfg.RetentionRulesDelay = 20*time.Minute, 0
	cfg.RetentionRulesFile = file(t, `tenants:
  thinned: [{query: '{}', share: 25%, retention: 30d}, {query: '{}', retention: 1h}]
  judged: [{query: '{ name = "none" }', retention: 1h}]`)
	testwait.Bubble(t, func(t *testing.T) {
		store, err := local.Open(vfs.NewMemory(), "store")
		must(err)
		defer store.Close()
		manifests, err := manifest.Open(store, manifest.Options{})
		must(err)
		ctx, list := t.Context(), blocklist.New(store, manifests, blocklist.Options{})
		at = time.Now()
		spans := slices.Concat(rollupstest.RandomSpans(rand.New(rand.NewPCG(1, 1)), at, 60)...)
		for _, id := range []tenant.ID{"thinned", "judged", "whole"} {
			set := columns.New("test", columns.DefaultOptions())
			_, err := set.Append(spans, uint64(at.Add(3*time.Hour).UnixNano()))
			must(err)
			set.Seal()
			version, err := list.BeginBlock(ctx, id)
			must(err)
			m, err := list.Build(ctx, store, set, block.WriteOptions{Tenant: id})
			must(err)
			_, err = list.Add(ctx, m, version)
			must(err)
		}
		c, err := compactor.New(manifests, store, cfg, compactor.Options{Judge: thin.New})
		must(err)
		running, stop := context.WithTimeout(ctx, 4*time.Hour)
		defer stop()
		c.Run(running)
		must(store.List(ctx, "", func(o backend.Object) error {
			b, _, err := store.Read(ctx, o.Key, "")
			if name := filepath.Join(dataDir, "store", o.Key); err == nil {
				must(os.MkdirAll(filepath.Dir(name), 0o755))
				err = os.WriteFile(name, b, 0o644)
			}
			return err
		}))
	})
	return at
}

// TestAnswersAfterThinning compares the answers of each API with those for a tenant that has all spans.
func TestAnswersAfterThinning(t *testing.T) {
	c := testConfig(t)
	c.Multitenancy, c.SelfTracing.Enabled, c.Compactor.Retention = true, false, 0
	at := thinnedStore(t, c.DataDir)
	reports, err := inspected[inspect.ManifestsReport](t, "manifest", "--data-dir", c.DataDir, "--verify")
	if err != nil || len(reports) != 3 || reports[1].Tenant != "thinned" || reports[1].Spans > reports[2].Spans/2 {
		t.Fatalf("%v: %+v", err, reports)
	}
	start, end := at.Unix()-3600, at.Unix()+4*3600
	window := fmt.Sprintf("start=%d&end=%d&step=600", start, end)
	statistics := regexp.MustCompile(`"metrics":\{.*?\}`) // what a query has read
	// A weighted sum of durations is kept in whole nanoseconds, so the further digits of a mean depend on its parts.
	belowNanosecond := regexp.MustCompile(`("mean":\d+\.\d{9})\d+`)
	runFor(t, c, func(addr map[string]string) {
		ask := func(id, port, path string) (body, completeness string) {
			req, err := http.NewRequestWithContext(t.Context(), "GET", "http://"+addr[port]+path, nil)
			if err != nil {
				t.Fatal(err)
			}
			req.Header.Set("X-Scope-OrgID", id)
			res, err := http.DefaultClient.Do(req)
			if err != nil {
				t.Fatal(err)
			}
			defer res.Body.Close()
			b, err := io.ReadAll(res.Body)
			if err != nil || res.StatusCode != http.StatusOK {
				t.Fatalf("%s: %d %s, %v", path, res.StatusCode, b, err)
			}
			return belowNanosecond.ReplaceAllString(statistics.ReplaceAllString(string(b), ""), "$1"), res.Header.Get(frontend.CompletenessHeader)
		}
		promQL := func(q string) string {
			return "/prometheus/api/v1/query_range?" + window + "&query=" + url.QueryEscape(q)
		}
		traceQL := func(q string) string {
			return "/api/metrics/query_range?exemplars=0&" + window + "&q=" + url.QueryEscape(q)
		}
		dependencies := fmt.Sprintf("/dependencies?endTs=%d000&lookback=%d000", end, end-start)
		for _, q := range [][2]string{
			{"ports.jaeger", "/api" + dependencies + "&details=true"},
			{"ports.zipkin", "/api/v2" + dependencies + "&links=graph"},
			{"ports.jaeger", fmt.Sprintf("/api/metrics/calls?service=a&endTs=%d000&lookback=%d000&step=600000&ratePer=600000", end, end-start)},
			{"ports.tempo", promQL("sum by (client, server) (increase(traces_service_graph_request_total[10m]))")},
			{"ports.tempo", promQL("histogram_quantile(.9, sum by (le, service) (rate(traces_spanmetrics_latency_bucket[10m])))")},
			{"ports.tempo", traceQL("{ kind = server } | rate() by (resource.service.name)")},
		} {
			want, _ := ask("whole", q[0], q[1])
			if got, completeness := ask("thinned", q[0], q[1]); got != want || completeness != "" || len(want) < 200 {
				t.Errorf("%s: %s\n%s\nwant\n%s", q[1], completeness, got, want)
			}
		}
		// Direct links are counted from spans. Their estimates must not replace the graph's exact edges.
		graph, _ := ask("whole", "ports.zipkin", "/api/v2"+dependencies+"&links=graph")
		all, _ := ask("thinned", "ports.zipkin", "/api/v2"+dependencies)
		for edge := range strings.SplitSeq(strings.Trim(graph, "[]{}\n"), "},{") {
			if !strings.Contains(all, "{"+edge+"}") {
				t.Errorf("%s lacks %s", all, edge)
			}
		}
		for _, path := range []string{traceQL(`{ span.code = 200 } | rate()`), "/api/search?limit=1000&q=%7B%7D&" + window} {
			for id, want := range map[string]string{"whole": "", "judged": "", "thinned": "estimated"} {
				if _, got := ask(id, "ports.tempo", path); got != want {
					t.Errorf("%s of %s is %q, want %q", path, id, got, want)
				}
			}
		}
	})
}

func TestRetentionTry(t *testing.T) {
	dir := t.TempDir()
	thinnedStore(t, dir)
	rules := file(t, "rules: [{name: errors, query: '{ status = error }', retention: forever}, {query: '{}', share: 50%, retention: 1d}]")
	text, err := clew(t, "retention", "try", rules, "--data-dir", dir, "--tenant", "whole", "--output", "json")
	var got []trial.Tenant
	if err != nil || json.Unmarshal([]byte(text), &got) != nil || len(got) != 1 || len(got[0].Rules) != 3 {
		t.Fatal(err, text)
	}
	all, errs, half, rest := got[0], got[0].Rules[0], got[0].Rules[1], got[0].Rules[2]
	if all.Stored.Traces != 60 || errs.Matched.Traces < 30 || half.Matched.Traces == 0 || rest.Matched.Traces == 0 ||
		errs.Ended.Spans != 0 || all.Ended.Spans != half.Matched.Spans+rest.Matched.Spans || all.LongRun != nil || float32(*half.LongRun) != float32(half.BytesPerDay) { // they are rounded differently
		t.Error(text)
	}
	if text, err = clew(t, "retention", "try", file(t, "rules: [{query: '{}', retention: 7d}]"), "--data-dir", dir); err != nil || !strings.Contains(text, "they save 50 %") {
		t.Error(err, text)
	}

	bad := file(t, "rules: [{query: '{ status = }', retention: 1d}]")
	for want, args := range map[string][]string{
		bad + ": rule 1: query":          {"retention", "try", bad, "--data-dir", dir},
		"has no blocks":                  {"retention", "try", rules, "--data-dir", dir, "--tenant", "other"},
		"compactor.retention_rules_file": {"run", "--data-dir", dir, "--verify-config", "--set", "compactor.retention_rules_file=" + bad},
	} {
		if _, err := clew(t, args...); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("clew %v: %v, want %q", args, err, want)
		}
	}
}

// TestStartWithoutConfig imports a span of 30 days ago with a retention of 90 days, and starts with other settings.
func TestStartWithoutConfig(t *testing.T) {
	dir := t.TempDir()
	spans := func(n uint64) string {
		return file(t, string(it.Request("shop", it.Span(n, 1, time.Now().AddDate(0, 0, -30)))))
	}
	mustImport(t, "Imported   1 span", "files", spans(1), "--data-dir", dir, "--set", "compactor.retention=90d")
	mustImport(t, "Imported   1 span", "files", spans(2), "--data-dir", dir)
	for _, step := range []struct {
		sets   []string
		days   float64
		status string
	}{
		{nil, 90, "compactor.retention stays 90d"},
		{[]string{"--set", "compactor.retention=90d"}, 90, ""},
		{nil, 90, "compactor.retention stays 90d"},
		{[]string{"--set", "compactor.retention=14d"}, 90, "compactor.retention is 14d instead of 90d"},
		{[]string{"--set", "compactor.retention=14d", "--set", "compactor.retention_rules_delay=0s"}, 14, ""},
		{nil, 14, ""},
	} {
		c := testConfig(t)
		loaded, err := loadWith(step.sets...)
		if err != nil {
			t.Fatal(err)
		}
		c.DataDir = dir
		c.Compactor = loaded.Compactor
		c.SelfTracing.Enabled = false
		runFor(t, c, func(addr map[string]string) {
			ops := "http://" + addr["ports.tempo"]
			testwait.Until(t, "the retention is recorded", func() bool {
				_, metrics := fetch(t, ops+"/metrics")
				return strings.Contains(metrics, "clew_compactor_block_spans{")
			})
			got := jsonAt[compactor.Status](t, ops+"/status/compaction").Tenants[0]
			notes := strings.Join(append(got.Held, got.Pending...), "")
			if got.Retention != step.days*86400 || !strings.Contains(notes, step.status) || (notes == "") != (step.status == "") {
				t.Errorf("%q: %+v", step.sets, got)
			}
			if _, usage := fetch(t, "http://"+addr["ports.jaeger"]+"/api/clew/usage"); !strings.Contains(usage, fmt.Sprintf(`"retention":%.0f`, step.days*86400)) {
				t.Errorf("%q: the usage is %s", step.sets, usage)
			}
		})
	}
}

func TestConfirmClock(t *testing.T) {
	c := testConfig(t)
	runFor(t, c, func(addr map[string]string) {
		if _, body := send(t, "POST", "http://"+addr["ports.tempo"]+"/clock/confirm", ""); !strings.Contains(body, "no jump") {
			t.Errorf("at the first start: %s", body)
		}
	})
	lastSeen := time.Now().Add(-720 * time.Hour)
	if err := os.Chtimes(filepath.Join(c.DataDir, "store", storeclock.Key), lastSeen, lastSeen); err != nil {
		t.Fatal(err)
	}
	runFor(t, c, func(addr map[string]string) {
		for _, want := range []string{"jumps of 720h", "no jump"} {
			if code, body := send(t, "POST", "http://"+addr["ports.tempo"]+"/clock/confirm", ""); code != 200 || !strings.Contains(body, want) {
				t.Errorf("got %d %s, want %s", code, body, want)
			}
		}
	})
}
