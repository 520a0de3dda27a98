package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/clewtrace/clew/integration/bench/harness"
	"github.com/clewtrace/clew/integration/bench/host"
	"github.com/clewtrace/clew/internal/loadgen"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/blocklist"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/tenant"
)

// spansPerPush is the size of a small tenant's requests.
const spansPerPush = 20

// tenantsServer is a server with multitenancy on a bucket, and otherwise with the defaults.
type tenantsServer struct {
	*harness.Server
	l        *lab
	place    *storeLocation
	tenants  *http.Client
	pushes   uint64
	lastPush time.Time
	rows     []tenantsRow
}

// startingTenants guards the lab while the servers of tenantsPart restart concurrently.
var startingTenants sync.Mutex

func (l *lab) newTenantsServer() (*tenantsServer, error) {
	place, err := l.newStoreLocation(true)
	if err != nil {
		return nil, err
	}
	s := &tenantsServer{l: l, place: place, tenants: &http.Client{Timeout: 2 * time.Minute, Transport: &http.Transport{MaxIdleConnsPerHost: 16}}}
	return s, s.start()
}

// start starts the server, with the data that it had before.
func (s *tenantsServer) start() error {
	startingTenants.Lock()
	defer startingTenants.Unlock()
	next, err := s.l.NewServer(s.place.dataDir, append([]string{"multitenancy=true"}, s.place.settings...)...)
	if err != nil {
		return err
	}
	s.Server = next
	return s.WaitRead(s.l.Ctx)
}

func (s *tenantsServer) close() {
	s.tenants.CloseIdleConnections()
	s.Kill()
}

func (s *tenantsServer) wait(d time.Duration) error {
	select {
	case <-s.l.Ctx.Done():
		return s.l.Ctx.Err()
	case <-time.After(d):
		return nil
	}
}

func smallTenant(i int) string { return fmt.Sprintf("small-%04d", i) }

// ask sends a request of a tenant: a GET, or a POST of OTLP if there is a body.
func (s *tenantsServer) ask(ctx context.Context, id string, to harness.Port, path string, body []byte) ([]byte, error) {
	method := http.MethodGet
	if body != nil {
		method = http.MethodPost
	}
	req, err := http.NewRequestWithContext(ctx, method, s.URL(to, path), bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	req.Header.Set(tenant.Header, id)
	if body != nil {
		req.Header.Set("Content-Type", "application/x-protobuf")
	}
	resp, err := s.tenants.Do(req)
	if err != nil {
		return nil, err
	}
	defer func() { _ = resp.Body.Close() }()
	answer, err := io.ReadAll(resp.Body)
	if err == nil && resp.StatusCode != http.StatusOK {
		err = fmt.Errorf("tenant %s: %w", id, &harness.StatusError{Code: resp.StatusCode, Path: path, Body: answer})
	}
	return answer, err
}

// push sends one request for each of the first tenants, evenly within some time. The spans begin at about origin.
func (s *tenantsServer) push(tenants int, origin time.Time, within time.Duration) error {
	err := s.eachTenant(tenants, origin, within, func(ctx context.Context, id string, spans []byte) error {
		_, err := s.ask(ctx, id, harness.PortOTLPHTTP, "/v1/traces", spans)
		return err
	})
	s.lastPush = time.Now()
	return err
}

// store writes a block for each of the first tenants straight into the bucket, as the server would after one push.
// That is several times faster, because an ingester builds one block at a time.
func (s *tenantsServer) store(tenants int, origin time.Time) (err error) {
	bucket, err := s.place.open()
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, bucket.Close()) }()
	manifests, err := manifest.Open(bucket, manifest.Options{Cluster: clusterID})
	if err != nil {
		return err
	}
	blocks := blocklist.New(bucket, manifests, blocklist.Options{})
	return s.eachTenant(tenants, origin, 0, func(ctx context.Context, id string, spans []byte) error {
		set := columns.New(id, columns.DefaultOptions())
		if _, err := set.Append(spans, uint64(origin.UnixNano())); err != nil {
			return err
		}
		set.Seal()
		err := addBlock(ctx, blocks, tenant.ID(id), set)
		for try := 0; err != nil && try < 5 && s.wait(5*time.Second) == nil; try++ { // requests time out on a busy machine
			err = addBlock(ctx, blocks, tenant.ID(id), set)
		}
		return err
	})
}

