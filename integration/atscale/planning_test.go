package atscale

import (
	"context"
	"encoding/binary"
	"fmt"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/internal/cluster/ring"
	"github.com/clewtrace/clew/querier/snapshot"
	"github.com/clewtrace/clew/querier/split"
	"github.com/clewtrace/clew/querier/view"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/cache"
	"github.com/clewtrace/clew/storage/crossblock/segments"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

type noIngesters struct{}

func (noIngesters) Recent(context.Context, tenant.ID, uint64) (storage.Recent, uint64) {
	return storage.Recent{}, 0
}

// cost is what a call takes on average.
type cost struct {
	cpu   time.Duration
	bytes uint64 // allocated
}

func (c cost) String() string {
	return fmt.Sprintf("%d µs of CPU, %d kB allocated", c.cpu.Microseconds(), c.bytes/1000)
}

func heap() uint64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	return m.HeapAlloc
}

func measure(times int, call func()) cost {
	var before, after runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&before)
	began := cpuTime()
	for range times {
		call()
	}
	cpu := cpuTime() - began
	runtime.ReadMemStats(&after)
	return cost{cpu / time.Duration(times), (after.TotalAlloc - before.TotalAlloc) / uint64(times)}
}

// indexFewTraces gives the blocks a segmented trace index in which each shares one trace with the next.
func (w *world) indexFewTraces() {
	s, number := new(manifest.State), map[ulid.ULID]uint64{}
	for n, e := range w.manifest().Blocks {
		few := &manifest.Entry{ID: e.ID, Level: e.Level}
		few.Normal.Traces, number[e.ID], s.Blocks = 2, uint64(n), append(s.Blocks, few)
	}
	idsOf := func(_ context.Context, b ulid.ULID) (ids [2][]trace.ID, err error) {
		ids[0] = make([]trace.ID, 2)
		binary.LittleEndian.PutUint64(ids[0][0][:], number[b]+1)
		binary.LittleEndian.PutUint64(ids[0][1][:], number[b]+2)
		return ids, nil
	}
	for x, before := segments.New(w.server.instantClient(), big), (*segments.Index)(nil); x != before; {
		before, x = x, must(x.Advance(w.ctx, segments.Plan{Manifest: s, Now: time.Now()}))
		for _, task := range must(x.Tasks(w.ctx)) {
			if err := x.Run(w.ctx, task, idsOf); err != nil {
				w.t.Fatal(err)
			}
		}
	}
}

// wholeTracePlans are what queries on whole traces do before they read a block. They return the number of split
// traces that they have found.
var wholeTracePlans = map[string]func(context.Context, *view.Set, storage.TimeRange) (int, error){
	"the service graph": func(ctx context.Context, s *view.Set, hour storage.TimeRange) (traces int, err error) {
		s.InRange(hour)
		err = s.Split.EachShare(ctx, hour, nil, func(share *split.Share) error {
			s.AddAround(share.Sources, rollups.LinkBefore, rollups.ClaimAfter)
			must(s.AllParts(ctx))
			for _, o := range must(s.Owners(ctx, hour, share)).Of {
				traces += o.Len()
			}
			return nil
		})
		return traces, err
	},
	"a structural query": func(ctx context.Context, s *view.Set, hour storage.TimeRange) (traces int, err error) {
		sources := s.InRange(hour)
		err = s.Split.Find(ctx, sources)
		for _, i := range sources {
			if s.Split.Digest(i) != (cache.Digest{}) {
				traces++
			}
		}
		return traces + 1, err
	},
}

