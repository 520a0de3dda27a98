package duplicates

import (
	"context"
	"errors"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/cache"
	"github.com/clewtrace/clew/storage/crossblock/traceindex"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/tenant"
)

// A single table cannot hold the duplicates of a very large tenant, so such a tenant has one for each hour.

// Hour counts the hours since 1970 in which blocks were stored.
type Hour int64

// HourOf returns the hour of a block.
func HourOf(e *manifest.Entry) Hour { return Hour(e.Committed / int64(time.Hour)) }

// End returns when the hour is over.
func (h Hour) End() time.Time { return time.Unix(0, int64(h+1)*int64(time.Hour)) }

func hoursPrefix(id tenant.ID) string { return traceindex.Prefix(id) + "copies." }

// Key returns the object key of the hour's table.
func (h Hour) Key(id tenant.ID) string { return hoursPrefix(id) + strconv.FormatInt(int64(h), 10) }

// ParseHour is the inverse of Hour.Key.
func ParseHour(id tenant.ID, key string) (h Hour, ok bool) {
	text, ok := strings.CutPrefix(key, hoursPrefix(id))
	n, err := strconv.ParseInt(text, 10, 64)
	return Hour(n), ok && err == nil
}

// ByHour groups the blocks that have normal traces.
func ByHour(list []*manifest.Entry) map[Hour][]*manifest.Entry {
	out := map[Hour][]*manifest.Entry{}
	for _, e := range list {
		if e.Normal.Traces > 0 {
			out[HourOf(e)] = append(out[HourOf(e)], e)
		}
	}
	return out
}

// Blocks returns the blocks of the hour's table: its own, and those of the previous hour that overlap them in
// time.
func (h Hour) Blocks(byHour map[Hour][]*manifest.Entry) []*manifest.Entry {
	list, first := slices.Clone(byHour[h]), uint64(math.MaxUint64)
	for _, e := range list {
		first = min(first, e.Normal.MinStart)
	}
	for _, e := range byHour[h-1] {
		if e.Normal.MaxStart >= first {
			list = append(list, e)
		}
	}
	return list
}

// OfHour is Of for the table of an hour. list has the blocks of that hour which the caller compares.
func (t *Tables) OfHour(ctx context.Context, id tenant.ID, h Hour, list []*manifest.Entry) *Table {
	return t.of(ctx, id, h.Key(id), cache.Key{Tenant: id, Inputs: cache.DigestOf(h)}, list)
}

// PruneHours removes all other blocks than those of a list from the tables of all hours.
func PruneHours(ctx context.Context, store backend.Store, id tenant.ID, list []*manifest.Entry) error {
	var hours []Hour
	err := store.List(ctx, hoursPrefix(id), func(o backend.Object) error {
		if h, ok := ParseHour(id, o.Key); ok {
			hours = append(hours, h)
		}
		return nil
	})
	byHour := ByHour(list)
	for i := 0; i < len(hours) && err == nil; i++ {
		err = prune(ctx, store, hours[i].Key(id), hours[i].Blocks(byHour))
	}
	return err
}

func prune(ctx context.Context, store backend.Store, key string, list []*manifest.Entry) error {
	stored, _, err := store.Read(ctx, key, "")
	if err != nil && !errors.Is(err, backend.ErrNotFound) {
		return err
	}
	t, err := decodeTable(stored)
	if err != nil || len(list) == 0 || len(t.blocks) == 0 {
		return store.Delete(ctx, key)
	}
	had := len(t.blocks)
	if t.keepOnly(list); len(t.blocks) == had {
		return nil
	}
	return store.Put(ctx, key, t.encode())
}
