package compactor

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/klauspost/compress/s2"
	"github.com/oklog/ulid/v2"
	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/clewtrace/clew/compactor/job"
	"github.com/clewtrace/clew/internal/cluster/portion"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/backendtest"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/blocklist"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/crossblock/corrections"
	"github.com/clewtrace/clew/storage/crossblock/traceindex"
	"github.com/clewtrace/clew/storage/deletion"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// purgeLab is a lab in which one trace of tenant a is being deleted.
type purgeLab struct {
	*lab
	memory  *backendtest.Memory
	c       *Compactor
	secret  [][]byte // requests with spans of the trace
	trace   trace.ID
	others  map[trace.ID]bool
	id      ulid.ULID
	erasing map[string]bool // the rounds for which processes were asked to erase
	down    bool            // a replica does not answer
}

// newPurgeLab stores the trace in one of three blocks.
func newPurgeLab(t *testing.T) *purgeLab {
	base, store := newMemoryLab(t, 3)
	l := &purgeLab{lab: base, memory: store, erasing: map[string]bool{}}
	l.now = l.now.Truncate(time.Hour) // no hour ends, so nothing is merged
	l.add("a", 1)
	l.add("a", 1)
	before := l.ids()
	l.secret = l.randomRequests(2)
	l.addRequests("a", l.secret...)
	l.others = l.ids()
	for _, id := range slices.SortedFunc(maps.Keys(l.others), func(a, b trace.ID) int { return bytes.Compare(a[:], b[:]) }) {
		if !before[id] {
			l.trace = id
		}
	}
	if delete(l.others, l.trace); l.trace == (trace.ID{}) {
		t.Fatal("the third block has no trace of its own")
	}
	l.start()
	return l
}

func (l *purgeLab) must(err error) {
	l.t.Helper()
	if err != nil {
		l.t.Fatal(err)
	}
}

// start replaces the compactor, as after a crash.
func (l *purgeLab) start() {
	l.restart(l.memory)
	l.blocks("a")
	l.c = l.compactor(DefaultConfig())
	l.c.env.Purge = &PurgeOptions{Places: new(deletion.Places), QueryTimeout: 30 * time.Second,
		Unreachable: func(tenant.ID) []string { return []string{"backups"} },
		Ask: func(_ context.Context, step deletion.Step, _ tenant.ID, records []*deletion.Record) []string {
			if l.down {
				return []string{"ingester-2 is dead"}
			}
			if step == deletion.Erasing {
				l.erasing[records[0].Purge.Round] = true
			}
			return nil
		}}
}

// delete does what matching does.
func (l *purgeLab) delete(now bool) {
	l.deleteWith(deletion.ByIDs, now, manifest.AddTombstone{ID: job.NewID(l.now), Traces: []trace.ID{l.trace}})
}

func (l *purgeLab) deleteWith(kind deletion.Kind, now bool, add manifest.AddTombstone) {
	l.id = add.ID
	l.must(deletion.Create(l.t.Context(), l.store, &deletion.Record{ID: l.id, Tenant: "a", Kind: kind, Attribute: add.Attribute, Now: now, Created: l.now, Deadline: l.now.Add(24 * time.Hour)}))
	_, err := l.manifests.AddTombstone(l.t.Context(), "a", add)
	l.must(err)
	_, err = deletion.Update(l.t.Context(), l.store, "a", l.id, func(r *deletion.Record) error { r.Hide(l.now); return nil })
	l.must(err)
}

// run runs the compactor's loops for a while, and returns their errors.
func (l *purgeLab) run(d time.Duration) (err error) {
	for range 30 {
		l.now = l.now.Add(d / 30)
		err = errors.Join(err, l.c.purgeAll(l.t.Context()), l.c.mergeAll(l.t.Context()))
	}
	return err
}

func (l *purgeLab) receipt() *deletion.Record {
	r, err := deletion.Get(l.t.Context(), l.store, "a", l.id)
	l.must(err)
	return r
}

