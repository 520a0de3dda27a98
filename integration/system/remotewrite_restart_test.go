package system

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"google.golang.org/grpc/metadata"

	"github.com/clewtrace/clew/integration/harness"
	"github.com/clewtrace/clew/storage/backend/s3test"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/limits"
)

// TestRemoteWriteReset loses the state in several ways, after a real Prometheus has counted the last minutes.
func TestRemoteWriteReset(t *testing.T) {
	effort.Require(t, effort.Full)
	t.Parallel()
	const calls, traces = "traces_spanmetrics_calls_total", 40
	prometheus, dir := harness.StartReceiver(t), t.TempDir()
	folder := filepath.Join(dir, "store", string(tenant.Single))
	state := filepath.Join(folder, "state", "remote_write.main")
	flags := []string{"--set", "self_tracing.enabled=false"}
	p := harness.Start(t, dir, flags...)
	p.MustSend(t, checkouts(0, traces/2, time.Now().Add(-10*time.Minute)))
	p.Stop(t, syscall.SIGKILL)
	flags = append(flags, harness.RemoteWriteTo(t, "{name: main, endpoint: '"+prometheus.URL+"/api/v1/write'}", time.Second)...)
	p = harness.Start(t, dir, flags...)
	prometheus.AwaitGrowth(t, calls, traces/2*spansPerCheckout)
	backup, err := os.ReadFile(state)
	if err != nil {
		t.Fatal(err)
	}
	p.MustSend(t, checkouts(traces/2, traces/2, time.Now().Add(-2*time.Minute)))
	prometheus.AwaitGrowth(t, calls, traces*spansPerCheckout)

	for _, c := range []struct {
		name    string
		stopped bool
		lose    func() error
	}{
		{"deleted while running", false, func() error { return os.Remove(state) }},
		{"deleted", true, func() error { return os.RemoveAll(filepath.Dir(state)) }},
		{"damaged", true, func() error { return os.WriteFile(state, backup[:len(backup)/2], 0o600) }},
		{"restored", true, func() error { return os.WriteFile(state, backup, 0o600) }},
		{"deleted with its watermark", true, func() error {
			if err := os.Remove(state); err != nil {
				return err
			}
			return os.RemoveAll(filepath.Join(folder, "remote_write"))
		}},
	} {
		if c.stopped {
			p.Stop(t, syscall.SIGKILL)
		}
		// A running process may replace the object at the same moment, and then nothing is lost.
		testwait.Until(t, c.name+": the counters are reset", func() bool {
			if c.lose != nil {
				if err := c.lose(); err != nil && !os.IsNotExist(err) {
					t.Fatal(err)
				}
				if c.stopped {
					p, c.lose = harness.Start(t, dir, flags...), nil
				}
			}
			time.Sleep(200 * time.Millisecond)
			if p.Metric(t, "clew_duty_restarts_total") > 0 {
				c.lose = nil
			}
			return p.Metric(t, "clew_remote_write_resets_total") > 0
		})
		now := float64(time.Now().Unix() + 1)
		testwait.Until(t, c.name+": remote write has caught up", func() bool { return p.Metric(t, "clew_remote_write_reached_timestamp_seconds") > now })
		if got := prometheus.Counted(t, calls); got != traces*spansPerCheckout {
			t.Fatalf("%s: Prometheus counts %v calls, want %d", c.name, got, traces*spansPerCheckout)
		}
	}
}

// TestRemoteWriteOfRulesSurvivesKill kills a process whose recorded samples wait for a real Prometheus, and
// removes one of its rules.
func TestRemoteWriteOfRulesSurvivesKill(t *testing.T) {
	effort.Require(t, effort.Full)
	t.Parallel()
	prometheus, dir := harness.StartReceiver(t), t.TempDir()
	to, err := url.Parse(prometheus.URL)
	if err != nil {
		t.Fatal(err)
	}
	var down atomic.Bool
	proxy := httputil.NewSingleHostReverseProxy(to)
	door := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if down.Load() {
			w.WriteHeader(http.StatusBadGateway)
		} else {
			proxy.ServeHTTP(w, r)
		}
	}))
	defer door.Close()
	file := filepath.Join(t.TempDir(), "rules.yaml")
	run := func(rules string) *harness.Process {
		if err := os.WriteFile(file, []byte("groups: [{name: g, interval: 1s, query_offset: 0s, rules: [{record: clock, expr: vector(time())}"+rules+"]}]"), 0o600); err != nil {
			t.Fatal(err)
		}
		return harness.Start(t, dir, append(harness.RemoteWriteTo(t, "{name: main, endpoint: '"+door.URL+"/api/v1/write'}", time.Minute), "--set", "self_tracing.enabled=false", "--set", "ruler.path="+file)...)
	}
	await := func(query string) {
		t.Helper()
		testwait.Until(t, query, func() bool { ok, _ := prometheus.Has(query); time.Sleep(100 * time.Millisecond); return ok })
	}
	p := run(", {record: removed, expr: vector(1)}")
	await("count_over_time(removed[1h]) > 2")
	down.Store(true)
	testwait.Until(t, "samples wait", func() bool { return p.Metric(t, "clew_remote_write_retries_total") > 1 })
	p.Stop(t, syscall.SIGKILL)
	down.Store(false)
	p = run("")
	await(fmt.Sprint("clock > ", time.Now().Unix()+1))
	await("absent(removed) and on () timestamp(clock) - min_over_time(clock[1h]) < 240") // before the lookback would end it
	for _, points := range prometheus.Matrix(t, "query", url.Values{"query": {"clock[1h]"}}) {
		for i, point := range points {
			if want := points[0][0] + float64(i); point != [2]float64{want, want} {
				t.Fatalf("sample %d is not that of %v: %v", i, want, points)
			}
		}
	}
	if dropped := p.Metric(t, "clew_remote_write_dropped_samples_total"); dropped > 0 {
		t.Errorf("%v samples are dropped", dropped)
	}
}

