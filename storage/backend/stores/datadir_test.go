package stores

import (
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/clewtrace/clew/storage/backend/s3test"
)

// startAndStop starts on a data directory, and fails the test if the start warns of access to it.
func startAndStop(t *testing.T, p *place) {
	t.Helper()
	var logged sharedLog
	s, err := Open(t.Context(), &p.Config, p.dir, nil, slog.New(slog.NewTextHandler(&logged, nil)))
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(s.Claim(t.Context()), s.Close()); err != nil || strings.Contains(logged.String(), "other users") {
		t.Fatalf("%v\n%s", err, logged.String())
	}
}

// modes returns the permissions of a folder and all that is in it, by relative path.
func modes(t *testing.T, dir string) map[string]fs.FileMode {
	t.Helper()
	all := map[string]fs.FileMode{}
	err := fs.WalkDir(os.DirFS(dir), ".", func(name string, _ fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		info, err := os.Stat(filepath.Join(dir, name))
		if err == nil {
			all[name] = info.Mode() &^ fs.ModeDir
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return all
}

func TestNewDataDirIsPrivate(t *testing.T) {
	places := []*place{folder(t), onBucket(t, s3test.Start(t))}
	defer syscall.Umask(syscall.Umask(0))
	for _, p := range places {
		p.dir = filepath.Join(p.dir, "data")
		startAndStop(t, p)
		all := modes(t, p.dir)
		if len(all) < 5 || all["."] != 0o700 {
			t.Errorf("%s: %v", p.Backend, all)
		}
		for name, mode := range all {
			if mode&0o027 != 0 {
				t.Errorf("%s: %s has the mode %v", p.Backend, name, mode)
			}
		}
	}
}

func TestStartMakesDataDirPrivate(t *testing.T) {
	const segment = "ingester/log/1"
	for name, tt := range map[string]struct {
		prepare func(dir string) error
		want    map[string]fs.FileMode
	}{
		"only Clew's files": {
			func(dir string) error { return os.Mkdir(dir+"/lost+found", 0o755) },
			map[string]fs.FileMode{".": 0o750, "lost+found": 0o755, "ingester": 0o750, "ingester/log": 0o750, segment: 0o640},
		},
		"a volume with fsGroup": {
			func(dir string) error {
				return errors.Join(os.Chmod(dir, fs.ModeSetgid|0o775), os.Chmod(dir+"/ingester", fs.ModeSetgid|0o775), os.Chmod(dir+"/"+segment, 0o664))
			},
			map[string]fs.FileMode{".": fs.ModeSetgid | 0o770, "ingester": fs.ModeSetgid | 0o770, segment: 0o660},
		},
		"other files too": {
			func(dir string) error { return os.WriteFile(dir+"/index.html", nil, 0o644) },
			map[string]fs.FileMode{".": 0o755, "index.html": 0o644, "ingester": 0o750},
		},
		"a folder for everybody": {
			func(dir string) error { return os.Chmod(dir, fs.ModeSticky|0o777) },
			map[string]fs.FileMode{".": fs.ModeSticky | 0o777, "ingester": 0o750},
		},
		"links": {
			func(dir string) error {
				return errors.Join(os.Rename(dir+"/ingester", dir+"/disk"), os.Symlink("disk", dir+"/ingester"),
					os.WriteFile(dir+"/index.html", nil, 0o644), os.Symlink("../index.html", dir+"/disk/link"))
			},
			map[string]fs.FileMode{"disk": 0o750, "disk/log/1": 0o640, "index.html": 0o644},
		},
		"a mount point of another user": {
			func(dir string) error { return errors.Join(os.Chmod(dir, 0o777), os.Chown(dir, os.Geteuid()+1, -1)) },
			map[string]fs.FileMode{".": 0o777, "ingester": 0o750, segment: 0o640},
		},
	} {
		t.Run(name, func(t *testing.T) {
			defer syscall.Umask(syscall.Umask(0))
			p := folder(t)
			p.dir = filepath.Join(p.dir, "data")
			if err := errors.Join(os.MkdirAll(p.dir+"/store/~new", 0o755), os.MkdirAll(p.dir+"/ingester/log", 0o755), os.WriteFile(p.dir+"/"+segment, nil, 0o644)); err != nil {
				t.Fatal(err)
			}
			switch err := tt.prepare(p.dir); {
			case errors.Is(err, syscall.EPERM):
				t.Skip("only root can give a folder away")
			case err != nil:
				t.Fatal(err)
			}
			startAndStop(t, p)
			got := modes(t, p.dir)
			for name, want := range tt.want {
				if got[name] != want {
					t.Errorf("%s has the mode %v, want %v", name, got[name], want)
				}
			}
		})
	}
}
