package view

import (
	"context"
	"sync"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block"
)

// Lazy returns a function that gives the batches of a block by number without opening it. Such a
// batch supports only Column and Prefetch. It serves the exemplars of a cached partial aggregate,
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

// Prefetch implements storage.Prefetcher. It does not wait for the block to be opened.
func (b *lazyBatch) Prefetch(ctx context.Context, fields []storage.Field, wait bool, claim func() bool) {
	block.Ahead(ctx, func(ctx context.Context) {
		if opened, err := b.open(ctx); err == nil {
			if p, ok := opened.(storage.Prefetcher); ok {
				p.Prefetch(ctx, fields, wait, claim)
			}
		}
	})
}
