package compactor

import (
	"bytes"
	"context"
	"errors"
	"maps"
	"runtime"
	"slices"
	"testing"
	"time"

	"github.com/oklog/ulid/v2"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/compactor/job"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/querier/offline"
	"github.com/clewtrace/clew/storage/blocklist"
	"github.com/clewtrace/clew/storage/crossblock/corrections"
	"github.com/clewtrace/clew/storage/deletion"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/storagetest/spans"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
	"github.com/clewtrace/clew/storage/versions"
)

// summaryLab has two blocks that are due for summaries. The second has a failed call with markers in its texts.
type summaryLab struct {
	*purgeLab
	other     ulid.ULID
	computed  int
	beforePut func()
}

const messageMarker, statementMarker = "marker-in-message", "marker-in-statement"

// keyMarker is the key of an attribute, which only the summary for Usage has.
const keyMarker = "marker-in-key"

func newSummaryLab(t *testing.T) *summaryLab {
	correctSmallBlocks(t)
	base, store := newMemoryLab(t, 3)
	l := &summaryLab{purgeLab: &purgeLab{lab: base, memory: store, erasing: map[string]bool{}, trace: trace.ID{1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16}}}
	call := func(id trace.ID, message, statement, key string) []byte {
		batch := spans.New()
		batch.Add(spans.Span{Trace: id, ID: spans.ID(1), Service: "cart", Kind: ptrace.SpanKindClient, Start: l.now, Status: ptrace.StatusCodeError, Message: message,
			Attributes: spans.Attributes{"db.system.name": "postgresql", "db.query.text": statement, key: 1}})
		return batch.OTLP()
	}
	l.other = l.addRequests("a", call(spans.TraceID(2), "refused", "SELECT 2", "key-2"))
	l.now = l.now.Add(time.Second) // so that it is summarized first
	l.addRequests("a", call(l.trace, messageMarker, statementMarker, keyMarker), call(spans.TraceID(1), "refused", "SELECT 1", "key-1"))
	l.start()
	return l
}

// start replaces the compactor.
func (l *summaryLab) start() {
	l.purgeLab.start()
	l.c.env.Correct = storeCorrections
	l.c.env.Summarize = func(ctx context.Context, blocks *blocklist.List, budget *memory.Budget, id tenant.ID, notes corrections.Sink) error {
		return offline.StoreSummaries(ctx, blocks, budget, id, watchedNotes{notes, l})
	}
}

type watchedNotes struct {
	corrections.Sink
	l *summaryLab
}

func (w watchedNotes) Put(ctx context.Context, n corrections.Name, summary []byte) error {
	w.l.computed++
	if w.l.beforePut != nil {
		w.l.beforePut()
	}
	return w.Sink.Put(ctx, n, summary)
}

// summarize lets some time pass, and returns how many summaries a pass then computes.
func (l *summaryLab) summarize(after time.Duration) int {
	l.t.Helper()
	l.now, l.computed = l.now.Add(after), 0
	l.must(l.c.lanes.summaries.pass(l.t.Context()))
	return l.computed
}

// summaries returns the stored summaries, uncompressed.
func (l *summaryLab) summaries() map[corrections.Name][]byte {
	names, err := corrections.List(l.t.Context(), l.store, "a")
	l.must(err)
	all := map[corrections.Name][]byte{}
	for n := range names {
		if n.Kind.IsSummary() {
			stored, err := corrections.Read(l.t.Context(), l.store, "a", n)
			l.must(err)
			all[n], _ = corrections.Decompress(stored, func(int64) error { return nil }) // an empty one has no text
		}
	}
	return all
}

func (l *summaryLab) summariesHave(text string) bool {
	return slices.ContainsFunc(slices.Collect(maps.Values(l.summaries())), func(b []byte) bool { return bytes.Contains(b, []byte(text)) })
}

