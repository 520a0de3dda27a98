package stores

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
	"uuid"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/s3test"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
)

var quiet = slog.New(slog.DiscardHandler)

// Copier is the package storecopy, which imports this one. copier_test.go sets it.
var Copier struct {
	Places     func(ctx context.Context, from, to *Place, merge bool) error
	Tree       func(ctx context.Context, src, dst backend.Store) error
	ErrRefused error
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// with returns the same data directory with other storage settings.
func (p *place) with(change func(*Config)) *place {
	next := *p
	change(&next.Config)
	return &next
}

func (p *place) on(s *s3test.Server) *place {
	return p.with(func(c *Config) { c.Backend, c.S3 = "s3", s.Config() })
}

func (p *place) local() *place { return p.with(func(c *Config) { c.Backend, c.Prefix = "local", "" }) }

func (p *place) start(t *testing.T) (*Stores, error) {
	s, err := Open(t.Context(), &p.Config, p.dir, nil, quiet)
	if err != nil {
		return nil, err
	}
	t.Cleanup(func() { s.Close() })
	return s, s.Claim(t.Context())
}

// addBlock puts a block of one object into a store and its manifest.
func addBlock(t *testing.T, s backend.Store) {
	t.Helper()
	lists, err := manifest.Open(s, manifest.Options{})
	must(t, err)
	state, err := lists.Commit(t.Context(), "acme")
	must(t, err)
	id := ulid.Make()
	must(t, s.Put(t.Context(), backend.BlockPrefix("acme", id)+"data.parquet", id[:]))
	_, err = lists.Commit(t.Context(), "acme", manifest.Add{Block: &manifest.Entry{ID: id}, BegunAt: state.Version})
	must(t, err)
}

// run starts, adds some blocks and stops. It returns how many blocks there were at the start.
func (p *place) run(t *testing.T, add int) int {
	t.Helper()
	s, err := p.start(t)
	must(t, err)
	lists, err := manifest.Open(s.Store, manifest.Options{})
	must(t, err)
	state, err := lists.Read(t.Context(), "acme", 0)
	must(t, err)
	for range add {
		addBlock(t, s.Store)
	}
	must(t, s.Close())
	return len(state.Blocks)
}

func (p *place) finds(t *testing.T, want int) {
	t.Helper()
	if got := p.run(t, 0); got != want {
		t.Fatalf("%d blocks are found, want %d", got, want)
	}
}

func files(t *testing.T, dir string) (names []string) {
	t.Helper()
	must(t, filepath.WalkDir(dir, func(name string, _ fs.DirEntry, err error) error {
		names = append(names, name)
		return err
	}))
	return names
}

func keys(t *testing.T, p *place) (names []string) {
	t.Helper()
	if !p.Shared() {
		return nil
	}
	s, err := OpenReadOnly(&p.Config, p.dir)
	must(t, err)
	defer s.Close()
	must(t, s.List(t.Context(), "", func(o backend.Object) error { names = append(names, o.Key); return nil }))
	return names
}

// refused checks that a start fails with an error, and changes neither directory nor bucket.
func (p *place) refused(t *testing.T, want error) string {
	t.Helper()
	before := slices.Concat(files(t, p.dir), keys(t, p))
	_, err := p.start(t)
	if !errors.Is(err, want) {
		t.Fatalf("got %v, want %v", err, want)
	}
	if after := slices.Concat(files(t, p.dir), keys(t, p)); !slices.Equal(before, after) {
		t.Fatalf("a refused start has changed\n%v\ninto\n%v", before, after)
	}
	return err.Error()
}

func (p *place) copyTo(t *testing.T, to *place, merge bool) error {
	return Copier.Places(t.Context(), &Place{p.Config, p.dir}, &Place{to.Config, to.dir}, merge)
}

// writeAsRelease does to the directory and the store what a start of the releases without store.json
// does: it claims both for the cluster, and writes a WAL and some blocks. With blocks < 0 the start
// fails after it has claimed the folder.
func (p *place) writeAsRelease(t *testing.T, cluster string, at time.Time, blocks int) {
	t.Helper()
	touch := func(name string, after time.Duration) {
		name = filepath.Join(p.dir, name)
		must(t, os.MkdirAll(name, 0o755))
		must(t, os.Chtimes(name, at, at.Add(after)))
	}
	claim := backend.Seal([]byte(`{"cluster":"` + cluster + `","format":1,"created":"2026-01-02T03:04:05Z"}`))
	folder := storeFolder
	if p.Shared() {
		folder = stagingFolder
		touch(mergeFolder, time.Second)
	}
	defer touch(folder+"/~new", 0)
	touch(folder, 0)
	must(t, os.WriteFile(filepath.Join(p.dir, folder, backend.ClaimKey), claim, 0o644))
	if blocks < 0 {
		return
	}
	s, _, err := OpenToEdit(t.Context(), &p.Config, p.dir)
	must(t, err)
	defer s.Close()
	must(t, s.Put(t.Context(), backend.ClaimKey, claim))
	for range blocks {
		addBlock(t, s)
	}
	touch(walFolder, 0)
	segment := filepath.Join(p.dir, walFolder, "0000000000000001.log")
	must(t, os.WriteFile(segment, []byte("spans"), 0o644))
	must(t, os.Chtimes(segment, at, at.Add(time.Minute)))
}

var lastWeek = time.Now().Add(-7 * 24 * time.Hour)

// TestSwitchIsRefused tries every kind of switch, and then each remedy that the error names.
func TestSwitchIsRefused(t *testing.T) {
	switches := map[string]func(t *testing.T) (from, to *place){
		"local to bucket": func(t *testing.T) (*place, *place) { p := folder(t); return p, p.on(s3test.Start(t)) },
		"bucket to local": func(t *testing.T) (*place, *place) { p := onBucket(t, s3test.Start(t)); return p, p.local() },
		"another bucket": func(t *testing.T) (*place, *place) {
			p := onBucket(t, s3test.Start(t))
			return p, p.on(s3test.Start(t))
		},
		"a prefix in the bucket": func(t *testing.T) (*place, *place) {
			p := onBucket(t, s3test.Start(t))
			return p, p.with(func(c *Config) { c.Prefix = "new" })
		},
		"no prefix any more": func(t *testing.T) (*place, *place) {
			p := onBucket(t, s3test.Start(t))
			return p.with(func(c *Config) { c.Prefix = "old" }), p
		},
		"one process becomes a cluster": func(t *testing.T) (*place, *place) {
			p := folder(t)
			return p, p.on(s3test.Start(t)).with(func(c *Config) { c.ClusterID = "production" })
		},
		"a bucket that a member with an empty disk has claimed": func(t *testing.T) (*place, *place) {
			p := onBucket(t, s3test.Start(t)).with(func(c *Config) { c.ClusterID = "old" })
			to := p.on(s3test.Start(t))
			(&place{to.Config, t.TempDir()}).run(t, 0)
			return p, to
		},
	}
	for name, setUp := range switches {
		for _, writer := range []string{"this version", "a release"} {
			refuse := func(t *testing.T) (from, to *place, message string) {
				from, to = setUp(t)
				if writer == "a release" {
					from.writeAsRelease(t, "old", lastWeek, 2)
				} else {
					from.run(t, 2)
				}
				return from, to, to.refused(t, ErrOtherStore)
			}
			t.Run(name+"/"+writer+"/copy", func(t *testing.T) {
				from, to, message := refuse(t)
				if !strings.Contains(message, "clew store copy") {
					t.Errorf("no remedy in %q", message)
				}
				must(t, from.copyTo(t, to, false))
				if got := to.run(t, 1); got != 2 {
					t.Fatalf("%d blocks after the copy, want 2", got)
				}
				from.refused(t, ErrOtherStore) // it lacks the new block
				back := from.with(func(c *Config) { c.ClusterID = to.ClusterID })
				if !to.Shared() || !from.Shared() || from.ClusterID == to.ClusterID {
					must(t, to.copyTo(t, back, false)) // over the unchanged original
					back.finds(t, 3)
				}
			})
			t.Run(name+"/"+writer+"/go back, abandon", func(t *testing.T) {
				from, to, _ := refuse(t)
				from.finds(t, 2)
				to.AbandonStore = "store-0000000000000000"
				to.AbandonStore = regexp.MustCompile(`storage.abandon_store=(\S+)`).FindStringSubmatch(to.refused(t, ErrOtherStore))[1]
				if got := to.run(t, 1); got != 0 {
					t.Fatalf("%d blocks in a new store", got)
				}
				from.AbandonStore = to.AbandonStore // it holds for one store
				from.refused(t, ErrOtherStore)
			})
		}
	}
}

// TestHarmlessChanges are changes of address that hide nothing.
func TestHarmlessChanges(t *testing.T) {
	t.Run("another endpoint", func(t *testing.T) {
		srv := s3test.Start(t)
		p := onBucket(t, srv)
		p.run(t, 1)
		p.on(&srv.Proxy(t).Server).finds(t, 1)
	})
	t.Run("moved data directory", func(t *testing.T) {
		for _, p := range []*place{folder(t), onBucket(t, s3test.Start(t))} {
			p.run(t, 1)
			moved := &place{p.Config, filepath.Join(t.TempDir(), "moved")}
			must(t, os.Rename(p.dir, moved.dir))
			moved.finds(t, 1)
		}
	})
	t.Run("backup in another bucket", func(t *testing.T) {
		p := onBucket(t, s3test.Start(t))
		p.run(t, 1)
		to := p.on(s3test.Start(t))
		src, err := OpenReadOnly(&p.Config, "")
		must(t, err)
		dst, _, err := OpenToEdit(t.Context(), &to.Config, "")
		must(t, err)
		must(t, Copier.Tree(t.Context(), src, dst))
		to.finds(t, 1)
	})
	t.Run("backup of the folder", func(t *testing.T) {
		p, restored := folder(t), folder(t)
		p.run(t, 1)
		must(t, os.CopyFS(filepath.Join(restored.dir, storeFolder), os.DirFS(filepath.Join(p.dir, storeFolder))))
		restored.finds(t, 1)
	})
	t.Run("deleted identity", func(t *testing.T) {
		for _, p := range []*place{folder(t), onBucket(t, s3test.Start(t))} {
			p.run(t, 1)
			s, _, err := OpenToEdit(t.Context(), &p.Config, p.dir)
			must(t, err)
			must(t, errors.Join(s.Delete(t.Context(), backend.ClaimKey), s.Close()))
			p.finds(t, 1)
			p.finds(t, 1)
		}
	})
	t.Run("deleted data directory", func(t *testing.T) {
		p := folder(t)
		p.run(t, 1)
		must(t, os.RemoveAll(p.dir))
		p.finds(t, 0)
	})
	t.Run("stores that never held data", func(t *testing.T) {
		p := folder(t)
		for _, next := range []*place{p, p.on(s3test.Start(t)), p.on(s3test.Start(t)), p} {
			next.finds(t, 0)
		}
	})
	t.Run("upgrade", func(t *testing.T) {
		for _, p := range []*place{folder(t), onBucket(t, s3test.Start(t))} {
			p.writeAsRelease(t, "old", lastWeek, 1)
			p.finds(t, 1)
		}
	})
	t.Run("upgrade after a failed start with a bucket", func(t *testing.T) {
		p := folder(t)
		p.writeAsRelease(t, "old", lastWeek, 1)
		p.on(s3test.Start(t)).writeAsRelease(t, "random", lastWeek.Add(time.Hour), -1)
		p.finds(t, 1)
	})
}

// TestReleaseWroteToBothStores has data that a release has hidden already: --merge brings it back.
func TestReleaseWroteToBothStores(t *testing.T) {
	for _, toBucket := range []bool{true, false} {
		from := folder(t)
		to := from.on(s3test.Start(t))
		from.writeAsRelease(t, "first", lastWeek, 2)
		to.writeAsRelease(t, "second", lastWeek.Add(time.Hour), 1)
		if !toBucket {
			from, to = to, from
		}
		if err := from.copyTo(t, to, false); !errors.Is(err, Copier.ErrRefused) || !strings.Contains(err.Error(), "--merge") {
			t.Fatalf("copy into a store with data: %v", err)
		}
		from.refused(t, ErrOtherStore)
		to.refused(t, ErrOtherStore)
		must(t, from.copyTo(t, to, true))
		to.finds(t, 3)
	}
}

func TestOutdatedCopyIsRefused(t *testing.T) {
	for _, from := range []*place{folder(t), onBucket(t, s3test.Start(t))} {
		to := from.on(s3test.Start(t))
		from.run(t, 1)
		must(t, from.copyTo(t, to, false))
		from.run(t, 1)
		if message := to.refused(t, ErrOtherStore); !strings.Contains(message, "outdated") {
			t.Error(message)
		}
		must(t, from.copyTo(t, to, false))
		to.finds(t, 2)
	}
}

// TestCopyOfStoreInUse has a process on this machine, and one that the copy cannot see.
func TestCopyOfStoreInUse(t *testing.T) {
	from := onBucket(t, s3test.Start(t))
	to := from.on(s3test.Start(t))
	s, err := from.start(t)
	must(t, err)
	addBlock(t, s.Store)
	if err := from.copyTo(t, to, false); !errors.Is(err, Copier.ErrRefused) || len(keys(t, to)) > 0 {
		t.Fatalf("copy beside a running process: %v, wrote %v", err, keys(t, to))
	}
	elsewhere := filepath.Join(t.TempDir(), "none")
	must(t, (&place{from.Config, elsewhere}).copyTo(t, &place{to.Config, elsewhere}, false))
	addBlock(t, s.Store)
	must(t, s.Close())
	to.refused(t, ErrOtherStore)
}

func TestCopyToAnotherDataDirectory(t *testing.T) {
	from := folder(t)
	from.writeAsRelease(t, "old", lastWeek, 1)
	for _, to := range []*place{folder(t), onBucket(t, s3test.Start(t))} {
		for range 2 {
			must(t, from.copyTo(t, to, false))
		}
		segment := filepath.Join(to.dir, walFolder, "0000000000000001.log")
		if got, err := os.ReadFile(segment); string(got) != "spans" {
			t.Errorf("WAL of the destination: %q, %v", got, err)
		}
		to.finds(t, 1)
		must(t, os.WriteFile(segment, []byte("other"), 0o644))
		if err := from.copyTo(t, to, false); !errors.Is(err, Copier.ErrRefused) {
			t.Errorf("copy over another WAL: %v", err)
		}
	}
}

func TestClusterIDMismatch(t *testing.T) {
	named := func(p *place, id string) *place { return p.with(func(c *Config) { c.ClusterID = id }) }
	srv := s3test.Start(t)
	for _, p := range []*place{folder(t), onBucket(t, srv)} {
		named(p, "a").run(t, 1)
		if message := named(p, "b").refused(t, backend.ErrClaimed); !strings.Contains(message, `set storage.cluster_id to "a"`) {
			t.Error(message)
		}
		p.finds(t, 1) // the directory remembers it
	}
	fresh := onBucket(t, srv)
	fresh.refused(t, backend.ErrClaimed)
	named(fresh, "b").refused(t, backend.ErrClaimed)
	named(fresh, "a").finds(t, 1)

	leftover := onBucket(t, srv)
	leftover.writeAsRelease(t, "random", lastWeek, -1)
	named(leftover, "a").finds(t, 1)

	diskless, err := OpenBucket(&named(fresh, "b").Config, nil, quiet)
	must(t, err)
	defer diskless.Close()
	if _, _, err := diskless.Read(t.Context(), "acme/overrides.json", ""); !errors.Is(err, backend.ErrClaimed) {
		t.Errorf("a process without a disk reads another cluster's bucket: %v", err)
	}
}

// TestCheckedWhenBucketAnswers starts while the bucket is down.
func TestCheckedWhenBucketAnswers(t *testing.T) {
	startDown := func(t *testing.T, p *place, srv *s3test.Server) *Stores {
		proxy := srv.Proxy(t)
		proxy.Down()
		p = p.on(&proxy.Server)
		p.S3.MaxAttempts, p.Breaker.Timeout = 1, 0
		s, err := p.start(t)
		must(t, err)
		proxy.Up()
		return s
	}
	t.Run("the same bucket", func(t *testing.T) {
		srv := s3test.Start(t)
		p := onBucket(t, srv)
		p.run(t, 1)
		addBlock(t, startDown(t, p, srv).Store)
	})
	t.Run("another bucket", func(t *testing.T) {
		p, other := onBucket(t, s3test.Start(t)), s3test.Start(t)
		p.writeAsRelease(t, "old", lastWeek, 1)
		s := startDown(t, p, other)
		if _, _, err := s.Store.Read(t.Context(), "acme/manifest/root", ""); !errors.Is(err, ErrOtherStore) {
			t.Errorf("read: %v", err)
		}
		if err := s.Run(t.Context()); !errors.Is(err, ErrOtherStore) || len(keys(t, p.on(other))) > 0 {
			t.Errorf("run: %v, wrote %v", err, keys(t, p.on(other)))
		}
		must(t, s.Close())
		p.finds(t, 1)
	})
	t.Run("another cluster's bucket", func(t *testing.T) {
		srv := s3test.Start(t)
		owner := onBucket(t, srv).with(func(c *Config) { c.ClusterID = "a" })
		owner.run(t, 1)
		p := onBucket(t, srv)
		s := startDown(t, p, srv)
		if err := s.Run(t.Context()); !errors.Is(err, backend.ErrClaimed) {
			t.Errorf("run: %v", err)
		}
		must(t, s.Close())
		(&place{owner.Config, p.dir}).finds(t, 1)
	})
	t.Run("a switch", func(t *testing.T) {
		p, proxy := folder(t), s3test.Start(t).Proxy(t)
		p.run(t, 1)
		proxy.Down()
		if _, err := p.on(&proxy.Server).with(func(c *Config) { c.S3.MaxAttempts = 1 }).start(t); !errors.Is(err, ErrOtherStore) {
			t.Errorf("got %v", err)
		}
	})
}

func TestDamagedRecord(t *testing.T) {
	p := folder(t)
	p.run(t, 1)
	name := filepath.Join(p.dir, recordFile)
	sound, err := os.ReadFile(name)
	must(t, err)
	for at := range sound {
		bad := slices.Clone(sound)
		bad[at] ^= 1
		must(t, os.WriteFile(name, bad, 0o644))
		if _, err := p.start(t); err == nil || !strings.Contains(err.Error(), name) {
			t.Fatalf("byte %d: %v", at, err)
		}
	}
	must(t, os.Remove(name))
	p.finds(t, 1)
}

func TestProbeObjectsAreDeleted(t *testing.T) {
	proxy := s3test.Start(t).Proxy(t)
	p := onBucket(t, &proxy.Server)
	client, err := p.kind().open(&p.Config, nil)
	must(t, err)
	defer client.Close()
	ofTenant := backend.ProbePrefix + "team/overrides.json"
	for _, key := range []string{backend.ProbePrefix + uuid.New().String(), ofTenant} {
		must(t, client.Put(t.Context(), key, []byte("x")))
	}
	if deleted, young, err := client.SweepProbes(t.Context(), time.Hour); deleted != 0 || young != 1 || err != nil {
		t.Fatalf("a probe that may be in use: %d deleted, %d kept, %v", deleted, young, err)
	}
	proxy.Hook(func(op, _ string) s3test.Fault {
		if op == "list" {
			return s3test.Fault{Ahead: time.Minute}
		}
		return s3test.Fault{}
	})
	s, err := p.start(t)
	must(t, err)
	ctx, stop := context.WithCancel(t.Context())
	done := make(chan error)
	go func() { done <- s.Run(ctx) }()
	testwait.Until(t, "the probe object is deleted", func() bool { return slices.Equal(keys(t, p), []string{ofTenant, backend.ClaimKey}) })
	stop()
	must(t, <-done)
}