// holders returns the objects that have the ID of the trace, other than the tombstone. Random IDs do not compress.
func (l *purgeLab) holders() (keys []string) {
	l.must(l.store.List(l.t.Context(), "a/", func(o backend.Object) error {
		if !strings.HasPrefix(o.Key, "a/manifest/") && !strings.HasPrefix(o.Key, "a/deletions/") {
			keys = append(keys, o.Key)
		}
		return nil
	}))
	return slices.DeleteFunc(keys, func(key string) bool {
		data, _, err := l.store.Read(l.t.Context(), key, "")
		l.must(err)
		return !bytes.Contains(data, l.trace[4:])
	})
}

func (l *purgeLab) wantOpen(waitingFor string) {
	l.t.Helper()
	if r := l.receipt(); r.State != deletion.Purging || !strings.Contains(strings.Join(r.Purge.WaitingFor, "\n"), waitingFor) {
		l.t.Fatalf("the receipt is %s with %+v, want it to wait for %q", r.State, r.Purge, waitingFor)
	}
}

func (l *purgeLab) wantFinished() *deletion.Record {
	l.t.Helper()
	r := l.receipt()
	if r.State != deletion.Finished || r.NeedsPurge() || len(r.Purge.WaitingFor) > 0 || len(r.Unreachable) == 0 {
		l.t.Fatalf("the receipt is %s with %+v", r.State, r.Purge)
	}
	if keys := l.holders(); len(keys) > 0 || len(l.folders("a")) != len(l.blocks("a")) {
		l.t.Fatalf("the trace is in %v; %d blocks have objects, and %d are live", keys, len(l.folders("a")), len(l.blocks("a")))
	}
	return r
}

func (l *purgeLab) wantOthers() {
	l.t.Helper()
	if got := l.ids(); !maps.Equal(got, l.others) {
		l.t.Fatalf("%d traces are left, want %d", len(got), len(l.others))
	}
}

// orphan stores a block with the trace that is in no manifest.
func (l *purgeLab) orphan(complete bool) ulid.ULID {
	a, _ := l.buildOf("a", l.secret)
	if !complete {
		l.must(l.store.Delete(l.t.Context(), backend.BlockPrefix("a", a.Block.ID)+block.MetaObject))
	}
	return a.Block.ID
}

func (l *purgeLab) quarantine(name string, otlp []byte) string {
	p := &portion.Portion{Stream: portion.Stream{Tenant: "a", Builder: portion.Identity{Name: "i"}}, Seq: 1, Spans: 1, RawSize: len(otlp)}
	l.must(l.store.Put(l.t.Context(), "a/quarantine/"+name, append(p.AppendHeader(nil), s2.Encode(nil, otlp)...)))
	return "a/quarantine/" + name
}

func TestPurgeKeepsTheGraceUnlessUrgent(t *testing.T) {
	for _, now := range []bool{false, true} {
		l := newPurgeLab(t)
		spans := len(l.read("a", l.blocks("a")))
		l.delete(now)
		l.must(l.run(40 * time.Second))
		if l.wantOpen("grace period"); len(l.holders()) == 0 {
			t.Fatal("objects are deleted while a query may read them")
		}
		l.must(l.run(time.Minute))
		if !now {
			l.wantOpen("grace period")
			l.must(l.run(20 * time.Minute))
		}
		l.wantOthers()
		if p, want := l.wantFinished().Purge, spans-len(l.read("a", l.blocks("a"))); p.Blocks != 1 || int(p.Spans) != want || len(l.erasing) != 1 {
			t.Errorf("the receipt has %+v after %d rounds, want 1 block and %d spans after 1", p, len(l.erasing), want)
		}
	}
}

func TestPurgeCanBeHurried(t *testing.T) {
	l := newPurgeLab(t)
	l.delete(false)
	l.must(l.run(2 * time.Minute))
	_, err := deletion.Update(t.Context(), l.store, "a", l.id, func(r *deletion.Record) error { r.Now = true; return nil })
	l.must(errors.Join(err, l.run(30*time.Second)))
	l.wantFinished()
}

