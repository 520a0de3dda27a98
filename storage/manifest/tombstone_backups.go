package manifest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/internal/failpoint"
	"github.com/clewtrace/clew/internal/protofield"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/tenant"
)

// Each tombstone has a backup outside the manifest's folder, from which Rebuild restores it.

const backupMagic = "CLEWTOMB"

func backupPrefix(id tenant.ID) string { return string(id) + "/deletions/tombstones/" }

// TombstoneBackupKey returns the key of a tombstone's backup.
func TombstoneBackupKey(id tenant.ID, tombstone ulid.ULID) string {
	return backupPrefix(id) + tombstone.String()
}

// AddTombstone writes the backup of a tombstone, and then commits it. The blocks that an existing backup
// names are deleted too. It returns what Commit returns.
func (m *Manifests) AddTombstone(ctx context.Context, id tenant.ID, add AddTombstone) (*State, error) {
	backup := add
	if old, err := ReadTombstoneBackup(ctx, m.store, id, add.ID); err == nil {
		if old.size() > add.size() {
			backup = old
		}
		add.Blocks = slices.Concat(old.Blocks, add.Blocks)
		backup.Blocks = add.Blocks
	} else if !errors.Is(err, backend.ErrNotFound) && !errors.Is(err, ErrCorrupt) {
		return nil, err
	}
	if err := m.store.Put(ctx, TombstoneBackupKey(id, add.ID), encodeBackup(backup)); err != nil {
		return nil, fmt.Errorf("back up tombstone %s: %w", add.ID, err)
	}
	failpoint.Reach("tombstone-backed-up")
	return m.Commit(ctx, id, add)
}

func (h AddTombstone) size() int {
	t := h.tombstone(0)
	return t.size()
}

func encodeBackup(add AddTombstone) []byte {
	t := add.tombstone(0)
	b := protofield.AppendBytes(make([]byte, headerBytes), 1, t.encode())
	b = putIDs(b, 2, slices.Compact(slices.SortedFunc(slices.Values(add.Blocks), ulid.ULID.Compare)))
	seal(b, backupMagic, written)
	return b
}

// ReadTombstoneBackup returns the operation that added a tombstone, without its Expect.
func ReadTombstoneBackup(ctx context.Context, store backend.Store, id tenant.ID, tombstone ulid.ULID) (add AddTombstone, err error) {
	key := TombstoneBackupKey(id, tombstone)
	b, _, err := store.Read(ctx, key, "")
	if err != nil {
		return add, err
	}
	var t Tombstone
	var blocks []ulid.ULID
	if _, _, b, err = unseal(b, backupMagic); err == nil {
		err = protofield.Each(b, ErrCorrupt, func(f *protofield.Field) (err error) {
			switch f.Num {
			case 1:
				t, err = decodeTombstone(f.Bytes)
			case 2:
				blocks, err = decodeIDs[ulid.ULID](f.Bytes)
			}
			return err
		})
	}
	if err != nil {
		return add, fmt.Errorf("%s: %w", key, err)
	}
	add = t.Op()
	add.Blocks = blocks
	return add, nil
}

// restoreTombstones adds the tombstones of all backups to a rebuilt manifest. A damaged backup is an error,
// because deleted traces must not reappear unnoticed.
func (l *tenantManifest) restoreTombstones(ctx context.Context, s *State, blocks map[ulid.ULID]*scannedBlock) (*State, error) {
	prefix := backupPrefix(l.id)
	err := l.store.List(ctx, prefix, func(o backend.Object) error {
		id, err := ulid.ParseStrict(strings.TrimPrefix(o.Key, prefix))
		if err != nil {
			return nil // not ours
		}
		add, err := ReadTombstoneBackup(ctx, l.store, l.id, id)
		if errors.Is(err, ErrCorrupt) {
			return fmt.Errorf("%w: restore the object, or delete it and repeat deletion %s after the rebuild", err, id)
		} else if err != nil {
			return err
		}
		add.Blocks = append(add.Blocks, mergedFrom(add.Blocks, blocks)...)
		s, err = add.Apply(s)
		return err
	})
	return s, err
}

// mergedFrom returns the blocks that were merged only from some sorted inputs. A merge that runs while its
// inputs are deleted leaves such blocks behind.
func mergedFrom(inputs []ulid.ULID, blocks map[ulid.ULID]*scannedBlock) (out []ulid.ULID) {
	if len(inputs) == 0 {
		return nil
	}
	other := func(id ulid.ULID) bool {
		_, found := slices.BinarySearchFunc(inputs, id, ulid.ULID.Compare)
		return !found
	}
	for id, f := range blocks {
		if f.meta != nil && len(f.meta.Lineage) > 0 && !slices.ContainsFunc(f.meta.Lineage, other) {
			out = append(out, id)
		}
	}
	return out
}
