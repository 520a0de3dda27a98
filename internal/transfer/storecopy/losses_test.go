package storecopy_test

import (
	"errors"
	"fmt"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/internal/cluster/duty"
	"github.com/clewtrace/clew/internal/transfer/storecopy"
	at "github.com/clewtrace/clew/storage/archive/archivetest"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/deletion"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/retention"
	"github.com/clewtrace/clew/storage/trace"
)

const tenantFolder = string(at.Tenant) + "/"

func keyOf(b ulid.ULID, name string) string { return backend.BlockPrefix(at.Tenant, b) + name }

func dataOf(b ulid.ULID) string { return keyOf(b, block.DataObject) }

func metaOf(b ulid.ULID) string { return keyOf(b, block.MetaObject) }

// edit replaces each object that has a prefix, or deletes it if change returns nil.
func (s side) edit(prefix string, change func([]byte) []byte) {
	for key, text := range objects(s.t, s.Store) {
		if !strings.HasPrefix(key, prefix) {
			continue
		}
		data := change([]byte(text))
		if data == nil {
			must(s.t, s.Store.Delete(s.t.Context(), key))
		} else {
			must(s.t, s.Store.Put(s.t.Context(), key, data))
		}
	}
}

func (s side) lose(prefix string) { s.edit(prefix, func([]byte) []byte { return nil }) }

func (s side) cut(prefix string) { s.edit(prefix, func(b []byte) []byte { return b[:len(b)/2] }) }

func (s side) flip(prefix string) {
	s.edit(prefix, func(b []byte) []byte { b[len(b)/2] ^= 1; return b })
}

func (s side) rebuild() { at.Must(s.Manifests.Rebuild(s.t.Context(), at.Tenant, true)) }

// compact replaces some blocks with one. Their objects stay.
func (s side) compact(inputs ...ulid.ULID) ulid.ULID {
	ctx, scratch := s.t.Context(), at.New(s.t)
	var spans [][]byte
	for _, b := range inputs {
		spans = append(spans, spanOf(s.traces[b]))
	}
	e := scratch.AddBlock(s.tick(), spans...)
	for _, name := range e.Objects() {
		must(s.t, s.Store.Put(ctx, keyOf(e.ID, name), []byte(objects(s.t, scratch.Store)[keyOf(e.ID, name)])))
	}
	s.Commit(manifest.Replace{Job: ulid.Make(), Inputs: inputs, Outputs: []*manifest.Entry{e}, Why: manifest.Merged, BegunAt: s.state().Version})
	return e.ID
}

// compactAndSweep is compact, after which nothing is left of the inputs.
func (s side) compactAndSweep(inputs ...ulid.ULID) ulid.ULID {
	output := s.compact(inputs...)
	for _, b := range inputs {
		s.lose(keyOf(b, ""))
	}
	s.Commit(manifest.Forget{Blocks: inputs})
	return output
}

// The folders of a tenant that deletions write to, or purge.
const (
	receipts   = tenantFolder + "deletions/records/"
	runs       = tenantFolder + "deletions/ids/"
	backups    = tenantFolder + "deletions/tombstones/"
	quarantine = tenantFolder + "quarantine/"
)

// deleteMany deletes so many traces that their IDs need a run. No store has any of them.
func (s side) deleteMany() ulid.ULID {
	ctx, request := s.t.Context(), ulid.Make()
	ids := make([]trace.ID, deletion.MaxInline+1)
	for i := range ids {
		ids[i] = at.ID(10_000 + i)
	}
	builder := at.Must(deletion.NewBuilder(ctx, s.Store, at.Tenant, request, deletion.IDs{}))
	must(s.t, builder.Add(ctx, ids))
	return s.delete(deletion.ByIDs, manifest.AddTombstone{ID: request, Runs: at.Must(builder.Save(ctx)).Runs}, deletion.Finished)
}

// flipFilters damages the runs of deleteMany before their first page.
func (s side) flipFilters() { s.edit(runs, func(b []byte) []byte { b[100] ^= 1; return b }) }

