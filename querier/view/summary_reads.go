package view

import (
	"context"
	"sync"

	"golang.org/x/sync/singleflight"

	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/storage/cache"
	"github.com/clewtrace/clew/storage/crossblock/corrections"
)

// cachedBlockSummaries has them as they are stored. The queries of one page take different things from the same summary.
var cachedBlockSummaries = cache.Kind[[]byte]{Name: "block_summaries", Size: func(b []byte) int64 { return int64(cap(b)) }}

// summaryReads keeps a query from asking the store again for a summary that it has requested ahead.
type summaryReads struct {
	flights singleflight.Group
	missing sync.Map // by corrections.Name
}

// Stored returns a summary of the view, and charges it to ctx. ok is false if there is no usable one.
func (v View) Stored(ctx context.Context, of Summary) (summary []byte, ok bool) {
	if !v.MayHave(of.Kind) {
		return nil, false
	}
	stored, ok := v.set.readSummary(ctx, v.nameOf(of))
	if !ok {
		return nil, false
	}
	summary, err := corrections.Decompress(stored, func(n int64) error { return memory.Of(ctx).Charge(n + int64(len(stored))) })
	return summary, err == nil
}

// SummaryAhead returns the snapshot.Needs.Summary for Stored, or nil if there is nothing to request.
func (v View) SummaryAhead(of Summary) func(context.Context) {
	if !v.MayHave(of.Kind) || v.set.MaxPartialBytes == 0 {
		return nil
	}
	name := v.nameOf(of)
	if _, _, known := v.set.knownSummary(name); known {
		return nil
	}
	return func(ctx context.Context) { v.set.readSummary(ctx, name) }
}

func (s *Set) storedKey(name corrections.Name) cache.Key {
	return cache.Key{Tenant: s.Tenant, Inputs: cache.DigestOf(name)}
}

// knownSummary is readSummary without the store.
func (s *Set) knownSummary(name corrections.Name) (stored []byte, ok, known bool) {
	stored, ok = cachedBlockSummaries.Get(s.Cache, s.storedKey(name))
	_, missing := s.summaries.missing.Load(name)
	return stored, ok, ok || missing
}

// readSummary returns a summary as it is stored. It is safe for concurrent use.
func (s *Set) readSummary(ctx context.Context, name corrections.Name) (stored []byte, ok bool) {
	if stored, ok, known := s.knownSummary(name); known {
		return stored, ok
	}
	read := s.summaries.flights.DoChan(name.Key(s.Tenant), func() (any, error) {
		stored, ok, known := s.knownSummary(name) // a flight may just have ended
		if !known {
			stored, ok = s.fetchSummary(ctx, name)
		}
		if !ok {
			return nil, nil
		}
		return stored, nil
	})
	select {
	case r := <-read:
		stored, ok = r.Val.([]byte)
	case <-ctx.Done():
	}
	return stored, ok
}

func (s *Set) fetchSummary(ctx context.Context, name corrections.Name) (stored []byte, ok bool) {
	switch stored, ok = s.Correction(ctx, name); {
	case !ok && ctx.Err() == nil:
		s.summaries.missing.Store(name, true)
	case ok && int64(cap(stored)) <= s.MaxPartialBytes:
		cachedBlockSummaries.Put(s.Cache, s.storedKey(name), stored)
	}
	return stored, ok
}
