package querier_test

import (
	"context"
	"errors"
	"maps"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/internal/engine/plan"
	"github.com/clewtrace/clew/internal/setting"
	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/backendtest"
	"github.com/clewtrace/clew/storage/crossblock/corrections"
	"github.com/clewtrace/clew/storage/crossblock/segments"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/tenant"
)

// hourOfCalls returns the spans of an hour: some clients, and the servers for the clients of the previous hour.
func hourOfCalls(t *testing.T, hour, calls int) []byte {
	var spans []*oSpan
	for n := range calls {
		at := base + uint64(hour)*uint64(time.Hour) + uint64(n)*1e6 + uint64(time.Minute)
		idOf := func(hour int) [16]byte {
			return [16]byte{0: byte(n * 151), 11: 1, 12: byte(hour >> 8), 13: byte(hour), 14: byte(n >> 8), 15: byte(n)}
		}
		spans = append(spans, &oSpan{trace: idOf(hour + 1), id: [8]byte{1}, service: "shop", name: "get", kind: int(ptrace.SpanKindClient), start: at, end: at + 1,
			attrs: []oAttr{{"peer.service", "outside"}}},
			&oSpan{trace: idOf(hour), id: [8]byte{2}, parent: [8]byte{1}, service: "stock", name: "put", kind: int(ptrace.SpanKindServer), start: at, end: at + 1})
	}
	return encode(t, spans)
}

// addHours adds a block for each of some hours.
func addHours(t *testing.T, blocks *memoryBlocks, from, to, calls int) {
	rng := rand.New(rand.NewPCG(1, 1))
	for hour := from; hour < to; hour++ {
		o := blocks.objects(blocks.writeGroups(t, rng, setIn(t, hour, hourOfCalls(t, hour, calls)), 0, 0).ID)
		o.local, o.cached = true, nil
	}
}

// countedStore counts the bytes of range reads, which are all reads of an index except its root. It fails those of
// the objects with an infix, unless that is empty.
type countedStore struct {
	backend.Store
	bytes   atomic.Int64
	failing string
}

func (s *countedStore) ReadRange(ctx context.Context, key string, off, length int64) ([]byte, error) {
	if s.failing != "" && strings.Contains(key, s.failing) {
		return nil, errors.New("status 500")
	}
	s.bytes.Add(length)
	return s.Store.ReadRange(ctx, key, off, length)
}

// withRoot selects the servers of hourOfCalls, but only if their clients are found in the previous hour.
const withRoot = `{ name = "put" } !>> { name = "put" && trace:rootService = "shop" }`

// wholeTraceQueries return how many calls of hourOfCalls they find between two hours.
var wholeTraceQueries = map[string]func(ctx context.Context, t *testing.T, q anyQuerier, from, to int) (int, storage.Completeness, error){
	"service graph": func(ctx context.Context, _ *testing.T, q anyQuerier, from, to int) (n int, c storage.Completeness, err error) {
		first := rollups.Of(minutesBegin)
		a, err := q.Rollups(ctx, tenant.Single, &rollups.Request{Subject: rollups.Edges, From: first + rollups.Minute(60*from), To: first + rollups.Minute(60*to), Step: 60, By: rollups.ByAll})
		if err != nil {
			return 0, c, err
		}
		for _, s := range a.Series {
			for _, p := range s.Points {
				if s.Client.Name == "shop" && s.Server.Name == "stock" {
					n += int(p.Calls)
				}
			}
		}
		return n, a.Completeness, nil
	},
	"structural metrics": func(ctx context.Context, t *testing.T, q anyQuerier, from, to int) (n int, c storage.Completeness, err error) {
		a, err := q.QueryMetrics(ctx, tenant.Single, &traceql.MetricsRequest{Query: parse(t, withRoot+" | count_over_time()"),
			Start: base + uint64(from)*uint64(time.Hour), End: base + uint64(to)*uint64(time.Hour), Step: 60e9})
		if err != nil {
			return 0, c, err
		}
		for _, s := range a.Series {
			for _, p := range s.Points {
				n += int(p.Value)
			}
		}
		return n, a.Completeness.Completeness, nil
	},
	"structural search": func(ctx context.Context, t *testing.T, q anyQuerier, from, to int) (n int, c storage.Completeness, err error) {
		a, err := q.SearchTraceQL(ctx, tenant.Single, &traceql.SearchRequest{Query: parse(t, withRoot),
			Start: base + uint64(from)*uint64(time.Hour), End: base + uint64(to)*uint64(time.Hour), Limit: 10_000})
		if err != nil {
			return 0, c, err
		}
		return len(a.Traces), a.Completeness.Completeness, nil
	},
}

