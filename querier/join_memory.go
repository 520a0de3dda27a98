package querier

import (
	"context"
	"encoding/binary"
	"errors"
	"iter"

	"github.com/clewtrace/clew/querier/join"
	"github.com/clewtrace/clew/storage/memory"
	"github.com/clewtrace/clew/storage/trace"
)

// joinedRowBytes is what joining takes for a row of a batch, beside the columns that a query reads:
// the IDs of the span and of its parent, its start and its place in the tree.
const joinedRowBytes = 40

// An excerpt takes so much for each of its own rows, with the columns that are read at once; and for each row
// of its batch, for dictionaries.
const excerptRowBytes, excerptedRowBytes = 160, 2

// joinedBytes is about what it would take to join some traces at once if every batch of their sources had some.
func (scan *columnScan) joinedBytes(list []candidate) int64 {
	var own, whole, excerpted int64 // spans
	met := make(bits, len(scan.plan.sources)/64+1)
	for k := range list {
		if own += int64(list[k].spans); list[k].split != nil {
			own += int64(list[k].split.spans)
		}
		for _, f := range list[k].fragments() {
			switch s := &scan.plan.sources[f.source]; {
			case met.has(int(f.source)):
			case s.entry != nil:
				excerpted += int64(s.bounds.Spans)
			default:
				whole += int64(s.bounds.Spans)
			}
			met.set(int(f.source))
		}
	}
	return whole*joinedRowBytes + min(excerpted*joinedRowBytes, excerpted*excerptedRowBytes+own*excerptRowBytes)
}

// joinChunks divides traces, which are sorted by ID, into those that are joined at once. Blocks are
// sorted by ID too. So the share of all IDs that a chunk spans tells how many rows it takes of each
// source, and these are a quarter of what the query may hold at the moment.
func (scan *columnScan) joinChunks(ctx context.Context, list []candidate) iter.Seq[[]candidate] {
	all := scan.joinedBytes(list)
	width, account := ^uint64(0), memory.Of(ctx)
	if most := account.Share() / 4; most > 0 && most < all {
		for most < all && account.HasRoom(8*most) {
			most *= 2
		}
		if most < all {
			width = uint64(float64(1<<63) / float64(all) * float64(most) * 2)
		}
	}
	return func(yield func([]candidate) bool) {
		for len(list) > 0 {
			first, n := idPlace(&list[0].id), 1
			for n < min(len(list), joinChunk) && idPlace(&list[n].id)-first <= width {
				n++
			}
			if !yield(list[:n:n]) {
				return
			}
			list = list[n:]
		}
	}
}

// idPlace is where an ID stands among all.
func idPlace(id *trace.ID) uint64 { return binary.BigEndian.Uint64(id[:8]) }

// joinWithin is joinAndYield for as many traces at once as there is memory for. It returns how many were yielded,
// the first ones.
func joinWithin(ctx context.Context, fragments [][]join.Fragment, yield batchReader) (yielded int, err error) {
	step, done := memory.Step(ctx)
	err = joinAndYield(step, fragments, yield)
	done()
	if err == nil {
		return len(fragments), nil
	}
	var full *memory.FullError
	if len(fragments) < 2 || !errors.As(err, &full) {
		return 0, err
	}
	half := len(fragments) / 2
	if yielded, err = joinWithin(ctx, fragments[:half], yield); err != nil {
		return yielded, err
	}
	yielded, err = joinWithin(ctx, fragments[half:], yield)
	return half + yielded, err
}
