package querier

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/copies"
	"github.com/clewtrace/clew/storage/memory"
	"github.com/clewtrace/clew/storage/trace"
)

// A span that was pushed twice may lie in two sources. A query that counts single spans counts it
// in the earlier one, and passes over it in the later one (package copies says which is which).

// maxCopiesBytes bounds what is remembered of that. What is forgotten is compared again.
const maxCopiesBytes = 32 << 20

// spanSet is spans that never change, as package copies compares them: a part of a block, or a
// batch of what is live.
type spanSet struct {
	copies.Key
	source   int32
	batch    int // of live ones
	starts   extent
	compared bool // with all others
}

// live reports whether it is one of several of its source.
func (s *spanSet) live() bool { return s.Mark != 0 }

// copiedFrom is what the spans of a set are copies of.
type copiedFrom struct {
	set, earlier *spanSet
	copies       *copies.Copies
}

// findCopies notes which spans of the sources of a wave an earlier one of order has too. Those that
// closed is true of are opened only if it takes that.
func (scan *columnScan) findCopies(ctx context.Context, wave, order []int32, closed func(int32) bool) error {
	if err := scan.findSpanSets(ctx, order); err != nil {
		return err
	}
	if err := scan.openFar(ctx, slices.DeleteFunc(slices.Clone(wave), func(i int32) bool { return closed(i) || !scan.toCompare(i) })); err != nil {
		return err
	}
	if err := scan.compareSpans(ctx, wave, order); err != nil {
		return err
	}
	for _, i := range wave {
		for _, from := range scan.copied[i] {
			for _, id := range from.copies.TooLarge() {
				scan.plan.nameTooLarge(id)
			}
		}
	}
	return nil
}

// skipCopies has sources skip those of their spans that findCopies found elsewhere.
func (scan *columnScan) skipCopies(ctx context.Context, wave []int32) error {
	return scan.plan.readSources(ctx, wave, func(ctx context.Context, k int, s storage.Source) error {
		if len(scan.copied[wave[k]]) == 0 {
			return nil
		}
		own, err := scan.open(ctx, wave[k], s)
		if err != nil {
			return err
		}
		own.copied, err = scan.copiedRows(ctx, wave[k], scan.copied[wave[k]], scan.isLost)
		if err != nil {
			return err
		}
		return own.skipCopied(ctx)
	})
}

// compareSpans notes which spans of the sources of a wave are in another one of order too.
func (scan *columnScan) compareSpans(ctx context.Context, wave, order []int32) error {
	if err := scan.findSpanSets(ctx, order); err != nil {
		return err
	}
	for _, i := range wave {
		for n := range scan.spanSets[i] {
			if err := scan.compareSet(ctx, &scan.spanSets[i][n]); err != nil {
				return err
			}
		}
	}
	return nil
}

// findSpanSets lists the sets of all sources in a list, unless that was done. It opens what is live.
func (scan *columnScan) findSpanSets(ctx context.Context, list []int32) error {
	if scan.spanSets != nil {
		return nil
	}
	scan.plan.readCopiesTables(ctx)
	scan.spanSets, scan.copied = map[int32][]spanSet{}, map[int32][]copiedFrom{}
	var live []int32
	for _, i := range list {
		set := spanSet{source: i, starts: startsOf(&scan.plan.sources[i].bounds)}
		if s := &scan.plan.sources[i]; s.entry != nil {
			set.Key = copies.Key{Block: s.entry.ID, OutOfWindow: s.outOfWindow}
		} else if b, ok := s.Source.(*block.Part); ok { // no list has it yet
			set.Key = blockKey(b)
		} else {
			live = append(live, i)
			continue
		}
		scan.spanSets[i] = []spanSet{set}
	}
	found := make([][]spanSet, len(live))
	err := scan.plan.readSources(ctx, live, func(ctx context.Context, k int, s storage.Source) error {
		own, err := scan.open(ctx, live[k], s)
		if err != nil {
			return err
		}
		for n, b := range own.all {
			t, err := b.Traces(ctx)
			if err != nil {
				return err
			}
			mark, times := t.Mark, b.Times()
			if mark == 0 { // of a block in another process: it is compared anew for each query
				mark = rand.Uint64() | 1
			}
			found[k] = append(found[k], spanSet{Key: copies.Key{Mark: mark}, source: live[k], batch: n, starts: extent{times.MinStart, times.MaxStart}})
		}
		return nil
	})
	for k, i := range live {
		scan.spanSets[i] = found[k]
	}
	for _, i := range list {
		for n := range scan.spanSets[i] {
			scan.allSets = append(scan.allSets, &scan.spanSets[i][n])
		}
	}
	return err
}

// blockKey names what a part of a block has.
func blockKey(b *block.Part) copies.Key {
	return copies.Key{Block: b.Block().Meta().Block, OutOfWindow: b.OutOfWindow()}
}

// compareSet notes the copies that a set has of others, and others of it. What was compared before
// is remembered. Both must be known before the set is counted, as it may fail then.
func (scan *columnScan) compareSet(ctx context.Context, set *spanSet) error {
	if set.compared {
		return nil
	}
	var unknown []*spanSet
	set.compared = true
	for _, o := range scan.allSets {
		if o.compared || !scan.mayShareSpans(set, o) {
			continue
		}
		earlier, later := inOrder(set, o)
		if c, ok := scan.plan.knownCopies(earlier.Key, later.Key); ok {
			scan.noteCopies(earlier, later, c)
		} else {
			unknown = append(unknown, o)
		}
	}
	if len(unknown) == 0 || scan.plan.sources[set.source].failed {
		return nil
	}
	return scan.compareSets(ctx, set, unknown)
}

