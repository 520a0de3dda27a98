package usage

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/cache"
	"github.com/clewtrace/clew/storage/crossblock/corrections"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/tenant"
)

// SummaryKind is the kind of a block's stored profile.
const SummaryKind corrections.Kind = "own-usage1"

const (
	// A summary samples one in sampledShare spans, and counts one in countedShare. So it costs a small and fixed part
	// of what ingest does.
	sampledShare = 200
	countedShare = 8
	// maxSummarized is the size of a block, in spans, beyond which that effort does not grow.
	maxSummarized = 4_000_000
	// summariesPerPage is how many summaries a report may read for each of Config.SamplePages.
	summariesPerPage = 8
	// summariesAtOnce is how many of them are fetched together.
	summariesAtOnce = 16
)

func summaryEffort(e *manifest.Entry) effort {
	rows := min(e.Rows(), maxSummarized)
	spans := max(rows/sampledShare, leastSpans)
	rowGroups := max(1, int(rounded(float64(rows)/countedShare/storage.RowGroupRows)))
	return effort{spans: spans, pages: 2 * rowGroups, census: true}
}

// Summarize returns the summary of a block, by the tenant's rules in ctx. It ignores tombstones.
func Summarize(ctx context.Context, b *block.Block, e *manifest.Entry) ([]byte, error) {
	p, err := (&sampler{effort: summaryEffort(e), block: b, entry: e}).profile(ctx)
	if err := cmp.Or(err, ctx.Err()); err != nil { // a profile that was cut short must not be kept
		return nil, err
	}
	return p.encode(e), nil
}

// readSummaries gives blocks the profiles in their summaries, in some order. After as many as a report would sample,
// it stops where the next report would no longer find them all in the cache. It also stops where none are stored.
func (s *Service) readSummaries(ctx context.Context, t tenant.ID, state *manifest.State, blocks []blockUsage, order []int, a axis) {
	ctx, cancel := memory.WithHalfTheTime(ctx)
	defer cancel()
	now := time.Now()
	due := slices.DeleteFunc(slices.Clone(order), func(i int) bool {
		return !SummaryKind.Due(blocks[i].Entry, now) || mayHoldDeleted(state, blocks[i].Entry)
	})
	room := int64(memory.Fit(cacheBytes)) * 3 / 4
	asked := 0
	for some := range slices.Chunk(due[:min(len(due), summariesPerPage*s.cfg.SamplePages)], summariesAtOnce) {
		var wg sync.WaitGroup
		for _, i := range some {
			wg.Go(func() {
				if p := s.summary(ctx, t, blocks[i].Entry, a.resolves(extentOf(blocks[i].Entry))); p != nil {
					blocks[i].setOwn(p)
				}
			})
		}
		wg.Wait()
		var found int64
		for _, i := range some {
			if blocks[i].own {
				found += blocks[i].profile.memory
			}
		}
		room -= found
		asked += len(some)
		if found == 0 || room < found && asked >= s.cfg.SamplePages {
			return
		}
	}
}

// summary returns nil if a block's summary is missing or unusable. A sample then takes its place.
func (s *Service) summary(ctx context.Context, t tenant.ID, e *manifest.Entry, withTimes bool) *profile {
	name := corrections.SummaryName(e.ID, SummaryKind, s.o.Limits.Derived(t), "")
	key := cache.Key{Tenant: t, Query: cache.DigestOf(withTimes), Inputs: cache.With(cache.DigestOf(name), extentOf(e))}
	if p, ok := cachedProfile.Get(s.profiles, key); ok {
		return p
	}
	ctx, done := memory.Step(ctx)
	defer done()
	stored, err := corrections.Read(ctx, s.o.Store, t, name)
	block.Count(ctx, len(stored))
	if err != nil {
		return nil
	}
	encoded, err := corrections.Decompress(stored, memory.Of(ctx).Charge)
	if err != nil {
		return nil
	}
	p, err := decodeProfile(encoded, e, memory.Of(ctx))
	if err != nil {
		return nil
	}
	if !withTimes {
		p = p.withoutTimes()
	}
	cachedProfile.Put(s.profiles, key, p)
	return p
}
