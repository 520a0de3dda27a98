package storecopy

import (
	"context"
	"errors"
	"path"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/deletion"
	"github.com/clewtrace/clew/storage/manifest"
)

func (c *lossCheck) receiptsPrefix() string { return string(c.id) + "/deletions/records/" }

// checkReceipts compares the records of deletions, which Clew never deletes.
func (c *lossCheck) checkReceipts(ctx context.Context) error {
	return c.each(ctx, c.dst, c.receiptsPrefix(), func(ctx context.Context, o backend.Object) error {
		request, foreign := ulid.ParseStrict(path.Base(o.Key))
		if foreign != nil {
			return nil
		}
		_, damage := deletion.Get(ctx, c.src, c.id, request)
		if !isLostRecord(damage) {
			return damage
		}
		_, err := deletion.Get(ctx, c.dst, c.id, request)
		switch {
		case err == nil:
			return c.loss("the receipt of deletion %s is missing or cannot be read", request)
		case isLostRecord(err):
			return nil
		}
		return err
	})
}

func isLostRecord(err error) bool {
	return errors.Is(err, backend.ErrNotFound) || errors.Is(err, deletion.ErrDamaged)
}

// checkTombstones reads what keeps the deletions in effect: the trace IDs, which queries need, and the backups,
// without which a rebuild brings deleted traces back.
func (c *lossCheck) checkTombstones(ctx context.Context) error {
	tombstones := c.fromState.Tombstones
	if c.fromState.Version == 0 { // nothing says that one has expired
		tombstones = c.toState.Tombstones
	}
	for i := range tombstones {
		t := &tombstones[i]
		own := c.toState.Tombstone(t.ID)
		damage := verifyRuns(ctx, c.src, c.id, t)
		if damage != nil && c.toState.Version > 0 && (own == nil || verifyRuns(ctx, c.dst, c.id, own) == nil) {
			return c.loss("%v", damage)
		}
		_, damage = manifest.ReadTombstoneBackup(ctx, c.src, c.id, t.ID)
		if damage == nil {
			continue
		}
		_, unreadable := manifest.ReadTombstoneBackup(ctx, c.dst, c.id, t.ID)
		if unreadable == nil {
			return c.loss("the backup of tombstone %s cannot be read: %v", t.ID, damage)
		}
	}
	return ctx.Err()
}

// checkQuarantine compares the quarantined portions. Only a purge removes one, and says so in its receipt.
func (c *lossCheck) checkQuarantine(ctx context.Context) error {
	var lost []string
	err := c.dst.List(ctx, string(c.id)+"/quarantine/", func(own backend.Object) error {
		theirs, err := c.src.Stat(ctx, own.Key)
		if errors.Is(err, backend.ErrNotFound) || err == nil && theirs.Size < own.Size {
			lost = append(lost, own.Key)
			return nil
		}
		return err
	})
	if err != nil || len(lost) == 0 {
		return err
	}
	purged, err := c.hasNewerReceipt(ctx)
	if err != nil || purged {
		return err
	}
	return c.loss("it lacks all or a part of %s", some("quarantined portion", lost))
}

// hasNewerReceipt reports whether a deletion has begun or advanced in the source since the stores were equal.
func (c *lossCheck) hasNewerReceipt(ctx context.Context) (bool, error) {
	err := c.each(ctx, c.src, c.receiptsPrefix(), func(ctx context.Context, o backend.Object) error {
		same, err := c.equal(ctx, o)
		if err == nil && !same {
			return errFound
		}
		return err
	})
	if errors.Is(err, errFound) {
		return true, nil
	}
	return false, err
}
