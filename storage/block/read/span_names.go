package read

import (
	"context"
	"slices"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block/index"
)

// The index of a block lists its operations, as service, span name and kind. It has no span names for a
// service with too many of them. Those are read from the name column.

// Operations implements storage.Source. The first part of a block reports the operations of the whole
// block. It scans the spans of the services in WithoutNames, and may then repeat an operation.
func (p *Part) Operations(ctx context.Context, add func(service, name string, kind uint8)) error {
	return p.OperationsSince(ctx, 0, add)
}

// OperationsSince is like Operations, but reports only operations with a span that starts in the minute of
// since or later.
func (p *Part) OperationsSince(ctx context.Context, since uint64, add func(service, name string, kind uint8)) error {
	if !p.first {
		return nil
	}
	listed, err := p.b.ListedOperations(ctx)
	if err != nil {
		return err
	}
	scanned := func(service string) bool { return slices.Contains(listed.WithoutNames, service) }
	listed.Each(since, func(service, name string, kind uint8) {
		if !scanned(service) {
			add(service, name, kind)
		}
	})
	if len(listed.WithoutNames) == 0 {
		return nil
	}
	parts, _ := p.b.Parts(ctx) // it cannot fail
	for _, part := range parts {
		batches, err := part.(*Part).Batches(ctx)
		for i := 0; i < len(batches) && err == nil; i++ {
			err = storage.ScanOperations(ctx, batches[i], scanned, func(_ int, service, name string, kind uint8, start uint64) {
				if start/60e9 >= since/60e9 {
					add(service, name, kind)
				}
			})
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// Listed is what the index says of a block's operations.
type Listed struct {
	operations []index.OperationStats
	// WithoutNames has the services whose span names the index lacks. It must not be modified.
	WithoutNames []string
}

// ListedOperations reads the operations in the index.
func (b *Block) ListedOperations(ctx context.Context) (l Listed, err error) {
	l.operations, err = b.OperationStats(ctx)
	// A service without names is listed with an empty one. Most blocks have none, and need no further read.
	if !slices.ContainsFunc(l.operations, func(o index.OperationStats) bool { return o.Name == "" }) {
		return l, err
	}
	info, err := b.RollupInfo(ctx)
	if info != nil {
		l.WithoutNames = info.WithoutNames
	}
	return l, err
}

// Each reports the operations that have a span that starts in the minute of since or later. The services
// in WithoutNames have empty names.
func (l Listed) Each(since uint64, add func(service, name string, kind uint8)) {
	for i := range l.operations {
		if o := &l.operations[i]; since == 0 || len(o.Minutes) > 0 && uint64(o.Minutes[0].Minute) >= since/60e9 {
			add(o.Service, o.Name, uint8(o.Kind))
		}
	}
}
