package duplicates

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"golang.org/x/sync/singleflight"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/cache"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/tenant"
)

// refreshInterval is how often the store is checked for a newer table while the cached table is outdated.
const refreshInterval = 30 * time.Second

// Tables reads the duplicate indexes of a store, and keeps them in the cache of the query's context. It is
// safe for concurrent use.
type Tables struct {
	store   backend.Store
	log     *slog.Logger
	flights singleflight.Group
}

type cachedTable struct {
	table     *Table // nil if the tenant has no usable index
	tag       backend.Tag
	checkedAt time.Time
}

var cachedTables = cache.Kind[cachedTable]{Name: "duplicate_index", Size: func(k cachedTable) int64 { return int64(k.table.bytes()) }}

// NewTables returns a reader of the duplicate indexes in a store.
func NewTables(store backend.Store, log *slog.Logger) *Tables {
	return &Tables{store: store, log: log}
}

// Of returns the tenant's duplicate index, or nil. The entries of an index never become wrong, so Of
// checks the store only if the cached index is outdated for the given blocks.
func (t *Tables) Of(ctx context.Context, id tenant.ID, list []*manifest.Entry) *Table {
	return t.of(ctx, id, TableKey(id), cache.Key{Tenant: id}, list)
}

func (t *Tables) of(ctx context.Context, id tenant.ID, object string, key cache.Key, list []*manifest.Entry) *Table {
	k, _ := cachedTables.Get(cache.FromContext(ctx), key)
	if time.Since(k.checkedAt) < refreshInterval || !Outdated(list, k.table.Has) {
		return k.table
	}
	select {
	case r := <-t.flights.DoChan(object, func() (any, error) { return t.refresh(ctx, id, object, key, k), nil }):
		return r.Val.(*Table)
	case <-ctx.Done():
		return k.table
	}
}

func (t *Tables) refresh(ctx context.Context, id tenant.ID, object string, key cache.Key, k cachedTable) *Table {
	err := t.read(ctx, object, &k)
	if errors.Is(ctx.Err(), context.Canceled) {
		return k.table // the next query retries
	}
	if err != nil {
		t.log.Warn("cannot read the duplicate index: queries compare the blocks instead, which is slower", "tenant", id, "object", object, "err", err)
	}
	k.checkedAt = time.Now()
	cachedTables.Put(cache.FromContext(ctx), key, k)
	return k.table
}

// read replaces the table of k if the store has a newer one. It keeps the tag of an unusable table, so
// that the table is not downloaded again.
func (t *Tables) read(ctx context.Context, object string, k *cachedTable) error {
	b, tag, err := t.store.Read(ctx, object, k.tag)
	if errors.Is(err, backend.ErrNotModified) || errors.Is(err, backend.ErrNotFound) {
		return nil
	} else if err != nil {
		return err
	}
	block.Count(ctx, len(b))
	k.tag = tag
	table, err := decodeTable(b)
	if err != nil {
		return err
	}
	if c, n := cache.FromContext(ctx), int64(table.bytes()); c != nil && n > c.MaxValueBytes() {
		return fmt.Errorf("it takes %d bytes, too many for the memory of this process (memory_limit_bytes)", n)
	}
	k.table = table
	return nil
}
