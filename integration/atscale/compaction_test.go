package atscale

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/cluster/ring"
	"github.com/clewtrace/clew/compactor"
	"github.com/clewtrace/clew/storage/base/memory"
	"github.com/clewtrace/clew/storage/blocklist"
	"github.com/clewtrace/clew/storage/crossblock/duplicates"
	"github.com/clewtrace/clew/storage/crossblock/segments"
	"github.com/clewtrace/clew/storage/deletion"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/retention"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// spansPerCompactor gives the recommended number of compactors for a tenant with retention rules.
const spansPerCompactor = 1e6 / 32

// keptLonger is how much longer than the others the rules keep errors and a sample. It is short, so that these
// blocks expire during a full run.
const keptLonger = 5 * time.Hour

// compaction is the real compactors of a world, with a workModel.
type compaction struct {
	*world
	model      *workModel
	cfg        compactor.Config
	compactors []*process
	began      time.Time
	// worst has the largest lag that was seen of each duty.
	worst map[string]time.Duration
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
		return []*manifest.Entry{e}
	}
}

// startCompactors starts compactors with rules that end at the age of the oldest blocks. assign maps the name of
// some work to the name by which the ring assigns it.
func (w *world) startCompactors(n int, assign func(work string) string) *compaction {
	c := &compaction{world: w, cfg: compactor.DefaultConfig(), began: time.Now(), worst: map[string]time.Duration{}, indexed: map[duplicates.Hour]bool{}, compare: map[duplicates.Hour]bool{}}
	c.model = &workModel{w: w, free: c.began, busy: map[string]time.Duration{}, merged: map[ulid.ULID]bool{}}
	c.cfg.Retention, c.cfg.RetentionRulesDelay = time.Duration(w.days*24)*time.Hour, 0
	c.cfg.Interval = lasting(time.Minute, 3*time.Minute) // most of the CPU time of a run goes into planning
	c.cfg.RetentionRulesFile = filepath.Join(w.t.TempDir(), "rules.yaml")
	rules := fmt.Sprintf("rules:\n- {query: '{ status = error }', retention: %v}\n- {query: '{}', share: 5%%, retention: %[1]v}\n", c.cfg.Retention+keptLonger)
	if err := os.WriteFile(c.cfg.RetentionRulesFile, []byte(rules), 0o600); err != nil {
		w.t.Fatal(err)
	}
	c.seedTraceIndex()
	for i := range n {
		c.compactors = append(c.compactors, w.start(fmt.Sprint("compactor-", i), ring.Compactor))
	}
	for _, p := range c.compactors {
		running := must(compactor.New(p.manifests, p.store, c.cfg, compactor.Options{
			Owns: func(work string) bool { return p.owns(assign(work)) }, AllPeersNotify: func() bool { return true },
			Model: indexModel{c.model, p}, Judge: func(*blocklist.List, *memory.Budget, tenant.ID) retention.Judge { return c.model },
			Logger: slog.New(failOnError{w.t, p}),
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
)

// watch lets time pass, and records the lags every ten minutes.
func (c *compaction) watch(d time.Duration) {
	for end := time.Now().Add(d); time.Now().Before(end); {
		c.run(10 * time.Minute)
		now, s, store := time.Now(), c.manifest(), c.server.instantClient()
		lag := func(duty string, since time.Time) { c.worst[duty] = max(c.worst[duty], now.Sub(since)) }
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
		if now.Minute()%30 == 0 {
			c.t.Logf("after %v: %d blocks, lags so far %v", now.Sub(c.began), len(s.Blocks), c.worst)
		}
		byHour := duplicates.ByHour(s.Blocks)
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

// behind reports the figures of a run, and returns the duties whose lag has exceeded its bound.
func (c *compaction) behind(bounds map[string]time.Duration) (late []string) {
	for _, duty := range slices.Sorted(maps.Keys(bounds)) {
		if c.report("lag: "+duty, "%.0f min", c.worst[duty].Minutes()); c.worst[duty] > lasting(bounds[duty]/2, bounds[duty]) {
			late = append(late, duty)
		}
	}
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
// traces for a segmented index. CLEW_ATSCALE_DAYS overrides the days that are kept.
func compactionSetup() setup {
	s := million()
	if !full {
		s = setup{spansPerSecond: 1e5, ingesters: 10, days: 2.5}
	}
	if days, err := strconv.ParseFloat(os.Getenv("CLEW_ATSCALE_DAYS"), 64); err == nil {
		s.days = days
	}
	s.aged = asMerged(s.spansPerSecond)
	return s
}

// compactionBounds are the lags that a full run may have. A short run may have half of them.
var compactionBounds = map[string]time.Duration{youngMerges: 2 * time.Hour, hourlyMerges: 3 * time.Hour, traceIndex: 3 * time.Hour, duplicateIndex: 4 * time.Hour,
	thinning: 4 * time.Hour, splitThinning: 6 * time.Hour, expiry: 30 * time.Minute}

// TestCompaction runs the real compactors beside the ingesters, with retention rules and a deletion. One compactor
// dies. Every duty must keep up.
func TestCompaction(t *testing.T) {
	if testing.Short() {
		t.Skip("simulates many hours")
	}
	simulate(t, compactionSetup(), func(w *world) {
		c := w.startCompactors(int(w.spansPerSecond/spansPerCompactor)+2, func(work string) string { return work })
		w.startIngesters()
		c.watch(time.Hour)
		id := c.deleteTraces()
		c.watch(time.Hour)
		c.compactors[slices.IndexFunc(c.compactors, func(p *process) bool { return p.owns(string(big)) })].kill()
		c.watch(lasting(2*time.Hour, 5*time.Hour))

		if late := c.behind(compactionBounds); len(late) > 0 {
			t.Errorf("these do not keep up: %q", late)
		}
		r, s := must(deletion.Get(w.ctx, w.server.instantClient(), big, id)), w.manifest()
		w.report("deletion", "%d blocks rewritten, %s after %.0f min", r.Purge.Blocks, r.State, r.Finished.Sub(r.Created).Minutes())
		if r.State != deletion.Finished || r.Purge.Blocks == 0 {
			t.Errorf("the deletion is not finished: %+v", r.Purge)
		}
		w.report("manifest", "%d blocks, %d removed blocks; %d segments in the trace index", len(s.Blocks), len(s.Removed), len(c.model.index.Load().Segments))
		w.report("adding a block", "%s", &w.ingest.commits)
		if why := w.keepsUp(15 * time.Second); why != "" {
			t.Error(why)
		}
		w.checkAdded()
	})
}

// TestCompactionByOneOwner shows that TestCompaction can fail: with as many compactors, of which only the tenant's
// owner works for it, nothing keeps up.
func TestCompactionByOneOwner(t *testing.T) {
	if !full {
		t.Skip("simulates many hours")
	}
	s := compactionSetup()
	s.spansPerSecond, s.ingesters, s.days, s.aged = 2e5, 20, 1.25, asMerged(2e5)
	simulate(t, s, func(w *world) {
		c := w.startCompactors(int(w.spansPerSecond/spansPerCompactor)+2, func(work string) string { return strings.Split(work, "/")[0] })
		w.startIngesters()
		c.watch(6 * time.Hour)
		if late := c.behind(compactionBounds); !slices.Contains(late, thinning) || !slices.Contains(late, duplicateIndex) {
			t.Errorf("only these do not keep up: %q", late)
		}
	})
}
