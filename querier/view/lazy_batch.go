package view

import (
	"context"
	"sync"

	"github.com/clewtrace/clew/internal/engine/exemplars"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block"
)

// Lazy returns a function that gives the batches of a block by number without opening it. Such a
// batch supports only what exemplars.Read needs. It serves the exemplars of a cached partial aggregate,
// of which few are ever read.
func (v View) Lazy() func(n int) storage.Batch {
	src := &lazySource{view: v}
	return func(n int) storage.Batch {
		src.attach.Do(func() { src.err = v.set.Attach(v.Source) })
		return &lazyBatch{source: src, n: n}
	}
}

type lazySource struct {
	view   View
	attach sync.Once

	mu      sync.Mutex
	batches []storage.Batch
	err     error
}

type lazyBatch struct {
	storage.Batch // nil
	source        *lazySource
	n             int
}

func (b *lazyBatch) open(ctx context.Context) (storage.Batch, error) {
	src, s := b.source, b.source.view.set
	src.mu.Lock()
	defer src.mu.Unlock()
	if src.batches == nil && src.err == nil {
		if o, err := s.Open(ctx, src.view.Source); err != nil {
			src.err = err
		} else {
			src.batches = make([]storage.Batch, len(o.Batches))
			for n := 0; n < len(o.Batches) && src.err == nil; n++ {
				src.batches[n], src.err = src.view.redacted(ctx, o.Batches[n])
			}
		}
	}
	if src.err != nil {
		return nil, src.err
	}
	return src.batches[b.n], nil
}

// Column implements storage.Batch.
func (b *lazyBatch) Column(ctx context.Context, f storage.Field) (storage.Column, error) {
	opened, err := b.open(ctx)
	if err != nil {
		return nil, err
	}
	return opened.Column(ctx, f)
}

// ByPage implements storage.Paged.
func (b *lazyBatch) ByPage(ctx context.Context, f storage.Field) bool {
	opened, _ := b.open(ctx) // Column reports the error
	p, ok := opened.(storage.Paged)
	return ok && p.ByPage(ctx, f)
}

// Page implements storage.Paged.
func (b *lazyBatch) Page(ctx context.Context, f storage.Field, row int) (c storage.Column, from, to int, err error) {
	opened, err := b.open(ctx)
	if err != nil {
		return nil, 0, 0, err
	}
	return opened.(storage.Paged).Page(ctx, f, row)
}

// PrefetchPages implements exemplars.PagePrefetcher. It does not wait for the block to be opened.
func (b *lazyBatch) PrefetchPages(ctx context.Context, fields []storage.Field, rows []int) bool {
	prefetch := func(ctx context.Context) {
		if opened, err := b.open(ctx); err == nil {
			exemplars.Prefetch(ctx, opened, fields, rows)
		}
	}
	if v := b.source.view; v.set.Opened(v.Source) != nil {
		prefetch(ctx)
	} else {
		block.Ahead(ctx, prefetch)
	}
	return true
}

// UsePrefetched implements storage.PrefetchUser. It waits for no read.
func (b *lazyBatch) UsePrefetched() (done func()) {
	if o := b.source.view.set.Opened(b.source.view.Source); o != nil {
		return storage.UsePrefetched(o.Batches[b.n])
	}
	return func() {}
}
