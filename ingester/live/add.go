package live

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/clewtrace/clew/ingester/wal"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/failpoint"
	"github.com/clewtrace/clew/storage/manifest"
)

// add puts a staged block into the store and the list. Then its log records are
// dropped, and a little later the local copy.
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

// listed ends the life of a staged block that is in the list from version on. Queries that are
// planned with an older one find it for a while.
func (s *Spans) listed(ctx context.Context, b *stagedBlock, version uint64) {
	b.tenant.mu.Lock()
	b.listedAt = time.Now()
	b.listedIn.Store(version)
	b.tenant.mu.Unlock()
	s.dropBuilt(b.tenant.id, b.meta.Coverage, b.close(), version)
	_ = s.opts.Flushed.Sync(ctx) // Journal.Run reports a failure, and tries again
	s.keepLocalCopy(b.meta)
}

// rebuild puts the portions of a block that cannot be added into an open head again, from
// the log: another block will be built of them.
func (s *Spans) rebuild(ctx context.Context, b *stagedBlock, why error) error {
	select {
	case <-s.replayed: // only now are all of its records known
	case <-ctx.Done():
		return ctx.Err()
	}
	s.logger.Warn("a block cannot be used and is built again from the log", "tenant", b.tenant.id, "block", b.meta.Block, "err", why)
	b.mu.Lock()
	records := slices.Clone(b.records)
	b.mu.Unlock()
	for _, pos := range records {
		p, err := s.log.Read(pos)
		if errors.Is(err, wal.ErrMissing) {
			continue // it could not be written, and nobody was told that it is safe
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
