package sweep

import (
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/compactor/job"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/deletion"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/storeclock"
)

// tombstoneGrace is how long a tombstone outlives the retention of its spans, because a WAL that still has the
// spans may reappear.
const tombstoneGrace = 7 * 24 * time.Hour

// ExpiredTombstones returns operations that drop the tombstones that are no longer needed. A tombstone is
// dropped when it has expired, has been applied to every block that was stored before its expiry, and its
// deletion has nothing left to purge.
func (sw *Sweeper) ExpiredTombstones(ctx context.Context, s *manifest.State, retention time.Duration, now time.Time) (out []manifest.Op) {
	if retention == 0 {
		return nil
	}
	backups := sync.OnceValues(func() (map[ulid.ULID]time.Time, error) { return sw.tombstoneBackups(ctx) })
	for _, m := range s.Tombstones {
		end := m.ID.Timestamp().Add(retention + tombstoneGrace)
		needed := now.Before(end)
		for i := 0; i < len(s.Blocks) && !needed; i++ {
			needed = s.Blocks[i].AppliedTombstones < m.Seq && s.Blocks[i].Committed < end.UnixNano()
		}
		if needed || sw.ownerMayHave(ctx, m.ID) {
			continue
		}
		// The ID has the time of a machine, whose clock may have been behind.
		written, err := backups()
		if err != nil || now.Sub(written[m.ID]) < retention+tombstoneGrace {
			continue
		}
		r, err := deletion.Get(ctx, sw.Store, sw.ID, m.ID)
		if err == nil && !r.State.Open() && !r.NeedsPurge() || job.IsLostRecord(err) {
			out = append(out, manifest.DropTombstone{Seq: m.Seq})
		}
	}
	return out
}

// ownerMayHave reports whether a companion's tombstone would be made again from that of its tenant.
func (sw *Sweeper) ownerMayHave(ctx context.Context, id ulid.ULID) bool {
	if !sw.ID.IsLogs() {
		return false
	}
	owner, err := sw.Manifests.Read(ctx, sw.ID.Owner(), time.Hour)
	return err != nil || owner.Tombstone(id) != nil
}

// sweepTombstones deletes the trace IDs and the backups of tombstones that expired at least an hour ago, so
// that no query still reads them.
func (sw *Sweeper) sweepTombstones(ctx context.Context, s *manifest.State, retention time.Duration, now time.Time) error {
	if s.LastTombstone == 0 || retention == 0 {
		return nil
	}
	written, err := sw.tombstoneBackups(ctx)
	if err != nil {
		return err
	}
	for _, t := range slices.SortedFunc(maps.Keys(written), ulid.ULID.Compare) {
		if s.Tombstone(t) != nil || now.Sub(storeclock.Stamp(written[t], t.Timestamp())) <= retention+tombstoneGrace+time.Hour {
			continue
		}
		if err := deletion.DeleteIDs(ctx, sw.Store, sw.ID, t); err != nil {
			return err
		}
	}
	return nil
}

// tombstoneBackups returns when the backup of each tombstone was written, by the store's clock.
func (sw *Sweeper) tombstoneBackups(ctx context.Context) (map[ulid.ULID]time.Time, error) {
	written := map[ulid.ULID]time.Time{}
	prefix := strings.TrimSuffix(manifest.TombstoneBackupKey(sw.ID, ulid.ULID{}), ulid.ULID{}.String())
	err := sw.Store.List(ctx, prefix, func(o backend.Object) error {
		if t, err := ulid.ParseStrict(strings.TrimPrefix(o.Key, prefix)); err == nil {
			written[t] = o.Modified
		}
		return nil
	})
	return written, err
}
