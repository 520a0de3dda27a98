package compactor

import (
	"context"
	"errors"
	"syscall"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/tenant"
)

// keepArchived copies the late spans of archived traces out of some blocks. Call it before retention removes
// spans from them, and do not remove any after an error.
func (c *Compactor) keepArchived(ctx context.Context, id tenant.ID, blocks []*manifest.Entry) error {
	if c.opts.Archive == nil {
		return nil
	}
	return c.opts.Archive.KeepLateSpans(ctx, id, blocks, c.log)
}

// keepArchivedOfExpired is keepArchived for blocks that are about to expire. On a full disk it only logs a
// failure, because the copies need space that only expiry can free.
func (c *Compactor) keepArchivedOfExpired(ctx context.Context, id tenant.ID, s *manifest.State, expired []ulid.ULID) error {
	var blocks []*manifest.Entry
	for _, b := range expired {
		if e := s.Block(b); e != nil {
			blocks = append(blocks, e)
		}
	}
	err := c.keepArchived(ctx, id, blocks)
	if errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) {
		c.log.Error("the disk is full, so archived traces may lack late spans from expired blocks", "tenant", id, "err", err)
		return nil
	}
	return err
}