// withHistory returns a store with every kind of data, and its two blocks.
func withHistory(t *testing.T) (s side, a, b ulid.ULID) {
	s = newWorld(t).newSide()
	s.keep()
	s.deleteMany()
	s.save("quarantine/portion")
	must(t, duty.NewState(s.Store, at.Tenant, "queries").Save(t.Context(), 1, []byte("saved")))
	must(t, s.Store.Put(t.Context(), tenantFolder+"overrides.json", []byte(`{"ingest":{}}`)))
	must(t, retention.Write(t.Context(), s.Store, at.Tenant, &retention.History{Current: retention.Rules{Rollups: time.Hour}}))
	return s, s.push().ID, s.push().ID
}

// TestDamageDoesNotReachAnEarlierCopy damages a source after it was copied, and copies it again.
func TestDamageDoesNotReachAnEarlierCopy(t *testing.T) {
	const manifests = tenantFolder + "manifest/"
	for name, damage := range map[string]func(s side, a, b ulid.ULID){
		"lost output":                func(s side, a, b ulid.ULID) { s.lose(dataOf(s.compactAndSweep(a, b))) },
		"lost output, inputs remain": func(s side, a, b ulid.ULID) { s.lose(dataOf(s.compact(a, b))) },
		"changed output":             func(s side, a, b ulid.ULID) { s.flip(dataOf(s.compactAndSweep(a, b))) },
		"cut output, rebuilt":        func(s side, a, b ulid.ULID) { s.cut(dataOf(s.compactAndSweep(a, b))); s.rebuild() },
		"unlisted output, rebuilt":   func(s side, a, b ulid.ULID) { s.lose(metaOf(s.compactAndSweep(a, b))); s.rebuild() },
		"cut output, no manifest":    func(s side, a, b ulid.ULID) { s.cut(dataOf(s.compactAndSweep(a, b))); s.lose(manifests) },
		"cut data, rebuilt":          func(s side, a, _ ulid.ULID) { s.cut(dataOf(a)); s.rebuild() },
		"cut data, no manifest":      func(s side, a, _ ulid.ULID) { s.cut(dataOf(a)); s.lose(manifests) },
		"cut meta":                   func(s side, a, _ ulid.ULID) { s.cut(metaOf(a)) },
		"lost meta, rebuilt":         func(s side, a, _ ulid.ULID) { s.lose(metaOf(a)); s.rebuild() },
		"lost meta, no manifest":     func(s side, a, _ ulid.ULID) { s.lose(metaOf(a)); s.lose(manifests) },
		"lost block, rebuilt":        func(s side, a, _ ulid.ULID) { s.lose(keyOf(a, "")); s.rebuild() },
		"lost block, no manifest":    func(s side, a, _ ulid.ULID) { s.lose(keyOf(a, "")); s.lose(manifests) },
		"changed data":               func(s side, a, _ ulid.ULID) { s.flip(dataOf(a)) },
		"changed meta":               func(s side, a, _ ulid.ULID) { s.flip(metaOf(a)) },
		"cut manifest":               func(s side, _, _ ulid.ULID) { s.cut(manifests) },
		"lost archive":               func(s side, _, _ ulid.ULID) { s.lose(tenantFolder + "archive/") },
		"cut archived trace":         func(s side, _, _ ulid.ULID) { s.cut(tenantFolder + "archive/" + at.ID(1).String()) },
		"lost queries":               func(s side, _, _ ulid.ULID) { s.lose(tenantFolder + "state/queries") },
		"changed queries":            func(s side, _, _ ulid.ULID) { s.flip(tenantFolder + "state/queries") },
		"cut overrides":              func(s side, _, _ ulid.ULID) { s.cut(tenantFolder + "overrides.json") },
		"cut retention rules":        func(s side, _, _ ulid.ULID) { s.cut(retention.Key(at.Tenant)) },
		"lost receipt":               func(s side, _, _ ulid.ULID) { s.lose(receipts) },
		"changed receipt":            func(s side, _, _ ulid.ULID) { s.flip(receipts) },
		"lost run":                   func(s side, _, _ ulid.ULID) { s.lose(runs) },
		"lost run, no manifest":      func(s side, _, _ ulid.ULID) { s.lose(runs); s.lose(manifests) },
		"cut run":                    func(s side, _, _ ulid.ULID) { s.cut(runs) },
		"changed run":                func(s side, _, _ ulid.ULID) { s.flip(runs) },
		"changed filter":             func(s side, _, _ ulid.ULID) { s.flipFilters() },
		"lost run of a new deletion": func(s side, _, _ ulid.ULID) { s.lose(runs + s.deleteMany().String()) },
		"lost tombstone backup":      func(s side, _, _ ulid.ULID) { s.lose(backups) },
		"lost quarantine":            func(s side, _, _ ulid.ULID) { s.lose(quarantine) },
		"cut quarantine":             func(s side, _, _ ulid.ULID) { s.cut(quarantine) },
		"restored after a rebuild": func(s side, a, _ ulid.ULID) {
			data := objects(s.t, s.Store)[dataOf(a)]
			s.cut(dataOf(a))
			s.rebuild()
			s.edit(dataOf(a), func([]byte) []byte { return []byte(data) })
		},
	} {
		for _, merge := range []bool{false, true} {
			t.Run(fmt.Sprint(name, ", merge ", merge), func(t *testing.T) {
				src, a, b := withHistory(t)
				dst := src.copy()
				before, facts := objects(t, dst.Store), dst.facts()
				damage(src, a, b)
				err := run(t, src.Store, dst.Store, storecopy.Options{Merge: merge})
				after := objects(t, dst.Store)
				if !merge && !maps.Equal(before, after) {
					t.Fatalf("the destination has changed: %v", err)
				}
				// If only bytes of the destination's blocks differ, the copy can keep them and succeed.
				keeps := name == "changed data" || name == "changed meta"
				if !merge && errors.Is(err, storecopy.ErrRefused) == keeps {
					t.Errorf("got %v", err)
				}
				for key, data := range before {
					if !strings.Contains(key, "/manifest/") && !strings.HasSuffix(key, "retention.json") && after[key] != data {
						t.Errorf("%s has changed: %v", key, err)
					}
				}
				now := dst.facts()
				for f := range facts {
					if now[f] == 0 {
						t.Errorf("the destination has lost %v: %v", f, err)
					}
				}
			})
		}
	}
}

