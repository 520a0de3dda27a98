package stores

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
)

// ErrMissingWAL reports a data directory that has lost its WAL.
var ErrMissingWAL = errors.New("the WAL of this data directory is missing")

// hasWAL reports whether a WAL was ever opened in a data directory. Its folder keeps at least a lock file.
func hasWAL(dataDir string) bool {
	files, _ := os.ReadDir(filepath.Join(dataDir, walFolder))
	return len(files) > 0
}

// RequireWAL returns ErrMissingWAL if the data directory had a WAL that is gone. Otherwise Claim records that it has
// one. Call it before the WAL is opened, unless the ingester has a roster, which shows that a disk is missing.
func (s *Stores) RequireWAL() error {
	b := s.binding
	if b == nil {
		return nil
	}
	had := b.previous.WAL
	if had != "" && hasWAL(b.dataDir) {
		return nil
	}
	if had != "" && b.c.AbandonStore != had && !b.abandoned() {
		return fmt.Errorf("%w: the spans that are in no block yet were in %s, which is empty or cannot be read now. Mount or restore it. To start without those spans, set storage.abandon_store=%s",
			ErrMissingWAL, folderIn(b.dataDir, walFolder), had)
	}
	var id [8]byte
	_, _ = rand.Read(id[:]) // never fails
	b.wal = fmt.Sprintf("wal-%x", id)
	return nil
}

// requireFolder is the check of a start for a command that only needs a local store to be there. It leaves other
// errors to the command, which may be meant to examine them.
func requireFolder(ctx context.Context, c *Config, dataDir string) error {
	previous, err := previousStore(ctx, dataDir, false)
	k := check{c: c, dataDir: dataDir, previous: previous}
	if err != nil || previous.isBucket() || !k.mustFindData() {
		return nil
	}
	if f, err := readFolder(ctx, dataDir, storeFolder); err != nil || f.id != nil || f.hasData {
		return nil
	}
	return k.refusal(k.reason(nil))
}
