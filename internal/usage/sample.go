package usage

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sort"

	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/deletion"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/redaction"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

const (
	// samplerBytes bounds the memory of a counter and a census, without the pages that they read.
	samplerBytes = 18 << 20
	// minSample is the number of spans from which a sample is used although the time has run out.
	minSample = 1000
	// leastTraces is how many traces it takes to fill the share of a row group, however large they are.
	leastTraces = 4
)

// effort limits what is read of a block.
type effort struct {
	spans  uint64 // of the sample
	pages  int    // from which those are taken
	census bool   // of their row groups
}

// sampler computes the profile of a block.
type sampler struct {
	effort
	block *block.Block
	entry *manifest.Entry
	// What tombstones hide. deleted may be nil.
	deleted    *deletion.Set
	redactions redaction.List

	// classes is the result of classifyByIDs, and chosen has the pages of the sample.
	classes map[pagePlace]pageClass
	chosen  []groupPages
}

// mayHoldDeleted reports whether a block has yet to be checked for some tombstones.
func mayHoldDeleted(state *manifest.State, e *manifest.Entry) bool {
	return len(state.Tombstones) > 0 && e.AppliedTombstones < state.Tombstones[len(state.Tombstones)-1].Seq
}

// sample computes the profile of a block for a report. The profile names nothing that tombstones have deleted.
func (s *Service) sample(ctx context.Context, t tenant.ID, state *manifest.State, e *manifest.Entry, limits effort) (*profile, error) {
	b, err := block.Open(ctx, backend.BlockObjects(s.o.Store, t, e.ID), e.Meta(t), nil)
	if err != nil {
		return nil, err
	}
	redactions, err := deletion.Redactions(s.o.Store, s.profiles, t, state.Tombstones, e.AppliedTombstones)
	if err != nil {
		return nil, err
	}
	deleted := deletion.Deleted(s.o.Store, s.profiles, t, state.Tombstones, e.AppliedTombstones)
	return (&sampler{effort: limits, block: b, entry: e, deleted: deleted, redactions: redactions}).profile(ctx)
}

// profile takes the tenant's rules from ctx. If the time runs out, it may return a profile of less than its effort:
// a smaller sample is still random, and repeating the work might time out again.
func (s *sampler) profile(ctx context.Context) (*profile, error) {
	ctx, done := memory.Step(ctx)
	defer done()
	if err := memory.Of(ctx).Charge(samplerBytes); err != nil {
		return nil, err
	}
	header, err := s.block.Header(ctx)
	if err != nil {
		return nil, err
	}
	x, err := s.block.Index(ctx)
	if err != nil {
		return nil, err
	}
	sizes, err := columnSizes(x, header, s.entry)
	if err != nil {
		return nil, s.block.IndexError(err)
	}
	if err := s.choose(ctx, x); err != nil {
		return nil, err
	}
	rules, err := derived.FromContext(ctx)
	if err != nil {
		return nil, err
	}
	c := newCounter(rules, storedAt(s.entry))
	var counts *census
	err = s.countPages(ctx, x, c)
	if err == nil && s.census && c.spans < s.entry.Rows() {
		counts, err = takeCensus(ctx, s, x, c)
	}
	switch {
	case err != nil && (!errors.Is(ctx.Err(), context.DeadlineExceeded) || c.spans < minSample):
		return nil, err
	case c.spans == 0:
		return unreadProfile, nil
	}
	var p *profile
	if counts == nil {
		p = c.profile(sizes, s.entry)
		p.timelines, p.grid = c.timelines()
	} else {
		counts.extrapolate(c, len(x.Tables.Resources))
		p = c.profile(sizes, s.entry)
		p.timelines, p.grid = counts.timelines(c)
	}
	p.measure()
	return p, nil
}

