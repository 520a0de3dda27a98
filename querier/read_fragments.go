package querier

import (
	"context"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/memory"
	"github.com/clewtrace/clew/storage/trace"
)

// fragmentReader is a source, or both parts of a block.
type fragmentReader interface {
	Fragment(ctx context.Context, dst []byte, id trace.ID) ([]byte, bool, error)
}

// readFragment returns what a source has of a trace, which is charged to held.
func readFragment(ctx context.Context, from fragmentReader, id trace.ID, held *memory.Account) ([]byte, error) {
	spans, _, err := from.Fragment(ctx, nil, id)
	if err == nil {
		err = held.Charge(int64(cap(spans)))
	}
	if err != nil {
		return nil, err
	}
	return spans, nil
}

// readFragments is readFragment for several traces, which are read together where that is quicker.
func readFragments(ctx context.Context, from storage.Source, ids []trace.ID, held *memory.Account) (out [][]byte, err error) {
	g, together := from.(storage.Gatherer)
	if !together {
		out = make([][]byte, len(ids))
		for i := 0; i < len(ids) && err == nil; i++ {
			out[i], err = readFragment(ctx, from, ids[i], held)
		}
	} else if out, err = g.Fragments(ctx, ids); err == nil {
		err = held.Charge(bytesOf(out))
	}
	if err != nil {
		return nil, err
	}
	return out, nil
}

// bytesOf is the memory that fragments take.
func bytesOf(fragments [][]byte) (n int64) {
	for _, b := range fragments {
		n += int64(cap(b))
	}
	return n
}
