package compactor

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/oklog/ulid/v2"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/compactor/job"
	"github.com/clewtrace/clew/internal/setting"
	"github.com/clewtrace/clew/internal/transfer/storecopy"
	"github.com/clewtrace/clew/internal/vfs"
	"github.com/clewtrace/clew/storage/archive"
	at "github.com/clewtrace/clew/storage/archive/archivetest"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/backendtest"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/deletion"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// backup has the objects of a store, without their modification times.
type backup map[string][]byte

func (l *lab) backup() backup {
	b := backup{}
	noError(l.t, l.store.List(l.t.Context(), "", func(o backend.Object) (err error) {
		b[o.Key], _, err = l.store.Read(l.t.Context(), o.Key, "")
		return err
	}))
	return b
}

func noError(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func isManifest(key string, _ []byte) bool { return strings.Contains(key, "/manifest/") }

func (b backup) withoutManifest() backup {
	b = maps.Clone(b)
	maps.DeleteFunc(b, isManifest)
	return b
}

func (b backup) withManifestOf(other backup) backup {
	b = b.withoutManifest()
	for key, data := range other {
		if isManifest(key, data) {
			b[key] = data
		}
	}
	return b
}

func (b backup) unpack(t testing.TB, to backend.Store) {
	for key, data := range b {
		noError(t, to.Put(t.Context(), key, data))
	}
}

func rebuild(t testing.TB, store backend.Store) {
	lists, err := manifest.Open(store, manifest.Options{})
	noError(t, err)
	_, err = lists.Rebuild(t.Context(), "a", true)
	noError(t, err)
}

// restoreFunc puts a backup into an empty store.
type restoreFunc func(testing.TB, backup, backend.Store)

var restores = map[string]restoreFunc{
	"with the manifest": func(t testing.TB, b backup, to backend.Store) { b.unpack(t, to) },
	"without the manifest": func(t testing.TB, b backup, to backend.Store) {
		b.withoutManifest().unpack(t, to)
		rebuild(t, to)
	},
	"with a replaced manifest": func(t testing.TB, b backup, to backend.Store) {
		b.unpack(t, to)
		rebuild(t, to)
	},
	"by a store copy": func(t testing.TB, b backup, to backend.Store) {
		from := &backendtest.Memory{}
		b.withoutManifest().unpack(t, from)
		_, err := backend.Claim(t.Context(), from, backend.NewIdentity("lab"))
		noError(t, err)
		_, err = storecopy.Copy(t.Context(), from, to, storecopy.Options{Concurrency: 1})
		noError(t, err)
	},
}

// afterEachRestore runs a test on a virtual clock, once for each way to restore.
func afterEachRestore(t *testing.T, test func(*testing.T, restoreFunc)) {
	for name, restore := range restores {
		t.Run(name, func(t *testing.T) {
			testwait.Bubble(t, func(t *testing.T) { test(t, restore) })
		})
	}
}

// restore continues on a new disk.
func (l *rulesLab) restore(b backup, how restoreFunc) {
	l.mem = vfs.NewMemory()
	store := openStore(l.t, l.mem)
	how(l.t, b, store)
	time.Sleep(time.Minute)
	l.restart(store)
	l.start()
	l.sweep()
}

func (l *rulesLab) sweep() { noError(l.t, l.c.tenant(thinned).sweeper.Sweep(l.t.Context())) }

// withoutOrigins makes the blocks look as if an earlier release had rewritten them.
func (l *lab) withoutOrigins() {
	for _, e := range l.blocks("a") {
		m := l.metaOf(e)
		m.Origin = nil
		noError(l.t, l.store.Put(l.t.Context(), backend.BlockPrefix("a", e.ID)+block.MetaObject, at.Must(m.Encode())))
	}
}

func (l *lab) metaOf(e *manifest.Entry) *block.Meta {
	raw, _, err := l.store.Read(l.t.Context(), backend.BlockPrefix("a", e.ID)+block.MetaObject, "")
	noError(l.t, err)
	return at.Must(block.ParseMeta(raw))
}

func (l *rulesLab) pushTrace(n int) { l.push(spanOf(n, 1, "a", ptrace.StatusCodeUnset)) }

// upgradedLab has the traces 1 to 4, of as many days, in blocks that were upgraded newest first on the fifth.
// If earlier is set, an earlier release has done that, and this one has started since.
func upgradedLab(t *testing.T, earlier bool) *rulesLab {
	l := newRulesLab(t, 1, "rules: []", func(c *Config) { c.Retention = 6 * day })
	l.counted = otherRules()
	for n := 1; n <= 4; n++ {
		l.pushTrace(n)
		time.Sleep(day)
	}
	l.at(4 * day)
	l.at(4*day + time.Hour)
	if l.metric("upgraded_blocks_total") != 4 {
		t.Fatalf("%v blocks were upgraded", l.metric("upgraded_blocks_total"))
	}
	if earlier {
		l.withoutOrigins()
		l.sweep()
	}
	return l
}

func TestExpiryAfterRestore(t *testing.T) {
	afterEachRestore(t, func(t *testing.T, how restoreFunc) {
		for _, earlier := range []bool{false, true} {
			l := upgradedLab(t, earlier)
			l.restore(l.backup(), how)
			l.at(6*day - time.Hour)
			l.expect(map[int]int{1: 1, 2: 1, 3: 1, 4: 1})
			l.at(7*day + 3*time.Hour)
			l.expect(map[int]int{1: 0, 2: 0, 3: 1, 4: 1})

			l.restore(l.backup(), how) // the expired blocks still have their objects
			l.at(7*day + 4*time.Hour)
			l.expect(map[int]int{1: 0, 2: 0, 3: 1, 4: 1})
		}
	})
}

// TestTimedRemovalsAfterRestore restores in the middle of each age. That may start the age again, and no more.
func TestTimedRemovalsAfterRestore(t *testing.T) {
	for _, r := range timedRemovals {
		t.Run(r.name, func(t *testing.T) {
			l := newClockLab(t)
			gone := r.create(l)
			b := l.backup()
			l.now = l.now.Add(r.age / 2)
			b.unpack(t, l.store)
			l.start()
			l.run(r.age/2 - time.Minute)
			if gone() {
				t.Fatal("it is gone before its time")
			}
			l.run(r.age/2 + 3*time.Hour)
			if !gone() {
				t.Error("it is still there, a whole age after the restore")
			}
		})
	}
}

func TestSizeLimitAfterRestore(t *testing.T) {
	afterEachRestore(t, func(t *testing.T, how restoreFunc) {
		for _, earlier := range []bool{false, true} {
			l := upgradedLab(t, earlier)
			l.cfg.RetentionBytes = setting.SizeLimit(l.blocks(thinned)[0].Bytes() * 5 / 2)
			l.restore(l.backup(), how)
			l.at(4*day + 90*time.Minute)
			l.expect(map[int]int{1: 0, 2: 0, 3: 1, 4: 1})
		}
	})
}

// TestThinningAfterRestore restores before a thinning, and while its inputs still have their objects.
func TestThinningAfterRestore(t *testing.T) {
	afterEachRestore(t, func(t *testing.T, how restoreFunc) {
		l := newRulesLab(t, 1, `rules: [{query: '{ name = "keep" }', retention: 9d}, {query: '{}', retention: 2d}]`, nil)
		l.push(spanOf(1, 1, "keep", ptrace.StatusCodeUnset))
		l.pushTrace(2)
		l.at(day)
		l.at(day + time.Hour)
		l.restore(l.backup(), how)
		l.at(2*day - time.Hour)
		l.expect(map[int]int{1: 1, 2: 1})
		l.at(2*day + 2*time.Hour)
		l.expect(map[int]int{1: 1, 2: 0})

		l.restore(l.backup(), how)
		l.at(9*day - time.Hour)
		l.expect(map[int]int{1: 1, 2: 0})
		l.checkAllRollups(l.all())
		l.at(9*day + 2*time.Hour)
		l.expect(map[int]int{1: 0})
	})
}

func TestArchiveAfterRestore(t *testing.T) {
	afterEachRestore(t, func(t *testing.T, how restoreFunc) {
		l := newRulesLab(t, 1, "rules: []", func(c *Config) { c.Retention = 2 * day })
		open := func() *archive.Store { return archive.New(l.store, archive.DefaultConfig(), l.newest) }
		span := func(n int) []byte { return at.OTLP(at.Span{Trace: 1, N: n, Start: l.began}) }
		l.push(span(1))
		at.Must(open().Add(t.Context(), thinned, at.ID(1), archive.Note{}, func(context.Context) (*trace.Trace, error) { return trace.Assemble(span(1)) }))
		l.push(span(2))
		l.at(day)
		l.restore(l.backup(), how)
		l.c.env.Archive = open()
		l.at(2*day + 2*time.Hour)
		data, _, err := open().Read(t.Context(), thinned, at.ID(1))
		if len(l.blocks(thinned)) > 0 || err != nil || len(at.Must(trace.Assemble(data)).Spans) != 2 {
			t.Errorf("%d blocks are left, or the archive lacks a span: %v", len(l.blocks(thinned)), err)
		}
	})
}

// TestOrphansAndGraceAfterRestore has an unfinished block, and the inputs of a merge.
func TestOrphansAndGraceAfterRestore(t *testing.T) {
	afterEachRestore(t, func(t *testing.T, how restoreFunc) {
		l := newRulesLab(t, 1, "rules: []", nil)
		l.pushTrace(1)
		l.pushTrace(2)
		l.at(3 * time.Hour)
		b := l.backup()
		b[backend.BlockPrefix(thinned, ulid.Make())+block.DataObject] = []byte("unfinished")
		time.Sleep(day)
		l.restore(b, how)
		noError(t, l.c.retireAll(t.Context()))
		if n := len(l.folders(thinned)); n != 3 {
			t.Errorf("%d blocks have objects, want the merged one and its inputs", n)
		}
		time.Sleep(l.cfg.Grace)
		noError(t, l.c.retireAll(t.Context()))
		if n := len(l.folders(thinned)); n != 1 {
			t.Errorf("%d blocks have objects after the grace period", n)
		}
		l.expect(map[int]int{1: 1, 2: 1})
	})
}

// TestManifestOfAnotherTime restores the blocks from before or after a merge, with the other manifest. What looks
// like garbage then has the only copy of the spans.
func TestManifestOfAnotherTime(t *testing.T) {
	for _, stale := range []bool{true, false} {
		t.Run(fmt.Sprint("stale ", stale), func(t *testing.T) {
			testwait.Bubble(t, func(t *testing.T) {
				l := newRulesLab(t, 1, "rules: []", nil)
				l.pushTrace(1)
				l.pushTrace(2)
				before := l.backup()
				l.at(3 * time.Hour)
				l.at(4 * time.Hour)
				mixed := before.withManifestOf(l.backup())
				if stale {
					mixed = l.backup().withManifestOf(before)
				}
				l.restore(mixed, restores["with the manifest"])
				for range 3 {
					noError(t, l.c.retireAll(t.Context()))
					time.Sleep(day)
					l.sweep()
				}
				if !strings.Contains(l.logged.String(), "--rebuild --replace") {
					t.Errorf("the log does not say what to do:\n%s", &l.logged)
				}
				l.restore(l.backup(), restores["with a replaced manifest"])
				l.expect(map[int]int{1: 1, 2: 1})
			})
		})
	}
}

// TestDeletionAfterRestore takes the backup before, during and after the purge.
func TestDeletionAfterRestore(t *testing.T) {
	for name, how := range restores {
		for _, purged := range []time.Duration{0, time.Minute, time.Hour} {
			for _, kind := range []deletion.Kind{deletion.ByIDs, deletion.All} {
				t.Run(fmt.Sprint(name, ", ", kind, ", ", purged), func(t *testing.T) {
					l := newPurgeLab(t)
					add := manifest.AddTombstone{ID: job.NewID(l.now), Traces: []trace.ID{l.trace}}
					if kind == deletion.All {
						add.StoredBefore, add.Blocks = l.now.UnixNano(), job.IDsOf(l.blocks("a"))
					}
					l.deleteWith(kind, false, add)
					if purged > 0 {
						l.must(l.run(purged))
					}
					b := l.backup()
					l.now = l.now.Add(3 * time.Hour)
					l.memory = &backendtest.Memory{Now: func() time.Time { return l.now }}
					how(t, b, l.memory)
					l.start()
					l.must(l.run(time.Hour))
					for range 2 {
						l.must(l.c.retireAll(t.Context()))
						l.now = l.now.Add(time.Hour)
					}
					l.wantFinished()
					if kind == deletion.ByIDs {
						l.wantOthers()
					}
					if s := at.Must(l.newest(t.Context(), "a")); s.Tombstone(l.id) == nil || kind == deletion.All && len(s.Blocks) > 0 {
						t.Errorf("the manifest has %d tombstones and %d blocks", len(s.Tombstones), len(s.Blocks))
					}
				})
			}
		}
	}
}

func TestPurgeOfTenantForgetsTheAges(t *testing.T) {
	l := newPurgeLab(t)
	hasTimes := func() bool {
		return slices.ContainsFunc(slices.Collect(maps.Keys(l.backup())), func(key string) bool { return strings.Contains(key, "/block_times/") })
	}
	l.must(l.manifests.BackUpTimes(t.Context(), "a", &manifest.State{Blocks: l.blocks("a"), Pins: make([]manifest.Pin, 1)}, nil))
	if !hasTimes() {
		t.Fatal("no times were saved")
	}
	l.deleteWith(deletion.All, true, manifest.AddTombstone{ID: job.NewID(l.now), StoredBefore: l.now.UnixNano(), Blocks: job.IDsOf(l.blocks("a"))})
	l.must(l.run(10 * time.Minute))
	l.wantFinished()
	if hasTimes() {
		t.Error("the times of the blocks outlive the tenant")
	}
}

// TestRewritesRecordTheAge checks meta.json, which is all that is left of a block's age in any copy.
func TestRewritesRecordTheAge(t *testing.T) {
	damage := func(l *purgeLab) {
		key := backend.BlockPrefix("a", l.blocks("a")[2].ID) + block.BloomObject(0)
		data := slices.Clone(l.backup()[key])
		data[40] ^= 1
		l.must(l.store.Put(t.Context(), key, data))
		l.delete(true)
	}
	for name, cause := range map[string]func(*purgeLab){
		"merge": func(l *purgeLab) { l.now = l.now.Add(2 * time.Hour) },
		"upgrade": func(l *purgeLab) {
			l.c.env.Rules = func(tenant.ID) *derived.Rules { return otherRules() }
		},
		"deletion": func(l *purgeLab) { l.delete(true) },
		"redaction": func(l *purgeLab) {
			td := at.Must(new(ptrace.ProtoUnmarshaler).UnmarshalTraces(spanOf(1, 1, "a", ptrace.StatusCodeUnset)))
			td.ResourceSpans().At(0).Resource().Attributes().PutStr("token", "secret")
			l.addRequests("a", at.Must(new(ptrace.ProtoMarshaler).MarshalTraces(td)))
			l.deleteWith(deletion.All, true, manifest.AddTombstone{ID: job.NewID(l.now), Attribute: "resource.token", StartedBefore: 1 << 63})
		},
		"salvage": damage,
	} {
		t.Run(name, func(t *testing.T) {
			l := newPurgeLab(t)
			stored, rewritten := l.now.UnixNano(), 0
			cause(l)
			l.must(l.run(10 * time.Minute))
			for _, e := range l.blocks("a") {
				m := l.metaOf(e)
				if len(m.Lineage) == 0 {
					continue
				}
				rewritten++
				if m.Origin == nil || m.Origin.Stored != stored || e.Committed != stored {
					t.Errorf("block %s has the origin %+v and the time %d, want %d", e.ID, m.Origin, e.Committed, stored)
				}
			}
			if rewritten == 0 {
				t.Error("no block was rewritten")
			}
		})
	}
}

func (l *lab) newest(ctx context.Context, id tenant.ID) (*manifest.State, error) {
	return l.manifests.Read(ctx, id, 0)
}
