package read

import (
	"context"
	"slices"

	"github.com/clewtrace/clew/storage"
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
			err = ScanOperations(ctx, batches[i], scanned, func(_ int, service, name string, kind uint8, _ uint64) { add(service, name, kind) })
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// WithoutNames returns the services whose span names the index lacks. The caller must not modify them.
func (b *Block) WithoutNames(ctx context.Context) ([]string, error) {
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

// OperationFields are the fields that ScanOperations reads.
var OperationFields = []storage.Field{{Of: storage.OfService}, {Of: storage.OfName}, {Of: storage.OfKind}, {Of: storage.OfStart}}

// ScanOperations calls yield for the spans of the wanted services, in the order of their rows.
func ScanOperations(ctx context.Context, b storage.Batch, wanted func(service string) bool, yield func(row int, service, name string, kind uint8, start uint64)) (err error) {
	if values, _, known := b.Domain(OperationFields[0]); known && !slices.ContainsFunc(values, func(v storage.Value) bool { return wanted(v.Text) }) {
		return nil
	}
	ctx = storage.WithFields(ctx, OperationFields)
	var c [4]storage.Column
	for i := range c {
		if c[i], err = b.Column(ctx, OperationFields[i]); err != nil {
			return err
		}
	}
	services, names, kinds, starts := c[0], c[1], c[2], c[3].Ints()
	isWanted, check := make([]uint8, services.Values()), storage.NewCancelCheck(ctx)
	for i := range isWanted {
		if wanted(services.Value(i).Text) {
			isWanted[i] = 1
		}
	}
	all, rows := storage.NewBitmap(b.Rows()), storage.NewBitmap(b.Rows())
	all.SetRange(0, b.Rows())
	services.Select(isWanted, all, rows)
	for row := range rows.Each {
		if err := check.Step(1); err != nil {
			return err
		}
		yield(row, valueAt(services, row).Text, valueAt(names, row).Text, uint8(valueAt(kinds, row).Num), uint64(starts[row]))
	}
	return nil
}

// valueAt returns the value of a row, which is of type None if it has none.
func valueAt(c storage.Column, row int) storage.Value {
	if n := c.Number(row); n >= 0 {
		return c.Value(n)
	}
	return storage.Value{}
}