// TestPurgeSurvivesCrashes ends the compactor at its writes, before and after the write takes effect. The
// quick tier tries a fifth of these points, which the seed selects. The receipt must never be finished early.
func TestPurgeSurvivesCrashes(t *testing.T) {
	step := effort.Size(t, 5, 1)
	first := int(testseed.New(t) % uint64(step))
	for n, crashed := first, true; crashed; n += step {
		l := newPurgeLab(t)
		l.orphan(false)
		l.orphan(true)
		l.quarantine("with", l.secret[0])
		l.quarantine("with-too", l.secret[1])
		l.delete(true)
		left := n / 2
		crashed = false
		l.memory.Around = func(op, _ string, do func() error) error {
			if !crashed && slices.Contains([]string{"Read", "ReadRange", "Stat", "List", "Folders"}, op) {
				return do()
			}
			if left--; left >= 0 {
				return do()
			}
			if !crashed && n%2 == 1 {
				_ = do()
			}
			crashed = true
			return errors.New("crashed")
		}
		_ = l.run(4 * time.Minute)
		l.memory.Around = nil
		if l.start(); l.receipt().State != deletion.Finished {
			l.must(l.run(4 * time.Minute))
		}
		l.wantFinished()
		if l.wantOthers(); !crashed && n < 40 {
			t.Fatalf("only %d writes", n/2)
		}
	}
}

// TestPurgeWaits checks that a pin, a replica that is down and a place that fails each keep the receipt open,
// but do not keep the data anywhere else.
func TestPurgeWaits(t *testing.T) {
	l := newPurgeLab(t)
	l.must(l.commit("a", manifest.AddPin{Name: "backup"}))
	l.down = true
	failure := errors.New("no access")
	l.c.env.Purge.Places.Add("archive", func(context.Context, tenant.ID, *deletion.Record) (bool, string, error) { return true, "", failure })
	with, without := l.quarantine("with", bytes.Join(l.secret, nil)), l.quarantine("without", []byte("\x0a\x10 another trace's ID"))
	l.delete(false)
	l.must(l.run(time.Hour))
	l.wantOpen(`the pin "backup"`)
	l.wantOpen("ingester-2 is dead")
	l.wantOpen("archive: no access")
	_, errWith := l.store.Stat(t.Context(), with)
	if _, errWithout := l.store.Stat(t.Context(), without); errWith == nil || errWithout != nil {
		t.Errorf("quarantined portions with and without the trace: %v, %v", errWith, errWithout)
	}
	gauges := func() string {
		return fmt.Sprint(testutil.ToFloat64(l.c.env.Metrics.OpenDeletions), testutil.ToFloat64(l.c.env.Metrics.OverdueDeletions))
	}
	if l.wantOthers(); gauges() != "1 0" {
		t.Errorf("open and overdue: %s", gauges())
	}
	if l.must(l.run(24 * time.Hour)); gauges() != "1 1" {
		t.Errorf("open and overdue after the deadline: %s", gauges())
	}
	l.must(l.commit("a", manifest.DropPin{Name: "backup"}))
	l.must(l.run(5 * time.Minute))
	if l.wantOpen("ingester-2 is dead"); len(l.holders()) > 0 {
		t.Errorf("the trace is in %v", l.holders())
	}
	l.down, failure = false, nil
	l.addRequests("a", l.secret...) // what only that replica had
	l.must(l.run(10 * time.Minute))
	l.must(l.c.retireAll(t.Context()))
	l.must(l.run(20 * time.Minute))
	l.must(l.c.retireAll(t.Context()))
	if l.wantFinished(); gauges() != "0 0" || len(l.erasing) != 2 {
		t.Errorf("open and overdue at the end: %s; %d rounds", gauges(), len(l.erasing))
	}
}

