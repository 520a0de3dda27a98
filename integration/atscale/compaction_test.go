package atscale

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/compactor"
	"github.com/clewtrace/clew/internal/cluster/ring"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/storage/blocklist"
	"github.com/clewtrace/clew/storage/crossblock/duplicates"
	"github.com/clewtrace/clew/storage/crossblock/segments"
	"github.com/clewtrace/clew/storage/deletion"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/retention"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// compactors returns the recommended number of compactors for a tenant with retention rules.
func (s *setup) compactors() int {
	perMillion := 32.0
	if s.links {
		perMillion += 12
	}
	return int(s.spansPerSecond/1e6*perMillion) + 2
}

// keptLonger is how much longer than the others the rules keep errors and a sample. It is short, so that these
// blocks expire during a full run. But it exceeds the bounds of thinning, whose lag would otherwise end in expiry.
const keptLonger = 7 * time.Hour

// compaction is the real compactors of a world, with a workModel.
type compaction struct {
	*world
	model      *workModel
	deltas     *deltasModel
	cfg        compactor.Config
	compactors []*process
	began      time.Time
	// lags has the lag of each duty, for each time that watch has looked.
	lags []map[string]time.Duration
	// indexed and compare have the hours for which the trace index and the duplicate index were once complete.
	indexed, compare map[duplicates.Hour]bool
}

// asMerged gives the blocks of the seed the times that merges would have left: each group of 16 covers its own
// part of the hour, and divides the trace IDs.
func asMerged(spansPerSecond float64) func(*manifest.Entry, time.Duration) []*manifest.Entry {
	const group = 16
	each, n, last := time.Duration(group*fullBlockBytes/bytesPerSpan/spansPerSecond*float64(time.Second)), 0, int64(0)
	return func(e *manifest.Entry, _ time.Duration) []*manifest.Entry {
		if n++; e.Committed != last {
			n, last = 0, e.Committed
		}
		e.Committed = min(e.Committed, int64(e.Normal.MinStart)+int64(n/group+1)*int64(each))
		e.Normal.MinStart, e.Normal.MaxStart = uint64(e.Committed-int64(each)), uint64(e.Committed)
		e.Blooms = manifest.NewEntry(blockOfPart(e.Rows(), n%group, group), time.Time{}).Blooms
		return []*manifest.Entry{e}
	}
}

// startCompactors starts compactors with rules that end at the age of the oldest blocks. assign maps the name of
// some work to the name by which the ring assigns it.
func (w *world) startCompactors(assign func(work string) string) *compaction {
	c := &compaction{world: w, cfg: compactor.DefaultConfig(), began: time.Now(), indexed: map[duplicates.Hour]bool{}, compare: map[duplicates.Hour]bool{}}
	c.model = &workModel{w: w, free: c.began, deletedEvery: 100, busy: map[string]time.Duration{}, merged: map[ulid.ULID]bool{}}
	c.cfg.Retention, c.cfg.RetentionRulesDelay = time.Duration(math.Round(w.days*24))*time.Hour, 0
	c.cfg.Interval = max(time.Minute, time.Duration(w.compactors())*time.Second*2/3) // fewer idle passes than by default, to save CPU time
	c.cfg.RetentionBytes = 1 << 60                                                   // it is checked, but never reached
	c.cfg.RetentionRulesFile = filepath.Join(w.t.TempDir(), "rules.yaml")
	rules := fmt.Sprintf("rules:\n- {query: '{ status = error }', retention: %v}\n- {query: '{}', share: 5%%, retention: %[1]v}\n", c.cfg.Retention+keptLonger)
	if err := os.WriteFile(c.cfg.RetentionRulesFile, []byte(rules), 0o600); err != nil {
		w.t.Fatal(err)
	}
	c.deltas = newDeltasModel()
	c.seedTraceIndex()
	for i := range w.compactors() {
		c.compactors = append(c.compactors, w.start(fmt.Sprint("compactor-", i), ring.Compactor))
	}
	for _, p := range c.compactors {
		running := must(compactor.New(p.manifests, deltasStore{listedBlocks{p.store, w}, c.deltas}, c.cfg, compactor.Options{
			Owns: func(work string) bool { return p.owns(assign(work)) }, AllPeersNotify: func() bool { return true },
			Model: indexModel{c.model, p}, Judge: func(*blocklist.List, *memory.Budget, tenant.ID) retention.Judge {
				return &judgeModel{workModel: c.model}
			},
			Logger: slog.New(failOnError{w.t, p}), Correct: c.correct,
			Purge: &compactor.PurgeOptions{Places: new(deletion.Places), QueryTimeout: 30 * time.Second, Unreachable: func(tenant.ID) []string { return nil },
				Ask: func(context.Context, deletion.Step, tenant.ID, []*deletion.Record) []string { return nil }}}))
		p.spawn(func(ctx context.Context) {
			for running.ManifestChanged(big); sleep(ctx, 10*time.Second); { // as the ingesters do through the ring
				running.ManifestChanged(big)
			}
		})
		p.spawn(func(ctx context.Context) {
			if sleep(ctx, time.Duration(w.random(int64(c.cfg.Interval)))) {
				running.Run(ctx)
			}
		})
	}
	return c
}