func addBlock(ctx context.Context, blocks *blocklist.List, id tenant.ID, set *columns.Set) error {
	version, err := blocks.BeginBlock(ctx, id)
	if err != nil {
		return err
	}
	m, err := blocks.Build(ctx, blocks.Store(), set, block.WriteOptions{Tenant: id, ClusterID: clusterID})
	if err == nil {
		_, err = blocks.Add(ctx, m, version)
	}
	return err
}

// eachTenant generates one request for each of the first tenants, and calls do for several of them at a time.
func (s *tenantsServer) eachTenant(tenants int, origin time.Time, within time.Duration, do func(ctx context.Context, id string, spans []byte) error) error {
	cfg := loadgen.DefaultConfig()
	s.pushes++
	cfg.Seed, cfg.Origin, cfg.SpansPerRequest, cfg.LateTraces = s.l.Seed+s.pushes, origin, spansPerPush, 0
	gen, err := loadgen.New(cfg)
	if err != nil {
		return err
	}
	g, ctx := errgroup.WithContext(s.l.Ctx)
	g.SetLimit(16)
	began := time.Now()
	for i := 0; i < tenants && ctx.Err() == nil; i++ {
		r, ok := gen.Next(nil)
		if !ok {
			return errors.Join(errors.New("the generator has ended"), g.Wait())
		}
		g.Go(func() error { return do(ctx, smallTenant(i), r.Body) })
		time.Sleep(time.Until(began.Add(within * time.Duration(i+1) / time.Duration(tenants))))
	}
	return errors.Join(g.Wait(), s.l.Ctx.Err())
}

// flushAll puts all spans into blocks in the bucket. For thousands of tenants, that can outlast one request.
func (s *tenantsServer) flushAll() (err error) {
	for began := time.Now(); time.Since(began) < time.Hour; {
		if err = s.Build(s.l.Ctx); err == nil || s.wait(time.Second) != nil {
			break
		}
	}
	return err
}

// tenantsTotals is what a server has used since its start.
type tenantsTotals struct {
	at       time.Time
	cpu      time.Duration
	requests float64
}

// tenantsHeld is what a server holds at one moment.
type tenantsHeld struct {
	heap, resident     int64
	goroutines, series int
}

// tenantsCost has the CPU time and the bucket requests per minute.
type tenantsCost struct {
	tenantsHeld
	cpu      time.Duration
	requests float64
}

// totals includes the CPU time of one scrape between two calls.
func (s *tenantsServer) totals() (tenantsTotals, error) {
	values, err := s.Metrics()
	if err != nil {
		return tenantsTotals{}, err
	}
	cpu, err := host.CPU(s.PID())
	// The counters by tenant lose the series of idle tenants, so their sum can fall.
	return tenantsTotals{time.Now(), cpu, values["clew_storage_s3_request_seconds_count"]}, err
}

var heapAlloc = regexp.MustCompile(`(?m)^# HeapAlloc = (\d+)$`)

func (s *tenantsServer) holds() (h tenantsHeld, err error) {
	if h.resident, err = host.ProcField(fmt.Sprintf("/proc/%d/status", s.PID()), "VmRSS:"); err != nil {
		return h, err
	}
	h.resident *= 1024
	var profile []byte
	for range 2 { // the second collection empties the pools
		if profile, err = s.Get(harness.PortTempo, "/debug/pprof/heap?gc=1&debug=1", nil); err != nil {
			return h, err
		}
	}
	found := heapAlloc.FindSubmatch(profile)
	if found == nil {
		return h, errors.New("the heap profile has no HeapAlloc")
	}
	if h.heap, err = strconv.ParseInt(string(found[1]), 10, 64); err != nil {
		return h, err
	}
	text, err := s.Get(harness.PortTempo, "/metrics", nil)
	for line := range strings.Lines(string(text)) {
		if !strings.HasPrefix(line, "#") {
			h.series++
		}
	}
	h.goroutines = int(harness.ParseMetrics(string(text))["go_goroutines"])
	return h, err
}
