package job

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/blocklist"
	"github.com/clewtrace/clew/storage/deletion"
	"github.com/clewtrace/clew/storage/manifest"
)

// blocksPerLimit keeps merged blocks small enough that removing one frees only a part of a size limit.
const blocksPerLimit = 4

// BlockBytes returns the size of the tenant's full blocks.
func (t *Tenant) BlockBytes() uint64 {
	size := int64(t.Config.BlockBytes)
	for _, limit := range []int64{t.Config.RetentionBytesOf(t.ID), t.DiskLimit.Load()} {
		if limit > 0 {
			size = min(size, max(limit/blocksPerLimit, 1<<20))
		}
	}
	return uint64(size)
}

// Open opens a block without a cache.
func (t *Tenant) Open(m *block.Meta) (*block.Block, error) {
	return block.Open(context.Background(), backend.BlockObjects(t.Reads, t.ID, m.Block), m, nil)
}

// ReadMeta reads the meta.json of a block.
func (t *Tenant) ReadMeta(ctx context.Context, b ulid.ULID) (*block.Meta, error) {
	raw, _, err := t.Store.Read(ctx, backend.BlockPrefix(t.ID, b)+block.MetaObject, "")
	if err != nil {
		return nil, err
	}
	m, err := block.ParseMeta(raw)
	if err != nil {
		return nil, fmt.Errorf("block %s: %w", b, err)
	}
	return m, nil
}

// ObjectsOf lists the keys of a block's objects.
func (t *Tenant) ObjectsOf(ctx context.Context, b ulid.ULID) (keys []string, err error) {
	err = t.Store.List(ctx, backend.BlockPrefix(t.ID, b), func(o backend.Object) error {
		keys = append(keys, o.Key)
		return nil
	})
	return keys, err
}

// DeleteObjects deletes all objects of some blocks. It begins with the newest, because a rebuild of the manifest
// takes the last output of a thinning as evidence that the others exist.
func (t *Tenant) DeleteObjects(ctx context.Context, blocks []ulid.ULID) error {
	for _, b := range slices.Backward(slices.SortedFunc(slices.Values(blocks), ulid.ULID.Compare)) {
		err := backend.DeleteBlock(ctx, t.Store, t.ID, b)
		if err != nil {
			return err
		}
	}
	return nil
}

// KeepArchived copies the late spans of archived traces out of some blocks. Call it before retention removes
// spans from them, and do not remove any after an error.
func (t *Tenant) KeepArchived(ctx context.Context, blocks []*manifest.Entry) error {
	if t.Archive == nil {
		return nil
	}
	return t.Archive.KeepLateSpans(ctx, t.ID, blocks, t.Logger)
}

// Blocklist returns the blocks of all tenants as a query sees them, read through a cache.
func (e *Env) Blocklist(cache *block.Cache) *blocklist.List {
	return blocklist.New(e.Reads, e.Manifests, blocklist.Options{Cache: cache, Logger: e.Logger})
}

// IsDamage reports whether an error means that a block is damaged or has lost an object.
func IsDamage(err error) bool {
	return errors.Is(err, block.ErrCorrupt) || errors.Is(err, backend.ErrNotFound)
}

// IDsOf returns the IDs of some blocks.
func IDsOf(list []*manifest.Entry) []ulid.ULID {
	ids := make([]ulid.ULID, len(list))
	for i, e := range list {
		ids[i] = e.ID
	}
	return ids
}

// IsLostRecord reports whether an error means that the record of a deletion is missing or damaged.
func IsLostRecord(err error) bool {
	return errors.Is(err, backend.ErrNotFound) || errors.Is(err, deletion.ErrDamaged)
}
