package stores

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/local"
	"github.com/clewtrace/clew/storage/backend/s3test"
)

// slips are what can be in the place of a disk.
var slips = map[string]func(t *testing.T, at string){
	"nothing":           func(*testing.T, string) {},
	"empty mount point": func(t *testing.T, at string) { must(t, os.Mkdir(at, 0o700)) },
	"dangling link":     func(t *testing.T, at string) { must(t, os.Symlink(at+".missing", at)) },
}

// unmount puts a slip in the place of a folder of the data directory, and returns a function that undoes that.
func (p *place) unmount(t *testing.T, folder string, slip func(*testing.T, string)) (mount func()) {
	at := filepath.Join(p.dir, folder)
	disk := filepath.Join(t.TempDir(), "disk")
	must(t, os.Rename(at, disk))
	slip(t, at)
	return func() { must(t, errors.Join(os.RemoveAll(at), os.Rename(disk, at))) }
}

// abandoning returns the place with the setting that a refusal names.
func (p *place) abandoning(refusal string) *place {
	_, id, _ := strings.Cut(refusal, "storage.abandon_store=")
	return p.with(func(c *Config) { c.AbandonStore = id })
}

func TestMissingFolderIsRefused(t *testing.T) {
	for name, slip := range slips {
		for _, recorded := range []bool{true, false} {
			p := folder(t)
			if recorded {
				p.run(t, 1)
			} else {
				p.writeAsRelease(t, "old", lastWeek, 1)
				must(t, os.WriteFile(filepath.Join(p.dir, walFolder, "LOCK"), nil, 0o600))
			}
			mount := p.unmount(t, storeFolder, slip)
			refusal := p.refused(t, ErrOtherStore)
			if !strings.Contains(refusal, "Mount") {
				t.Errorf("%s: %s", name, refusal)
			}
			_, reading := OpenReadOnly(&p.Config, p.dir)
			_, _, editing := OpenToEdit(t.Context(), &p.Config, p.dir)
			if !errors.Is(reading, ErrOtherStore) || !errors.Is(editing, ErrOtherStore) {
				t.Errorf("%s: commands get %v and %v", name, reading, editing)
			}
			if name == "empty mount point" {
				p.abandoning(refusal).finds(t, 0)
				continue
			}
			mount()
			p.finds(t, 1)
		}
	}
}

func TestFolderOfAnotherStoreIsRefused(t *testing.T) {
	inProduction := func(c *Config) { c.ClusterID = "production" }
	p := folder(t).with(inProduction)
	other := folder(t).with(inProduction)
	p.run(t, 1)
	other.run(t, 2)
	p.unmount(t, storeFolder, func(t *testing.T, at string) { must(t, os.Rename(filepath.Join(other.dir, storeFolder), at)) })
	p.abandoning(p.refused(t, ErrOtherStore)).finds(t, 2)
}

func TestCopyRestoresMissingFolder(t *testing.T) {
	p := folder(t)
	p.run(t, 1)
	backup := folder(t)
	must(t, p.copyTo(t, backup, false))
	p.unmount(t, storeFolder, slips["empty mount point"])
	must(t, backup.copyTo(t, p, false))
	p.finds(t, 1)
}

// runIngester starts and stops as a process with a WAL does.
func (p *place) runIngester(t *testing.T) error {
	s, err := Open(t.Context(), &p.Config, p.dir, nil, quiet)
	must(t, err)
	defer s.Close()
	if err := s.RequireWAL(); err != nil {
		return err
	}
	must(t, os.MkdirAll(filepath.Join(p.dir, walFolder), 0o700))
	must(t, os.WriteFile(filepath.Join(p.dir, walFolder, "LOCK"), nil, 0o600))
	return s.Claim(t.Context())
}

func TestMissingWALIsRefused(t *testing.T) {
	for _, p := range []*place{folder(t), onBucket(t, s3test.Start(t))} {
		p.run(t, 1) // an import, which leaves no WAL
		must(t, p.runIngester(t))
		p.run(t, 1)
		for name, slip := range slips {
			for _, disk := range []string{ingesterFolder, walFolder} {
				mount := p.unmount(t, disk, slip)
				if err := p.runIngester(t); !errors.Is(err, ErrMissingWAL) {
					t.Fatalf("%s in the place of %s: %v", name, disk, err)
				}
				mount()
				must(t, p.runIngester(t))
			}
		}
		p.unmount(t, ingesterFolder, slips["nothing"])
		p = p.abandoning(p.runIngester(t).Error())
		must(t, p.runIngester(t))
		p.finds(t, 2)
		p.unmount(t, ingesterFolder, slips["nothing"])
		if err := p.runIngester(t); !errors.Is(err, ErrMissingWAL) {
			t.Errorf("the setting has given up the next WAL too: %v", err)
		}
	}
}

func TestFolderVanishesWhileOpen(t *testing.T) {
	for name, slip := range slips {
		p := folder(t)
		stores, err := p.start(t)
		must(t, err)
		ctx := t.Context()
		s := stores.Store
		must(t, s.Put(ctx, "acme/a", []byte("a")))
		mount := p.unmount(t, storeFolder, slip)
		before := len(files(t, p.dir))
		_, _, read := s.Read(ctx, "acme/a", "")
		_, ranged := s.ReadRange(ctx, "acme/a", 0, 1)
		_, stat := s.Stat(ctx, "acme/a")
		_, folders := s.Folders(ctx, "")
		_, swap := s.Swap(ctx, "acme/b", nil, "")
		list := s.List(ctx, "acme/", func(backend.Object) error { return nil })
		for i, err := range []error{read, ranged, stat, folders, swap, list, s.Put(ctx, "acme/b", nil), s.Delete(ctx, "acme/a")} {
			if !errors.Is(err, local.ErrGone) || errors.Is(err, fs.ErrNotExist) {
				t.Errorf("%s, call %d: %v", name, i, err)
			}
		}
		if after := files(t, p.dir); len(after) != before {
			t.Errorf("%s: something was written: %q", name, after)
		}
		mount()
		must(t, s.Put(ctx, "acme/b", nil))
	}
}
