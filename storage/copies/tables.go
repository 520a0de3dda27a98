package copies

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
	"github.com/clewtrace/clew/storage/memory"
	"github.com/clewtrace/clew/storage/tenant"
)

const (
	// maxTablesBytes bounds the tables of all tenants in memory.
	maxTablesBytes = 4 * maxTableBytes
	// askAgain is how often the store is asked while a table is outdated.
	askAgain = 30 * time.Second
)

// Tables reads those of a store for queries. It is safe for concurrent use.
type Tables struct {
	store   backend.Store
	log     *slog.Logger
	flights singleflight.Group
	kept    *cache.Cache // by tenant
}

type keptTable struct {
	table *Table // nil: there is none that can be used
	tag   backend.Tag
	asked time.Time
}

var keptTables = cache.Kind[keptTable]{Name: "duplicate_index", Size: func(k keptTable) int64 { return int64(k.table.bytes()) }}

// NewTables returns the tables in a store.
func NewTables(store backend.Store, log *slog.Logger) *Tables {
	return &Tables{store: store, log: log, kept: cache.New(int64(memory.Fit(maxTablesBytes)), nil)}
}

// Of returns the table of a tenant, or nil. What any table says holds for ever, so the store is asked only if
// the one at hand is outdated by the list.
func (t *Tables) Of(ctx context.Context, id tenant.ID, list []*manifest.Entry) *Table {
	k, _ := keptTables.Get(t.kept, cache.Key{Tenant: id})
	if time.Since(k.asked) < askAgain || !Outdated(list, k.table.Has) {
		return k.table
	}
	select {
	case r := <-t.flights.DoChan(string(id), func() (any, error) { return t.refresh(ctx, id, k), nil }):
		return r.Val.(*Table)
	case <-ctx.Done():
		return k.table
	}
}

func (t *Tables) refresh(ctx context.Context, id tenant.ID, k keptTable) *Table {
	err := t.read(ctx, id, &k)
	if errors.Is(ctx.Err(), context.Canceled) {
		return k.table // the next query asks again
	}
	if err != nil {
		t.log.Warn("cannot read the duplicate index: queries compare the blocks instead, which is slower", "tenant", id, "object", TableKey(id), "err", err)
	}
	k.asked = time.Now()
	keptTables.Put(t.kept, cache.Key{Tenant: id}, k)
	return k.table
}

// read replaces the table of k if the store has a newer one. One that cannot be used is not read again.
func (t *Tables) read(ctx context.Context, id tenant.ID, k *keptTable) error {
	b, tag, err := t.store.Read(ctx, TableKey(id), k.tag)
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
	if n := int64(table.bytes()); n > t.kept.MaxValueBytes() {
		return fmt.Errorf("it takes %d bytes, too many for the memory of this process (memory_limit_bytes)", n)
	}
	k.table = table
	return nil
}