func TestPurgeOfLateSpans(t *testing.T) {
	l := newPurgeLab(t)
	l.delete(true)
	l.must(l.run(2 * time.Minute))
	first := l.wantFinished()
	l.add("a", 1)
	if l.must(l.run(2 * time.Minute)); len(l.erasing) != 1 || slices.ContainsFunc(l.blocks("a"), func(e *manifest.Entry) bool { return e.AppliedTombstones == 0 }) {
		t.Error("a block without the trace has caused a round, or stays unchecked")
	}
	l.addRequests("a", l.secret...)
	l.must(l.c.mergeAll(t.Context()))
	l.start()
	l.must(l.run(2 * time.Minute))
	if r := l.wantFinished(); len(l.erasing) != 2 || r.Purge.LateSpans != first.Purge.Spans || !r.Finished.Equal(first.Finished) {
		t.Errorf("%d rounds; the receipt has %+v, and had %+v", len(l.erasing), r, first)
	}
}

// TestPurgeEndsDespiteLateSpans has a client that never stops sending the trace.
func TestPurgeEndsDespiteLateSpans(t *testing.T) {
	l := newPurgeLab(t)
	l.delete(true)
	for range 10 {
		l.addRequests("a", l.secret...)
		l.must(l.run(30 * time.Second))
	}
	if r := l.receipt(); r.State != deletion.Finished || !r.NeedsPurge() {
		t.Fatalf("the receipt is %s with %+v", r.State, r.Purge)
	}
	l.must(l.run(10 * time.Minute))
	l.wantFinished()
}

// TestPurgeOfDamagedBlock damages each object of the block with the trace. Only damaged data may cost traces.
func TestPurgeOfDamagedBlock(t *testing.T) {
	for _, object := range []string{block.DataObject, block.IndexObject, block.BloomObject(0), block.MetaObject, "all"} {
		t.Run(object, func(t *testing.T) {
			l := newPurgeLab(t)
			bad := l.blocks("a")[2]
			intact := l.ids(l.blocks("a")[:2]...)
			if key := backend.BlockPrefix("a", bad.ID) + object; object == "all" {
				l.must(l.c.tenant("a").DeleteObjects(t.Context(), []ulid.ULID{bad.ID}))
			} else {
				data, _, err := l.store.Read(t.Context(), key, "")
				l.must(err)
				data[40] ^= 1
				l.must(l.store.Put(t.Context(), key, data))
			}
			l.delete(false)
			l.must(l.run(30 * time.Minute))
			if object == block.DataObject {
				l.wantOpen(bad.ID.String() + " is damaged")
			}
			l.must(l.run(13 * time.Hour))
			l.must(l.c.retireAll(t.Context()))
			l.now = l.now.Add(time.Hour)
			l.must(l.c.retireAll(t.Context()))
			notes := l.wantFinished().Purge.Notes
			if object != block.DataObject && object != "all" {
				l.wantOthers()
			} else if len(notes) != 1 || !strings.Contains(notes[0], bad.ID.String()) {
				t.Errorf("the receipt notes %q", notes)
			}
			for id := range intact {
				if !l.ids()[id] {
					t.Fatalf("trace %s of another block is lost", id)
				}
			}
		})
	}
}

