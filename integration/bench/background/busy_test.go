package background

import (
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"runtime"
	"runtime/metrics"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/frontend/incidents"
	"github.com/clewtrace/clew/frontend/notify"
	"github.com/clewtrace/clew/integration/bench/host"
	"github.com/clewtrace/clew/integration/lab"
	"github.com/clewtrace/clew/internal/cluster/duty"
	"github.com/clewtrace/clew/internal/engine/call"
	"github.com/clewtrace/clew/internal/vfs"
	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/backend/local"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/blocklist"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/limits"
)

// The busy fleet has chains of services that end in a database. Each service has a server and a client span in a trace.
const (
	busyServices       = 300
	busyChain          = 5
	busyRoutes         = 5
	busyPods           = 10
	busySpansPerSecond = 20_000
	// A pod sends its spans busyBatches times a minute.
	busyBatches = 12
	// The rounds begin once there are about as many minutes as they scan.
	busyFirstRound = 42
	busyCanaryFrom = 45
	busyLastRound  = 48

	// The canary is a further pod of the last service of a chain.
	canaryService = 34
	canaryShare   = 0.02
	canaryFactor  = 6
	canaryVersion = "2.0.0"
)

var busyOrigin = time.Date(2026, 3, 2, 12, 0, 0, 0, time.UTC)

func busyTime(minute int) time.Time { return busyOrigin.Add(time.Duration(minute) * time.Minute) }

// The fleet encodes OTLP itself, because pdata would take longer than Clew does to store the spans.

func appendField(b []byte, number protowire.Number, value []byte) []byte {
	return protowire.AppendBytes(protowire.AppendTag(b, number, protowire.BytesType), value)
}

// attributeFields returns fields of some number for pairs of a key and a text.
func attributeFields(number protowire.Number, pairs ...string) (b []byte) {
	for i := 0; i < len(pairs); i += 2 {
		value := appendField(nil, 1, []byte(pairs[i+1]))
		b = appendField(b, number, appendField(appendField(nil, 1, []byte(pairs[i])), 2, value))
	}
	return b
}

// constantFields returns the name, the kind and the attributes of a span.
func constantFields(name string, kind ptrace.SpanKind, attributes ...string) []byte {
	b := protowire.AppendTag(appendField(nil, 5, []byte(name)), 6, protowire.VarintType)
	return append(protowire.AppendVarint(b, uint64(kind)), attributeFields(9, attributes...)...)
}

// chainBatch collects the spans that the pods of one chain send at a time.
type chainBatch struct {
	rng              *rand.Rand
	servers, clients [busyRoutes][]byte
	query            []byte
	pods             [busyChain][busyPods + 1][]byte // the last is the canary
	span             []byte
}

func newChainBatch(seed uint64) *chainBatch {
	b := &chainBatch{rng: rand.New(rand.NewPCG(seed, 1))}
	for i := range busyRoutes {
		route := fmt.Sprintf("/%c", 'a'+i)
		common := []string{"http.request.method", "GET", "http.response.status_code", "200"}
		b.servers[i] = constantFields("GET "+route, ptrace.SpanKindServer, append(common, "http.route", route)...)
		b.clients[i] = constantFields("GET", ptrace.SpanKindClient, common...)
	}
	return b
}

// addTrace adds the spans of a request, the innermost first.
func (b *chainBatch) addTrace(start time.Time, hasCanary bool) {
	var id [16]byte
	binary.BigEndian.PutUint64(id[:], b.rng.Uint64())
	binary.BigEndian.PutUint64(id[8:], b.rng.Uint64())
	route := b.rng.IntN(busyRoutes)
	var took float64
	add := func(to *[]byte, depth int, constant []byte, ms float64) {
		took += ms * 1e6 * math.Exp(0.8*b.rng.NormFloat64())
		s := appendField(b.span[:0], 1, id[:])
		s = appendField(s, 2, []byte{7: byte(depth + 1)})
		if depth > 0 {
			s = appendField(s, 4, []byte{7: byte(depth)})
		}
		s = protowire.AppendFixed64(protowire.AppendTag(s, 7, protowire.Fixed64Type), uint64(start.UnixNano()))
		s = protowire.AppendFixed64(protowire.AppendTag(s, 8, protowire.Fixed64Type), uint64(start.UnixNano()+int64(took)))
		b.span = append(s, constant...)
		*to = appendField(*to, 2, b.span)
	}
	for place := busyChain - 1; place >= 0; place-- {
		pod := b.rng.IntN(busyPods)
		client := b.clients[route]
		own := 5.0
		if place == busyChain-1 {
			client = b.query
			own = 100
		}
		if place == busyChain-1 && hasCanary && b.rng.Float64() < canaryShare {
			pod = busyPods
			own *= canaryFactor
		}
		add(&b.pods[place][pod], 2*place+1, client, 1)
		add(&b.pods[place][pod], 2*place, b.servers[route], own)
	}
}

