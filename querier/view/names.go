package view

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/clewtrace/clew/internal/engine/plan"
	"github.com/clewtrace/clew/internal/engine/scan"
	"github.com/clewtrace/clew/internal/validtext"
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

// AttributeNamesNeeds returns what AttributeNames reads of a block.
func (v View) AttributeNamesNeeds() (n snapshot.Needs) {
	part, _ := v.source().BlockKey()
	if _, ok := cachedAttributes.Get(v.set.Cache, cache.Key{Tenant: v.set.Tenant, Inputs: cache.DigestOf(part.Block)}); !ok {
		n.Sections = block.NameSections
	}
	return n
}

// AddOperation receives an operation that some span has, perhaps more than once. Its strings may point
// into a column.
type AddOperation = func(service, name string, kind uint8)

// Listing says which operations a caller wants.
type Listing struct {
	// Service restricts them to one service, unless it is nil.
	Service *string
	// Names asks for span names. Without it the names are undefined, and no block is scanned for them.
	Names bool
}

func (l Listing) wants(service string) bool {
	return l.Service == nil || validtext.Matches(*l.Service, service)
}

func (l Listing) filter(add AddOperation) AddOperation {
	return func(service, name string, kind uint8) {
		if l.wants(service) {
			add(service, name, kind)
		}
	}
}

// fromIndex lists operations from the index of a block. ok is false if the index lacks some wanted names.
func (l Listing) fromIndex(ctx context.Context, b *block.Block, since uint64, add AddOperation) (ok bool, err error) {
	listed, err := b.ListedOperations(ctx)
	if err != nil || l.Names && slices.ContainsFunc(listed.WithoutNames, l.wants) {
		return false, err
	}
	listed.Each(since, l.filter(add))
	return true, nil
}

// OperationsWithin lists the operations of a block from its index, if all of its spans start within a time
// range and the index has what is wanted. Otherwise ok is false. It needs plan.OperationNames.
func (v View) OperationsWithin(ctx context.Context, t storage.TimeRange, l Listing, add AddOperation) (ok bool, err error) {
	b, isBlock := v.source().Handle.(*block.Part)
	if !isBlock || !v.blockIsWithin(t) {
		return false, nil
	}
	return l.fromIndex(ctx, b.Block(), 0, add)
}

// OperationsNeeds returns what OperationsWithin reads of a block.
func (v View) OperationsNeeds(t storage.TimeRange) (n snapshot.Needs) {
	if v.blockIsWithin(t) {
		n.Sections = block.OperationSections
	}
	return n
}

// blockIsWithin reports whether the source is a block of the manifest whose spans all start within a time range.
func (v View) blockIsWithin(t storage.TimeRange) bool {
	within := func(p *manifest.Part) bool {
		return p.Traces == 0 || p.MinStart >= t.Start && (t.End == 0 || p.MaxStart < t.End)
	}
	e := v.source().Entry
	return e != nil && within(&e.Normal) && within(&e.OutOfWindow)
}