// TestPurgeRebuildsIndexes checks that no object remains that was derived from the block with the trace, and that
// queries lose no index but the edge deltas, until the next pass.
func TestPurgeRebuildsIndexes(t *testing.T) {
	l := newPurgeLab(t)
	ctx, old := t.Context(), l.blocks("a")[2].ID
	for range 9 {
		l.add("a", 1)
	}
	large, _ := l.build("a", 1)
	large.Block.Normal.Rows, large.Block.Normal.MinStart = 1e6, 1 // due for edge deltas
	l.must(l.commit("a", large))
	l.c.env.Correct = func(ctx context.Context, _ *blocklist.List, _ *memory.Budget, id tenant.ID, notes corrections.Sink) (bool, error) {
		n := corrections.Name{Block: large.Block.ID, Kind: corrections.Split, Digest: l.blocks(id)[2].ID.Time()<<16 + uint64(l.blocks(id)[2].ID[15])}
		if notes.Wants(large.Block, n) {
			return false, notes.Put(ctx, n, l.blocks(id)[2].ID[:])
		}
		return false, nil
	}
	l.must(errors.Join(l.c.indexAllTraces(ctx), l.c.compareAll(ctx), l.c.correctAll(ctx)))
	derived := func() (all, outdated []string) {
		l.must(l.store.List(ctx, "a/", func(o backend.Object) error {
			if class, _ := backend.Classify(o.Key); class == backend.Index {
				all = append(all, o.Key)
			}
			return nil
		}))
		for _, key := range all {
			if data, _, _ := l.store.Read(ctx, key, ""); bytes.Contains(data, old[:]) {
				outdated = append(outdated, key)
			}
		}
		return all, outdated
	}
	before, outdated := derived()
	if len(before) != 4 || len(outdated) != 3 {
		t.Fatalf("of %v, %v name the block", before, outdated)
	}
	l.delete(true)
	l.must(l.run(2 * time.Minute))
	if left, outdated := derived(); len(left) != 3 || len(outdated) > 0 {
		t.Errorf("the purge leaves %v, of which %v name the old block", left, outdated)
	}
	l.must(l.c.correctAll(ctx))
	after, outdated := derived()
	pages := slices.IndexFunc(before, func(key string) bool { return strings.HasPrefix(key, traceindex.Prefix("a")+"0") })
	if l.receipt().State != deletion.Finished || len(after) != 4 || len(outdated) > 0 || slices.Contains(after, before[pages]) {
		t.Errorf("before: %v; after: %v, of which %v name the old block; %+v", before, after, outdated, l.receipt().Purge)
	}
}

func TestPurgeNamesUnlistedBlock(t *testing.T) {
	l := newPurgeLab(t)
	b := l.orphan(true)
	l.must(l.store.Put(t.Context(), backend.BlockPrefix("a", b)+block.MetaObject, []byte("damaged")))
	l.delete(true)
	l.must(l.run(2 * time.Minute))
	l.wantOpen(b.String() + " is in no manifest")
	l.must(l.c.tenant("a").DeleteObjects(t.Context(), []ulid.ULID{b}))
	l.must(l.run(time.Minute))
	l.wantFinished()
}

// TestPurgeDeletesWholeJob has a job write its last output after the purge has listed the blocks. A rebuild would
// take that output, left alone, as evidence that the job was committed.
func TestPurgeDeletesWholeJob(t *testing.T) {
	l := newPurgeLab(t)
	first := l.orphan(true)
	l.delete(false)
	l.must(l.run(time.Minute))
	l.wantOpen("the grace period")
	last, change := l.orphan(true), job.NewID(l.now)
	_, err := l.manifests.Commit(t.Context(), "a", manifest.Abort{Blocks: []manifest.Removed{{ID: first, Job: change}, {ID: last, Job: change}}})
	l.must(err)

	l.now = l.now.Add(DefaultConfig().Grace)
	l.must(l.c.purgeAll(t.Context()))
	l.wantFinished()
}

// TestPurgeOfTenant has a block that is in no manifest. It must be deleted, and not adopted.
func TestPurgeOfTenant(t *testing.T) {
	l := newPurgeLab(t)
	l.orphan(true)
	l.quarantine("any", nil)
	add := manifest.AddTombstone{ID: job.NewID(l.now), StoredBefore: l.now.UnixNano()}
	for _, e := range l.blocks("a") {
		add.Blocks = append(add.Blocks, e.ID)
	}
	l.deleteWith(deletion.All, true, add)
	l.must(l.run(2 * time.Minute))
	if _, err := l.store.Stat(t.Context(), "a/quarantine/any"); len(l.wantFinished().Purge.Notes) != 1 || len(l.folders("a")) > 0 || err == nil {
		t.Errorf("%d blocks have objects; the quarantined portion: %v", len(l.folders("a")), err)
	}
}

