package main

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	commonpb "go.opentelemetry.io/proto/otlp/common/v1"
	resourcepb "go.opentelemetry.io/proto/otlp/resource/v1"
	tracepb "go.opentelemetry.io/proto/otlp/trace/v1"
	"google.golang.org/protobuf/proto"

	"github.com/clewtrace/clew/cmd/internal/config"
	"github.com/clewtrace/clew/frontend/deletions"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/backendtest"
	"github.com/clewtrace/clew/storage/backend/diskcache"
	"github.com/clewtrace/clew/storage/backend/stores"
	"github.com/clewtrace/clew/storage/crossblock/corrections"
	"github.com/clewtrace/clew/storage/deletion"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
	"github.com/clewtrace/clew/storage/tenant"
)

// virtualClew is a process with all roles and all background tasks, on a virtual clock and a bucket in memory.
// Nothing serves its ports.
type virtualClew struct {
	*process
	t      *testing.T
	c      *config.Config
	bucket *backendtest.Memory
	store  backend.Store // through which the process reaches the bucket
	stop   func()
	traces uint64

	mu       sync.Mutex
	requests map[string]int // by method and key, without the tenant
}

func newVirtualClew(t *testing.T) *virtualClew {
	c := testConfig(t)
	c.Multitenancy, c.Deletion.Enabled, c.SelfTracing.Enabled = true, true, false
	c.Compactor.RetentionBytes = 1 << 30
	c.Compactor.RetentionRulesFile, c.RemoteWrite.File = filepath.Join(t.TempDir(), "retention.yaml"), filepath.Join(t.TempDir(), "targets.yaml")
	// The spans of these tests are too old for remote write to send any, so it never connects.
	for name, text := range map[string]string{
		c.Compactor.RetentionRulesFile: `rules: [{query: '{ status = ok }', retention: 10d}]`,
		c.RemoteWrite.File:             `targets: [{name: all, endpoint: "http://127.0.0.1:1/write", tenants: ["*"]}]`,
	} {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	v := &virtualClew{t: t, c: c, requests: map[string]int{}}
	v.bucket = &backendtest.Memory{Around: func(op, key string, do func() error) error {
		if _, rest, ok := strings.Cut(key, "/"); ok {
			key = "TENANT/" + rest
		}
		v.mu.Lock()
		v.requests[op+" "+key]++
		v.mu.Unlock()
		return do()
	}}
	v.store = v.bucket
	return v
}

func (v *virtualClew) check(err error) {
	v.t.Helper()
	if err != nil {
		v.t.Fatal(err)
	}
}

func (v *virtualClew) start() {
	v.t.Helper()
	p, err := newProcess(v.c, io.Discard)
	v.check(err)
	cache := diskcache.Open(filepath.Join(v.c.DataDir, "cache"), 1<<30, func() (int64, error) { return 1 << 40, nil }, p.reg, slog.New(slog.DiscardHandler))
	p.stores = &stores.Stores{Staging: &backendtest.Memory{}, Store: cache.Before(v.store), DiskCache: cache, Cluster: "test"}
	ctx, cancel := context.WithCancel(v.t.Context())
	v.check(p.build(ctx))
	var tasks sync.WaitGroup
	for _, task := range p.tasks {
		tasks.Go(func() {
			if err := task(ctx); err != nil && ctx.Err() == nil {
				v.t.Error(err)
			}
		})
	}
	v.process, v.stop = p, func() {
		if v.process != nil {
			cancel()
			tasks.Wait()
			for _, l := range p.listeners {
				l.stop(ctx)
			}
			v.check(v.close())
			v.process, v.stop = nil, func() {}
		}
	}
	synctest.Wait()
}

func smallTenant(i int) tenant.ID { return tenant.ID(fmt.Sprint("small-", i)) }

// push sends one trace of two spans that began at a time.
func (v *virtualClew) push(id tenant.ID, at time.Time) {
	v.t.Helper()
	v.traces++
	trace := binary.BigEndian.AppendUint64(make([]byte, 8), v.traces)
	span := func(id, parent string) *tracepb.Span {
		return &tracepb.Span{TraceId: trace, SpanId: []byte(id), ParentSpanId: []byte(parent), Name: "GET", Kind: tracepb.Span_SPAN_KIND_SERVER,
			StartTimeUnixNano: uint64(at.UnixNano()), EndTimeUnixNano: uint64(at.Add(time.Millisecond).UnixNano())}
	}
	service := &commonpb.KeyValue{Key: "service.name", Value: &commonpb.AnyValue{Value: &commonpb.AnyValue_StringValue{StringValue: "shop"}}}
	body, err := proto.Marshal(&tracepb.TracesData{ResourceSpans: []*tracepb.ResourceSpans{{
		Resource:   &resourcepb.Resource{Attributes: []*commonpb.KeyValue{service}},
		ScopeSpans: []*tracepb.ScopeSpans{{Spans: []*tracepb.Span{span("11111111", ""), span("22222222", "11111111")}}},
	}}})
	v.check(err)
	_, err = v.distributor.Push(v.t.Context(), id, body)
	v.check(err)
}

// ask sends a request to the port of the web app, and returns the body of the response.
func (v *virtualClew) ask(id tenant.ID, method, path, body string) string {
	v.t.Helper()
	r, w := httptest.NewRequestWithContext(v.t.Context(), method, path, strings.NewReader(body)), httptest.NewRecorder()
	r.Header.Set(tenant.Header, string(id))
	r.Header.Set("Content-Type", "application/json")
	if v.local.Jaeger.ServeHTTP(w, r); w.Code/100 != 2 {
		v.t.Fatalf("%s %s: %d %s", method, path, w.Code, w.Body)
	}
	return w.Body.String()
}

// addIdleTenants gives some tenants a block with spans of five days ago, and queries it.
func (v *virtualClew) addIdleTenants(n int) {
	v.t.Helper()
	at := time.Now().Add(-5 * 24 * time.Hour)
	for i := range n {
		v.push(smallTenant(i), at)
	}
	for i := 0; i < n; i += 4 {
		v.push(smallTenant(i), at)
	}
	v.check(v.ingester.Flush(v.t.Context()))
	time.Sleep(time.Minute)
	for i := range n {
		path := fmt.Sprintf("/tempo/api/search?q=%%7B%%7D&start=%d&end=%d", at.Unix()-60, at.Unix()+60)
		if found := v.ask(smallTenant(i), http.MethodGet, path, ""); !strings.Contains(found, "traceID") {
			v.t.Fatalf("the search of %s finds %s", smallTenant(i), found)
		}
	}
}

// idleCost is what a process has used during some time, and what it holds afterwards.
type idleCost struct {
	requests, goroutines int
	byKey                map[string]int
	retained             int64 // without the cache of blocks, which has its own limit
}

// costUntilStop measures for some time, and then stops the process.
func (v *virtualClew) costUntilStop(d time.Duration) (c idleCost) {
	v.t.Helper()
	v.takeRequests()
	time.Sleep(d)
	synctest.Wait()
	c.byKey = v.takeRequests()
	c.goroutines = v.goroutines()
	for _, n := range c.byKey {
		c.requests += n
	}
	cached := map[tenant.ID]bool{}
	v.cache.Retain(func(id tenant.ID, _ int64) bool { cached[id] = true; return true })
	if len(cached) == 0 || len(cached) > 100 {
		v.t.Errorf("the block cache has data of %d idle tenants, want 1 to 100", len(cached))
	}
	v.cache.Close()
	c.retained = liveHeap()
	v.stop()
	c.retained -= liveHeap() // which leaves out the bucket
	return c
}

// goroutines counts those on the virtual clock. Other tests leave some behind, which come and go in real time.
func (v *virtualClew) goroutines() int {
	stacks := make([]byte, 8<<20)
	n := strings.Count(string(stacks[:runtime.Stack(stacks, true)]), ", synctest bubble ")
	if n == 0 {
		v.t.Fatal("no stack names its bubble")
	}
	return n
}

func liveHeap() int64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.GC()
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

func (v *virtualClew) takeRequests() map[string]int {
	v.mu.Lock()
	defer v.mu.Unlock()
	taken := v.requests
	v.requests = map[string]int{}
	return taken
}

// blockObjects counts the objects of a tenant's blocks, with their summaries and edge deltas.
func (v *virtualClew) blockObjects(id tenant.ID) (n int) {
	v.t.Helper()
	for _, prefix := range []string{string(id) + "/blocks/", corrections.Prefix(id)} {
		v.check(v.bucket.Client(nil).List(v.t.Context(), prefix, func(backend.Object) error { n++; return nil }))
	}
	return n
}

// metric returns the sum of the series of a gauge or counter.
func (v *virtualClew) metric(name string) (sum int) {
	v.t.Helper()
	families, err := v.reg.Gather()
	v.check(err)
	for _, f := range families {
		for _, m := range f.Metric {
			if f.GetName() == name {
				sum += int(m.GetGauge().GetValue() + m.GetCounter().GetValue())
			}
		}
	}
	return sum
}

// withIdleTenants runs a test on a process whose tenants all have a block, and no traffic. Every fourth
// block is large enough for summaries.
func withIdleTenants(t *testing.T, tenants int, test func(*virtualClew)) {
	t.Setenv("GOGC", "100") // the task that tunes the garbage collector cannot run on a virtual clock
	defer func(before uint64) { corrections.MinRows = before }(corrections.MinRows)
	corrections.MinRows = 4
	testwait.Bubble(t, func(t *testing.T) {
		v := newVirtualClew(t)
		v.c.Compactor.CorrectionsInterval = 20 * time.Minute // so that it passes several times
		v.start()
		defer func() { v.stop() }()
		v.addIdleTenants(tenants)
		test(v)
	})
}

// TestIdleTenantsCostNothing runs all background jobs of a process with few and with many idle tenants. It fails
// for a job that has a goroutine for every tenant, or that visits every tenant at least once an hour.
func TestIdleTenantsCostNothing(t *testing.T) {
	effort.Require(t, effort.Full)
	const few, many = 20, 220
	costs := map[int]idleCost{}
	for _, tenants := range []int{few, many} {
		withIdleTenants(t, tenants, func(v *virtualClew) {
			time.Sleep(70 * time.Minute) // remote write goes on for an hour after the last span
			if stored, err := corrections.List(t.Context(), v.bucket.Client(nil), smallTenant(0)); err != nil || len(stored) == 0 {
				t.Errorf("an idle tenant has no summaries: %v", err)
			}
			costs[tenants] = v.costUntilStop(65 * time.Minute)
		})
	}
	a, b := costs[few], costs[many]
	perTenant := (b.retained - a.retained) / (many - few)
	t.Logf("%d and %d tenants: %d and %d requests, %d and %d goroutines; %d bytes per tenant", few, many, a.requests, b.requests, a.goroutines, b.goroutines, perTenant)
	if b.requests-a.requests > (many-few)/2 || b.requests > 8*65 {
		t.Errorf("%d requests with %d tenants, and %d with %d:\n%v\n%v", a.requests, few, b.requests, many, a.byKey, b.byKey)
	}
	if b.goroutines-a.goroutines > (many-few)/10 {
		t.Errorf("%d goroutines with %d tenants, and %d with %d", a.goroutines, few, b.goroutines, many)
	}
	if perTenant > 12<<10 {
		t.Errorf("an idle tenant takes %d bytes", perTenant)
	}
}

// TestIdleTenantsAreServed checks that new spans, a deletion and retention take effect on time among idle tenants.
func TestIdleTenantsAreServed(t *testing.T) {
	tenants := effort.Size(t, 5, 120) // enough for the compactor to visit them in turns
	withIdleTenants(t, tenants, func(v *virtualClew) {
		t, stored := v.t, time.Now()
		v.stop()
		time.Sleep(v.c.Compactor.Retention - 30*time.Minute)
		v.start()
		time.Sleep(7 * time.Minute)
		if n := v.metric("clew_duty_idle_tenants"); n != 2*tenants {
			t.Errorf("findings and remote write are paused %d times for %d tenants", n, tenants)
		}

		evaluations := v.metric("clew_frontend_findings_evaluations_total")
		v.push(smallTenant(0), time.Now().Add(-5*24*time.Hour))
		time.Sleep(5 * time.Second)
		if running, n := v.metric("clew_duty_tenants"), v.metric("clew_frontend_findings_evaluations_total")-evaluations; running != 2 || n != 1 {
			t.Errorf("after a tenant's new spans, %d duties run and findings were computed %d times; want 2 and 1", running, n)
		}

		var receipt struct {
			ID    string
			State deletion.State
		}
		v.check(json.Unmarshal([]byte(v.ask(smallTenant(1), http.MethodPost, deletions.Path, `{"traceIds": ["2"], "now": true}`)), &receipt))
		time.Sleep(15 * time.Minute)
		v.check(json.Unmarshal([]byte(v.ask(smallTenant(1), http.MethodGet, deletions.Path+"/"+receipt.ID, "")), &receipt))
		if n, others := v.blockObjects(smallTenant(1)), v.blockObjects(smallTenant(2)); receipt.State != deletion.Finished || n > 0 || others == 0 {
			t.Errorf("the deletion of a tenant's only trace is %s and leaves %d objects; another tenant has %d", receipt.State, n, others)
		}

		// Blocks expire on the hour.
		time.Sleep(time.Until(stored.Add(v.c.Compactor.Retention+time.Hour).Truncate(time.Hour)) + v.c.Compactor.Grace + 5*time.Minute)
		for i := 2; i < tenants; i++ {
			if n := v.blockObjects(smallTenant(i)); n > 0 {
				t.Fatalf("%s still has %d objects of expired blocks", smallTenant(i), n)
			}
		}
	})
}