// TestHourOfWholeTracesDoesNotGrowWithDays has every trace continue in the next block. The index lacks the two
// newest blocks, and there are live spans. A new querier must do the same work for an hour, however many days
// precede it.
func TestHourOfWholeTracesDoesNotGrowWithDays(t *testing.T) {
	useSegments(t, 1<<62, 1<<20)
	const calls, day = 300, 24
	type work struct{ blocks, blockBytes, indexBytes, allocated int64 }
	blocks, hours := newMemoryBlocks(nil), effort.Size(t, 3, 8)*day
	addHours(t, blocks, 0, hours, calls)
	all := blocks.list()
	measure := func(kept int) map[string]work {
		blocks.replace(blocks.list())
		blocks.state.Blocks = all[hours-kept:]
		if err := segments.Delete(t.Context(), blocks.Store(), tenant.Single); err != nil {
			t.Fatal(err)
		}
		for n := kept%6 + 4; n <= kept-2; n += 6 {
			blocks.addSegment(tenant.Single, blocks.list()[:n])
		}
		out, live := map[string]work{}, sets{setIn(t, hours, hourOfCalls(t, hours, calls))}
		for name, ask := range wholeTraceQueries {
			var w work
			var before, after runtime.MemStats
			store := &countedStore{Store: blocks.Store()}
			q := newQuerier(live, withIndex{blocks, store})
			runtime.GC() // twice, to empty the pools of buffers
			runtime.GC()
			runtime.ReadMemStats(&before)
			n, c, err := ask(t.Context(), t, q, hours-6, hours-5)
			if runtime.ReadMemStats(&after); err != nil || !c.Complete() || n != calls {
				t.Fatalf("%s: %d calls, %+v, %v", name, n, c, err)
			}
			for _, e := range all {
				if read := blocks.objects(e.ID).bytes.Swap(0); read > 0 {
					w.blocks, w.blockBytes = w.blocks+1, w.blockBytes+read
				}
			}
			w.indexBytes, w.allocated = store.bytes.Load(), int64(after.TotalAlloc-before.TotalAlloc)
			out[name] = w
		}
		return out
	}
	one, many := measure(day), measure(hours)
	for name, a := range one {
		b := many[name]
		t.Logf("%s: %+v with one day, %+v with %d", name, a, b, hours/day)
		// With little data, the pages of the index vary in size.
		if a.blocks != b.blocks || a.blocks > 5 || b.blockBytes > a.blockBytes*11/10 || b.indexBytes > a.indexBytes*3/2 || b.allocated > a.allocated*3/2 {
			t.Errorf("%s takes more with more days", name)
		}
	}
}

// TestShardReadsSplitTracesOfItsBlocks checks that the shards of a service graph divide the reads of the index.
func TestShardReadsSplitTracesOfItsBlocks(t *testing.T) {
	useSegments(t, 1<<62, 1<<20)
	const hours, shards = 24, 4
	blocks := newMemoryBlocks(nil)
	addHours(t, blocks, 0, hours, 20)
	blocks.addSegment(tenant.Single, blocks.list())
	read := func(task plan.Task) int64 {
		store := &countedStore{Store: blocks.Store()}
		ctx, _ := plan.WithTask(t.Context(), task)
		if _, _, err := wholeTraceQueries["service graph"](ctx, t, newQuerier(sets{}, withIndex{blocks, store}), 0, hours); err != nil {
			t.Fatal(err)
		}
		return store.bytes.Load()
	}
	all := read(plan.Task{})
	for n := range uint32(shards) {
		if own := read(plan.Task{Shard: storage.Shard{N: n, Of: shards}, Seeds: []uint64{1, 2, 3, 4}}); own == 0 || own > 2*all/shards {
			t.Errorf("shard %d of %d reads %d of %d bytes", n, shards, own, all)
		}
	}
}

// TestLateSpansInShards has clients in the range of a query, their servers in a block that the index lacks, and
// second servers in live spans. The shard of a live trace scans none of these.
func TestLateSpansInShards(t *testing.T) {
	useSegments(t, 1<<62, 1<<20)
	const hours, calls = 12, 20
	f := newFleet(t, rand.New(rand.NewPCG(1, 1)))
	addHours(t, f.blocks, 0, hours, calls)
	f.blocks.addSegment(tenant.Single, f.blocks.list()[:hours-1])
	for hour := range hours {
		f.inBlock[nil] = append(f.inBlock[nil], hourOfCalls(t, hour, calls))
	}
	for _, tr := range f.traces(nil) {
		f.inLive[0] = append(f.inLive[0], lateServers(t, tr.ID, hours*time.Hour))
	}
	at := base + uint64((hours-2)*time.Hour+time.Minute) // a call to the same peer, which a wrong correction would take away
	unanswered := encode(t, []*oSpan{{trace: [16]byte{1}, id: [8]byte{1}, service: "shop", kind: int(ptrace.SpanKindClient), start: at, end: at + 1, attrs: []oAttr{{"peer.service", "outside"}}}})
	f.inBlock[f.blocks.writeGroups(t, f.rng, setIn(t, hours-2, unanswered), 0, 0)] = [][]byte{unanswered}
	live := sets{setIn(t, hours, f.inLive[0]...)}
	req := allMinutes(rollups.Edges)
	req.From += 60 * (hours - 2)
	req.To = req.From + 60
	q := shardedOver(1, workerOf(t, 0, newQuerier(live, f.blocks), nil), workerOf(t, 1, newQuerier(live, f.blocks), nil))
	got, err := q.Rollups(t.Context(), tenant.Single, req)
	if err != nil || !got.Completeness.Complete() || sumOf(t, q.metrics, "clew_frontend_query_shards", "") != 2 {
		t.Fatalf("%v, %+v", err, got)
	}
	if how := f.differs(t.Context(), req, got, f.traces(nil)); how != "" {
		t.Error(how)
	}
}