// take returns the spans as a request, and forgets them. first is the number of the chain's first service.
func (b *chainBatch) take(first int) (request []byte) {
	for place := range b.pods {
		for pod, spans := range b.pods[place] {
			if len(spans) == 0 {
				continue
			}
			name := fmt.Sprint("service-", first+place)
			version := "1.0.0"
			if pod == busyPods {
				version = canaryVersion
			}
			resource := attributeFields(1, "service.name", name, "service.version", version, "k8s.pod.name", fmt.Sprint(name, "-", pod))
			request = appendField(request, 1, appendField(appendField(nil, 1, resource), 2, spans))
			b.pods[place][pod] = spans[:0]
		}
	}
	return request
}

// busyMinute returns the spans of a minute, which are always the same.
func busyMinute(t *testing.T, minute int) *columns.Set {
	const length = time.Minute / busyBatches
	set := columns.New(fmt.Sprint("minute ", minute), columns.DefaultOptions())
	b := newChainBatch(uint64(minute))
	for batch := range busyBatches {
		from := busyTime(minute).Add(time.Duration(batch) * length)
		for first := 0; first < busyServices; first += busyChain {
			b.query = constantFields("SELECT", ptrace.SpanKindClient, "db.system.name", "postgresql", "server.address", fmt.Sprint("pg-", first))
			for range int(math.Ceil(busySpansPerSecond * length.Seconds() / (2 * busyServices))) {
				start := from.Add(time.Duration(b.rng.Int64N(int64(length))))
				b.addTrace(start, first+busyChain-1 == canaryService && minute >= busyCanaryFrom)
			}
			_, err := set.Append(b.take(first), uint64(from.Add(length).UnixNano()))
			must(t, err)
		}
	}
	return set
}

// busyStore has a block for each minute. A querier sees those before a minute, and that one as live spans.
type busyStore struct {
	*blocklist.List
	all, visible *manifest.State
	live         *columns.Set
}

// openBusyStore writes the blocks that a folder lacks.
func openBusyStore(t *testing.T, dir string) *busyStore {
	store, err := local.Open(vfs.OS{}, dir)
	must(t, err)
	t.Cleanup(func() { must(t, store.Close()) })
	manifests, err := manifest.Open(store, manifest.Options{})
	must(t, err)
	cache, err := block.NewCache(block.DefaultCacheBytes, nil)
	must(t, err)
	t.Cleanup(cache.Close)
	s := &busyStore{List: blocklist.New(store, manifests, blocklist.Options{Cache: cache})}
	for version := uint64(0); ; {
		s.all, err = s.List.View(t.Context(), tenant.Single, version)
		must(t, err)
		if len(s.all.Blocks) >= busyLastRound-1 {
			return s
		}
		set := busyMinute(t, len(s.all.Blocks))
		set.Seal()
		m, err := s.Build(t.Context(), store, set, block.WriteOptions{Tenant: tenant.Single})
		must(t, err)
		version, err = s.Add(t.Context(), m, s.all.Version)
		must(t, err)
	}
}

// showUntil gives queriers the spans before a minute.
func (s *busyStore) showUntil(t *testing.T, minute int) {
	s.live = busyMinute(t, minute-1)
	s.visible = &manifest.State{Version: uint64(minute), Cluster: s.all.Cluster, Blocks: s.all.Blocks[:minute-1]}
}

func (s *busyStore) View(context.Context, tenant.ID, uint64) (*manifest.State, error) {
	return s.visible, nil
}

