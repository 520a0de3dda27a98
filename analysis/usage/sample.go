package usage

import (
	"context"
	"errors"
	"sort"

	"github.com/clewtrace/clew/internal/listsort"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/deletion"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

const (
	// samplerBytes bounds the memory of a counter, without the pages that it reads.
	samplerBytes = 12 << 20
	// minSample is the number of spans from which a sample is used although the time has run out.
	minSample = 1000
)

// sample computes the profile of a block from some of its pages. The profile names nothing that tombstones
// have deleted.
func (s *Service) sample(ctx context.Context, t tenant.ID, state *manifest.State, e *manifest.Entry, pages int, operations *derived.Rules) (*profile, error) {
	ctx, done := memory.Step(ctx)
	defer done()
	if err := memory.Of(ctx).Charge(samplerBytes); err != nil {
		return nil, err
	}
	b, err := block.Open(ctx, backend.BlockObjects(s.o.Store, t, e.ID), e.Meta(t), nil)
	if err != nil {
		return nil, err
	}
	header, err := b.Header(ctx)
	if err != nil {
		return nil, err
	}
	x, err := b.Index(ctx)
	if err != nil {
		return nil, err
	}
	deleted := deletion.Deleted(s.o.Store, s.profiles, t, state.Tombstones, e.AppliedTombstones)
	redactions, err := deletion.Redactions(s.o.Store, s.profiles, t, state.Tombstones, e.AppliedTombstones)
	if err != nil {
		return nil, err
	}
	c := newCounter(operations, storedAt(e))
	for _, g := range choosePages(x, pages) {
		c.beginRowGroup(x.RowGroups[g.group].Wild)
		err := b.SamplePages(ctx, x, g.group, g.pages, func(id trace.ID, otlp []byte) error {
			if !deleted.Empty() {
				if found, err := deleted.Has(ctx, []trace.ID{id}); err != nil {
					return err
				} else if found != nil {
					c.addDeleted(otlp, len(otlp), true)
					return nil
				}
			}
			visible, err := redactions.Strip(ctx, otlp)
			if err != nil {
				return err
			}
			if len(visible) < len(otlp) {
				c.addDeleted(otlp, len(otlp)-len(visible), false)
			}
			c.addTrace(visible)
			return nil
		})
		if errors.Is(ctx.Err(), context.DeadlineExceeded) && c.spans >= minSample {
			break // a smaller sample is still random, and repeating the work might time out again
		} else if err != nil {
			return nil, err
		}
	}
	sizes, err := columnSizes(x, header, e)
	if err != nil {
		return nil, b.IndexError(err)
	}
	return c.profile(sizes, e), nil
}

// groupPages are the pages to read in one row group.
type groupPages struct {
	group int
	pages []int
}

// choosePages spreads n pages evenly over a block's rows. Rows are sorted by trace ID, so this is a random
// sample of traces. It takes two pages from each row group, because a bucket returns row groups whole.
func choosePages(x *block.Index, n int) (out []groupPages) {
	all := 0
	for g := range x.RowGroups {
		all += len(x.RowGroups[g].Pages)
	}
	if all <= n {
		for g := range x.RowGroups {
			out = append(out, groupPages{g, spread(len(x.RowGroups[g].Pages), all)})
		}
		return out
	}
	draws, each := max(n/2, 1), min(n, 2)
	wanted := map[int]int{}
	for i := range draws {
		row := uint32((uint64(2*i+1) * uint64(x.Rows)) / uint64(2*draws))
		wanted[sort.Search(len(x.RowGroups), func(g int) bool { return x.RowGroups[g].FirstRow > row })-1] += each
	}
	for g, pages := range wanted {
		out = append(out, groupPages{g, spread(len(x.RowGroups[g].Pages), pages)})
	}
	listsort.Sort(out, func(a, b groupPages) int { return a.group - b.group })
	return out
}

// spread returns n evenly spaced numbers below limit, starting with 0, or all of them.
func spread(limit, n int) []int {
	out := make([]int, min(n, limit))
	for i := range out {
		out[i] = i * limit / len(out)
	}
	return out
}