// TestShardWithoutSegmentedIndex gives one shard no index. It assigns split traces to shards by another rule, so
// the frontend must not add its answer to the others.
func TestShardWithoutSegmentedIndex(t *testing.T) {
	useSegments(t, 1, 1<<20)
	const hours, calls = 12, 5
	blocks := newMemoryBlocks(nil)
	addHours(t, blocks, 0, hours, calls)
	q := shardedOver(1, workerOf(t, 0, newQuerier(sets{}, blocks), nil), workerOf(t, 1, newQuerier(sets{}, withIndex{blocks, new(backendtest.Memory)}), nil))
	for hour := 1; hour < hours-3; hour++ {
		if n, c, err := wholeTraceQueries["service graph"](t.Context(), t, q, hour, hour+2); err != nil || !c.Complete() || n != 2*calls {
			t.Errorf("hour %d: %d calls, %+v, %v", hour, n, c, err)
		}
	}
	if sumOf(t, q.metrics, "clew_frontend_unsharded_queries_total", "") == 0 {
		t.Error("the shards were taken to agree")
	}
}

// TestLimitsOfSegmentedIndex asks about an indexed hour and one that is not, when the index fails or a limit is low.
func TestLimitsOfSegmentedIndex(t *testing.T) {
	useSegments(t, 1<<62, 1<<20)
	const hours, calls = 72, 200
	blocks := newMemoryBlocks(nil)
	addHours(t, blocks, 0, hours, calls)
	blocks.addSegment(tenant.Single, blocks.list()[:hours-1])
	const ample = 1 << 30
	for _, c := range []struct {
		name, failing    string
		mayRead, memory  setting.Bytes
		from, to         int
		only             string // of wholeTraceQueries
		missing, refused string
	}{
		{name: "unreadable pairs", failing: ".pairs.", mayRead: ample, memory: ample, from: 5, to: 6},
		{name: "unreadable keys", failing: ".keys.", mayRead: ample, memory: ample, from: hours - 1, to: hours},
		{name: "unreadable index", failing: ".", mayRead: ample, memory: ample, from: 5, to: 6},
		{name: "too many lookups", mayRead: 220 << 10, memory: ample, from: hours - 1, to: hours, missing: "querier.max_read_bytes"},
		{name: "no lookups", mayRead: 220 << 10, memory: ample, from: 5, to: 6},
		{name: "in parts", mayRead: ample, memory: 700 << 10, from: 1, to: hours, only: "service graph"},
		{name: "too many split traces", mayRead: ample, memory: 700 << 10, from: 1, to: hours, only: "structural metrics", refused: "split across blocks"},
	} {
		for name, ask := range wholeTraceQueries {
			if c.only != "" && c.only != name {
				continue
			}
			cfg := shardedConfig()
			cfg.MaxReadBytes, cfg.MaxMemoryBytes, cfg.Concurrency = c.mayRead, c.memory, 4
			q := querier.New(cfg, sets{}, withIndex{blocks, &countedStore{Store: blocks.Store(), failing: c.failing}}, querier.Options{})
			n, done, err := ask(t.Context(), t, q, c.from, c.to)
			var ok bool
			switch refusal := new(traceql.RequestError); {
			case c.refused != "":
				ok = errors.As(err, &refusal) && strings.Contains(refusal.Reason, c.refused)
			case c.missing != "":
				ok = err == nil && len(done.Failed) == 1 && done.Failed[0].Name == "trace index" && strings.Contains(done.Failed[0].Reason, c.missing)
			default:
				ok = err == nil && done.Complete() && n == calls*(c.to-c.from)
			}
			if !ok {
				t.Errorf("%s, %s: %d calls, %+v, %v", c.name, name, n, done, err)
			}
		}
	}
}

// TestCorrectionsSurviveSegments checks that what was stored with the single trace index serves a tenant that has
// changed to the segmented one, and that the compactor then finds nothing to compute.
func TestCorrectionsSurviveSegments(t *testing.T) {
	useSegments(t, 1, 1<<20)
	TestCorrectionsVersion2(t)
	f := callsBetweenBlocks(t)
	f.blocks.notes = maps.Clone(notedVersion2)
	f.note()
	if names := slices.Collect(maps.Keys(f.blocks.notes)); slices.ContainsFunc(names, func(n corrections.Name) bool { _, ok := notedVersion2[n]; return !ok && !isDay(n) }) {
		t.Errorf("the names have changed: %v", names)
	}
}
