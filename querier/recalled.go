package querier

import (
	"context"
	"errors"
	"sync"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block"
)

// recalledSource is a block that a query has not opened, as it is remembered what it contributes.
type recalledSource struct {
	scan   *columnScan
	source int32
	copied []copiedFrom // of columnScan, which changes while exemplars are read ahead

	// open opens it once, with the same batches as when it was counted.
	mu     sync.Mutex
	opened bool
	err    error
}

// recall notes that a source counts as it is remembered. It returns its batches, which can tell what
// exemplars are. copied is what it had passed over single spans for.
func (scan *columnScan) recall(i int32, copied []copiedFrom) func(n int) storage.Batch {
	r := &recalledSource{scan: scan, source: i, copied: copied}
	if scan.recalled == nil {
		scan.recalled = map[int32]*recalledSource{}
	}
	scan.recalled[i] = r
	return func(n int) storage.Batch {
		if s := &scan.plan.sources[i]; s.Source == nil {
			if b, err := scan.plan.querier.blocks.Open(scan.plan.listOf(s.entry).tenant, s.entry); err == nil {
				s.Source, _ = b.Part(s.outOfWindow)
			}
		}
		return &recalledBatch{of: r, n: n}
	}
}

// open opens the source, with batches for what its traces have beside copies.
func (r *recalledSource) open(ctx context.Context) (*scannedSource, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.opened {
		r.opened, r.err = true, r.openBatches(ctx)
	}
	return r.scan.opened(r.source), r.err
}

func (r *recalledSource) openBatches(ctx context.Context) error {
	s := r.scan.plan.sources[r.source].Source
	if s == nil {
		return errors.New("the block cannot be opened")
	}
	own, err := r.scan.open(ctx, r.source, s)
	if err != nil || len(r.copied) == 0 {
		return err
	}
	if own.copied, err = r.scan.copiedRows(ctx, r.source, r.copied, func(*spanSet, uint32) bool { return false }); err != nil {
		return err
	}
	return own.skipCopied(ctx)
}

// openRecalled opens a source if it was recalled. It returns false if that failed.
func (scan *columnScan) openRecalled(ctx context.Context, i int32) (bool, error) {
	r := scan.recalled[i]
	if r == nil {
		return true, nil
	}
	err := scan.plan.readSources(ctx, []int32{i}, func(ctx context.Context, _ int, _ storage.Source) error {
		_, err := r.open(ctx)
		return err
	})
	return !scan.plan.sources[i].failed, err
}

// recalledBatch is a batch of a source that is opened when a column is read.
type recalledBatch struct {
	storage.Batch // nil
	of            *recalledSource
	n             int
}

func (b *recalledBatch) open(ctx context.Context) (storage.Batch, error) {
	own, err := b.of.open(ctx)
	if err != nil {
		return nil, err
	}
	return own.batches[b.n], nil
}

// Column implements storage.Batch.
func (b *recalledBatch) Column(ctx context.Context, f storage.Field) (storage.Column, error) {
	own, err := b.open(ctx)
	if err != nil {
		return nil, err
	}
	return own.Column(ctx, f)
}

// Prefetch implements storage.Prefetcher. It does not wait until the source is open.
func (b *recalledBatch) Prefetch(ctx context.Context, fields []storage.Field, wait bool, claim func() bool) {
	block.Ahead(ctx, func(ctx context.Context) {
		if own, err := b.open(ctx); err == nil {
			if p, ok := own.(storage.Prefetcher); ok {
				p.Prefetch(ctx, fields, wait, claim)
			}
		}
	})
}