// choose sets the pages of the sample.
func (s *sampler) choose(ctx context.Context, x *block.Index) (err error) {
	s.classes, err = s.classifyByIDs(ctx, x)
	if s.classes != nil {
		// As in choosePages, the sample comes from half as many row groups as it has pages.
		s.chosen = choosePagesByClass(x, s.pages/2, s.classes)
		return nil
	}
	s.chosen = choosePages(x, s.pages)
	for i, g := range s.chosen {
		s.chosen[i].standsFor = g.rows(x)
	}
	return err
}

var errEnough = errors.New("the row group has given its share of the sample")

// countPages takes spans from the chosen pages, in proportion to what those stand for.
func (s *sampler) countPages(ctx context.Context, x *block.Index, c *counter) error {
	var offered, passed, taken, clearedAt uint64
	for _, g := range s.chosen {
		offered += g.standsFor
	}
	spans := s.spans
	for _, g := range s.chosen { // no part may have fewer rows than its share
		spans = min(spans, offered*g.rows(x)/g.standsFor)
	}
	for _, g := range s.chosen {
		c.wild = x.RowGroups[g.group].Wild
		// Values must have as many chances to repeat as in a row group.
		if s.spans >= s.entry.Rows() || c.spans-clearedAt >= storage.RowGroupRows {
			clear(c.values[:])
			clearedAt = c.spans
		}
		passed += g.standsFor
		perTrace := 1 + s.spans*g.standsFor/offered/leastTraces
		left := g.rows(x)
		err := s.block.SamplePages(ctx, x, g.group, g.pages, func(id trace.ID, otlp []byte) error {
			if taken*offered >= spans*passed {
				return errEnough
			}
			if g.evenly {
				reached := passed - g.standsFor*left/g.rows(x)
				eachSpan(otlp, func([]byte) { left-- })
				if taken*offered > spans*reached {
					return nil
				}
			}
			before := c.spans
			err := s.countTrace(ctx, c, id, otlp)
			taken += min(c.spans-before, perTrace)
			return err
		})
		if err != nil && !errors.Is(err, errEnough) {
			return err
		}
	}
	return nil
}

// countTraceAt counts what a page has of the trace in one of its rows.
func (s *sampler) countTraceAt(ctx context.Context, x *block.Index, c *counter, p *page, row int) error {
	c.wild = p.class == wildPage
	err := s.block.SamplePages(ctx, x, p.group, []int{p.number}, func(id trace.ID, otlp []byte) error {
		eachSpan(otlp, func([]byte) { row-- })
		if row >= 0 {
			return nil
		}
		return cmp.Or(s.countTrace(ctx, c, id, otlp), errEnough)
	})
	if errors.Is(err, errEnough) {
		return nil
	}
	return err
}

func (s *sampler) countTrace(ctx context.Context, c *counter, id trace.ID, otlp []byte) error {
	if s.deleted != nil && !s.deleted.Empty() {
		if found, err := s.deleted.Has(ctx, []trace.ID{id}); err != nil {
			return err
		} else if found != nil {
			c.addDeleted(otlp, len(otlp), true)
			return nil
		}
	}
	visible, err := s.redactions.Strip(ctx, otlp)
	if err != nil {
		return err
	}
	if len(visible) < len(otlp) {
		c.addDeleted(otlp, len(otlp)-len(visible), false)
	}
	c.addTrace(visible)
	return nil
}

// groupPages are the pages to read in one row group.
type groupPages struct {
	group int
	pages []int
	// standsFor is their weight in the sample, in rows.
	standsFor uint64
	// evenly takes traces from all of their rows, and not from the first ones.
	evenly bool
}

func (g groupPages) rows(x *block.Index) (n uint64) {
	for _, page := range g.pages {
		n += uint64(x.RowGroups[g.group].Pages[page].Rows)
	}
	return n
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
			out = append(out, groupPages{group: g, pages: spread(len(x.RowGroups[g].Pages), all)})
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
		out = append(out, groupPages{group: g, pages: spread(len(x.RowGroups[g].Pages), pages)})
	}
	slices.SortFunc(out, func(a, b groupPages) int { return a.group - b.group })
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