func TestSummariesAreComputedOnce(t *testing.T) {
	l := newSummaryLab(t)
	if n := l.summarize(time.Minute); n > 0 {
		t.Fatalf("%d summaries of blocks that are about to be merged", n)
	}
	all := l.summarize(4 * time.Hour)
	if all == 0 || len(l.summaries()) != all {
		t.Fatalf("%d summaries were computed, and %d are stored", all, len(l.summaries()))
	}
	l.must(l.c.correctAll(t.Context()))
	again := l.summarize(7 * time.Hour)
	l.start()
	again += l.summarize(time.Minute)
	if again > 0 || len(l.summaries()) != all {
		t.Fatalf("after the edge deltas and a restart, %d were computed again, and %d of %d are stored", again, len(l.summaries()), all)
	}

	for n := range l.summaries() {
		if n.Block == l.other {
			l.must(l.store.Delete(t.Context(), n.Key("a")))
		}
	}
	if n := l.summarize(7 * time.Hour); n > 0 {
		t.Errorf("an idle tenant was listed again, and %d summaries were rebuilt", n)
	}
	l.must(l.commit("a", manifest.Abort{Blocks: []manifest.Removed{{ID: ulid.Make()}}}))
	if n := l.summarize(time.Minute); n != all/2 {
		t.Errorf("%d of %d lost summaries were rebuilt", n, all/2)
	}

	rules, err := derived.Compile(derived.Config{EnvironmentAttribute: "cluster"})
	l.must(err)
	l.c.env.Rules = func(tenant.ID) *derived.Rules { return rules }
	if n := l.summarize(time.Minute); n != all || len(l.summaries()) != all {
		t.Errorf("with other rules, %d were computed and %d are stored, want %d", n, len(l.summaries()), all)
	}

	l.must(l.c.mergeAll(t.Context()))
	l.summarize(time.Minute)
	for n := range l.summaries() {
		if len(l.blocks("a")) != 1 || n.Block != l.blocks("a")[0].ID {
			t.Errorf("%v is left after the merge", n)
		}
	}
}

// 0.6.0 would never delete them. Samples are only for large blocks.
func TestSmallBlocksGetSummariesAfterAnUpgrade(t *testing.T) {
	l := newSummaryLab(t)
	corrections.LargeRows = 100
	l.c.env.Writes = func() versions.Set { return versions.Oldest }
	if n := l.summarize(4 * time.Hour); n > 0 {
		t.Errorf("%d summaries while the cluster can go back", n)
	}
	l.c.env.Writes = versions.Newest
	l.summarize(time.Minute)
	if !l.summariesHave(messageMarker) || l.summariesHave(statementMarker) || l.summariesHave(keyMarker) {
		t.Errorf("the summaries are %q", slices.Collect(maps.Values(l.summaries())))
	}
}

// Blocks of old spans get their summaries at once, unless a merge is going to replace them.
func TestSummariesOfLateSpans(t *testing.T) {
	l := newSummaryLab(t)
	l.summarize(4 * time.Hour)
	add := func(ago time.Duration) ulid.ULID {
		batch := spans.New()
		batch.Add(spans.Span{Trace: spans.TraceID(uint64(ago)), ID: spans.ID(1), Service: "cart", Start: l.now.Add(-ago)})
		return l.addRequests("a", batch.OTLP())
	}
	add(10 * time.Hour)
	pair := []ulid.ULID{add(20 * time.Hour), add(20*time.Hour + 1)}
	if n := l.summarize(0); n > 0 {
		t.Errorf("%d summaries of blocks that are small enough to be merged", n)
	}
	l.c.env.Config.BlockBytes = 1000 // each hour then fills a block
	if l.summarize(0) == 0 {
		t.Error("the block that stays has no summaries")
	}
	for n := range l.summaries() {
		if slices.Contains(pair, n.Block) {
			t.Errorf("%v is of a block that is about to be merged", n)
		}
	}
}

func TestSummariesOfBlocksThatExpireAtAStart(t *testing.T) {
	l := newSummaryLab(t)
	stored := l.summarize(4 * time.Hour)
	l.start()
	l.must(l.commit("a", manifest.Expire{Job: job.NewID(l.now), Blocks: job.IDsOf(l.blocks("a"))}))
	if l.summarize(time.Minute); stored == 0 || len(l.summaries()) > 0 {
		t.Errorf("%d of %d summaries outlive their blocks", len(l.summaries()), stored)
	}
}

func TestPurgeErasesSummaries(t *testing.T) {
	for _, attribute := range []string{"", "span.db.query.text", "span." + keyMarker} {
		l := newSummaryLab(t)
		l.summarize(4 * time.Hour)
		markers := []string{statementMarker, messageMarker, string(l.trace[:]), keyMarker}
		for _, marker := range markers {
			if !l.summariesHave(marker) {
				t.Fatalf("no summary has %q", marker)
			}
		}
		switch attribute {
		case "span.db.query.text":
			markers = []string{statementMarker}
		case "span." + keyMarker:
			markers = []string{keyMarker}
		}
		l.deleteWith(deletion.ByIDs, true, manifest.AddTombstone{ID: job.NewID(l.now), Traces: []trace.ID{l.trace}, Attribute: attribute})
		l.start() // it knows of no summary
		l.must(l.run(2 * time.Minute))
		if l.receipt().State != deletion.Finished || slices.ContainsFunc(markers, l.summariesHave) {
			t.Errorf("%q: the receipt is %s, and the summaries are %q", attribute, l.receipt().State, slices.Collect(maps.Values(l.summaries())))
		}
		l.summarize(time.Minute)
		if slices.ContainsFunc(markers, l.summariesHave) || !l.summariesHave("SELECT 1") || !l.summariesHave("key-1") {
			t.Errorf("%q: the new summaries are %q", attribute, slices.Collect(maps.Values(l.summaries())))
		}
	}
}