// failOnError is a log handler that fails the test for each error of a living process.
type failOnError struct {
	t *testing.T
	p *process
}

func (failOnError) Enabled(_ context.Context, l slog.Level) bool { return l >= slog.LevelError }
func (h failOnError) WithAttrs([]slog.Attr) slog.Handler         { return h }
func (h failOnError) WithGroup(string) slog.Handler              { return h }

func (h failOnError) Handle(_ context.Context, r slog.Record) error {
	r.Attrs(func(a slog.Attr) bool { r.Message += " " + a.String(); return true })
	if h.p.ctx.Err() == nil {
		h.t.Errorf("%s at %s: %s", h.p.Name, r.Time.Format(time.TimeOnly), r.Message)
	}
	return nil
}

// seedTraceIndex runs the rounds that have indexed the blocks before the start, one for every six hours.
func (c *compaction) seedTraceIndex() {
	store, all := c.server.instantClient(), c.manifest()
	x := segments.New(store, big)
	for until := c.began.Add(-c.cfg.Retention); until.Before(c.began); {
		until = until.Add(min(6*time.Hour, c.began.Sub(until)))
		s := &manifest.State{Blocks: slices.DeleteFunc(slices.Clone(all.Blocks), func(e *manifest.Entry) bool { return e.Committed > until.UnixNano() })}
		for before, now := (*segments.Index)(nil), until.Add(-time.Hour); x != before; now = now.Add(5 * time.Minute) {
			before, x = x, must(x.Advance(c.ctx, segments.Plan{Manifest: s, Now: now}))
			for _, t := range must(x.Tasks(c.ctx)) {
				if err := store.Put(c.ctx, t.Object, nil); err != nil {
					c.t.Fatal(err)
				}
			}
		}
	}
	c.model.index.Store(x)
}

// The duties whose lag is measured.
const (
	youngMerges    = "the oldest block of level 0 that is not merged"
	hourlyMerges   = "merges of an hour, after its end"
	traceIndex     = "trace index, after the end of an hour"
	duplicateIndex = "duplicate index, after the end of an hour"
	thinning       = "thinning, after a rule has ended"
	splitThinning  = "thinning of split traces, after a rule has ended"
	expiry         = "expiry"

	growing = " (growing)"
)

const watchEvery = 10 * time.Minute

