package compactor

import (
	"context"
	"time"

	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

const (
	// minRewriteAge is the minimum age of a block that is rewritten for tombstones. Younger blocks are due
	// to be merged anyway, and merges apply tombstones.
	minRewriteAge = 2 * time.Hour
	// maxBlocksChecked is how many blocks are searched for deleted traces before the clean ones are
	// recorded in the manifest.
	maxBlocksChecked = 100
	// tombstoneGrace is how long a tombstone outlives the retention of its spans, because a WAL that still
	// has the spans may reappear.
	tombstoneGrace = 7 * 24 * time.Hour
)

// nextRewrite looks for a block that contains deleted traces, and returns the job that rewrites the block
// without them, or nil. It records in the manifest which blocks contain none. more reports whether blocks
// remain to be searched.
func (c *Compactor) nextRewrite(ctx context.Context, id tenant.ID, s *manifest.State, now time.Time) (j *Job, more bool, err error) {
	if len(s.Tombstones) == 0 {
		return nil, false, nil
	}
	out, _ := c.excludedBlocks(id, s)
	free := manifest.ApplyTombstones{Seq: s.LastTombstone}
	for _, e := range s.Blocks {
		if e.AppliedTombstones >= s.LastTombstone || out[e.ID] || now.Sub(time.Unix(0, e.Committed)) < minRewriteAge {
			continue
		}
		if more = len(free.Blocks) == maxBlocksChecked; more {
			break
		}
		rewrite := jobOf([]*manifest.Entry{e}, e.Level, uint64(c.cfg.BlockBytes))
		found, err := c.hasDeleted(ctx, id, s, e)
		if err != nil && ctx.Err() == nil {
			c.failed(ctx, id, &rewrite, err)
			return nil, false, nil
		}
		if err != nil {
			return nil, false, err
		}
		if found {
			j = &rewrite
			break
		}
		free.Blocks = append(free.Blocks, e.ID)
	}
	if len(free.Blocks) > 0 {
		_, err = c.manifests.Commit(ctx, id, free)
	}
	return j, more, err
}

// hasDeleted reports whether a block contains spans of traces that were deleted after it was written. For
// most traces the block's Bloom filters decide this without further reads.
func (c *Compactor) hasDeleted(ctx context.Context, id tenant.ID, s *manifest.State, e *manifest.Entry) (bool, error) {
	b, err := c.open(id, e.Meta(id))
	if err != nil {
		return false, err
	}
	for _, m := range s.Tombstones {
		if m.Seq <= e.AppliedTombstones {
			continue
		}
		for _, t := range m.Traces {
			if _, found, err := b.Fragment(ctx, nil, t); found || err != nil {
				return found, err
			}
		}
	}
	return false, nil
}

// isDeleted returns a function that reports whether a trace has a tombstone in the manifest. It returns
// nil if there are no tombstones.
func isDeleted(s *manifest.State) func(*trace.ID) bool {
	if len(s.Tombstones) == 0 {
		return nil
	}
	all := map[trace.ID]bool{}
	for _, m := range s.Tombstones {
		for _, t := range m.Traces {
			all[t] = true
		}
	}
	return func(t *trace.ID) bool { return all[*t] }
}

// expiredTombstones returns operations that drop the tombstones that are no longer needed. A tombstone is
// dropped when it has expired and has been applied to every block that was stored before its expiry.
func expiredTombstones(s *manifest.State, retention time.Duration, now time.Time) (out []manifest.Op) {
	if retention == 0 {
		return nil
	}
	for _, m := range s.Tombstones {
		end := m.ID.Timestamp().Add(retention + tombstoneGrace)
		needed := now.Before(end)
		for i := 0; i < len(s.Blocks) && !needed; i++ {
			needed = s.Blocks[i].AppliedTombstones < m.Seq && s.Blocks[i].Committed < end.UnixNano()
		}
		if !needed {
			out = append(out, manifest.DropTombstone{Seq: m.Seq})
		}
	}
	return out
}
