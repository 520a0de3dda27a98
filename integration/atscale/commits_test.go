package atscale

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/internal/cluster/ring"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/storagetest/effort"
)

const fewDays = 1.0 / 24

// million returns the cluster for a million spans per second. The short tests start with few blocks, because the
// time of a commit on the virtual clock does not depend on their number.
func million() setup {
	s := setup{spansPerSecond: 1e6, ingesters: 100, days: fewDays}
	if full() {
		s.days = 14
	}
	return s
}

// lasting returns the duration of a short or a full simulation.
func lasting(short, long time.Duration) time.Duration {
	if full() {
		return long
	}
	return short
}

// otherWriters are the commits that compete with those of the ingesters.
type otherWriters struct {
	merges durations // can be forwarded
	pins   durations // cannot, like tombstones
}

// startOtherWriters starts the recommended number of compactors, which only commit: each replaces its share of the
// new blocks when it has 16 of them. An operator also adds or drops a pin twice a minute.
func (w *world) startOtherWriters() *otherWriters {
	o := new(otherWriters)
	timed := func(ctx context.Context, p *process, d *durations, op manifest.Op) {
		began := time.Now()
		for ctx.Err() == nil {
			if _, err := p.manifests.Commit(ctx, big, op); err == nil {
				d.add(time.Since(began))
				return
			}
			sleep(ctx, time.Second)
		}
	}
	compactors := int(w.spansPerSecond/100_000) + 1
	for n := range compactors {
		p := w.start(fmt.Sprint("compactor-", n), ring.Compactor)
		p.spawn(func(ctx context.Context) {
			var inputs []ulid.ULID
			for seen := n; sleep(ctx, 20*time.Second+time.Duration(w.random(int64(20*time.Second)))); {
				w.ingest.mu.Lock()
				for ; seen < len(w.ingest.added); seen += compactors {
					inputs = append(inputs, w.ingest.added[seen])
				}
				w.ingest.mu.Unlock()
				s, err := p.manifests.Read(ctx, big, 0)
				if err != nil || len(inputs) < 16 {
					continue
				}
				now := time.Now()
				out := manifest.NewEntry(w.meta(1, uint64(len(inputs))*1e6, now.Add(-5*time.Minute), now, 0, 1), now)
				timed(ctx, p, &o.merges, manifest.Replace{Job: w.newID(now), Inputs: inputs, Outputs: []*manifest.Entry{out}, Why: manifest.Merged, BegunAt: s.Version})
				inputs = nil
			}
		})
	}
	p := w.start("operator", ring.Querier)
	p.spawn(func(ctx context.Context) {
		for n := 0; sleep(ctx, 30*time.Second); n++ {
			timed(ctx, p, &o.pins, []manifest.Op{manifest.AddPin{Name: "backup"}, manifest.DropPin{Name: "backup"}}[n%2])
		}
	})
	return o
}

// warmUp returns the time in which nearly every ingester has added a block.
func (w *world) warmUp() time.Duration {
	return cutInterval(w.spansPerSecond/float64(w.ingesters)) + 30*time.Second
}

// commitFigures runs the ingesters and the other writers, and reports on their commits after the warm-up.
func (w *world) commitFigures(d time.Duration) *otherWriters {
	w.startIngesters()
	o := w.startOtherWriters()
	// This one shares nothing with the others, so that all its reads are counted.
	querier := w.newProcess("probe-querier", ring.Querier, nil)
	querier.spawn(func(ctx context.Context) {
		for wait := time.Duration(0); sleep(ctx, wait); wait = 5 * time.Second {
			if _, err := querier.blocks.View(ctx, big, 0); err != nil && ctx.Err() == nil {
				w.t.Error(err)
			}
		}
	})
	w.run(w.warmUp())
	w.report("first commits", "%s", &w.ingest.commits)
	w.ingest.commits.reset()
	w.server.resetTraffic()
	w.run(d)
	w.reportCommits(o, d)
	return o
}

