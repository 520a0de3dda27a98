package live

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/clewtrace/clew/ingester/wal"
	"github.com/clewtrace/clew/internal/failpoint"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/manifest"
)

// add uploads a staged block and adds it to the manifest. It then drops the block's WAL records. The local
// copy is deleted a little later.
func (s *Spans) add(ctx context.Context, b *stagedBlock) error {
	if remoteStore := s.stage != s.blocks.Store(); remoteStore {
		opened, err := s.blocks.BeginBlock(ctx, b.tenant.id)
		if err != nil {
			return err
		}
		b.opened = opened
		if err := s.blocks.Upload(ctx, s.stage, b.meta); errors.Is(err, block.ErrCorrupt) {
			return s.rebuild(ctx, b, err)
		} else if err != nil {
			return err
		}
	}
	version, err := s.blocks.Add(ctx, b.meta, b.opened)
	if errors.Is(err, manifest.ErrAborted) {
		return s.rebuild(ctx, b, err)
	}
	if err != nil {
		return err
	}
	failpoint.Reach("added")
	b.tenant.learnDropped(version)
	s.logger.Info("block added", "tenant", b.tenant.id, "block", b.meta.Block, "spans", b.meta.Rows, "version", version)
	s.listed(ctx, b, version)
	return nil
}

// listed finishes a staged block that is in the manifest from the given version on. For a while, the block
// is still served to queries that were planned with an older version.
func (s *Spans) listed(ctx context.Context, b *stagedBlock, version uint64) {
	b.tenant.mu.Lock()
	b.listedAt = time.Now()
	b.listedIn.Store(version)
	b.tenant.mu.Unlock()
	s.dropBuilt(b.tenant.id, b.meta.Coverage, b.close(), version)
	_ = s.opts.Flushed.Sync(ctx) // Journal.Run reports a failure, and tries again
	s.keepLocalCopy(b.meta)
}

// rebuild replays the portions of a block that cannot be added. They go from the WAL into an open head,
// which later becomes a new block.
func (s *Spans) rebuild(ctx context.Context, b *stagedBlock, why error) error {
	select {
	case <-s.replayed: // the block's records are all known only after replay
	case <-ctx.Done():
		return ctx.Err()
	}
	s.logger.Warn("block is unusable; rebuilding it from the WAL", "tenant", b.tenant.id, "block", b.meta.Block, "err", why)
	b.mu.Lock()
	records := slices.Clone(b.records)
	b.mu.Unlock()
	for _, pos := range records {
		p, err := s.log.Read(pos)
		if errors.Is(err, wal.ErrMissing) {
			continue // the write failed, so the portion was never acknowledged
		}
		if err != nil {
			return errors.Join(why, err)
		}
		one := s.Decompress(p, pos)
		if err := s.Replay(ctx, &one); err != nil {
			return err
		}
	}
	b.tenant.removeStaged(b)
	b.close()
	s.discardLocalCopy(b.meta)
	s.rebuilt.Add(1)
	return nil
}
