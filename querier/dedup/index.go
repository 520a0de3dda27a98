package dedup

import (
	"context"
	"sync"

	"github.com/oklog/ulid/v2"
	"golang.org/x/sync/errgroup"

	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/querier/join"
	"github.com/clewtrace/clew/querier/split"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/crossblock/duplicates"
	"github.com/clewtrace/clew/storage/crossblock/segments"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/tenant"
)

// indexes is implemented by snapshot.Blocks that have the compactor's duplicate index.
type indexes interface {
	DuplicateIndex(ctx context.Context, id tenant.ID, list []*manifest.Entry) *duplicates.Table
}

// PrefetchIndex starts to read the duplicate index in the background.
func (f *Finder) PrefetchIndex(ctx context.Context) {
	if from, ok := f.s.Blocks.(indexes); ok {
		for _, m := range f.s.Manifests {
			block.Ahead(ctx, func(ctx context.Context) { from.DuplicateIndex(ctx, m.Tenant, m.Blocks) })
		}
	}
}

// ReadIndex reads the duplicate index, unless that was done.
func (f *Finder) ReadIndex(ctx context.Context) {
	from, ok := f.s.Blocks.(indexes)
	if !ok || f.tables != nil {
		return
	}
	ctx, cancel := memory.WithHalfTheTime(ctx)
	defer cancel()
	for _, m := range f.s.Manifests {
		f.tables = append(f.tables, from.DuplicateIndex(ctx, m.Tenant, m.Blocks))
	}
	if len(f.tables) == 1 && segments.Possible(f.s.Entries()) {
		f.readHours(ctx)
	}
}

// hourlyIndexes is implemented by snapshot.Blocks that have the duplicate indexes of very large tenants.
type hourlyIndexes interface {
	HourlyDuplicateIndex(ctx context.Context, id tenant.ID, h duplicates.Hour, list []*manifest.Entry) *duplicates.Table
}

// hoursAtOnce is how many hourly indexes are read at a time.
const hoursAtOnce = 16

// readHours reads the duplicate indexes of the hours in which the blocks of the scope were stored,
// unless the index of the whole tenant has these blocks.
func (f *Finder) readHours(ctx context.Context) {
	from, ok := f.s.Blocks.(hourlyIndexes)
	if !ok {
		return
	}
	var blocks []*manifest.Entry
	for _, i := range f.scope {
		if src := &f.s.Sources[i]; src.Entry != nil && !src.OutOfWindow && !f.tables[0].Has(src.Entry.ID) {
			blocks = append(blocks, src.Entry)
		}
	}
	byHour := duplicates.ByHour(blocks)
	f.hourly = make(map[ulid.ULID]*duplicates.Table, len(blocks))
	var mu sync.Mutex
	var g errgroup.Group
	g.SetLimit(hoursAtOnce)
	for h, list := range byHour {
		g.Go(func() error {
			t := from.HourlyDuplicateIndex(ctx, f.s.Tenant, h, h.Blocks(byHour))
			mu.Lock()
			defer mu.Unlock()
			for _, e := range list {
				f.hourly[e.ID] = t
			}
			return nil
		})
	}
	_ = g.Wait() // an index that cannot be read is nil
}

// known returns the spans of later that earlier has too. ok is false if the two must be compared. The
// duplicate index is used only if asStored is true.
func (f *Finder) known(earlier, later duplicates.Key, asStored bool) (c *duplicates.Copies, ok bool) {
	for n := 0; n < len(f.tables) && asStored; n++ {
		if c, ok := f.tables[n].Get(earlier, later); ok {
			return c, true
		}
	}
	if asStored && f.hourly != nil { // the index of the later hour has the pair
		for _, k := range [...]duplicates.Key{later, earlier} {
			if c, ok := f.hourly[k.Block].Get(earlier, later); ok {
				return c, true
			}
		}
	}
	return f.index.Get(earlier, later)
}

// maxPairedFragments is the number of fragments of a trace up to which MarkKnown looks up each
// pair. Beyond it the join compares identities, which grows with the spans and not with the
// square of the blocks.
const maxPairedFragments = 16

// MarkKnown marks the duplicates among the fragments of a trace as far as their blocks have been
// compared before, which saves the join from reading them. where has the location of each
// fragment. A fragment without a Part could not be read, so nothing is a duplicate of it.
func (f *Finder) MarkKnown(where []split.Fragment, fragments []join.Fragment) {
	if len(fragments) > maxPairedFragments {
		return
	}
	keyOf := func(i int) (k duplicates.Key, ok bool) {
		src := &f.s.Sources[where[i].Source]
		if fragments[i].Part == nil || src.Entry == nil || src.OutOfWindow { // only for the others is the ordinal the place
			return k, false
		}
		return src.BlockKey()
	}
	for i := range fragments {
		later, ok := keyOf(i)
		for o := 0; ok && o < len(fragments); o++ {
			if earlier, there := keyOf(o); there && earlier.Compare(later) < 0 {
				known, _ := f.known(earlier, later, f.asStored(where[o].Source, where[i].Source))
				if t, found := known.At(where[i].Ordinal); found {
					own := &fragments[i]
					if own.Copies == nil {
						own.Copies = storage.NewBitmap(own.Spans())
					}
					mark(own.Copies, 0, uint32(own.Spans()), t.Spans)
				}
			}
		}
	}
}
