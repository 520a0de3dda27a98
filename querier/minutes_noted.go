package querier

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"

	"github.com/clewtrace/clew/engine/minutes"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/corrections"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/memory"
	"github.com/clewtrace/clew/storage/tenant"
)

// The pieces that correct the edges of a block are in the store too, once the compactor has had them made: see package
// corrections.

// notedBlocks are Blocks that have corrections.
type notedBlocks interface {
	// MayHaveCorrections reports whether it is worth asking for those of a block.
	MayHaveCorrections(e *manifest.Entry) bool
	// Correction returns its counts; ok is false if there is none that can be used.
	Correction(ctx context.Context, id tenant.ID, n corrections.Name) (counts []byte, ok bool)
}

// correction is a piece of split traces or of links, whose spans start within an extent.
type correction struct {
	piece
	of     *spanSet
	starts extent
}

func (p piece) name() corrections.Name {
	n := corrections.Name{Block: p.set.Block, Kind: corrections.Split, Digest: p.depends}
	if p.kind == linksPiece {
		n.Kind = corrections.Links
	}
	return n
}

// notable returns the block of a set if its corrections are the same as everybody's, else nil.
func (c *minuteCount) notable(set *spanSet) *manifest.Entry {
	if p := c.plan; p.reader != nil || p.excludesAny() || len(p.pinned) > 1 || set.OutOfWindow {
		return nil
	}
	return c.plan.sources[set.source].entry
}

// mayBeNoted reports whether a query asks the store for the corrections of a set.
func (c *minuteCount) mayBeNoted(set *spanSet) bool {
	from, ok := c.plan.querier.blocks.(notedBlocks)
	e := c.notable(set)
	return ok && e != nil && from.MayHaveCorrections(e)
}

// addNoted adds the corrections of some things that the store has, and returns the other things. For NoteCorrections
// it returns those that are wanted.
func addNoted[T any](ctx context.Context, c *minuteCount, list []T, of func(T) correction) (left []T, err error) {
	if c.notes != nil {
		return slices.DeleteFunc(list, func(t T) bool {
			e := c.notable(of(t).of)
			return e == nil || !c.notes.Wants(e, of(t).name())
		}), nil
	}
	var asked []T
	for _, t := range list {
		// The compactor sees no live spans, and with them the digest of links is another for each query.
		if own := of(t); c.mayBeNoted(own.of) && (own.kind != linksPiece || !c.reachesLive(own.of)) {
			asked = append(asked, t)
		} else {
			left = append(left, t)
		}
	}
	reading, cancel := memory.WithHalfTheTime(ctx)
	defer cancel()
	for wave := range slices.Chunk(asked, c.plan.querier.cfg.Concurrency) {
		found := make([]*viewed, len(wave))
		var wg sync.WaitGroup
		for k, t := range wave {
			wg.Go(func() { found[k] = c.readNoted(reading, of(t)) })
		}
		wg.Wait()
		for k, v := range found {
			if v == nil {
				left = append(left, wave[k])
			} else if err := c.add(ctx, *v); err != nil {
				return nil, err
			}
		}
	}
	return left, nil
}

// readNoted returns a correction in the view of the request; nil if it has to be made.
func (c *minuteCount) readNoted(ctx context.Context, of correction) (v *viewed) {
	ctx, done := memory.Step(ctx)
	defer done()
	_ = c.scan.steps.run(ctx, "read corrections", c.plan.name(&c.plan.sources[of.of.source]), func(ctx context.Context, _ *traceql.PlanStep) error {
		counts, ok := c.plan.querier.blocks.(notedBlocks).Correction(ctx, c.tenant, of.name())
		if list := minutes.Packed(counts); ok && list.Valid() && memory.Of(ctx).Charge(int64(len(list))) == nil {
			c.keepCounted(of.piece, list)
			v = new(c.view(of.piece, of.starts, list))
		}
		return nil
	})
	return v
}

// addCorrection adds one that was made. Unless it is whole it is not kept.
func (c *minuteCount) addCorrection(ctx context.Context, of correction, counted *minutes.Table, whole bool) error {
	switch {
	case c.notes == nil:
		return c.add(ctx, c.finish(of.piece, of.starts, counted, whole))
	case whole:
		return c.notes.Put(ctx, of.name(), counted.Pack())
	}
	return nil
}

// maxComparedTraces is how many traces NoteCorrections compares by itself, where no table says which blocks have them.
const maxComparedTraces = 4 * idsPerPass

// NoteCorrections makes the corrections of a tenant's blocks that notes want, within a budget of memory. If the time of
// ctx is too short for all, it returns more. What cannot be read is an error, after the others were made.
func NoteCorrections(ctx context.Context, blocks Blocks, budget *memory.Budget, id tenant.ID, notes corrections.Notes) (more bool, err error) {
	cfg := DefaultConfig()
	cfg.CountsCacheBytes, cfg.MaxReadBytes = 0, math.MaxInt64
	_, err = New(cfg, nothingRecent{}, blocks, Options{Memory: budget}).withPlan(ctx, id, "minutes", func(ctx context.Context, p *plan) error {
		traces := uint64(0)
		for _, e := range p.list.Blocks {
			traces += e.Traces()
		}
		if traces > maxComparedTraces && p.knownSplitTraces(ctx) == nil {
			return errors.New("it is not noted which blocks have which traces")
		}
		req := &minutes.Request{Subject: minutes.Edges, To: math.MaxUint32, Step: math.MaxUint32}
		c := newMinuteCount(p, req, p.inRange(storage.TimeRange{}))
		c.notes = notes
		if err := c.prepare(ctx); err != nil {
			return err
		}
		for failed := -1; failed != p.failures; { // as in run
			failed = p.failures
			if err := c.correct(ctx); err != nil {
				return err
			}
		}
		for _, f := range p.completeness.Failed {
			if more = true; f.Reason != errAskAgain.Error() {
				return fmt.Errorf("%s: %s", f.Name, f.Reason)
			}
		}
		return nil
	})
	return more, err
}

// nothingRecent is for who looks at blocks alone.
type nothingRecent struct{}

func (nothingRecent) Recent(context.Context, tenant.ID, uint64) (r storage.Recent, newer uint64) {
	return r, 0
}