// mayShareSpans reports whether another set, whose source has not failed, may have the same spans as a set.
func (scan *columnScan) mayShareSpans(set, other *spanSet) bool {
	return other.starts.overlaps(set.starts) && other.source != set.source && !scan.plan.sources[other.source].failed
}

func inOrder(a, b *spanSet) (earlier, later *spanSet) {
	if a.Compare(b.Key) < 0 {
		return a, b
	}
	return b, a
}

func (scan *columnScan) noteCopies(earlier, later *spanSet, c *copies.Copies) {
	if c != nil {
		scan.copied[later.source] = append(scan.copied[later.source], copiedFrom{later, earlier, c})
	}
}

// compareSets compares a set with others.
func (scan *columnScan) compareSets(ctx context.Context, set *spanSet, others []*spanSet) error {
	var own *copies.Hashes
	err := scan.readSet(ctx, set, func(ctx context.Context, s storage.Source) (err error) {
		own, err = scan.hashesOf(ctx, set, s)
		return err
	})
	if err != nil || own == nil {
		return err
	}
	jobs, shared := make([]int32, len(others)), make([][]copies.Shared, len(others))
	for k, o := range others {
		jobs[k] = o.source
	}
	err = scan.plan.readSources(ctx, jobs, func(ctx context.Context, k int, s storage.Source) error {
		h, err := scan.hashesOf(ctx, others[k], s)
		if err != nil {
			return err
		}
		if shared[k] = own.In(h); set.Compare(others[k].Key) > 0 {
			for i, t := range shared[k] {
				shared[k][i] = copies.Shared{Earlier: t.Later, Later: t.Earlier}
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	for k, o := range others {
		if scan.plan.sources[o.source].failed {
			continue
		}
		earlier, later := inOrder(set, o)
		if err := scan.compareTraces(ctx, earlier, later, shared[k]); err != nil {
			return err
		}
	}
	return nil
}

// readSet reads the source of a set, which may fail.
func (scan *columnScan) readSet(ctx context.Context, set *spanSet, read func(context.Context, storage.Source) error) error {
	return scan.plan.readSources(ctx, []int32{set.source}, func(ctx context.Context, _ int, s storage.Source) error { return read(ctx, s) })
}

// hashesOf returns the hashes of the traces of a set, also of those that are not in the shard of the
// query: they are remembered for others, and their places are those of the traces.
func (scan *columnScan) hashesOf(ctx context.Context, set *spanSet, s storage.Source) (*copies.Hashes, error) {
	return scan.plan.querier.copies.Hashes(ctx, set.Key, func(ctx context.Context) ([]uint64, error) {
		if b, ok := s.(*block.Part); ok {
			ids, _, err := b.TraceIDs(ctx)
			if err != nil {
				return nil, err
			}
			return appendHashes(ctx, make([]uint64, 0, len(ids)), ids, func(*trace.ID, uint64) bool { return true })
		}
		t, err := scan.opened(set.source).all[set.batch].Traces(ctx)
		if err != nil {
			return nil, err
		}
		return copies.AppendHashes(make([]uint64, 0, len(t.IDs)), t), nil
	})
}

// openSet opens a set to compare its spans.
func (scan *columnScan) openSet(ctx context.Context, set *spanSet, s storage.Source) (*copies.Spans, error) {
	if set.live() {
		b := scan.opened(set.source).all[set.batch]
		return copies.Open(ctx, set.Key, []storage.Batch{identified(b, s)})
	}
	batches, err := s.(storage.Scanner).Batches(ctx) // also those that are not in the shard of the query
	if err != nil {
		return nil, err
	}
	return copies.Open(ctx, set.Key, batches)
}

// compareTraces compares the traces that two sets share, and remembers what comes out.
func (scan *columnScan) compareTraces(ctx context.Context, earlier, later *spanSet, shared []copies.Shared) error {
	found, ok, err := scan.copiesIn(ctx, earlier, later, shared)
	if ok {
		scan.plan.querier.copies.Put(earlier.Key, later.Key, found)
		scan.noteCopies(earlier, later, found)
	}
	return err
}

// copiesIn compares some traces that two sets share. ok is false if one of these has failed.
func (scan *columnScan) copiesIn(ctx context.Context, earlier, later *spanSet, shared []copies.Shared) (found *copies.Copies, ok bool, err error) {
	ctx, done := memory.Step(ctx)
	defer done()
	if len(shared) > 0 {
		defer scan.plan.doneWith(ctx, earlier.source, later.source)
		c := copies.Comparison{Index: scan.plan.querier.copies, MaxSpans: scan.plan.maxTraceSpans()}
		for _, side := range []struct {
			set   *spanSet
			spans **copies.Spans
		}{{earlier, &c.Earlier}, {later, &c.Later}} {
			err := scan.readSet(ctx, side.set, func(ctx context.Context, s storage.Source) (err error) {
				*side.spans, err = scan.openSet(ctx, side.set, s)
				return err
			})
			if err != nil || *side.spans == nil {
				return nil, false, err
			}
		}
		step, cancel := memory.WithHalfTheTime(ctx)
		defer cancel()
		if found, err = c.Run(step, shared); err != nil {
			set := later
			if side := new(copies.SideError); errors.As(err, &side) && !side.Later {
				set = earlier
			}
			if step.Err() != nil && ctx.Err() == nil {
				err = fmt.Errorf("given up, so that there is time for an answer: %w", err)
			}
			return nil, false, scan.plan.sourceError(ctx, &scan.plan.sources[set.source], err)
		}
	}
	return found, true, nil
}
