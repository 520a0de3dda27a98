package ingester

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"time"

	"github.com/clewtrace/clew/ingester/flushed"
	"github.com/clewtrace/clew/ingester/wal"
	"github.com/clewtrace/clew/internal/cluster/portion"
	"github.com/clewtrace/clew/internal/vfs"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/tenant"
)

// Flush cuts all heads. It returns when all earlier pushes are in blocks of the manifest, and both this
// ingester and the reachable replicas have recorded that on disk. It does not wait for what keeps failing, and then
// says what is left.
func (i *Ingester) Flush(ctx context.Context) error {
	began := time.Now()
	i.follower.CheckReplayed(ctx)
	if err := i.spans.Flush(ctx); err != nil {
		return err
	}
	if err := i.flushed.Sync(ctx); err != nil {
		return fmt.Errorf("flush: the spans are in blocks, but this ingester has not recorded that yet: %w", err)
	}
	i.follower.AnnounceFlush(ctx, began)
	return nil
}

// openJournal opens the flush journal, without the tenants that are to be recovered.
func (i *Ingester) openJournal(log *wal.Log) (err error) {
	if i.flushed, err = flushed.Open(i.disk, i.dir, log, i.logger); err != nil {
		return err
	}
	if len(i.recover) > 0 {
		i.logger.Warn("ingester.recover_from_wal is set: flushed spans that are still in the WAL and in no block of the manifest come back. Remove the key after this start", "tenants", i.recover)
		i.flushed.Forget(i.isRecovering)
	}
	return nil
}

func (i *Ingester) isRecovering(id tenant.ID) bool {
	return slices.Contains(i.recover, string(id.Owner())) || slices.Contains(i.recover, allTenants)
}

// RecordFlushed adds what a manifest covers to the flush journal of the stopped ingester in dir.
// Call it before the manifest is replaced: a release without a journal may have run there last. It
// does nothing if dir has no WAL, or a process has the WAL open.
func RecordFlushed(ctx context.Context, disk vfs.FS, dir string, id tenant.ID, list *manifest.State) error {
	lock, err := wal.Lock(disk, path.Join(dir, logFolder))
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, vfs.ErrLocked) {
		return nil
	}
	if err != nil {
		return err
	}
	defer lock.Close()
	j, err := flushed.OpenOffline(disk, dir)
	if err != nil {
		return err
	}
	for k := range list.Coverage {
		j.Add(portion.Covered(id, &list.Coverage[k].Coverage), flushed.Builder)
	}
	return j.Sync(ctx)
}
