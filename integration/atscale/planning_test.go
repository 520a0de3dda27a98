package atscale

import (
	"context"
	"fmt"
	"runtime"
	"testing"
	"time"

	"github.com/clewtrace/clew/cluster/ring"
	"github.com/clewtrace/clew/querier/snapshot"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/tenant"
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

// planningCost returns the cost of finding the sources of an hour in the last day, as the frontend and a querier do.
func planningCost(t *testing.T, s setup) (plan cost) {
	t.Helper()
	simulate(t, s, func(w *world) {
		label := fmt.Sprintf("%.0f days at %.0f spans/s: ", s.days, s.spansPerSecond)
		p := w.newProcess("querier", ring.Querier, nil)
		env := &snapshot.Env{Recent: noIngesters{}, Blocks: p.blocks, Report: snapshot.NewReporter(nil, nil), Concurrency: readsAtOnce}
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
		plan = measure(200, query)
		if w.report(label+"planning an hour", "%d sources; %s", want, plan); w.server.traffic("root").Reads+w.server.traffic("chunk").Reads > 0 {
			t.Error("planning reads from the store")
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
	return plan
}

func TestPlanningDoesNotGrowWithDays(t *testing.T) {
	rate, days := 100_000.0, []float64{14}
	if full {
		rate, days = 1e6, []float64{14, 90}
	}
	day := planningCost(t, setup{spansPerSecond: rate, days: 1})
	for _, d := range days {
		// CPU time is too noisy for the short test. TestOverlappingSkipsOtherBlocks counts the entries instead.
		if c := planningCost(t, setup{spansPerSecond: rate, days: d}); c.bytes > day.bytes*5/4 || full && c.cpu > 3*day.cpu {
			t.Errorf("planning takes %s with %.0f days, and %s with one", c, d, day)
		}
	}
}

func TestPlanningAtTenMillion(t *testing.T) {
	needsFull(t)
	planningCost(t, setup{spansPerSecond: 10e6, days: 14})
}