// TestRemoteWriteOfIdleTenants counts the requests to a real bucket, in a cluster whose frontend sends samples
// and evaluates rules every second for tenants without new spans.
func TestRemoteWriteOfIdleTenants(t *testing.T) {
	effort.Require(t, effort.Full)
	t.Parallel() // it waits most of the time
	const tenants = 3
	prometheus, rules := harness.StartReceiver(t), t.TempDir()
	if err := os.Mkdir(filepath.Join(rules, harness.IdleTenant(0)), 0o700); err != nil {
		t.Fatal(err)
	}
	group := `groups: [{name: g, interval: 1s, rules: [{alert: Busy, expr: 'rate(traces_spanmetrics_calls_total[5m]) > 99'}, {record: calls, expr: 'sum(increase(traces_spanmetrics_calls_total[1h]))'}]}]`
	if err := os.WriteFile(filepath.Join(rules, harness.IdleTenant(0), "rules.yaml"), []byte(group), 0o600); err != nil {
		t.Fatal(err)
	}
	var mu sync.Mutex
	var requests []string
	bucket := s3test.Start(t).Proxy(t)
	bucket.Hook(func(operation, key string) s3test.Fault {
		mu.Lock()
		defer mu.Unlock()
		// A process checks the limits of one tenant every few seconds, however many there are.
		if strings.HasPrefix(key, "tenant-") && !strings.HasSuffix(key, "/"+limits.Object) {
			requests = append(requests, operation+" "+key)
		}
		return s3test.Fault{}
	})
	common := append(harness.OnS3(&bucket.Server), "--set", "multitenancy=true", "--set", "self_tracing.enabled=false", "--set", "ring.enabled=true", "--set", "ring.port=0", "--set", "ring.replication_factor=1")
	backend := harness.Start(t, t.TempDir(), append(common, "--target", "distributor,ingester,querier", "--set", "ring.name=backend")...)
	send := func(id, first int) {
		testwait.NoError(t, "spans are accepted", func() error {
			return backend.Send(metadata.AppendToOutgoingContext(t.Context(), tenant.MetadataKey, harness.IdleTenant(id)), checkouts(first, 1, time.Now().Add(-10*time.Minute)))
		})
		backend.Flush(t)
	}
	for id := range tenants {
		send(id, id)
	}
	address, _ := backend.RingOf(t)
	frontend := harness.Start(t, t.TempDir(), append(append(common, harness.RemoteWriteTo(t, `{name: main, tenants: ["*"], endpoint: '`+prometheus.URL+"/api/v1/write'}", time.Second)...),
		"--target", "frontend", "--set", "ring.name=frontend", "--set", "ring.join=["+address+"]", "--set", "ruler.path="+rules)...)
	prometheus.AwaitGrowth(t, "traces_spanmetrics_calls_total", tenants*spansPerCheckout)

	takeRequests := func() (taken []string) {
		mu.Lock()
		defer mu.Unlock()
		taken, requests = requests, nil
		return taken
	}
	if len(takeRequests()) == 0 {
		t.Fatal("no request was seen")
	}
	// The window is longer than a querier caches a manifest otherwise, and than the ruler's pause between saves.
	for began := time.Now(); ; {
		sent := frontend.Metric(t, "clew_remote_write_samples_total")
		time.Sleep(12 * time.Second)
		taken := takeRequests()
		if len(taken) == 0 && frontend.Metric(t, "clew_remote_write_samples_total") > sent {
			break
		}
		if time.Since(began) > 5*time.Minute {
			t.Fatalf("idle tenants cost these requests in 12 s: %q", taken)
		}
	}
	send(1, tenants) // which is in a block at once, and in no cached manifest
	prometheus.AwaitGrowth(t, "traces_spanmetrics_calls_total", (tenants+1)*spansPerCheckout)
}
