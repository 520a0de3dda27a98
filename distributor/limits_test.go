package distributor

import (
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"
	"time"
	"uuid"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"
	"go.opentelemetry.io/collector/pdata/ptrace/ptraceotlp"
	"google.golang.org/grpc/codes"

	"github.com/clewtrace/clew/distributor/replicate"
	"github.com/clewtrace/clew/internal/cluster/portion"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/tenant/limits"
)

// TestBucket sends requests of random sizes as fast as they are accepted, on a fake clock. The total must
// match the rate limit.
func TestBucket(t *testing.T) {
	seed := testseed.New(t)
	rng := rand.New(rand.NewPCG(seed, 0))
	const perSecond, burst, largest = 1000, 3000, 10_000
	var b bucket
	begin := time.Unix(1000, 0)
	now, sent := begin, 0.0
	for range 10_000 {
		n := float64(rng.IntN(largest))
		if wait := b.take(now, perSecond, burst, n); wait > 0 {
			now = now.Add(wait)
			if again := b.take(now, perSecond, burst, n); again > 0 {
				t.Fatalf("refused again after the time that was said, %s: for %s", wait, again)
			}
		}
		sent += n
		if most := burst + largest + perSecond*now.Sub(begin).Seconds(); sent > most {
			t.Fatalf("%.0f bytes in %s, at most %.0f allowed", sent, now.Sub(begin), most)
		}
	}
	if passed := now.Sub(begin).Seconds(); sent < 0.99*perSecond*passed {
		t.Errorf("%.0f bytes in %.0f s: more could have come", sent, passed)
	}
}

func valueOf(c prometheus.Metric) float64 {
	var m dto.Metric
	_ = c.Write(&m)
	return m.GetCounter().GetValue() + m.GetGauge().GetValue() // it is one of them
}

func seriesOf(c prometheus.Collector) (n int) {
	all := make(chan prometheus.Metric)
	go func() { c.Collect(all); close(all) }()
	for range all {
		n++
	}
	return n
}

