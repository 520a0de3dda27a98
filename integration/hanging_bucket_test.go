package integration

import (
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/clewtrace/clew/storage/backend/s3test"
	"github.com/clewtrace/clew/storage/testwait"
)

// everyKindOfQuery returns URLs of each API that need the bucket. The first one looks up trace k.
func everyKindOfQuery(p *process, tr *traffic, k int) []string {
	tempo, jaeger, id, q := "http://"+p.tempo, "http://"+p.jaeger, tr.id(k).String(), url.QueryEscape
	now := time.Now().Unix()
	return []string{
		tempo + "/api/v2/traces/" + id,
		tempo + "/api/search?limit=1000&q=" + q(everything),
		tempo + "/api/metrics/query_range?since=1h&q=" + q(everything+" | rate()"),
		tempo + "/api/metrics/query?since=1h&q=" + q("{} >> {} | count_over_time()"),
		tempo + "/api/v2/search/tags",
		tempo + "/api/v2/search/tag/name/values",
		tempo + "/prometheus/api/v1/query?query=" + q("sum(rate(traces_spanmetrics_calls_total[5m]))"),
		tempo + fmt.Sprintf("/prometheus/api/v1/label/service/values?start=%d", now-3600),
		jaeger + "/api/services",
		jaeger + "/api/traces/" + id,
		jaeger + "/api/traces?limit=1000&service=traffic",
		jaeger + fmt.Sprintf("/api/dependencies?endTs=%d000&lookback=3600000", now),
		"http://" + p.addressOf("Zipkin") + "/api/v2/traces?limit=1000",
		jaeger + "/api/clew/services",
		jaeger + "/api/clew/findings",
		jaeger + "/api/clew/errors",
		jaeger + "/api/clew/find?text=" + id,
	}
}

// addressOf returns the address of the port whose name starts with a prefix.
func (p *process) addressOf(prefix string) string {
	p.mu.Lock()
	defer p.mu.Unlock()
	for line := range strings.Lines(p.log.String()) {
		if f := strings.Fields(line); strings.HasPrefix(line, prefix) {
			return f[len(f)-1]
		}
	}
	return ""
}

