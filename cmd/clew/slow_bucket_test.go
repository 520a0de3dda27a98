package main

import (
	"context"
	"encoding/hex"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/clewtrace/clew/internal/loadgen"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/crossblock/corrections"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
	"github.com/clewtrace/clew/storage/tenant"
)

// bucketQuestion is some requests that a client sends together, and the most that they may cost on a cold process.
type bucketQuestion struct {
	name  string
	paths []string
	want  string // is in the first answer
	trips int    // round trips in sequence
	kB    int64
}

// TestCostsOnASlowBucket bounds the round trips and bytes of lookups, searches and the main pages, for a day in
// hourly blocks. Only reads of the bucket take time on the virtual clock, so the counts do not depend on the machine.
// Those of concurrent work vary a little with the order in which it fills the caches.
func TestCostsOnASlowBucket(t *testing.T) {
	withSlowBucket(t, 24, 5000, func(s *slowClew) {
		hour, day := time.Hour, 24*time.Hour
		for _, q := range []bucketQuestion{
			{"trace", s.lookUp(s.oldTrace), "spanId", 3, 300},
			{"absent trace", s.lookUp(absentTrace), "", 3, 20},

			{"search with many hits", s.search(`{ status = error }`, 20), "traceID", 5, 450},
			{"search for all hits", s.search(`{ resource.service.name = "checkout" && duration > 100ms }`, 5000), "traceID", 7, 10000},
			{"search without hits", s.search(`{ span.user.id = "nobody" }`, 20), "", 5, 4500},
			{"list of services", s.tempo("v2/search/tag/resource.service.name/values", nil), "checkout", 4, 450},
			{"rate with exemplars", s.tempo("metrics/query_range", url.Values{"q": {`{ } | rate() by (resource.service.name)`}, "step": {"300"}}), "exemplars", 5, 4800},

			{"start page, hour", s.page(hour, startPage), "storefront", 8, 550},
			{"start page, day", s.page(day, startPage), "storefront", 6, 2900},
			{"map, hour", s.page(hour, mapPage), "storefront", 8, 600},
			{"map, day", s.page(day, mapPage), "storefront", 8, 4200},
			{"errors, hour", s.page(hour, errorsPage), "groups", 11, 5500},
			{"errors, day", s.page(day, errorsPage), "storefront", 13, 11500},
			{"service, hour", s.page(hour, servicePage), "storefront", 10, 950},
			{"service, day", s.page(day, servicePage), "storefront", 9, 4000},
			{"versions with release checks", s.page(day, []string{"versions?service=storefront"}), "verdict", 12, 2900},
		} {
			s.restart()
			s.checkCost(q)
		}

		// After a pause, all small objects are checked at once.
		s.checkCost(bucketQuestion{"another trace", s.lookUp(s.oldTrace), "spanId", 3, 300})
		time.Sleep(7 * time.Second)
		s.checkCost(bucketQuestion{"cached trace after a pause", s.lookUp(s.oldTrace), "spanId", 1, 1})

		s.c.Querier.Concurrency = 2 // which makes the blocks many enough for the trace index
		s.restart()
		s.checkCost(bucketQuestion{"trace by the index", s.lookUp(s.oldTrace), "spanId", 5, 350})
	})
}

// TestCostsOfFreshBlocksOnASlowBucket is TestCostsOnASlowBucket for the newest hours, whose blocks share traces and have
// no edge deltas yet. A fault goes on in them. After four minutes, no incident of it is stored. The bytes
// vary by a factor of two, because concurrent queries share a read only if they ask for the same range.
func TestCostsOfFreshBlocksOnASlowBucket(t *testing.T) {
	for _, age := range []time.Duration{4 * time.Minute, 100 * time.Minute} {
		t.Run(age.String(), func(t *testing.T) {
			withFreshBlocks(t, age, func(s *slowClew) {
				for _, q := range []bucketQuestion{
					{"map", s.page(time.Hour, mapPage), "storefront", 11, 8500},
					{"incidents", s.page(time.Hour, []string{"findings?causes=false"}), "payment", 12, 8500},
					{"incidents with causes", s.page(time.Hour, []string{"findings?causes=true"}), "payment", 12, 8500},
				} {
					s.restart()
					s.checkCost(q)
				}
			})
		})
	}
}

// The routes that the pages of the web app ask for their content.
var (
	startPage   = []string{"services?", "namespaces?recent=true", "deployments?"}
	mapPage     = []string{"graph?", "namespaces?recent=true"}
	errorsPage  = []string{"errors?stacks=true&echoes=true", "namespaces?recent=true"}
	servicePage = []string{"services?service=storefront", "deployments?service=storefront", "versions?service=storefront&check=false", "graph?service=storefront"}
)

