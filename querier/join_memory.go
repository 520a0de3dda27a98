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

// joinChunks divides traces, which are sorted by ID, into those that are joined at once. Blocks are
// sorted by ID too. So the share of all IDs that a chunk spans tells how many rows it takes of each
// source, and these are a quarter of what the query may hold at the moment.
func (scan *columnScan) joinChunks(ctx context.Context, list []candidate) iter.Seq[[]candidate] {
	all := int64(0) // what joining would take of all rows
	for i := range scan.plan.sources {
		all += int64(scan.plan.sources[i].bounds.Spans) * joinedRowBytes
	}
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

// dropJoinParts lets go what joining took of sources: others follow, or the same can be read again.
func (scan *columnScan) dropJoinParts(sources []int32) {
	for _, i := range sources {
		if own := scan.opened(i); own != nil {
			own.joinParts = nil
		}
	}
}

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