// timedQuery returns whether an answer has status 200, whether it is marked incomplete, and how long it took.
func timedQuery(t *testing.T, u string) (ok, incomplete bool, body string, took time.Duration) {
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

// expectFastAnswers waits until the process has noticed the outage, and sends every kind of query.
func expectFastAnswers(t *testing.T, tr *traffic, recent int, p *process) {
	t.Helper()
	testwait.Until(t, "the circuit breaker is open, and the cached manifest is too old", func() bool {
		_, _, body, _ := timedQuery(t, "http://"+p.tempo+"/api/v2/traces/"+tr.id(1000).String())
		return strings.Contains(body, "manifest of tenant") && strings.Contains(body, "circuit breaker")
	})
	for _, u := range everyKindOfQuery(p, tr, recent) {
		ok, incomplete, body, took := timedQuery(t, u)
		if !ok || !incomplete || late(took, time.Second) {
			t.Errorf("%s: status 200 %v, marked incomplete %v, after %v: %.300s", u, ok, incomplete, took, body)
		}
	}
	if spans, _, err := p.ask(t.Context(), tr.id(recent)); err != nil || judge([parts]bool{true, true, true}, spans) != (verdict{}) {
		t.Errorf("a recent trace has %d spans: %v", len(spans), err)
	}
}

func expectRecovery(t *testing.T, p *process, tr *traffic, traces int, ingesters ...*process) {
	t.Helper()
	began := time.Now()
	testwait.Until(t, "answers are complete again", func() bool { _, said, err := p.ask(t.Context(), tr.id(0)); return err == nil && said == "" })
	if took := time.Since(began); late(took, 10*time.Second) {
		t.Errorf("the recovery was noticed after %v", took)
	}
	for _, i := range ingesters {
		i.flush(t)
	}
	for k := range traces {
		if v := judge([parts]bool{true, true, true}, p.spansOf(t, tr.id(k))); v != (verdict{}) {
			t.Errorf("trace %d: %v", k, v)
		}
	}
}

func sendRange(t *testing.T, p *process, tr *traffic, from, to int) {
	t.Helper()
	for n := from; n < to; n++ {
		testwait.NoError(t, "a push is accepted", func() error { return p.send(t.Context(), tr.request(n)) })
	}
}

// patientBucket has timeouts that outlast the test, so only the circuit breaker can end a request.
func patientBucket(s *s3test.Server) []string {
	return append(onS3(s), "--set", "storage.s3.response_timeout=1h", "--set", "storage.s3.stall_timeout=1h", "--set", "self_tracing.enabled=false")
}

// TestHangingBucket asks a process that has seen the bucket work, and one that has never read it.
func TestHangingBucket(t *testing.T) {
	inOtherProcesses(t)
	t.Parallel()
	for name, fault := range map[string]s3test.Fault{"no answer": {Hang: true}, "stalls in the body": {Stall: true}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			proxy := s3test.Start(t).Proxy(t)
			dir, tr, args := t.TempDir(), newTraffic(), patientBucket(&proxy.Server)
			p := start(t, dir, args...)
			sendRange(t, p, tr, 0, 6)
			p.flush(t)
			p.stop(t, syscall.SIGTERM)
			p = start(t, dir, args...) // it has no local copy of the block
			p.spansOf(t, tr.id(0))

			proxy.Hook(func(string, string) s3test.Fault { return fault })
			sendRange(t, p, tr, 6, 12)
			timedQuery(t, everyKindOfQuery(p, tr, 7)[1])
			expectFastAnswers(t, tr, 7, p)
			p.stop(t, syscall.SIGKILL)
			p = start(t, dir, args...)
			expectFastAnswers(t, tr, 7, p)

			proxy.Hook(nil)
			expectRecovery(t, p, tr, 12-parts, p)
		})
	}
}

func TestHangingBucketInACluster(t *testing.T) {
	inOtherProcesses(t)
	t.Parallel()
	proxy, tr, join := s3test.Start(t).Proxy(t), newTraffic(), ""
	member := func(name, target string) *process {
		p := start(t, t.TempDir(), slices.Concat(patientBucket(&proxy.Server), []string{"--target", target, "--set", "ring.enabled=true", "--set", "ring.port=0",
			"--set", "ring.name=" + name, "--set", "ring.zone=" + name, "--set", "ring.join=[" + join + "]"})...)
		if join == "" {
			join, _ = p.ringOf(t)
		}
		return p
	}
	ingesters := []*process{member("a", "ingester"), member("b", "ingester"), member("c", "ingester")}
	door, querier := member("door", "distributor,frontend"), member("q1", "querier")
	for _, p := range ingesters {
		p.awaitReady(t)
	}
	sendRange(t, door, tr, 0, 6)
	for _, p := range ingesters {
		p.flush(t)
	}
	testwait.Until(t, "a query is answered", func() bool { _, said, err := door.ask(t.Context(), tr.id(0)); return err == nil && said == "" })

	proxy.Hook(func(string, string) s3test.Fault { return s3test.Fault{Hang: true} })
	sendRange(t, door, tr, 6, 12)
	testwait.Until(t, "the querier's circuit breaker is open", func() bool {
		_, said, _ := door.ask(t.Context(), tr.id(7))
		return said != "" && querier.metric(t, "clew_storage_breaker_open") > 0
	})
	expectFastAnswers(t, tr, 7, door)
	member("q2", "querier").awaitReady(t) // it has read neither roster nor manifest
	querier.stop(t, syscall.SIGTERM)
	expectFastAnswers(t, tr, 7, door)

	proxy.Hook(nil)
	expectRecovery(t, door, tr, 12-parts, ingesters...)
}