// watch lets time pass, and records the lags.
func (c *compaction) watch(d time.Duration) {
	for end := time.Now().Add(d); time.Now().Before(end); {
		c.run(watchEvery)
		now, s, store := time.Now(), c.manifest(), c.server.instantClient()
		lags := map[string]time.Duration{}
		c.lags = append(c.lags, lags)
		lag := func(duty string, since time.Time) { lags[duty] = max(lags[duty], now.Sub(since)) }
		x := must(segments.Read(c.ctx, store, big, c.model.index.Load()))
		c.model.index.Store(x)
		unmerged := map[duplicates.Hour][]*manifest.Entry{}
		for _, e := range s.Blocks {
			ended := retention.HourOf(e)
			switch lag(expiry, ended.Add(c.cfg.Retention+keptLonger)); {
			case e.Thinning == nil:
				lag(thinning, ended.Add(c.cfg.Retention))
			case e.Thinning.Waiting:
				lag(splitThinning, ended.Add(c.cfg.Retention))
			}
			if e.Level < 2 {
				unmerged[duplicates.HourOf(e)] = append(unmerged[duplicates.HourOf(e)], e)
			}
		}
		for h, blocks := range unmerged {
			if len(blocks) > 1 { // a single one is left as it is
				lag(hourlyMerges, h.End())
			}
			if young := slices.DeleteFunc(blocks, func(e *manifest.Entry) bool { return e.Level > 0 }); len(young) >= 16 {
				lag(youngMerges, time.Unix(0, young[0].Committed))
			}
		}
		// An hour is indexed when at most the one block that no merge takes is lacking.
		lacking := duplicates.ByHour(x.Lacking(s.Blocks))
		for h := duplicates.Hour(c.began.Unix() / 3600); h.End().Before(now); h++ {
			if !c.indexed[h] {
				c.indexed[h] = len(lacking[h]) <= 1
				lag(traceIndex, h.End())
			}
		}
		byHour := duplicates.ByHour(s.Blocks)
		c.watchDeltas(byHour, lag)
		for h, blocks := range byHour {
			if c.compare[h] || h.End().After(now) {
				continue
			}
			table := duplicates.NewTables(store, slog.Default()).OfHour(c.ctx, big, h, blocks)
			c.compare[h] = len(unmerged[h]) <= 1 && !duplicates.Outdated(blocks, table.Has)
			if h.End().After(c.began) {
				lag(duplicateIndex, h.End())
			}
		}
		if perHour := int(time.Hour / watchEvery); len(c.lags)%perHour == 0 {
			var minutes []int
			for _, duty := range []string{youngMerges, hourlyMerges, traceIndex, duplicateIndex, thinning, splitThinning, expiry} {
				longest, _ := lagOf(duty, c.lags[len(c.lags)-perHour:])
				minutes = append(minutes, int(longest.Minutes()))
			}
			c.t.Logf("hour %d: %d blocks, longest lags in minutes %v; so far %d thinnings, %d recounts, %.0f CPU-s",
				len(c.lags)/perHour, len(s.Blocks), minutes, c.model.thinnings.Load(), c.model.recounts.Load(), cpuTime().Seconds())
		}
	}
}

// deleteTraces does what a querier does for a request to delete traces by their IDs.
func (c *compaction) deleteTraces() ulid.ULID {
	p, now := c.start("querier", ring.Querier), time.Now()
	id := c.newID(now)
	if err := deletion.Create(c.ctx, p.store, &deletion.Record{ID: id, Tenant: big, Kind: deletion.ByIDs, Created: now, Deadline: now.Add(deletion.DefaultConfig().Deadline)}); err != nil {
		c.t.Fatal(err)
	}
	must(p.manifests.AddTombstone(c.ctx, big, manifest.AddTombstone{ID: id, Traces: []trace.ID{{1}}}))
	must(deletion.Update(c.ctx, p.store, big, id, func(r *deletion.Record) error { r.Hide(now); return nil }))
	return id
}

func lagOf(duty string, samples []map[string]time.Duration) (longest, mean time.Duration) {
	for _, lags := range samples {
		longest, mean = max(longest, lags[duty]), mean+lags[duty]/time.Duration(len(samples))
	}
	return longest, mean
}

const (
	// settlingTime is the shortest run whose first third is enough for the lags to reach their usual size.
	settlingTime = 12 * time.Hour
	// lagNoise is how much the mean lag of some hours varies because the ring assigns jobs at random. A duty that
	// gets 8 % less done than arrives exceeds it within a third of settlingTime.
	lagNoise = 20 * time.Minute
)

