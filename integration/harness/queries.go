package harness

import (
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/clewtrace/clew/storage/backend/s3test"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
)

// Everything is a query that matches all spans of a Traffic. It reads the resource, name, time and
// attribute columns.
const Everything = `{ resource.service.name = "traffic" && name != "" && duration > 0 && span.n >= 0 }`

// EveryKindOfQuery returns URLs of each API that need the bucket. The first one looks up trace k.
func EveryKindOfQuery(p *Process, tr *Traffic, k int) []string {
	tempo, jaeger, id, q := "http://"+p.Tempo, "http://"+p.Jaeger, tr.ID(k).String(), url.QueryEscape
	now := time.Now().Unix()
	return []string{
		tempo + "/api/v2/traces/" + id,
		tempo + "/api/search?limit=1000&q=" + q(Everything),
		tempo + "/api/metrics/query_range?since=1h&q=" + q(Everything+" | rate()"),
		tempo + "/api/metrics/query?since=1h&q=" + q("{} >> {} | count_over_time()"),
		tempo + "/api/v2/search/tags",
		tempo + "/api/v2/search/tag/name/values",
		tempo + "/prometheus/api/v1/query?query=" + q("sum(rate(traces_spanmetrics_calls_total[5m]))"),
		tempo + fmt.Sprintf("/prometheus/api/v1/label/service/values?start=%d", now-3600),
		jaeger + "/api/services",
		jaeger + "/api/traces/" + id,
		jaeger + "/api/traces?limit=1000&service=traffic",
		jaeger + fmt.Sprintf("/api/dependencies?endTs=%d000&lookback=3600000", now),
		"http://" + p.AddressOf("Zipkin") + "/api/v2/traces?limit=1000",
		jaeger + "/api/clew/services",
		jaeger + "/api/clew/breakdown?q=" + q(Everything),
		jaeger + "/api/clew/findings",
		jaeger + "/api/clew/errors",
		jaeger + "/api/clew/find?text=" + id,
	}
}

// TimedQuery returns whether an answer has status 200, whether it is marked incomplete, and how long it took.
func TimedQuery(t *testing.T, u string) (ok, incomplete bool, body string, took time.Duration) {
	t.Helper()
	began := time.Now()
	res, err := http.Get(u)
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	raw, _ := io.ReadAll(res.Body)
	return res.StatusCode == http.StatusOK, res.Header.Get("Clew-Completeness") != "", string(raw), time.Since(began)
}

// ExpectFastAnswers waits until the process has noticed the outage, and sends every kind of query.
func ExpectFastAnswers(t *testing.T, tr *Traffic, recent int, p *Process) {
	t.Helper()
	testwait.Until(t, "the circuit breaker is open, and the cached manifest is too old", func() bool {
		_, _, body, _ := TimedQuery(t, "http://"+p.Tempo+"/api/v2/traces/"+tr.ID(1000).String())
		return strings.Contains(body, "manifest of tenant") && strings.Contains(body, "circuit breaker")
	})
	for _, u := range EveryKindOfQuery(p, tr, recent) {
		ok, incomplete, body, took := TimedQuery(t, u)
		if !ok || !incomplete || Late(took, time.Second) {
			t.Errorf("%s: status 200 %v, marked incomplete %v, after %v: %.300s", u, ok, incomplete, took, body)
		}
	}
	if spans, _, err := p.Ask(t.Context(), tr.ID(recent)); err != nil || Judge([Parts]bool{true, true, true}, spans) != (Verdict{}) {
		t.Errorf("a recent trace has %d spans: %v", len(spans), err)
	}
}

func ExpectRecovery(t *testing.T, p *Process, tr *Traffic, traces int, ingesters ...*Process) {
	t.Helper()
	began := time.Now()
	testwait.Until(t, "answers are complete again", func() bool { _, said, err := p.Ask(t.Context(), tr.ID(0)); return err == nil && said == "" })
	if took := time.Since(began); Late(took, 10*time.Second) {
		t.Errorf("the recovery was noticed after %v", took)
	}
	for _, i := range ingesters {
		i.Flush(t)
	}
	for k := range traces {
		if v := Judge([Parts]bool{true, true, true}, p.SpansOf(t, tr.ID(k))); v != (Verdict{}) {
			t.Errorf("trace %d: %v", k, v)
		}
	}
}

func SendRange(t *testing.T, p *Process, tr *Traffic, from, to int) {
	t.Helper()
	for n := from; n < to; n++ {
		testwait.NoError(t, "a push is accepted", func() error { return p.Send(t.Context(), tr.Request(n)) })
	}
}

// PatientBucket has timeouts that outlast the test, so only the circuit breaker can end a request.
func PatientBucket(s *s3test.Server) []string {
	return append(OnS3(s), "--set", "storage.s3.response_timeout=1h", "--set", "storage.s3.stall_timeout=1h", "--set", "self_tracing.enabled=false")
}
