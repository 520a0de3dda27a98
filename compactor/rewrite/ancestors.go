package rewrite

import (
	"context"
	"slices"
	"sync"

	"github.com/oklog/ulid/v2"
	"golang.org/x/sync/errgroup"

	"github.com/clewtrace/clew/compactor/job"
	"github.com/clewtrace/clew/storage/block"
)

const (
	// maxAncestors bounds the list in a meta.json to 700 KB. It is enough for a month with a block every minute.
	maxAncestors = 1 << 16
	metasAtOnce  = 8
)

// ancestorsOf returns the Origin.Ancestors of a block that replaces some others. If there are too many, it prefers
// the nearest: an old backup has mostly merged blocks.
func (rw *Rewriter) ancestorsOf(ctx context.Context, inputs []ulid.ULID) (block.Ancestors, error) {
	if rw.Model != nil {
		return "", nil
	}
	var mu sync.Mutex
	var near, far []block.Fingerprint
	seen := map[block.Fingerprint]bool{}
	add := func(to *[]block.Fingerprint, f block.Fingerprint) {
		if len(*to) < maxAncestors && !seen[f] {
			seen[f], *to = true, append(*to, f)
		}
	}
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(metasAtOnce)
	for _, input := range inputs {
		g.Go(func() error {
			m, err := rw.ReadMeta(ctx, input)
			if job.IsDamage(err) { // a merge needs nothing else from meta.json
				return nil
			} else if err != nil {
				return err
			}
			mu.Lock()
			defer mu.Unlock()
			for _, b := range m.Lineage {
				add(&near, block.FingerprintOf(b))
			}
			if m.Origin != nil {
				for f := range m.Origin.Ancestors.All() {
					add(&far, f)
				}
			}
			return nil
		})
	}
	err := g.Wait()
	all := slices.Concat(near, far)
	return block.AncestorsOf(all[:min(len(all), maxAncestors)]), err
}