// RecentOperations lists the operations of all live spans, and of the spans in blocks that started
// at most lookback before the newest span, or at any time if lookback is 0. The result does not depend on how blocks
// were cut.
func (s *Set) RecentOperations(ctx context.Context, lookback time.Duration, l Listing, add AddOperation) (err error) {
	newest := s.NewestLive()
	for _, e := range s.Entries() {
		newest = max(newest, e.Normal.MaxStart)
	}
	since, live := newest-min(newest, uint64(lookback)), len(s.Sources)
	if lookback == 0 {
		since = 0
	}
	s.AddBlocks(func(e *manifest.Entry, _ *manifest.Part, outOfWindow bool) bool { // the first part lists those of both
		return outOfWindow == (e.Normal.Traces == 0) && (outOfWindow || e.Normal.MaxStart >= since)
	})
	s.Completeness.SourcesPlanned += len(s.Sources) - live
	if err := s.CheckWork(s.All(), plan.ListCost); err != nil {
		return err
	}
	if err := s.findDeleted(ctx, s.Owned(s.All())); err != nil {
		return err
	}
	sources := s.All()
	if l.Names { // all copies have one service
		if sources, err = s.listCopiedOperations(ctx, l, add); err != nil {
			return err
		}
	}
	var mu sync.Mutex
	sources = s.Owned(s.Working(sources))
	err = s.Read(ctx, sources, func(ctx context.Context, k int, _ storage.Source) error {
		v, from := s.View(sources[k]), uint64(0)
		if e := v.source().Entry; e != nil && e.Normal.Traces > 0 && e.Normal.MinStart < since {
			from = since
		}
		return v.operationsSince(ctx, from, l, func(service, name string, kind uint8) {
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

// maxLastStarts is the number of operations up to which the result of a scan is kept and cached.
const maxLastStarts = 4096

var cachedOperations = cache.Kind[lastStarts]{Name: "operation_names", Size: func(l lastStarts) (bytes int64) {
	for op := range l {
		bytes += int64(100 + len(op.service) + len(op.name))
	}
	return 100 + bytes
}}

// operationsSince lists the operations with a span that starts in the minute of since, or later. For a
// block they are those of both parts, unless its namesIncludeCopies.
func (v View) operationsSince(ctx context.Context, since uint64, l Listing, add AddOperation) error {
	src, scanned, hasCopies := v.source().Handle, v.scanOperations, v.namesIncludeCopies()
	if hasCopies {
		scanned = v.scanCountedOperations
	} else if !v.namesIncludeDeleted() {
		b, isBlock := src.(*block.Part)
		if live, ok := src.(interface{ Services(func(string)) }); ok && !l.Names {
			add = l.filter(add)
			live.Services(func(service string) { add(service, "", 0) })
			return nil
		}
		if !isBlock {
			return src.Operations(ctx, l.filter(add))
		}
		if since == 0 && !l.Names {
			return v.servicesOfBlock(ctx, b.Block(), l.filter(add))
		}
		if ok, err := l.fromIndex(ctx, b.Block(), since, add); ok || err != nil {
			return err
		}
	}
	report := func(op operation, start uint64) {
		if start/60e9 >= since/60e9 {
			add(op.service, op.name, op.kind)
		}
	}
	digest, cacheable := v.Digest()
	key := cache.Key{Tenant: v.set.Tenant, Query: cache.DigestOf([...]bool{l.Names, hasCopies}), Inputs: digest}
	if l.Service != nil {
		key.Query = cache.With(key.Query, *l.Service)
	}
	last, ok := cachedOperations.Get(v.set.Cache, key)
	if !ok {
		last = lastStarts{}
		err := scanned(ctx, l, func(op operation, start uint64) {
			before, known := last[op]
			switch {
			case !known && len(last) == maxLastStarts:
				cacheable = false
				report(op, start)
			case !known || start > before:
				last[operation{strings.Clone(op.service), strings.Clone(op.name), op.kind}] = start
			}
		})
		if err != nil {
			return err
		}
		if cacheable {
			cachedOperations.Put(v.set.Cache, key, last)
		}
	}
	for op, start := range last {
		report(op, start)
	}
	return nil
}

var cachedServices = cache.Kind[[]string]{Name: "service_names", Size: func(names []string) (bytes int64) {
	for _, name := range names {
		bytes += int64(32 + len(name))
	}
	return bytes
}}

// servicesOfBlock lists the services of a block. Most pages ask for those of all blocks, and they are far fewer than the
// operations.
func (v View) servicesOfBlock(ctx context.Context, b *block.Block, add AddOperation) error {
	part, _ := v.source().BlockKey()
	key := cache.Key{Tenant: v.set.Tenant, Inputs: cache.DigestOf(part.Block)}
	names, ok := cachedServices.Get(v.set.Cache, key)
	if !ok {
		_, err := Listing{}.fromIndex(ctx, b, 0, func(service, _ string, _ uint8) {
			if len(names) == 0 || names[len(names)-1] != service { // the index is sorted by service
				names = append(names, service)
			}
		})
		if err != nil {
			return err
		}
		cachedServices.Put(v.set.Cache, key, names)
	}
	for _, name := range names {
		add(name, "", 0)
	}
	return nil
}

// scanOperations calls yield for the wanted spans of a source, or of both parts of a block, that are not
// deleted.
func (v View) scanOperations(ctx context.Context, l Listing, yield func(op operation, start uint64)) error {
	s := v.set
	batches, err := allBatches(ctx, v.source().Handle)
	if err != nil {
		return err
	}
	deleted, err := v.deletedIn(ctx, batches)
	if err != nil {
		return err
	}
	prefetch := snapshot.NewPrefetch(batches, func(context.Context, int) []storage.Field { return storage.OperationFields }).Start(ctx)
	for n, b := range batches {
		err := s.ReadBatch(ctx, prefetch, n, scan.Bytes(b, storage.OperationFields), func(ctx context.Context) error {
			t, err := storage.TraceIDsOf(ctx, b)
			if err != nil {
				return err
			}
			at := 0
			return storage.ScanOperations(ctx, b, l.wants, func(row int, service, name string, kind uint8, start uint64) {
				for int(t.First[at+1]) <= row {
					at++
				}
				if !l.Names {
					name = ""
				}
				if !s.hides(t.IDs, at, deleted[n]) {
					yield(operation{service, name, kind}, start)
				}
			})
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// operation is a service, a span name and a kind.
type operation struct {
	service, name string
	kind          uint8
}
