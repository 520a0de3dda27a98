package view

import (
	"context"
	"strings"
	"sync"
	"time"

	"github.com/clewtrace/clew/querier/snapshot"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/cache"
	"github.com/clewtrace/clew/storage/manifest"
)

// namesIncludeDeleted reports whether the names that a source lists may be those of deleted spans.
func (v View) namesIncludeDeleted() bool {
	_, isBlock := v.source().BlockKey()
	return v.set.tombstones.mayHold(v.Source) || !isBlock && v.set.tombstones.inLive
}

type attributeNames struct {
	fields []storage.Field
	bytes  int64
}

var cachedAttributes = cache.Kind[attributeNames]{Name: "attribute_names", Size: func(n attributeNames) int64 { return n.bytes }}

// AttributeNames returns the attributes that the spans of the source have, at any time. It needs
// plan.AttributeNames. Do not write to the result.
func (v View) AttributeNames(ctx context.Context) (_ []storage.Field, err error) {
	part, isBlock := v.source().BlockKey()
	if !isBlock {
		return storage.NamesOf(ctx, v.source().Handle)
	}
	key := cache.Key{Tenant: v.set.Tenant, Inputs: cache.DigestOf(part.Block)}
	names, ok := cachedAttributes.Get(v.set.Cache, key)
	if !ok {
		if names.fields, err = storage.NamesOf(ctx, v.source().Handle); err != nil {
			return nil, err
		}
		for i := range names.fields {
			f := &names.fields[i]
			f.Key, names.bytes = strings.Clone(f.Key), names.bytes+int64(32+len(f.Key))
		}
		cachedAttributes.Put(v.set.Cache, key, names)
	}
	return names.fields, nil
}

// AddOperation receives an operation that some span has.
type AddOperation = func(service, name string, kind uint8)

// OperationsWithin lists the operations of a block if all of its spans start within a time range.
// Otherwise ok is false. It needs plan.OperationNames.
func (v View) OperationsWithin(ctx context.Context, t storage.TimeRange, add AddOperation) (ok bool, err error) {
	within := func(p *manifest.Part) bool {
		return p.Traces == 0 || p.MinStart >= t.Start && (t.End == 0 || p.MaxStart < t.End)
	}
	if e := v.source().Entry; e == nil || !within(&e.Normal) || !within(&e.OutOfWindow) {
		return false, nil
	}
	return true, wholeBlock(ctx, v.source().Handle)[0].Operations(ctx, add) // the first part lists those of both
}

// RecentOperations lists the operations of all live spans, and of the spans in blocks that started
// at most lookback before the newest span. The result does not depend on how blocks were cut.
func (s *Set) RecentOperations(ctx context.Context, lookback time.Duration, add AddOperation) error {
	newest := uint64(0)
	for _, e := range s.Entries {
		newest = max(newest, e.Normal.MaxStart)
	}
	for i := range s.Sources { // the live ones, unless their clocks run ahead
		if at := s.Sources[i].Bounds.MaxStart; at <= uint64(max(time.Now().UnixNano(), 0)) {
			newest = max(newest, at)
		}
	}
	since, live := newest-min(newest, uint64(lookback)), len(s.Sources)
	s.AddBlocks(func(e *manifest.Entry, _ *manifest.Part, outOfWindow bool) bool { // the first part lists those of both
		return outOfWindow == (e.Normal.Traces == 0) && (outOfWindow || e.Normal.MaxStart >= since)
	})
	s.Completeness.SourcesPlanned += len(s.Sources) - live
	if err := s.findDeleted(ctx, s.All()); err != nil {
		return err
	}
	var mu sync.Mutex
	sources := s.Working(s.All())
	err := s.Read(ctx, sources, func(ctx context.Context, k int, _ storage.Source) error {
		v, from := s.View(sources[k]), uint64(0)
		if e := v.source().Entry; e != nil && e.Normal.Traces > 0 && e.Normal.MinStart < since {
			from = since
		}
		return v.operationsSince(ctx, from, func(service, name string, kind uint8) {
			mu.Lock()
			defer mu.Unlock()
			add(service, name, kind)
		})
	})
	s.Completeness.SourcesRead = s.Completeness.SourcesPlanned - len(s.Completeness.Failed)
	return err
}

// lastStarts has the start of the latest span of each operation.
type lastStarts map[operation]uint64

var cachedOperations = cache.Kind[lastStarts]{Name: "operation_names", Size: func(l lastStarts) int64 { return 200 * int64(len(l)) }}

// operationsSince lists the operations with a span that starts in the minute of since, or later.
func (v View) operationsSince(ctx context.Context, since uint64, add AddOperation) error {
	src := v.source().Handle
	if !v.namesIncludeDeleted() {
		if b, ok := src.(*block.Part); ok {
			return b.OperationsSince(ctx, since, add)
		}
		return src.Operations(ctx, add)
	}
	digest, isBlock := v.Digest()
	key := cache.Key{Tenant: v.set.Tenant, Inputs: digest}
	last, ok := cachedOperations.Get(v.set.Cache, key)
	if !ok {
		last = lastStarts{}
		for _, part := range wholeBlock(ctx, src) {
			if err := v.set.scanOperations(ctx, part, last); err != nil {
				return err
			}
		}
		if isBlock {
			cachedOperations.Put(v.set.Cache, key, last)
		}
	}
	for op, start := range last {
		if start/60e9 >= since/60e9 {
			add(op.service, op.name, uint8(op.kind))
		}
	}
	return nil
}

// scanOperations adds the operations of the traces of a source that are not deleted.
func (s *Set) scanOperations(ctx context.Context, src storage.Source, to lastStarts) error {
	fields := []storage.Field{{Of: storage.OfService}, {Of: storage.OfName}, {Of: storage.OfKind}, {Of: storage.OfStart}}
	batches, err := src.(storage.Scanner).Batches(ctx)
	prefetch := snapshot.NewPrefetch(batches, func(context.Context, int) []storage.Field { return fields }).Start(ctx)
	for n := 0; n < len(batches) && err == nil; n++ {
		err = s.ReadBatch(storage.WithFields(ctx, fields), prefetch, n, 0, func(ctx context.Context) error {
			t, err := storage.TraceIDsOf(ctx, batches[n])
			var c [4]storage.Column
			for k := 0; k < len(c) && err == nil; k++ {
				c[k], err = batches[n].Column(ctx, fields[k])
			}
			for at := 0; err == nil && at < len(t.IDs); at++ {
				if s.hides(&t.IDs[at]) {
					continue
				}
				for row := int(t.First[at]); row < int(t.First[at+1]); row++ {
					op := operation{service: valueAt(c[0], row).Text, name: valueAt(c[1], row).Text, kind: int32(valueAt(c[2], row).Num)}
					if last, known := to[op]; !known || uint64(c[3].Ints()[row]) > last {
						op.service, op.name = strings.Clone(op.service), strings.Clone(op.name)
						to[op] = uint64(c[3].Ints()[row])
					}
				}
			}
			return err
		})
	}
	return err
}

// valueAt returns the value of a row, which is of type None if it has none.
func valueAt(c storage.Column, row int) storage.Value {
	if n := c.Number(row); n >= 0 {
		return c.Value(n)
	}
	return storage.Value{}
}

// operation is a service, a span name and a kind.
type operation struct {
	service, name string
	kind          int32
}