const absentTrace = "7f3c59a1d2e84b6f90a1b2c3d4e5f607"

// roundTrip is how long a read of a slowBucket takes.
const roundTrip = 30 * time.Millisecond

// slowBucket delays reads while it is slow, and counts their bytes.
type slowBucket struct {
	backend.Store
	slow  atomic.Bool
	bytes atomic.Int64

	mu    sync.Mutex
	began time.Time
	reads []string // since began, each with its round
}

func (b *slowBucket) wait(what string) {
	if b.slow.Load() {
		b.mu.Lock()
		b.reads = append(b.reads, fmt.Sprint(int(time.Since(b.began)/roundTrip)+1, " ", what))
		b.mu.Unlock()
		time.Sleep(roundTrip)
	}
}

func (b *slowBucket) ReadRange(ctx context.Context, key string, off, length int64) ([]byte, error) {
	b.wait(fmt.Sprintf("%s, %d bytes at %d", key, length, off))
	b.bytes.Add(length)
	return b.Store.ReadRange(ctx, key, off, length)
}

func (b *slowBucket) Read(ctx context.Context, key string, known backend.Tag) ([]byte, backend.Tag, error) {
	b.wait(key)
	data, tag, err := b.Store.Read(ctx, key, known)
	b.bytes.Add(int64(len(data)))
	return data, tag, err
}

func (b *slowBucket) Stat(ctx context.Context, key string) (backend.Object, error) {
	b.wait("stat " + key)
	return b.Store.Stat(ctx, key)
}

func (b *slowBucket) List(ctx context.Context, prefix string, fn func(backend.Object) error) error {
	b.wait("list " + prefix)
	return b.Store.List(ctx, prefix, fn)
}

// slowClew is a virtualClew with one tenant, whose spans are in hourly blocks of a slowBucket.
type slowClew struct {
	*virtualClew
	far        *slowBucket
	start, end time.Time // of the spans
	oldTrace   string    // the ID of a trace of the first hour
}

// withSlowBucket stores the traffic of a shop for some hours, and lets the compactor index it.
func withSlowBucket(t *testing.T, hours int, spansPerHour int64, test func(*slowClew)) {
	withBlocks(t, hours, spansPerHour, test, func(s *slowClew) {
		s.setRange(hours, time.Now().Add(-3*time.Hour))
		for hour := range hours {
			s.storeHour(hour, spansPerHour)
		}
		time.Sleep(140 * time.Minute) // until the summaries are due and stored
	})
}

// withFreshBlocks is withSlowBucket for three hours of traffic without a pause, which has ended some time ago.
func withFreshBlocks(t *testing.T, age time.Duration, test func(*slowClew)) {
	const hours, spansPerHour = 3, 20_000
	withBlocks(t, hours, spansPerHour, test, func(s *slowClew) {
		s.setRange(hours, time.Now().Truncate(time.Hour))
		fault, err := loadgen.ParseFault("errors service=payment share=0.8 from=-20m", s.end)
		s.check(err)
		cfg := loadgen.DefaultConfig()
		cfg.Origin, cfg.Faults = s.start, []loadgen.Fault{fault}
		cfg.Spans, cfg.SpansPerSecond, cfg.SpansPerRequest = hours*spansPerHour, spansPerHour/time.Hour.Seconds(), 100
		all := s.generate(cfg)
		for requests := range slices.Chunk(all, (len(all)+hours-1)/hours) {
			s.storeBlock(requests)
		}
		time.Sleep(age)
	})
}

// withBlocks runs a test after store has written a block for each of some hours.
func withBlocks(t *testing.T, hours int, spansPerHour int64, test, store func(*slowClew)) {
	t.Setenv("GOGC", "100") // the task that tunes the garbage collector cannot run on a virtual clock
	// The blocks stand for those of a small tenant, which have some summaries.
	defer func(before uint64) { corrections.MinRows = before }(corrections.MinRows)
	corrections.MinRows = uint64(spansPerHour) / 2
	testwait.Bubble(t, func(t *testing.T) {
		v := newVirtualClew(t)
		s := &slowClew{virtualClew: v, far: &slowBucket{Store: v.bucket}}
		v.store, v.c.Multitenancy = s.far, false
		v.c.Compactor.RetentionRulesFile, v.c.RemoteWrite.File = "", ""
		v.c.Compactor.BlockBytes = 1 << 20 // so that the hours stay apart
		v.start()
		defer func() { v.stop() }()
		store(s)
		if state, err := v.manifests.Read(t.Context(), tenant.Single, 0); err != nil || len(state.Blocks) < hours {
			t.Fatalf("%d hours are in %d blocks: %v", hours, len(state.Blocks), err)
		}
		v.c.Compactor.Interval = time.Hour
		test(s)
	})
}

