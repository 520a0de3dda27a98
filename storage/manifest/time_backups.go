package manifest

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/tenant"
)

// Retention counts from Entry.Committed, so a rebuild must recover it. meta.json has it if the block has an
// Origin. Other blocks have only the modification time of meta.json, which is too late after a copy, and after a
// rewrite by an earlier release. Blocks are immutable, so their times have a backup outside the manifest's folder.
// The backup also tells a rebuild which blocks were in the manifest.

const (
	timesMagic = "CLEWTIME"
	// timeBytes is the size of a block's ID and its time.
	timeBytes = 24
	// timesPerObject keeps an object at 6 MiB.
	timesPerObject = 1 << 18
	// freshFor is how long a block of an ingester needs no backup of its time. Most are merged by then.
	freshFor = time.Hour
)

func timesPrefix(id tenant.ID) string { return string(id) + "/state/block_times/" }

// blockTimes has the Entry.Committed of blocks.
type blockTimes map[ulid.ULID]int64

// BackUpTimes saves the times of the blocks of s for Rebuild. While s has a pin, it includes the newest blocks
// and deletes nothing, because the store is being copied.
//
// It forgets the blocks for which hasObjects returns false, unless they are in s. hasObjects may be nil.
func (m *Manifests) BackUpTimes(ctx context.Context, id tenant.ID, s *State, hasObjects func(ulid.ULID) bool) error {
	if err := m.forTenant(id).backUpTimes(ctx, s, len(s.Pins) > 0, hasObjects); err != nil {
		return fmt.Errorf("back up the times of the blocks of tenant %s: %w", id, err)
	}
	return nil
}

// BackUpCommitted is BackUpTimes for some blocks that were just added to the manifest. It costs one write.
func (m *Manifests) BackUpCommitted(ctx context.Context, id tenant.ID, blocks []*Entry) error {
	times := blockTimes{}
	for _, e := range blocks {
		times[e.ID] = e.Committed
	}
	if err := m.forTenant(id).writeTimes(ctx, times); err != nil {
		return fmt.Errorf("back up the times of new blocks of tenant %s: %w", id, err)
	}
	return nil
}

// backUpReplaced saves the times of a manifest that a rebuild replaces. In a bucket that includes the fresh
// blocks, because the times of their objects come from another clock.
func (l *tenantManifest) backUpReplaced(ctx context.Context, s *State) error {
	return l.backUpTimes(ctx, s, len(s.Pins) > 0 || !l.store.Local(), nil)
}

func (l *tenantManifest) backUpTimes(ctx context.Context, s *State, freshToo bool, hasObjects func(ulid.ULID) bool) error {
	saved, keys, err := l.readTimes(ctx)
	if err != nil {
		return err
	}
	pinned, now := len(s.Pins) > 0, time.Now()
	missing := blockTimes{}
	for _, e := range s.Blocks {
		if saved[e.ID] < e.Committed && (freshToo || !isFresh(e, now)) {
			missing[e.ID] = e.Committed
		}
	}
	if pinned || hasObjects == nil {
		return l.writeTimes(ctx, missing)
	}
	had := len(saved)
	maps.DeleteFunc(saved, func(b ulid.ULID, _ int64) bool { return s.Block(b) == nil && !hasObjects(b) })
	objects := (had + timesPerObject - 1) / timesPerObject
	if len(missing) == 0 && len(saved) == had && len(keys) == objects {
		return nil
	}
	maps.Copy(saved, missing)
	if err := l.writeTimes(ctx, saved); err != nil || len(keys) == 0 {
		return err
	}
	return l.store.Delete(ctx, keys...)
}

// isFresh reports whether an ingester has just stored a block. A rewritten block is named after its time.
func isFresh(e *Entry, now time.Time) bool {
	stored := time.Unix(0, e.Committed)
	rewritten := e.Level > 0 || e.ID.Timestamp().After(stored.Add(time.Second)) // buckets round to seconds
	return !rewritten && now.Sub(stored) < freshFor
}

func (l *tenantManifest) writeTimes(ctx context.Context, times blockTimes) error {
	for blocks := range slices.Chunk(slices.SortedFunc(maps.Keys(times), ulid.ULID.Compare), timesPerObject) {
		b := make([]byte, headerBytes, headerBytes+len(blocks)*timeBytes)
		for _, id := range blocks {
			b = append(b, id[:]...)
			b = binary.LittleEndian.AppendUint64(b, uint64(times[id]))
		}
		seal(b, timesMagic, written)
		if err := l.store.Put(ctx, timesPrefix(l.id)+ulid.Make().String(), b); err != nil {
			return err
		}
	}
	return nil
}

// readTimes returns the latest saved time of each block, and the keys of the objects that may be replaced. It
// skips a damaged object: without their times, blocks are only kept longer.
func (l *tenantManifest) readTimes(ctx context.Context) (times blockTimes, keys []string, err error) {
	var listed []string
	err = l.store.List(ctx, timesPrefix(l.id), func(o backend.Object) error {
		listed = append(listed, o.Key)
		return nil
	})
	if err != nil {
		return nil, nil, err
	}
	times = blockTimes{}
	for _, key := range listed {
		b, _, err := l.store.Read(ctx, key, "")
		if err == nil {
			err = times.decode(b)
		}
		switch {
		case errors.Is(err, backend.ErrNotFound), errors.Is(err, ErrNewer):
			continue
		case errors.Is(err, ErrCorrupt):
			l.log.Warn("a backup of the times of blocks is damaged, and is ignored", "key", key, "err", err)
		case err != nil:
			return nil, nil, err
		}
		keys = append(keys, key)
	}
	return times, keys, nil
}

func (t blockTimes) decode(object []byte) error {
	_, _, b, err := unseal(object, timesMagic)
	if err != nil {
		return err
	}
	if len(b)%timeBytes != 0 {
		return corruptf("%d bytes of times", len(b))
	}
	for entry := range slices.Chunk(b, timeBytes) {
		id := ulid.ULID(entry)
		t[id] = max(t[id], int64(binary.LittleEndian.Uint64(entry[len(id):])))
	}
	return nil
}

// of returns when a block without an Origin was stored. modified is the time of its meta.json. A bucket's
// clock may have been behind, so there the writer's clock counts too, which is in the block's ID.
func (t blockTimes) of(id ulid.ULID, modified time.Time, local bool) time.Time {
	if saved, ok := t[id]; ok {
		return time.Unix(0, saved)
	}
	if modified.Year() <= 1980 { // archives without file times give 1970 or 1980
		return time.Now()
	}
	if !local && id.Timestamp().After(modified) {
		return id.Timestamp()
	}
	return modified
}
