package snapshot

import (
	"context"
	"slices"
	"sync/atomic"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block"
)

// prefetchBytes is how much prefetched data a query may hold that it has not used yet.
const prefetchBytes = 64 << 20

// Prefetch requests the columns of later batches from object storage while the query evaluates
// earlier ones. The number of requests in flight then does not depend on the number of batches
// that memory and CPUs allow to be evaluated at a time.
type Prefetch struct {
	batches []storage.Batch
	fields  func(ctx context.Context, n int) []storage.Field
	asked   []atomic.Bool
}

// NewPrefetch returns a Prefetch of the fields that the query reads of each batch. fields must be
// safe for concurrent use, and returns nil for a batch that is not read.
func NewPrefetch(batches []storage.Batch, fields func(ctx context.Context, n int) []storage.Field) *Prefetch {
	return &Prefetch{batches, fields, make([]atomic.Bool, len(batches))}
}

// Start requests all batches in order, as the memory budget allows, in the background.
func (p *Prefetch) Start(ctx context.Context) *Prefetch { return p.StartFirst(ctx, len(p.batches)) }

// StartFirst is Start for so many batches from the first on.
func (p *Prefetch) StartFirst(ctx context.Context, batches int) *Prefetch {
	if batches < 2 {
		return p
	}
	if slices.ContainsFunc(p.batches[:batches], mayBeRemote) {
		block.Ahead(ctx, func(ctx context.Context) {
			for n := 0; n < batches && ctx.Err() == nil; n++ {
				p.request(ctx, n, true)
			}
		})
	}
	return p
}

// Read calls read for batch n. It requests all columns of the batch together, unless that was
// done before, and releases them afterwards.
func (p *Prefetch) Read(ctx context.Context, n int, read func() error) error {
	defer storage.UsePrefetched(p.batches[n])()
	p.request(ctx, n, false)
	p.asked[n].Store(true)
	return read()
}

// Skip releases what was requested of batch n, which will not be read.
func (p *Prefetch) Skip(n int) {
	p.asked[n].Store(true)
	storage.UsePrefetched(p.batches[n])()
}

func (p *Prefetch) request(ctx context.Context, n int, wait bool) {
	if !mayBeRemote(p.batches[n]) || p.asked[n].Load() {
		return
	}
	if fields := p.fields(ctx, n); len(fields) > 0 {
		p.batches[n].(storage.Prefetcher).Prefetch(ctx, fields, wait, func() bool { return !p.asked[n].Swap(true) })
	}
}

// StaysOnDisk reports whether a source is a block of which the local disk has or keeps what is read.
func (s *Snapshot) StaysOnDisk(i int32) bool {
	part, isBlock := s.Sources[i].Handle.(*block.Part)
	return isBlock && !part.Block().AlwaysRemote()
}

// mayBeRemote reports whether a batch is a storage.Prefetcher that may have something to fetch. Choosing the fields of
// a batch can take as long as evaluating it.
func mayBeRemote(b storage.Batch) bool {
	if l, ok := b.(interface{ IsLocal() bool }); ok && l.IsLocal() {
		return false
	}
	_, ok := b.(storage.Prefetcher)
	return ok
}

// ReadBatch calls read for batch n of a Prefetch, within the query's limits on memory and on bytes
// read. bytes estimates what read will fetch. It is safe for concurrent use.
func (s *Snapshot) ReadBatch(ctx context.Context, p *Prefetch, n int, bytes int64, read func(context.Context) error) error {
	Expect(ctx, func() int64 { return bytes })
	if err := s.CheckReadLimit(0, bytes); err != nil {
		return err
	}
	return p.Read(ctx, n, func() error {
		ctx, leave := s.EnterBatch(ctx, p.batches[n])
		defer leave()
		defer s.batchesRead.Add(1)
		defer s.noteProgress(ctx)
		s.Report.rows.Add(float64(p.batches[n].Rows()))
		return read(ctx)
	})
}