// behind reports the figures of a run, and returns the duties that do not keep up. Their lag has exceeded its bound,
// or has grown from the second third of the run to the last.
func (c *compaction) behind(bounds map[string]time.Duration) (late []string) {
	third := len(c.lags) / 3
	for _, duty := range slices.Sorted(maps.Keys(bounds)) {
		longest, _ := lagOf(duty, c.lags)
		_, earlier := lagOf(duty, c.lags[third:2*third])
		_, last := lagOf(duty, c.lags[2*third:])
		c.report("lag: "+duty, "longest %.0f min; mean %.0f min in the second third, %.0f min in the last", longest.Minutes(), earlier.Minutes(), last.Minutes())
		if longest > lasting(bounds[duty]/2, bounds[duty]) {
			late = append(late, duty)
		}
		if time.Since(c.began) >= settlingTime && last > earlier+lagNoise {
			late = append(late, duty+growing)
		}
	}
	c.report("thinnings", "%d begun, %d recounts of links", c.model.thinnings.Load(), c.model.recounts.Load())
	m := c.model
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, duty := range slices.Sorted(maps.Keys(m.busy)) {
		c.report("busy compactors: "+duty, "%.1f of %d", m.busy[duty].Seconds()/time.Since(c.began).Seconds(), len(c.compactors))
	}
	if c.report("spans that were merged or thinned twice", "%.1f %%", 100*float64(m.repeated)/float64(m.spans)); m.repeated > m.spans/20 {
		late = append(late, "work is done twice")
	}
	return late
}

// compactionSetup returns the cluster of the tests. The short one has a tenth of the spans, and just enough
// traces for a segmented index.
func compactionSetup() setup {
	s := million()
	if !full() {
		s = setup{spansPerSecond: 1e5, ingesters: 10, days: 2.5}
	}
	s.aged, s.links = asMerged(s.spansPerSecond), true
	return s
}

func byName(work string) string { return work }

// compactionBounds are the lags that a full run may have. A short run may have half of them.
var compactionBounds = map[string]time.Duration{youngMerges: 2 * time.Hour, hourlyMerges: 3 * time.Hour, traceIndex: 3 * time.Hour, duplicateIndex: 4 * time.Hour,
	thinning: 4 * time.Hour, splitThinning: 6 * time.Hour, expiry: 30 * time.Minute, edgeDeltas: 4 * time.Hour}

// checkKeepsUp fails the test unless some duties of the compactors and the commits of the ingesters keep up.
func (c *compaction) checkKeepsUp(bounds map[string]time.Duration) {
	c.t.Helper()
	if late := c.behind(bounds); len(late) > 0 {
		c.t.Errorf("these do not keep up: %q", late)
	}
	s := c.manifest()
	c.report("manifest", "%d blocks, %d removed blocks; %d segments in the trace index", len(s.Blocks), len(s.Removed), len(c.model.index.Load().Segments))
	c.report("adding a block", "%s", &c.ingest.commits)
	if why := c.keepsUp(15 * time.Second); why != "" {
		c.t.Error(why)
	}
	c.checkAdded()
}

// TestCompaction runs the real compactors beside the ingesters, with retention rules, span links and a deletion. One
// compactor dies. Every duty must keep up. The full run has rules and remote write too, for its first four hours.
func TestCompaction(t *testing.T) {
	effort.Require(t, effort.Full)
	s := compactionSetup()
	if full() {
		s.before = ageRemoteWrite
	}
	simulate(t, s, func(w *world) {
		c := w.startCompactors(byName)
		w.startIngesters()
		phase, stopDuties := func(_ string, took, _, _ time.Duration) { c.watch(took) }, func() {}
		if full() {
			d := w.startDuties(8, 20)
			d.pass, phase, stopDuties = c.watch, d.check, w.process("frontend").stop
		}
		phase("new objectives and empty caches", time.Hour, coldRules, coldSamples)
		id := c.deleteTraces()
		phase("a deletion", time.Hour, warmRules, warmSamples)
		c.compactors[slices.IndexFunc(c.compactors, func(p *process) bool { return p.owns(string(big)) })].kill()
		phase("another owner", 2*time.Hour, warmRules, warmSamples)
		stopDuties() // they take most of the CPU time, and the compactors do not depend on them
		c.watch(lasting(0, 11*time.Hour))

		c.checkKeepsUp(compactionBounds)
		r := must(deletion.Get(w.ctx, w.server.instantClient(), big, id))
		w.report("deletion", "%d blocks rewritten, %s after %.0f min", r.Purge.Blocks, r.State, r.Finished.Sub(r.Created).Minutes())
		if r.State != deletion.Finished || r.Purge.Blocks == 0 {
			t.Errorf("the deletion is not finished: %+v", r.Purge)
		}
	})
}