func (w *world) reportCommits(o *otherWriters, d time.Duration) {
	root, chunks, blocks := w.server.traffic("root"), w.server.traffic("chunk"), int64(max(w.ingest.commits.count(), 1))
	waiting, oldest := w.ingest.backlog()
	w.report("blocks added per second", "%.2f; at the end %d wait, the oldest for %.0f s", float64(blocks)/d.Seconds(), waiting, oldest.Seconds())
	w.report("adding a block", "%s", &w.ingest.commits)
	w.report("committing a merge", "%s", &o.merges)
	w.report("a change that is not forwarded", "%s", &o.pins)
	w.report("versions per second", "%.2f, with %.2f lost races and %.2f throttled writes for each", float64(root.Writes)/d.Seconds(), ratio(root.Lost, root.Writes), ratio(root.Throttled, root.Writes))
	w.report("written for each block", "%d kB of roots, %d kB of chunks", root.WrittenBytes/blocks/1000, chunks.WrittenBytes/blocks/1000)
	polls, polled := w.server.trafficOf("probe-querier", "root"), w.server.trafficOf("probe-querier", "chunk")
	w.report("read by a querier every 5 s", "%.0f kB of the root, %.0f kB of chunks", ratio(polls.ReadBytes, polls.Reads)/1000, ratio(polled.ReadBytes, polls.Reads)/1000)
	s := w.manifest()
	w.report("manifest", "%d blocks, %d removed blocks, %d streams, %d chunks", len(s.Blocks), len(s.Removed), len(s.Coverage), len(s.Chunks()))
}

func ratio(a, b int64) float64 { return float64(a) / float64(max(b, 1)) }

// keepsUp returns why the commits of the ingesters do not keep up, or "".
func (w *world) keepsUp(p99 time.Duration) string {
	waiting, oldest := w.ingest.backlog()
	if w.ingest.commits.count() == 0 || w.ingest.commits.quantile(0.99) > p99 || oldest > 3*p99 {
		return fmt.Sprintf("adding a block takes %s; %d blocks wait, the oldest for %s", &w.ingest.commits, waiting, oldest)
	}
	return ""
}

// checkAdded fails the test if the manifest has lost a block that an ingester was told it has.
func (w *world) checkAdded() {
	w.ingest.mu.Lock()
	added := w.ingest.added
	w.ingest.mu.Unlock()
	s := must(must(manifest.Open(w.server.instantClient(), manifest.Options{})).Read(w.ctx, big, 0))
	for _, id := range added {
		if s.Block(id) == nil && !s.WasRemoved(id) {
			w.t.Fatalf("block %s was added, but is not in the manifest", id)
		}
	}
}

func testCommits(t *testing.T, s setup, d time.Duration) {
	t.Helper()
	simulate(t, s, func(w *world) {
		o := w.commitFigures(d)
		if why := w.keepsUp(10 * time.Second); why != "" {
			t.Error(why)
		}
		if o.merges.count() == 0 || o.merges.quantile(0.5) > 5*time.Second {
			t.Errorf("committing a merge takes %s", &o.merges)
		}
		if o.pins.count() < int(d/time.Minute) {
			t.Errorf("changes that are not forwarded starve: %s", &o.pins)
		}
		if root := w.server.traffic("root"); root.Lost > root.Writes {
			t.Errorf("%d races were lost for %d versions", root.Lost, root.Writes)
		}
		w.checkAdded()
	})
}

func TestCommitsKeepUp(t *testing.T) {
	testCommits(t, million(), lasting(4*time.Minute, time.Hour))
}

// A manifest of 14 days would take too much memory here, for the copies of the processes that write at the start.
// TestPlanningAtTenMillion measures what its size costs.
func TestCommitsAtTenMillion(t *testing.T) {
	effort.Require(t, effort.Soak)
	testCommits(t, setup{spansPerSecond: 10e6, ingesters: 100, days: fewDays}, 3*time.Minute)
}

// This shows that the simulation has the limit that forwarding removes.
func TestCommitsWithoutForwardingFallBehind(t *testing.T) {
	effort.Require(t, effort.Full)
	s := million()
	s.days, s.noForwarding = fewDays, true
	simulate(t, s, func(w *world) {
		w.commitFigures(lasting(time.Minute, 20*time.Minute))
		if w.keepsUp(10*time.Second) == "" {
			t.Error("the commits keep up")
		}
		w.checkAdded()
	})
}

// The committer is killed at any point of its work, again and again.
func TestCommittersDie(t *testing.T) {
	effort.Require(t, effort.Full)
	s := million()
	s.days = fewDays
	simulate(t, s, func(w *world) {
		w.startIngesters()
		w.run(w.warmUp())
		w.ingest.commits.reset()
		for range lasting(2*time.Minute, 20*time.Minute) / (30 * time.Second) {
			w.process(w.view.Load().Committers(string(big))[0].Name).kill()
			w.run(25*time.Second + time.Duration(w.random(int64(10*time.Second))))
		}
		w.report("adding a block", "%s", &w.ingest.commits)
		if why := w.keepsUp(30 * time.Second); why != "" {
			t.Error(why)
		}
		w.checkAdded()
	})
}
