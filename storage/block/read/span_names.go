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
	if !p.first {
		return nil
	}
	without, err := p.b.WithoutNames(ctx)
	if err != nil {
		return err
	}
	scanned := func(service string) bool { return slices.Contains(without, service) }
	err = p.b.ListedOperations(ctx, 0, func(service, name string, kind uint8) {
		if !scanned(service) {
			add(service, name, kind)
		}
	})
	if err != nil || len(without) == 0 {
		return err
	}
	parts, _ := p.b.Parts(ctx) // it cannot fail
	for _, part := range parts {
		batches, err := part.(*Part).Batches(ctx)
		for i := 0; i < len(batches) && err == nil; i++ {
			err = storage.ScanOperations(ctx, batches[i], scanned, func(_ int, service, name string, kind uint8, _ uint64) { add(service, name, kind) })
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// WithoutNames returns the services whose span names the index lacks. The caller must not modify them.
func (b *Block) WithoutNames(ctx context.Context) ([]string, error) {
	// Such a service is listed with an empty name. Most blocks have none, and need no further read.
	ops, err := b.operations(ctx)
	if !slices.ContainsFunc(ops, func(o index.OperationStats) bool { return o.Name == "" }) {
		return nil, err
	}
	info, err := b.RollupInfo(ctx)
	if info == nil {
		return nil, err
	}
	return info.WithoutNames, err
}

// ListedOperations reports the operations in the index that have a span that starts in the minute of since
// or later. The services in WithoutNames have empty names.
func (b *Block) ListedOperations(ctx context.Context, since uint64, add func(service, name string, kind uint8)) error {
	ops, err := b.operations(ctx)
	for i := range ops {
		if o := &ops[i]; since == 0 || len(o.Minutes) > 0 && uint64(o.Minutes[0].Minute) >= since/60e9 {
			add(o.Service, o.Name, uint8(o.Kind))
		}
	}
	return err
}