func limitedDistributor(t testing.TB, in limits.Ingest, o Options, to replicate.Pusher) *Distributor {
	t.Helper()
	c := limits.DefaultConfig()
	if in.RateStrategy == "" {
		in.RateStrategy = "local"
	}
	c.Ingest = in
	var err error
	if o.Limits, err = limits.New(c, limits.Options{}); err != nil {
		t.Fatal(err)
	}
	d, err := New(DefaultConfig(), replicate.Alone(portion.Identity{Name: "i", Incarnation: uuid.New()}, to), o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(d.Close)
	return d
}

// TestRateIsRefusedRetryably checks the response that a rate-limited client gets.
func TestRateIsRefusedRetryably(t *testing.T) {
	reg := prometheus.NewRegistry()
	d := limitedDistributor(t, limits.Ingest{RateBytes: 1, BurstBytes: 1, RateStrategy: "global"}, Options{Registerer: reg, Distributors: func() int { return 4 }}, new(recorder))
	body := wireOf(t, false)
	if _, err := d.Push(t.Context(), "acme", body); err != nil {
		t.Fatalf("the first request: %v", err)
	}
	_, err := d.Push(t.Context(), "acme", body)
	var r *portion.Refusal
	if !errors.As(err, &r) || r.Reason != "rate_bytes" || !strings.Contains(r.Detail, "limits.ingest.rate_bytes") {
		t.Fatalf("the second one: %v", err)
	}
	if least := time.Duration(len(body)-1) * 3 * time.Second; r.RetryAfter < least { // a quarter of a byte in a second
		t.Errorf("try again after %s, want at least %s", r.RetryAfter, least)
	}
	if st := toStatus(err); st.Code() != codes.Unavailable || len(st.Details()) != 1 {
		t.Errorf("gRPC: %v", st)
	}
	if _, err := d.Push(t.Context(), "other", body); err != nil {
		t.Errorf("another tenant: %v", err)
	}
	req := httptest.NewRequest(http.MethodPost, "/v1/traces", strings.NewReader(string(body)))
	req.Header.Set("Content-Type", typeProto)
	w := httptest.NewRecorder()
	if _, err := d.Push(t.Context(), "single-tenant", body); err != nil {
		t.Fatal(err)
	}
	d.NewHTTPHandler().ServeHTTP(w, req)
	if after, _ := strconv.Atoi(w.Header().Get("Retry-After")); w.Code != http.StatusTooManyRequests || after < 10 {
		t.Errorf("HTTP: %d, Retry-After %q", w.Code, w.Header().Get("Retry-After"))
	}
	if n := valueOf(d.m.throttled.WithLabelValues("acme", "rate_bytes")); n != 1 {
		t.Errorf("%v refusals counted, want 1", n)
	}
}

// TestRefusalsAreLogged checks that repeated refusals of one client produce one log line.
func TestRefusalsAreLogged(t *testing.T) {
	var log strings.Builder
	d := limitedDistributor(t, limits.Ingest{RateBytes: 1}, Options{Logger: slog.New(slog.NewTextHandler(&log, nil))}, new(recorder))
	for range 10 {
		_, _ = d.Push(t.Context(), "acme", wireOf(t, false)) // all but the first are refused
	}
	if n, lines := valueOf(d.m.throttled.WithLabelValues("acme", "rate_bytes")), strings.Count(log.String(), "push refused"); n != 9 || lines != 1 || !strings.Contains(log.String(), "limits.ingest.rate_bytes") {
		t.Errorf("%v refusals counted, %d lines in the log: %s", n, lines, log.String())
	}
}

// TestRefusedBytesAreGivenBack checks that a push that ingesters refuse does not count toward the rate
// limit.
func TestRefusedBytesAreGivenBack(t *testing.T) {
	body := wireOf(t, false)
	full := &portion.Refusal{Reason: "live_bytes", RetryAfter: time.Second}
	d := limitedDistributor(t, limits.Ingest{RateBytes: 1}, Options{}, &recorder{err: []error{full, full, full}})
	for n := range 4 {
		var r *portion.Refusal
		if _, err := d.Push(t.Context(), "acme", body); n < 3 && (!errors.As(err, &r) || r.Reason != "live_bytes") || n == 3 && err != nil {
			t.Errorf("push %d: %v", n, err)
		}
	}
}

// TestRulesAndUsage pushes spans that a tenant's rules modify, and checks its usage metrics.
func TestRulesAndUsage(t *testing.T) {
	to := new(recorder)
	d := limitedDistributor(t, limits.Ingest{MaxSpanAge: time.Hour, DropAttributes: []string{"span.secret"}, UsageAttribute: "team"}, Options{}, to)
	td := ptrace.NewTraces()
	for r := range maxUsageValues + 5 {
		rs := td.ResourceSpans().AppendEmpty()
		rs.Resource().Attributes().PutStr("team", fmt.Sprint(r))
		s := rs.ScopeSpans().AppendEmpty().Spans().AppendEmpty()
		s.SetName("old")
		s.SetTraceID([16]byte{1})
		s.SetSpanID([8]byte{byte(r), byte(r >> 8), 1})
		s.Attributes().PutStr("secret", "x")
		s.SetStartTimestamp(1)
		if r%2 == 0 {
			s.SetName("new")
			s.SetStartTimestamp(pcommon.NewTimestampFromTime(time.Now()))
		}
	}
	body, err := ptraceotlp.NewExportRequestFromTraces(td).MarshalProto()
	if err != nil {
		t.Fatal(err)
	}
	out, err := d.Push(t.Context(), "acme", body)
	if err != nil || out.Spans != (maxUsageValues+6)/2 || out.Dropped["too_old"] != (maxUsageValues+4)/2 || !strings.Contains(out.Message(), "limits.ingest.max_span_age") {
		t.Fatalf("%+v, %v", out, err)
	}
	for _, name := range to.names {
		if name != "new" {
			t.Fatalf("span %q was kept", name)
		}
	}
	if n := valueOf(d.m.attributes.WithLabelValues("acme", "dropped")); n != (maxUsageValues+6)/2 {
		t.Errorf("%v attributes dropped", n)
	}
	if n := valueOf(d.m.usedSpans.WithLabelValues("acme", "team", otherValues)); n != 3 {
		t.Errorf("%v spans of others, want 3", n)
	}
	if n := seriesOf(d.m.usedSpans); n != maxUsageValues+1 {
		t.Errorf("%d series, want %d", n, maxUsageValues+1)
	}
}

// BenchmarkLimits pushes an ordinary request of a tenant without limits, with a rate, and
// with rules for attributes, of which alone the last ones cost anything.
func BenchmarkLimits(b *testing.B) {
	for _, c := range []struct {
		name string
		in   limits.Ingest
	}{{"none", limits.Ingest{}}, {"rate", limits.Ingest{RateBytes: 1 << 50}}, {"cut", limits.Ingest{MaxAttributeBytes: 2048}}, {"drop", limits.Ingest{DropAttributes: []string{"span.db.statement", "span.http.*"}}}} {
		b.Run(c.name, func(b *testing.B) {
			d := limitedDistributor(b, c.in, Options{}, nullPusher{})
			req := ordinaryRequest(b)
			b.ReportAllocs()
			b.SetBytes(int64(len(req)))
			for b.Loop() {
				if _, err := d.Push(b.Context(), "acme", req); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
