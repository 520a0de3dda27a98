package querier

import (
	"context"
	"sync"

	"github.com/clewtrace/clew/storage"
)

// durations returns how long traces took, as their summaries will say. That of a trace in one source
// is known. Of one that is split each source tells when its fragment was over, which takes no spans:
// putting its summary together would.
func (p *plan) durations(ctx context.Context, list []candidate) ([]orderedTrace, error) {
	out := make([]orderedTrace, len(list))
	var split sourceFragments
	for k := range list {
		c := &list[k]
		if out[k] = (orderedTrace{*c, c.end - c.start}); c.split != nil {
			for _, f := range c.split.fragments {
				split.add(f, k)
			}
		}
	}
	var mu sync.Mutex
	return out, p.readSources(ctx, split.sources, func(ctx context.Context, n int, s storage.Source) error {
		expectTraces(ctx, s)
		sums, err := s.Summaries(ctx, split.ordinals[n])
		mu.Lock()
		defer mu.Unlock()
		for i := range sums {
			t := &out[split.of[n][i]]
			t.key = max(t.key, sums[i].End-min(t.start, sums[i].End))
		}
		return err
	})
}