// TestPurgeOfManyTraces deletes a set that is stored beside the manifest. While the set cannot be read, no block
// may count as clean. Once it is cached, checking a new block must not read its filters again.
func TestPurgeOfManyTraces(t *testing.T) {
	l, traces := newPurgeLab(t), effort.Rounds(t, 100_000, 100_000, 10_000_000)
	id := job.NewID(l.now)
	b, err := deletion.NewBuilder(t.Context(), l.store, "a", id, deletion.IDs{})
	l.must(err)
	for range traces / 10_000 {
		ids := make([]trace.ID, 10_000)
		for i := range ids {
			binary.BigEndian.PutUint64(ids[i][:], l.rng.Uint64())
			binary.BigEndian.PutUint64(ids[i][8:], l.rng.Uint64())
		}
		l.must(b.Add(t.Context(), ids))
	}
	l.must(b.Add(t.Context(), []trace.ID{l.trace}))
	set, err := b.Save(t.Context())
	l.must(err)
	l.deleteWith(deletion.ByQuery, true, manifest.AddTombstone{ID: id, Traces: set.Inline, Runs: set.Runs})
	down, reads := true, 0
	l.memory.Around = func(op, key string, do func() error) error {
		if op == "ReadRange" && strings.Contains(key, "/deletions/") {
			if reads++; down {
				return errors.New("connection refused")
			}
		}
		return do()
	}
	l.must(l.run(2 * time.Minute))
	l.wantOpen("connection refused")
	down = false
	l.must(l.run(10 * time.Minute))
	l.wantFinished()
	l.wantOthers()
	reads = 0
	l.addRequests("a", l.secret...)
	l.must(l.run(2 * time.Minute))
	if l.wantFinished(); reads > len(set.Runs) {
		t.Errorf("a block with late spans took %d reads of %d runs", reads, len(set.Runs))
	}
}

func TestExpiredTombstoneLeavesOnlyItsReceipt(t *testing.T) {
	l := newPurgeLab(t)
	l.delete(true)
	l.must(l.run(2 * time.Minute))
	for range 23 {
		l.now = l.now.Add(24 * time.Hour)
		l.must(errors.Join(l.c.retireAll(t.Context()), l.c.tenant("a").sweeper.Sweep(t.Context())))
	}
	if _, err := manifest.ReadTombstoneBackup(t.Context(), l.store, "a", l.id); !errors.Is(err, backend.ErrNotFound) || l.receipt().State != deletion.Finished {
		t.Errorf("the backup of the tombstone: %v", err)
	}
}

// TestSalvageKeepsOtherRowGroups damages a page of the first row group of a block.
func TestSalvageKeepsOtherRowGroups(t *testing.T) {
	l := newPurgeLab(t)
	ctx, old := t.Context(), l.blocks("a")[2]
	set := columns.New("lab", columns.DefaultOptions())
	for _, request := range l.secret {
		_, err := set.Append(request, uint64(l.now.UnixNano()))
		l.must(err)
	}
	set.Seal()
	o := block.WriteOptions{ID: ulid.Make(), Tenant: "a", RowGroupRows: set.Len() / 4}
	m, err := block.Write(ctx, backend.BlockOutput(ctx, l.store, "a", o.ID), set, set.Order(), o)
	l.must(err)
	e := manifest.NewEntry(m, l.now)
	l.must(l.commit("a", manifest.Expire{Job: job.NewID(l.now), Blocks: []ulid.ULID{l.blocks("a")[0].ID, l.blocks("a")[1].ID}},
		manifest.Replace{Job: job.NewID(l.now), Inputs: []ulid.ULID{old.ID}, Outputs: []*manifest.Entry{e}, Why: manifest.Merged}))
	all, key := l.read("a", l.blocks("a")), backend.BlockPrefix("a", e.ID)+block.DataObject
	data, _, err := l.store.Read(ctx, key, "")
	l.must(err)
	data[40] ^= 1
	l.must(l.store.Put(ctx, key, data))
	l.delete(true)
	l.must(l.run(2 * time.Minute))
	notes, left := l.wantFinished().Purge.Notes, l.read("a", l.blocks("a"))
	for span := range left {
		if all[span] == 0 {
			t.Fatal("a span has changed")
		}
	}
	if len(notes) != 1 || len(left) < len(all)/3 {
		t.Errorf("%d of %d spans are left; the receipt notes %q", len(left), len(all), notes)
	}
}