// TestDeletionFromEveryBlock deletes traces that are in all blocks. That takes days, so the test computes the time
// from the rate. All duties must keep up meanwhile, and the deletion must get the time that they leave.
//
// One compactor with many jobs can raise the lag of split traces for three hours. The full run therefore lasts a
// day: its means vary less, and a duty that falls behind exceeds lagNoise at half the rate.
func TestDeletionFromEveryBlock(t *testing.T) {
	effort.Require(t, effort.Full)
	simulate(t, compactionSetup(), func(w *world) {
		c := w.startCompactors(byName)
		c.model.deletedEvery = 1
		w.startIngesters()
		blocks, id, took := len(w.manifest().Blocks), c.deleteTraces(), lasting(4*time.Hour, 2*settlingTime)
		done := 0
		for range took / time.Hour {
			c.watch(time.Hour)
			done = must(deletion.Get(w.ctx, w.server.instantClient(), big, id)).Purge.Blocks
			t.Logf("%d blocks are rewritten", done)
		}
		bounds := maps.Clone(compactionBounds)
		if !full() { // the rounds of the trace index vary too much for half of their bound
			delete(bounds, traceIndex)
		}
		c.checkKeepsUp(bounds)
		w.report("deletion", "%d of %d blocks rewritten in %v, so all would take %.0f hours", done, blocks, took, took.Hours()*ratio(int64(blocks), int64(done)))
		c.model.mu.Lock()
		defer c.model.mu.Unlock()
		if share := ratio(int64(c.model.busy["deletion"]), int64(took)*int64(len(c.compactors))); share < 0.25 {
			t.Errorf("the deletion gets %.0f %% of the compactors' time", 100*share)
		}
	})
}

// TestCompactionAtTenMillion reports the lags at ten million spans per second. It keeps only a few hours, because a
// manifest of 14 days would take too much CPU time here. TestPlanningAtTenMillion measures what its size costs.
func TestCompactionAtTenMillion(t *testing.T) {
	effort.Require(t, effort.Soak)
	simulate(t, setup{spansPerSecond: 10e6, ingesters: 100, days: 3.0 / 24, noneRemoved: true, aged: asMerged(10e6), links: true}, func(w *world) {
		w.days -= 1.0 / 24 // the rules end for the first hour at once
		c := w.startCompactors(byName)
		w.startIngesters()
		c.watch(100 * time.Minute)
		w.report("beyond the bounds", "%q", c.behind(compactionBounds))
		w.report("adding a block", "%s", &w.ingest.commits)
		if why := w.keepsUp(15 * time.Second); why != "" {
			t.Error(why)
		}
		w.checkAdded()
	})
}

// TestCompactionByOneOwner shows that TestCompaction can fail: with as many compactors, of which only the tenant's
// owner works for it, the lags exceed their bounds and grow.
func TestCompactionByOneOwner(t *testing.T) {
	effort.Require(t, effort.Soak)
	s := compactionSetup()
	s.spansPerSecond, s.ingesters, s.days, s.aged = 2e5, 20, 1.25, asMerged(2e5)
	simulate(t, s, func(w *world) {
		c := w.startCompactors(func(work string) string { return strings.Split(work, "/")[0] })
		w.startIngesters()
		c.watch(settlingTime)
		late := c.behind(compactionBounds)
		for _, want := range []string{thinning, duplicateIndex, duplicateIndex + growing, hourlyMerges + growing} {
			if !slices.Contains(late, want) {
				t.Errorf("%q keeps up; only these do not: %q", want, late)
			}
		}
	})
}