// Another compactor may purge a block while this one summarizes it.
func TestNoSummaryOfAPurgedBlock(t *testing.T) {
	l := newSummaryLab(t)
	l.now = l.now.Add(4 * time.Hour)
	slow := l.c
	l.c = l.compactor(DefaultConfig())
	l.c.env.Purge = slow.env.Purge
	l.beforePut = func() {
		l.beforePut = nil
		l.delete(true)
		l.must(l.run(2 * time.Minute))
	}
	l.must(slow.lanes.summaries.pass(t.Context()))
	if l.receipt().State != deletion.Finished || l.summariesHave(messageMarker) {
		t.Errorf("the receipt is %s, and the summaries are %q", l.receipt().State, slices.Collect(maps.Values(l.summaries())))
	}
}

func TestFailingSummariesBackOff(t *testing.T) {
	l, attempts := newSummaryLab(t), 0
	working := l.c.env.Summarize
	l.c.env.Summarize = func(ctx context.Context, blocks *blocklist.List, budget *memory.Budget, id tenant.ID, notes corrections.Sink) error {
		if notes.Blocks()[0] != l.other {
			return working(ctx, blocks, budget, id, notes)
		}
		attempts++
		return errors.New("damaged")
	}
	l.now = l.now.Add(4 * time.Hour)
	for range 48 {
		l.now = l.now.Add(time.Hour)
		_ = l.c.lanes.summaries.pass(t.Context())
	}
	if attempts != 6 || !l.summariesHave(messageMarker) {
		t.Errorf("%d attempts in two days; the other block has summaries: %t", attempts, l.summariesHave(messageMarker))
	}
	l.c.env.Summarize = working
	if l.summarize(day) == 0 {
		t.Error("the block was given up")
	}
}

// A pass over finished blocks takes no memory for each, and still finds a large block beside a small one.
func TestSummariesSkipFinishedHours(t *testing.T) {
	const blocks = 5000
	l, _ := newMemoryLab(t, 1)
	model, _ := l.build("a", 1)
	add := func(n int, rows uint64) {
		var ops []manifest.Op
		for range n {
			e := *model.Block
			e.ID, e.Normal.Rows, e.DataBytes = ulid.Make(), rows, rows
			ops = append(ops, manifest.Add{Block: &e, BegunAt: model.BegunAt})
		}
		if err := l.commit("a", ops...); err != nil {
			t.Fatal(err)
		}
	}
	add(1, 10)
	add(blocks, corrections.MinRows)
	c, computed := l.compactor(DefaultConfig()), 0
	c.env.Summarize = func(ctx context.Context, _ *blocklist.List, _ *memory.Budget, _ tenant.ID, notes corrections.Sink) error {
		n := corrections.Name{Block: notes.Blocks()[0], Kind: "own-test1"}
		s, err := c.tenant("a").Manifest(ctx)
		if err != nil || !notes.Wants(s.Block(n.Block), n) {
			return err
		}
		computed++
		return notes.Put(ctx, n, nil)
	}
	update := func() (allocated uint64) {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		if err := c.tenant("a").summaries.UpdateBlocks(t.Context()); err != nil {
			t.Fatal(err)
		}
		runtime.ReadMemStats(&after)
		return after.TotalAlloc - before.TotalAlloc
	}
	l.now = l.now.Add(4 * time.Hour)
	update()
	if allocated := min(update(), update(), update()); computed != blocks || allocated > 4*blocks {
		t.Errorf("%d summaries, and %d bytes for a pass without work", computed, allocated)
	}
	add(1, corrections.MinRows)
	update()
	l.now = l.now.Add(3 * time.Hour)
	update()
	if computed != blocks+1 {
		t.Errorf("%d summaries for a further block", computed-blocks)
	}
}

// A run that ends within the summary of a day leaves nothing of it for the next one.
func TestSlowDayIsGivenUp(t *testing.T) {
	l, runs := newSummaryLab(t), 0
	e := l.blocks("a")[0]
	l.c.env.Correct = func(_ context.Context, _ *blocklist.List, _ *memory.Budget, _ tenant.ID, notes corrections.Sink) (more bool, err error) {
		runs++
		return notes.Wants(e, corrections.Name{Block: e.ID, Kind: corrections.DayOperations}), nil
	}
	for range 10 {
		l.now = l.now.Add(4 * time.Hour)
		l.must(l.c.correctAll(t.Context()))
	}
	if runs != 4 {
		t.Errorf("%d runs, want three attempts and one that ends", runs)
	}
}
