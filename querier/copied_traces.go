package querier

import (
	"context"
	"hash/maphash"
	"slices"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/traceindex"
)

// A trace that was pushed twice lies in two sources, and yet it need not be put together: if all
// that one source has of it are copies, the trace is looked at in the other one alone.

// whollyCopied is a trace of which a source has nothing but copies.
type whollyCopied struct {
	hash   uint64
	source int32
}

// firstCopy is where the first copy of such a trace is.
type firstCopy struct {
	set   *spanSet
	place uint32
}

// maxWhollyCopied is how many of them a query may know, each of which takes 60 bytes. More are put
// together.
const maxWhollyCopied = 1 << 18

// skipCopiedTraces has the sources of a wave, whose split traces are marked, skip those of which
// they have copies alone. Where that leaves one source, the trace is not split.
func (scan *columnScan) skipCopiedTraces(ctx context.Context, wave, order []int32) error {
	split := false
	for _, i := range wave {
		own := scan.opened(i)
		split = split || own != nil && own.split != nil
	}
	if !split {
		return nil
	}
	if err := scan.compareSpans(ctx, wave, order); err != nil {
		return err
	}
	scan.findWhollyCopied()
	if len(scan.fullCopies) == 0 {
		return nil
	}
	wave = slices.DeleteFunc(slices.Clone(wave), func(i int32) bool { return scan.plan.sources[i].failed })
	return scan.plan.readSources(ctx, wave, func(ctx context.Context, k int, _ storage.Source) error { return scan.skipWhollyCopied(ctx, wave[k]) })
}

// findCopiedTraces finds what skipCopiedTraces goes by, without marking the sources of the wave.
func (scan *columnScan) findCopiedTraces(ctx context.Context, wave, order []int32) error {
	if err := scan.markSplitTraces(ctx, nil); err != nil {
		return err
	}
	if !slices.ContainsFunc(wave, func(i int32) bool { return scan.plan.splitDigest(i) != 0 }) {
		return nil
	}
	err := scan.compareSpans(ctx, wave, order)
	scan.findWhollyCopied()
	return err
}

// copiedDigest stands for the traces that skipWhollyCopied has a source skip, or take as whole.
func (scan *columnScan) copiedDigest(i int32) (digest uint64) {
	for later, list := range scan.copied {
		for _, from := range list {
			if later != i && from.earlier.source != i {
				continue
			}
			for t := range from.copies.Each {
				if _, skipped := scan.fullCopies[whollyCopied{t.Hash, i}]; skipped {
					digest += maphash.Comparable(digestSeed, t.Hash)
				} else if scan.aloneIn(t.Hash, i) {
					digest -= maphash.Comparable(digestSeed, t.Hash)
				}
			}
		}
	}
	return digest
}

// skipWhollyCopied has a source skip all traces of which it has copies alone: others count on it.
func (scan *columnScan) skipWhollyCopied(ctx context.Context, i int32) error {
	own := scan.opened(i)
	if own == nil || own.split == nil {
		return nil
	}
	own.skipped = make([]storage.Bitmap, len(own.batches))
	for n, split := range own.split {
		if split == nil {
			continue
		}
		t, err := storage.TraceIDsOf(ctx, own.batches[n])
		if err != nil {
			return err
		}
		skipped := storage.NewBitmap(len(t.IDs))
		for at := range split.Each {
			hash := traceindex.Hash(&t.IDs[at])
			switch _, copied := scan.fullCopies[whollyCopied{hash, i}]; {
			case copied:
				skipped.Set(at)
			case !scan.aloneIn(hash, i):
				continue
			}
			split[at>>6] &^= 1 << (at & 63)
		}
		if skipped.Any() {
			own.skipped[n] = skipped
		}
		if !split.Any() {
			own.split[n] = nil
		}
	}
	return nil
}

// findWhollyCopied notes the traces that were found since the last time.
func (scan *columnScan) findWhollyCopied() {
	if scan.fullCopies == nil {
		scan.fullCopies, scan.noted = map[whollyCopied]firstCopy{}, map[int32]int{}
	}
	for i, list := range scan.copied {
		for _, from := range list[scan.noted[i]:] {
			if scan.plan.sources[from.earlier.source].failed || len(scan.fullCopies)+from.copies.Len() > maxWhollyCopied {
				continue
			}
			for t := range from.copies.Each {
				if t.Spans == nil {
					scan.fullCopies[whollyCopied{t.Hash, i}] = firstCopy{from.earlier, t.First}
				}
			}
		}
		scan.noted[i] = len(list)
	}
}

// aloneIn reports whether other sources have a trace, and all of them copies alone.
func (scan *columnScan) aloneIn(hash uint64, i int32) bool {
	var copies, more bool
	scan.plan.split.eachSource(hash, func(source int32) {
		if _, copied := scan.fullCopies[whollyCopied{hash, source}]; source != i {
			copies, more = copies || copied, more || !copied
		}
	})
	return copies && !more
}

// skippedAfterAll returns traces that were skipped because a source has them that failed before it
// was looked at: what others have of them is put together.
func (scan *columnScan) skippedAfterAll(ctx context.Context) (out []candidate, err error) {
	if !scan.anyFailed() {
		return nil, nil
	}
	for i := range scan.recalled { // it is not remembered which traces they skip
		if len(scan.copied[i]) == 0 {
			continue
		}
		if err := scan.markSplitTraces(ctx, []int32{i}); err != nil {
			return nil, err
		}
		if err := scan.skipCopiedTraces(ctx, []int32{i}, nil); err != nil {
			return nil, err
		}
	}
	for i, own := range scan.sources {
		if scan.plan.sources[i].failed {
			continue
		}
		for n, skipped := range own.skipped {
			if skipped == nil {
				continue
			}
			t, err := own.batches[n].Traces(ctx)
			if err != nil {
				return nil, err
			}
			for at := range skipped.Each {
				first := scan.firstOf(traceindex.Hash(&t.IDs[at]), i)
				if in := first.set.source; scan.plan.sources[in].failed && scan.recalled[in] == nil && !scan.wasJudged(first) {
					out = append(out, candidateAt(t, uint32(at), i))
				}
			}
		}
	}
	return out, nil
}

// firstOf returns where a trace is looked at that a source skips. That of which it has copies may
// have copies alone, too.
func (scan *columnScan) firstOf(hash uint64, source int32) firstCopy {
	first := scan.fullCopies[whollyCopied{hash, source}]
	for {
		next, copied := scan.fullCopies[whollyCopied{hash, first.set.source}]
		if !copied {
			return first
		}
		first = next
	}
}

// wasJudged reports whether a trace was looked at where it lies, before its source failed.
func (scan *columnScan) wasJudged(first firstCopy) bool {
	own := scan.opened(first.set.source)
	if own == nil {
		return false
	}
	for n, t := range own.counted {
		if at := int(first.place) - scan.firstPlace(first.set, t.ordinal); (!first.set.live() || n == first.set.batch) && at >= 0 && at < t.n {
			split := own.splitIn(n)
			return split == nil || !split.Has(at)
		}
	}
	return false
}

func (scan *columnScan) anyFailed() bool {
	for i := range scan.spanSets {
		if scan.plan.sources[i].failed {
			return true
		}
	}
	return false
}
