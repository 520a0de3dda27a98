package logouts

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"

	"github.com/clewtrace/clew/internal/vfs"
	"github.com/clewtrace/clew/storage/backend/backendtest"
)

// TestLogoutSurvivesARestartInAnOutage kills the gateway twice before the store returns.
func TestLogoutSurvivesARestartInAnOutage(t *testing.T) {
	file := filepath.Join(t.TempDir(), "data", SpoolFile)
	synctest.Test(t, func(t *testing.T) {
		stored, isDown := InStore(new(backendtest.Memory), nil), true
		source := func(ctx context.Context, add List) (List, error) {
			if isDown {
				return nil, errors.New("no frontend")
			}
			return stored(ctx, add)
		}
		start := func() *Cache { return NewCache(Spooled(source, vfs.OS{}, file), quiet) }
		ann, zoe := Session{"ann", 1}, Session{"zoe", 2}

		start().End(t.Context(), ann)
		second := start()
		if !second.List(t.Context()).Ended(ann) {
			t.Error("after a restart in the outage, the ended session is valid")
		}
		second.End(t.Context(), zoe)
		if !second.HasUnstored() {
			t.Error("in the outage, the logouts count as stored")
		}

		isDown = false
		third := start()
		third.List(t.Context())
		if l, err := stored(t.Context(), nil); !l.Ended(ann) || !l.Ended(zoe) || third.HasUnstored() {
			t.Errorf("stored after the outage: %v, %v", l, err)
		}
		if _, err := os.Stat(file); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("the file is left: %v", err)
		}
	})
}

func TestDamagedSpoolIsReplaced(t *testing.T) {
	file := filepath.Join(t.TempDir(), SpoolFile)
	if err := os.WriteFile(file, []byte("torn"), 0o600); err != nil {
		t.Fatal(err)
	}
	down := func(context.Context, List) (List, error) { return nil, errors.New("no frontend") }
	ann := entry("ann", 1)
	if _, err := Spooled(down, vfs.OS{}, file)(t.Context(), List{ann}); err == nil {
		t.Error("a logout that is only in the file counts as stored")
	}
	if l, _ := Spooled(down, vfs.OS{}, file)(t.Context(), nil); !l.Ended(ann.Session) {
		t.Errorf("after a restart: %v", l)
	}
}