// planningCost returns the costs of finding the sources of an hour in the last day, as the frontend and a querier
// do, by the kind of query.
func planningCost(t *testing.T, s setup) map[string]cost {
	t.Helper()
	plans := map[string]cost{}
	simulate(t, s, func(w *world) {
		label := fmt.Sprintf("%.0f days at %.0f spans/s: ", s.days, s.spansPerSecond)
		w.indexFewTraces()
		p := w.newProcess("querier", ring.Querier, nil)
		env := &snapshot.Env{Recent: noIngesters{}, Blocks: p.blocks, Report: snapshot.NewReporter(nil, nil), Concurrency: readsAtOnce,
			Cache: cache.New(256<<20, nil), MaxReadBytes: 16 << 30, MaxMemoryBytes: 512 << 20}
		now := time.Now()
		hour := storage.TimeRange{Start: uint64(now.Add(-150 * time.Minute).UnixNano()), End: uint64(now.Add(-90 * time.Minute).UnixNano())}
		want := 2 * len(w.fullBlocks(2, now.Add(-time.Hour), now))
		query := func() {
			var sources []int32
			rows := must(env.Rows(w.ctx, big, hour))
			must(env.Run(w.ctx, snapshot.Request{Tenant: big}, func(ctx context.Context, s *snapshot.Snapshot) (err error) {
				sources, err = s.ToSearch(ctx, hour)
				return err
			}))
			if len(sources) != want || float64(rows) < 0.99*7200*s.spansPerSecond {
				t.Fatalf("the plan has %d sources with %d spans, and two hours have %d blocks", len(sources), rows, want)
			}
		}
		before := heap()
		load := measure(1, query)
		load.bytes = max(heap(), before) - before
		read := w.server.traffic("root").ReadBytes + w.server.traffic("chunk").ReadBytes
		w.report(label+"a new process loads the manifest", "%d blocks in %.1f s; %d kB read, %d ms of CPU, %d kB in memory",
			len(w.manifest().Blocks), time.Since(now).Seconds(), read/1000, load.cpu.Milliseconds(), load.bytes/1000)
		must(p.blocks.View(w.ctx, big, 0))

		w.server.resetTraffic()
		plans["a search"] = measure(200, query)
		if w.report(label+"planning an hour", "%d sources; %s", want, plans["a search"]); w.server.traffic("root").Reads+w.server.traffic("chunk").Reads > 0 {
			t.Error("planning reads from the store")
		}

		for name, plan := range wholeTracePlans {
			for _, id := range []tenant.ID{big, big + "|other"} {
				sources := 0
				query := func() {
					c := must(view.Run(derived.NewContext(w.ctx, nil), env, snapshot.Request{Tenant: id}, func(ctx context.Context, s *view.Set) error {
						traces, err := plan(ctx, s, hour)
						if sources = len(s.Sources); traces != want+1 || sources > 3*want {
							t.Fatalf("%s of %s has %d split traces in %d sources, and two hours have %d blocks", name, id, traces, sources, want)
						}
						return err
					}))
					if !c.Complete() {
						t.Fatalf("%s of %s lacks %v", name, id, c.Failed)
					}
				}
				query() // it reads the index
				what := name + " of " + strings.ReplaceAll(string(id), "|", " and ")
				plans[what] = measure(20, query)
				w.report(label+"planning an hour of "+what, "%d sources; %s", sources, plans[what])
			}
		}

		e := manifest.NewEntry(w.meta(0, 1e6, now, now, 0, 1), now)
		var version uint64
		commit := measure(1, func() { version = must(w.onlook.Commit(w.ctx, big, manifest.Add{Block: e, BegunAt: 1})).Version })
		w.report(label+"writing a new version", "%s", commit)
		refresh := measure(1, func() { must(p.blocks.View(w.ctx, big, version)) })
		w.report(label+"taking in a new version", "%d kB read, %s", w.server.traffic("root").ReadBytes/1000, refresh)
		if w.server.traffic("chunk").Reads > 0 {
			t.Error("a new version with one more block needs chunks")
		}
	})
	return plans
}

func TestPlanningDoesNotGrowWithDays(t *testing.T) {
	rate, days := 100_000.0, []float64{14}
	if full() {
		rate, days = 1e6, []float64{14, 90}
	}
	day := planningCost(t, setup{spansPerSecond: rate, days: 1})
	for _, d := range days {
		for what, c := range planningCost(t, setup{spansPerSecond: rate, days: d}) {
			// CPU time is too noisy for the short test. TestOverlappingSkipsOtherBlocks counts the entries instead.
			if one := day[what]; c.bytes > one.bytes*5/4 || full() && c.cpu > 3*one.cpu {
				t.Errorf("planning %s takes %s with %.0f days, and %s with one", what, c, d, one)
			}
		}
	}
}

func TestPlanningAtTenMillion(t *testing.T) {
	effort.Require(t, effort.Soak)
	planningCost(t, setup{spansPerSecond: 10e6, days: 14})
}
