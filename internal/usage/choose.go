package usage

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"math/bits"
	"slices"
	"sort"
	"sync"
	"time"

	"github.com/cespare/xxhash/v2"
	"golang.org/x/sync/errgroup"

	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/cache"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/tenant"
)

const (
	// readers is how many blocks a report samples concurrently.
	readers = 4
	// pageRows is the usual number of spans in a page.
	pageRows = 8000
	// spansPerPage is how many spans a sample has for each of its pages, if a census corrects it.
	spansPerPage = 1000
	// leastSpans is the smallest such sample of a block.
	leastSpans = 2000
	// A block with a summary gets one in summarizedShare of its pages, if that still doubles the summary's sample.
	// So a report on a few small blocks sees enough of them.
	summarizedShare = 4
)

// interval is a half-open range of Unix milliseconds.
type interval struct{ from, to int64 }

func (a interval) overlap(b interval) int64 { return max(0, min(a.to, b.to)-max(a.from, b.from)) }

func rangeOf(req *Request) interval {
	r := interval{0, math.MaxInt64}
	if !req.Start.IsZero() {
		r.from = req.Start.UnixMilli()
	}
	if !req.End.IsZero() {
		r.to = req.End.UnixMilli()
	}
	return r
}

func millis(nanos uint64) int64 { return int64(nanos / uint64(time.Millisecond)) }

// blockUsage is a block of a report.
type blockUsage struct {
	*manifest.Entry
	// profile divides the block. It was computed from this block if own is set, and otherwise from another.
	profile *profile
	own     bool
}

func (b *blockUsage) setOwn(p *profile) {
	b.profile = p
	b.own = true
}

// storedAt is the time for which out-of-window spans count, because their own times are implausible.
func storedAt(e *manifest.Entry) int64 { return max(e.Committed, 0) / int64(time.Millisecond) }

// startsOf returns the range of the starts of a block's normal spans. It returns storedAt if there are none.
func startsOf(e *manifest.Entry) interval {
	if e.Normal.MaxStart == 0 {
		return interval{storedAt(e), storedAt(e) + 1}
	}
	return interval{millis(e.Normal.MinStart), millis(max(e.Normal.MinStart, e.Normal.MaxStart)) + 1}
}

// extentOf returns the range of all times for which a block counts.
func extentOf(e *manifest.Entry) interval {
	r := startsOf(e)
	if e.OutOfWindow.Rows > 0 {
		r.from, r.to = min(r.from, storedAt(e)), max(r.to, storedAt(e)+1)
	}
	return r
}

func middleOf(e *manifest.Entry) int64 { r := startsOf(e); return r.from + (r.to-r.from)/2 }

// blocksIn returns the blocks that overlap a range, in the order of time.
func blocksIn(s *manifest.State, within interval) (out []blockUsage) {
	for _, e := range s.Blocks {
		if extentOf(e).overlap(within) > 0 {
			out = append(out, blockUsage{Entry: e})
		}
	}
	slices.SortStableFunc(out, func(a, b blockUsage) int { return cmp.Compare(middleOf(a.Entry), middleOf(b.Entry)) })
	return out
}

// choice is a block to sample.
type choice struct{ block, pages int }

// drawOrder returns the blocks with spans, as if drawn in proportion to their size. The draw depends on a hash of
// each ID, so a new block does not change the order of the others, and all frontends give the same report.
func drawOrder(blocks []blockUsage) (order []int) {
	priority := make([]float64, len(blocks))
	for i, b := range blocks {
		if b.Rows() > 0 {
			priority[i] = float64(b.Bytes()) / (float64(xxhash.Sum64(b.ID[:])) + 1)
			order = append(order, i)
		}
	}
	slices.SortFunc(order, func(a, b int) int { return cmp.Compare(priority[b], priority[a]) })
	return order
}

// choose divides a number of pages among the first blocks of an order.
func choose(blocks []blockUsage, order []int, pages int) (out []choice) {
	var rows uint64
	for _, i := range order[:min(len(order), pages)] {
		out = append(out, choice{i, 1})
		rows += blocks[i].Rows()
	}
	if len(out) == pages {
		return out
	}
	spare := float64(pages - len(out))
	for i := range out {
		own := blocks[out[i].block].Rows()
		n := 1 + uint(spare*float64(own)/float64(rows))
		if own <= pageRows/2 { // its few pages are cheap, unless its values are large
			n = max(n, 2)
		}
		out[i].pages = 1 << (bits.Len(n) - 1) // few distinct values, so that cached profiles stay valid
	}
	return out
}

// effortFor returns what to read of a block that has been given some pages.
func (s *Service) effortFor(state *manifest.State, e *manifest.Entry, pages int) effort {
	if mayHoldDeleted(state, e) { // a census would name what is deleted
		return effort{spans: uint64(pages * pageRows), pages: pages}
	}
	// However few its pages are, a report samples as many spans as one of them has.
	spans := max(pages*spansPerPage, pages*pageRows/s.cfg.SamplePages, leastSpans)
	return effort{spans: uint64(spans), pages: pages, census: true}
}