func TestOlderManifestDoesNotReplaceANewerOne(t *testing.T) {
	src, _, _ := withHistory(t)
	const root = tenantFolder + "manifest/root"
	older := objects(t, src.Store)[root]
	newest := src.push().ID
	dst := src.copy()
	must(t, src.Store.Put(t.Context(), root, []byte(older)))
	if err := run(t, src.Store, dst.Store, storecopy.Options{}); !errors.Is(err, storecopy.ErrRefused) || !strings.Contains(err.Error(), newest.String()) {
		t.Error(err)
	}
}

func TestOrdinaryChangesReachAnEarlierCopy(t *testing.T) {
	for name, change := range map[string]func(s side, a, b ulid.ULID){
		"merged":      func(s side, a, b ulid.ULID) { s.compact(a, b) },
		"being swept": func(s side, a, b ulid.ULID) { s.compact(a, b); s.lose(metaOf(a)); s.lose(keyOf(b, "")) },
		"swept":       func(s side, a, b ulid.ULID) { s.compactAndSweep(a, b) },
		"being uploaded": func(s side, a, b ulid.ULID) {
			s.compactAndSweep(a, b)
			s.save("blocks/" + ulid.Make().String() + "/index")
		},
		"expired": func(s side, a, _ ulid.ULID) { s.Commit(manifest.Expire{Blocks: []ulid.ULID{a}}); s.cut(dataOf(a)) },
		"rebuilt": func(s side, _, _ ulid.ULID) { s.rebuild() },
		"purged":  func(s side, _, _ ulid.ULID) { s.deleteMany(); s.lose(quarantine) },
		"tombstone expired": func(s side, _, _ ulid.ULID) {
			expired := s.state().Tombstones[0]
			s.Commit(manifest.DropTombstone{Seq: expired.Seq})
			must(t, deletion.DeleteIDs(t.Context(), s.Store, at.Tenant, expired.ID))
		},
		"cleared": func(s side, _, _ ulid.ULID) { s.Tombstone(manifest.AddTombstone{StoredBefore: s.tick().UnixNano()}) },
	} {
		for _, back := range []bool{false, true} {
			src, a, b := withHistory(t)
			dst := src.copy()
			if back {
				src, dst = dst, src
			}
			change(src, a, b)
			res, err := storecopy.Copy(t.Context(), src.Store, dst.Store, storecopy.Options{})
			if err != nil || len(res.Omitted) > 0 || !maps.Equal(objects(t, src.Store), objects(t, dst.Store)) {
				t.Errorf("%s, back %t: %+v, %v", name, back, res, err)
			}
		}
	}
}