func (s *slowClew) setRange(hours int, end time.Time) {
	s.start, s.end = end.Add(-time.Duration(hours)*time.Hour), end
}

// storeHour writes one block. Its traffic starts and ends some minutes within the hour.
func (s *slowClew) storeHour(hour int, spans int64) {
	cfg := loadgen.DefaultConfig()
	cfg.Origin, cfg.Sequel = s.start.Add(time.Duration(hour)*time.Hour+5*time.Minute), uint64(hour)
	cfg.Spans, cfg.SpansPerSecond = spans, float64(spans)/(40*60)
	cfg.Watch = func(span *loadgen.Span) {
		if s.oldTrace == "" {
			s.oldTrace = hex.EncodeToString(span.Trace[:])
		}
	}
	s.storeBlock(s.generate(cfg))
}

func (s *slowClew) generate(cfg loadgen.Config) (requests [][]byte) {
	g, err := loadgen.New(cfg)
	s.check(err)
	for r, ok := g.Next(nil); ok; r, ok = g.Next(nil) {
		requests = append(requests, slices.Clone(r.Body))
	}
	return requests
}

func (s *slowClew) storeBlock(requests [][]byte) {
	body := slices.Concat(requests...) // protobuf messages are joined by concatenation
	_, err := s.distributor.Push(s.t.Context(), tenant.Single, body)
	s.check(err)
	s.check(s.ingester.Flush(s.t.Context()))
}

// restart starts a process with empty caches, and waits until what it has read at its start is out of date.
func (s *slowClew) restart() {
	s.stop()
	s.check(os.RemoveAll(filepath.Join(s.c.DataDir, "cache")))
	s.virtualClew.start()
	time.Sleep(17 * time.Second)
}

func (s *slowClew) lookUp(id string) []string { return []string{"/tempo/api/v2/traces/" + id} }

func (s *slowClew) search(query string, limit int) []string {
	return s.tempo("search", url.Values{"q": {query}, "limit": {fmt.Sprint(limit)}})
}

func (s *slowClew) tempo(route string, params url.Values) []string {
	return []string{fmt.Sprintf("/tempo/api/%s?start=%d&end=%d&%s", route, s.start.Unix(), s.end.Unix(), params.Encode())}
}

// page returns the requests of a page for the last part of the spans, with those that every page sends.
func (s *slowClew) page(length time.Duration, routes []string) (paths []string) {
	add := func(route string, length time.Duration) {
		paths = append(paths, fmt.Sprintf("/api/clew/%s&start=%s&end=%s", route, s.end.Add(-length).UTC().Format(time.RFC3339), s.end.UTC().Format(time.RFC3339)))
	}
	for _, route := range routes {
		add(route, length)
	}
	add("environments?limit=20", length)
	add("llm?exists=true", 24*time.Hour)
	return paths
}

// checkCost asks a question. If it costs too much, the test lists the reads by round.
func (s *slowClew) checkCost(q bucketQuestion) {
	t, far := s.t, s.far
	far.began, far.reads = time.Now(), nil
	far.bytes.Store(0)
	far.slow.Store(true)
	var requests sync.WaitGroup
	for n, path := range q.paths {
		requests.Go(func() {
			w := httptest.NewRecorder()
			s.local.Jaeger.ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), http.MethodGet, path, nil))
			absent := w.Code == http.StatusNotFound && strings.HasSuffix(path, absentTrace)
			if w.Code != http.StatusOK && !absent || n == 0 && !strings.Contains(w.Body.String(), q.want) {
				t.Errorf("%s: status %d, want 200 and %q: %.300s", path, w.Code, q.want, w.Body)
			}
		})
	}
	requests.Wait()
	trips := int((time.Since(far.began) + roundTrip - 1) / roundTrip)
	far.slow.Store(false)
	time.Sleep(time.Second) // reads that go on after the answer cost too
	kB := far.bytes.Load() / 1000
	t.Logf("%s: %d round trips in sequence, %d requests, %d kB", q.name, trips, len(far.reads), kB)
	if trips > q.trips || kB > q.kB {
		t.Errorf("%s: want at most %d round trips and %d kB. The reads, by round:\n%s", q.name, q.trips, q.kB, strings.Join(far.reads, "\n"))
	}
}