func (s *busyStore) Recent(context.Context, tenant.ID, uint64) (storage.Recent, uint64) {
	parts := s.live.Parts()
	return storage.Recent{Sources: parts[:]}, 0
}

func heapBytes() int64 {
	sample := []metrics.Sample{{Name: "/memory/classes/heap/objects:bytes"}}
	metrics.Read(sample)
	return int64(sample[0].Value.Uint64())
}

// watchHeap keeps raising the result to the size of the heap. It needs the real clock.
func watchHeap(t *testing.T) *atomic.Int64 {
	peak := new(atomic.Int64)
	go func() {
		for ; t.Context().Err() == nil; time.Sleep(10 * time.Millisecond) {
			peak.Store(max(peak.Load(), heapBytes()))
		}
	}()
	return peak
}

// startKeeper runs a round at once, and then each minute.
func startKeeper(t *testing.T, q frontend.Counter, offset time.Duration) *incidents.Keeper {
	store, err := local.Open(vfs.NewMemory(), "state")
	must(t, err)
	t.Cleanup(func() { must(t, store.Close()) })
	source, err := limits.New(limits.DefaultConfig(), limits.Options{})
	must(t, err)
	notifier, err := notify.New(notify.Options{Store: store})
	must(t, err)
	cfg := incidents.DefaultConfig()
	cfg.HistoryInterval = time.Minute
	cfg.SetBacklog(time.Hour)
	k := incidents.New(cfg, incidents.Options{
		Querier: q, Store: store, Limits: source.Of, Notifier: notifier, QueryOffset: offset,
		Traffic:    func(id tenant.ID) traffic.Rules { return traffic.RulesOf(source, id) },
		Tombstones: func(context.Context, tenant.ID) ([]incidents.Tombstone, error) { return nil, nil },
	})
	var wg sync.WaitGroup
	wg.Go(func() { k.Run(t.Context(), duty.New(duty.Options{Store: store})) })
	t.Cleanup(wg.Wait)
	return k
}

// Writing the blocks takes minutes. CLEW_FINDINGS_DIR names a folder that keeps them for the next run.
func TestCanaryInBusyFleet(t *testing.T) {
	effort.Require(t, effort.Soak)
	const offset = 30 * time.Second
	store := openBusyStore(t, cmp.Or(os.Getenv("CLEW_FINDINGS_DIR"), t.TempDir()))
	peak := watchHeap(t)
	lab.At(t, busyTime(busyFirstRound).Add(offset), func(t *testing.T) {
		q := frontend.InEnvironment(call.To(querier.New(querier.DefaultConfig(), store, store, querier.Options{})))
		var keeper *incidents.Keeper
		var found []incidents.Incident
		for minute := busyFirstRound; minute <= busyLastRound; minute++ {
			store.showUntil(t, minute)
			runtime.GC()
			heap := heapBytes()
			cpu := cpuTime(t)
			peak.Store(heap)
			if keeper == nil {
				keeper = startKeeper(t, q, offset)
			}
			time.Sleep(time.Until(busyTime(minute).Add(offset + time.Second)))
			synctest.Wait()
			cpu = cpuTime(t) - cpu
			history, err := keeper.List(t.Context(), q, tenant.Single, &incidents.Query{End: time.Now(), Limit: 10})
			must(t, err)
			found = history.Incidents
			t.Logf("minute %d: %.2f CPU-s, the heap of %d MiB grew by %d MiB, %d incidents",
				minute, cpu.Seconds(), heap>>20, (peak.Load()-heap)>>20, len(found))
			if minute <= busyCanaryFrom && len(found) > 0 {
				t.Errorf("before the canary: %s", found[0].Finding.Summary)
			}
		}
		if len(found) != 1 {
			t.Fatalf("%d incidents, want the canary alone", len(found))
		}
		f := found[0].Finding
		t.Log(f.Summary)
		if f.Service != fmt.Sprint("service-", canaryService) || !strings.Contains(f.Summary, canaryVersion) {
			t.Error("that is not the canary")
		}
	})
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func cpuTime(t *testing.T) time.Duration {
	used, err := host.CPU(os.Getpid())
	must(t, err)
	return used
}