func TestCopyOfADamagedSourceResumes(t *testing.T) {
	src, a, b := withHistory(t)
	src.lose(dataOf(src.compact(a, b)))
	src.cut(runs)
	src.cut(receipts)
	dst := at.New(t)
	killed := errors.New("killed")
	err := run(t, src.Store, dst.Store.Client(func(op, key string, do func() error) error {
		if op == "Put" && strings.Contains(key, "/manifest/") {
			return killed
		}
		return do()
	}), storecopy.Options{})
	if !errors.Is(err, killed) {
		t.Fatal(err)
	}
	must(t, run(t, src.Store, dst.Store, storecopy.Options{}))
}

func TestDamageIsReported(t *testing.T) {
	const manifests = tenantFolder + "manifest/"
	for name, c := range map[string]struct {
		damage func(src, dst side, b ulid.ULID)
		merge  bool // into an earlier copy; otherwise the destination is empty
	}{
		"rebuilt":                {func(src, _ side, b ulid.ULID) { src.cut(dataOf(b)); src.rebuild() }, false},
		"cut data, no manifest":  {func(src, _ side, b ulid.ULID) { src.cut(dataOf(b)); src.lose(manifests) }, false},
		"lost meta, no manifest": {func(src, _ side, b ulid.ULID) { src.lose(metaOf(b)); src.lose(manifests) }, false},
		"on both sides":          {func(src, dst side, b ulid.ULID) { src.cut(dataOf(b)); dst.lose(dataOf(b)) }, true},
		"rebuilt destination":    {func(_, dst side, b ulid.ULID) { dst.cut(dataOf(b)); dst.rebuild() }, true},
	} {
		src, _, b := withHistory(t)
		dst := side{src.world, at.New(t)}
		if c.merge {
			dst = src.copy()
		}
		c.damage(src, dst, b)
		left := at.Must(storecopy.Copy(t.Context(), src.Store, dst.Store, storecopy.Options{Merge: c.merge})).Omitted
		if len(left) != 1 || left[0].Cause != storecopy.Incomplete || !strings.Contains(left[0].Text, b.String()) {
			t.Errorf("%s: %v", name, left)
		}
	}
}

func TestDamagedDeletionIsReported(t *testing.T) {
	for name, damage := range map[string]func(s side){
		"lost run":                func(s side) { s.lose(runs) },
		"changed run":             func(s side) { s.flip(runs) },
		"changed filter":          func(s side) { s.flipFilters() },
		"cut backup, no manifest": func(s side) { s.cut(backups); s.lose(tenantFolder + "manifest/") },
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			src, other := w.newSide(), w.newSide()
			src.push()
			other.push()
			request := src.deleteMany().String()
			damage(src)
			left := at.Must(storecopy.Copy(t.Context(), src.Store, at.New(t).Store, storecopy.Options{})).Omitted
			if len(left) != 1 || left[0].Cause != storecopy.Incomplete || !strings.Contains(left[0].Text, request) {
				t.Errorf("into an empty store: %v", left)
			}
			before := objects(t, other.Store)
			err := run(t, src.Store, other.Store, storecopy.Options{Merge: true})
			if !errors.Is(err, storecopy.ErrRefused) || !maps.Equal(before, objects(t, other.Store)) {
				t.Errorf("into other data: %v", err)
			}
		})
	}
}
