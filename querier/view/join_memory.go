package view

import (
	"context"
	"encoding/binary"
	"errors"
	"iter"
	"slices"

	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/querier/join"
	"github.com/clewtrace/clew/querier/split"
	"github.com/clewtrace/clew/storage"
)

const (
	// joinedRowBytes is the memory that a join needs for each row of a batch, apart from the columns
	// of the query: the span's ID, its parent's ID, its start and its place in the tree.
	joinedRowBytes = 40
	// An excerpt needs excerptRowBytes for each of its own rows, including the columns that are read
	// at once, and excerptedRowBytes for each row of its batch, for dictionaries.
	excerptRowBytes, excerptedRowBytes = 160, 2
)

// joinedBytes estimates the memory for joining some traces at once, if every batch of their sources
// has some of them.
func (s *Set) joinedBytes(list []split.Trace) int64 {
	var own, whole, excerpted int64 // spans
	seen := storage.NewBitmap(len(s.Sources))
	for k := range list {
		own += int64(list[k].AllSpans())
		for _, f := range list[k].Fragments() {
			switch src := &s.Sources[f.Source]; {
			case seen.Has(int(f.Source)):
			case src.Entry != nil:
				excerpted += int64(src.Bounds.Spans)
			default:
				whole += int64(src.Bounds.Spans)
			}
			seen.Set(int(f.Source))
		}
	}
	return whole*joinedRowBytes + min(excerpted*joinedRowBytes, excerpted*excerptedRowBytes+own*excerptRowBytes)
}

// joinChunks divides traces, which are sorted by ID, into chunks that are joined at once. Blocks
// are sorted by ID too, so a chunk's share of the ID space is its share of each source's rows.
// A chunk needs about a quarter of the memory that the query may hold.
func (s *Set) joinChunks(ctx context.Context, list []split.Trace) iter.Seq[[]split.Trace] {
	all := s.joinedBytes(list)
	width, account := ^uint64(0), memory.Of(ctx)
	if most := account.Share() / 4; most > 0 && most < all {
		for most < all && account.HasRoom(8*most) {
			most *= 2
		}
		if most < all {
			width = uint64(float64(1<<63) / float64(all) * float64(most) * 2)
		}
	}
	position := func(t *split.Trace) uint64 { return binary.BigEndian.Uint64(t.ID[:8]) }
	return func(yield func([]split.Trace) bool) {
		for len(list) > 0 {
			first, n := position(&list[0]), 1
			for n < min(len(list), joinChunk) && position(&list[n])-first <= width {
				n++
			}
			if !yield(list[:n:n]) {
				return
			}
			list = list[n:]
		}
	}
}

// joinWithin joins traces and calls how.Whole. If they do not fit into memory together, it halves
// them. It returns the traces that are not done: those that may have differing copies, and after an
// error also others.
func joinWithin(ctx context.Context, list []split.Trace, fragments [][]join.Fragment, how *Joining) (rest []split.Trace, err error) {
	step, done := memory.Step(ctx)
	b, withCopies, err := join.Traces(step, fragments)
	if err == nil && b.Rows() > 0 {
		err = how.Whole(step, b)
	}
	if done(); err == nil {
		for _, k := range withCopies {
			rest = append(rest, list[k])
		}
		return rest, nil
	}
	if len(list) < 2 || !errors.As(err, new(*memory.FullError)) {
		return slices.Clip(list), err
	}
	half := len(list) / 2
	if rest, err = joinWithin(ctx, list[:half], fragments[:half], how); err != nil {
		return append(rest, list[half:]...), err
	}
	more, err := joinWithin(ctx, list[half:], fragments[half:], how)
	return append(rest, more...), err
}
