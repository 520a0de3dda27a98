package snapshot

import (
	"context"

	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/trace"
)

// FragmentReader is a source, or a whole block.
type FragmentReader interface {
	Fragment(ctx context.Context, dst []byte, id trace.ID) ([]byte, bool, error)
}

// ReadFragment returns the spans that a source has of a trace, as OTLP. It charges them to held.
func ReadFragment(ctx context.Context, from FragmentReader, id trace.ID, held *memory.Account) ([]byte, error) {
	spans, _, err := from.Fragment(ctx, nil, id)
	if err == nil {
		err = held.Charge(int64(cap(spans)))
	}
	if err != nil {
		return nil, err
	}
	return spans, nil
}

// ReadFragments is ReadFragment for several traces. A remote source gets one request for all.
func ReadFragments(ctx context.Context, from storage.Source, ids []trace.ID, held *memory.Account) (out [][]byte, err error) {
	if g, remote := from.(storage.Gatherer); !remote {
		out = make([][]byte, len(ids))
		for i := 0; i < len(ids) && err == nil; i++ {
			out[i], err = ReadFragment(ctx, from, ids[i], held)
		}
	} else if out, err = g.Fragments(ctx, ids); err == nil {
		bytes := int64(0)
		for _, b := range out {
			bytes += int64(cap(b))
		}
		err = held.Charge(bytes)
	}
	if err != nil {
		return nil, err
	}
	return out, nil
}