var cachedProfile = cache.Kind[*profile]{Name: "usage", Size: func(p *profile) int64 { return p.memory }}

// profile gives each block a profile. If half of the request's time is not enough for reading, it goes on
// with the profiles that it has.
func (s *Service) profile(ctx context.Context, t tenant.ID, state *manifest.State, blocks []blockUsage, a axis, c *storage.Completeness) error {
	var reads block.Usage
	ctx = derived.NewContext(block.WithUsage(ctx, &reads), s.o.Limits.Derived(t))
	order := drawOrder(blocks)
	s.readSummaries(ctx, t, state, blocks, order, a)
	var chosen []choice
	for _, ch := range choose(blocks, order, s.cfg.SamplePages) {
		b := &blocks[ch.block]
		if b.own {
			ch.pages /= summarizedShare
		}
		if !b.own || min(b.Rows(), uint64(ch.pages*spansPerPage)) >= 2*summaryEffort(b.Entry).spans {
			chosen = append(chosen, ch)
		}
	}
	if err := s.sampleAll(ctx, t, state, blocks, chosen, c); err != nil {
		return err
	}
	for _, b := range blocks {
		if b.own {
			c.SourcesRead++
		}
	}
	c.SourcesPlanned = c.SourcesRead + len(c.Failed)
	c.Gets, c.Bytes = reads.Gets.Load(), reads.Bytes.Load()
	borrow(blocks)
	return nil
}

// sampleAll gives the chosen blocks the profiles of their samples. It names in c those that are left without any.
func (s *Service) sampleAll(ctx context.Context, t tenant.ID, state *manifest.State, blocks []blockUsage, missing []choice, c *storage.Completeness) error {
	operations := s.o.Limits.Derived(t)
	keyOf := func(ch choice) cache.Key {
		e, tombstones := blocks[ch.block].Entry, uint64(0)
		if e.AppliedTombstones < state.LastTombstone {
			tombstones = state.LastTombstone
		}
		return cache.Key{Tenant: t, Query: cache.With(cache.DigestOf(operations.OperationsID()), s.effortFor(state, e, ch.pages)), Inputs: cache.With(cache.DigestOf(e.ID), tombstones)}
	}
	isCached := func(ch choice) bool {
		p, ok := cachedProfile.Get(s.profiles, keyOf(ch))
		if ok {
			blocks[ch.block].setOwn(p)
		}
		return ok
	}
	if missing = slices.DeleteFunc(missing, isCached); len(missing) > 0 {
		select {
		case s.sampling <- struct{}{}:
			defer func() { <-s.sampling }()
		case <-ctx.Done():
			return ctx.Err()
		}
		missing = slices.DeleteFunc(missing, isCached)
	}
	step, cancel := memory.WithHalfTheTime(ctx)
	defer cancel()
	var mu sync.Mutex // guards c
	var g errgroup.Group
	g.SetLimit(memory.Of(ctx).AtOnce(readers, samplerBytes))
	for _, ch := range missing {
		g.Go(func() error {
			b := &blocks[ch.block]
			p, err := s.sample(step, t, state, b.Entry, s.effortFor(state, b.Entry, ch.pages))
			if err == nil {
				b.setOwn(p)
				cachedProfile.Put(s.profiles, keyOf(ch), p)
				s.sampled.Add(float64(p.sampled))
			}
			if b.own {
				return nil
			}
			if step.Err() != nil {
				err = fmt.Errorf("%w: %w", storage.ErrAbandoned, err)
			}
			mu.Lock()
			defer mu.Unlock()
			c.Failed = append(c.Failed, storage.Failure("block "+b.ID.String(), err))
			return nil
		})
	}
	_ = g.Wait() // the functions return no error
	return ctx.Err()
}

// borrow gives each block without a profile that of the sampled block which is closest in time.
func borrow(blocks []blockUsage) {
	var sampled []*blockUsage
	for i := range blocks {
		if blocks[i].own {
			sampled = append(sampled, &blocks[i])
		}
	}
	for i := range blocks {
		switch b := &blocks[i]; {
		case b.own:
		case b.Rows() == 0:
			b.profile = rollupsProfile
		case len(sampled) == 0:
			b.profile = unreadProfile
		default:
			at := middleOf(b.Entry)
			n := sort.Search(len(sampled)-1, func(n int) bool { return middleOf(sampled[n].Entry) >= at })
			if n > 0 && at-middleOf(sampled[n-1].Entry) < middleOf(sampled[n].Entry)-at {
				n--
			}
			b.profile = sampled[n].profile
		}
	}
}
