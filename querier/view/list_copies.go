package view

import (
	"cmp"
	"context"
	"math"
	"slices"
	"strings"
	"sync"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/querier/dedup"
	"github.com/clewtrace/clew/querier/split"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/manifest"
)

// A list of values must not have one that the merged span has overruled. Equal copies do no harm to it.

// compareForLists chooses those of some sources among which a pass over Values looks for copies. It takes both parts of
// a block, because they share its lists.
func (s *Set) compareForLists(sources []int32) {
	s.WillList()
	newest := slices.SortedFunc(slices.Values(sources), func(a, b int32) int {
		return cmp.Or(cmp.Compare(s.Sources[b].Bounds.MaxStart, s.Sources[a].Bounds.MaxStart), cmp.Compare(a, b))
	})
	mayHaveCopies := map[blockID]bool{}
	for _, i := range s.overlapping(newest) {
		mayHaveCopies[s.blockOf(i)] = true
	}
	s.compared, s.comparedIn = nil, map[blockID][]int32{}
	for _, i := range newest {
		if b := s.blockOf(i); mayHaveCopies[b] || s.MayBeOutdated(i) {
			s.compared, s.comparedIn[b] = append(s.compared, i), append(s.comparedIn[b], i)
		}
	}
}

// overlapping returns those of some sources whose starts overlap another's. The sources descend by their last starts.
func (s *Set) overlapping(newest []int32) (out []int32) {
	first := uint64(math.MaxUint64) // of the sources before
	for k, i := range newest {
		own := &s.Sources[i].Bounds
		if first <= own.MaxStart || k+1 < len(newest) && own.MinStart <= s.Sources[newest[k+1]].Bounds.MaxStart {
			out = append(out, i)
		}
		first = min(first, own.MinStart)
	}
	return out
}

// prepareValues is Prepare for a pass over Values.
func (s *Set) prepareValues(ctx context.Context, sources []int32) error {
	var compared []int32
	for _, i := range sources {
		compared = append(compared, s.comparedIn[s.blockOf(i)]...)
	}
	if compared = s.Working(compared); len(compared) == 0 {
		return nil
	}
	if err := s.findCopies(ctx, compared); err != nil {
		return err
	}
	for _, i := range compared {
		repeated, err := s.repeatsOfOutdated(ctx, i)
		if err != nil {
			return err
		}
		s.prepared[i] = prepared{duplicates: append(s.differingRows(i), repeated...)}
	}
	return nil
}

// repeatsOfOutdated returns the duplicates of a source in traces with outdated rows. A row that equals an outdated one is
// no differing copy, although the merged span may overrule it.
func (s *Set) repeatsOfOutdated(ctx context.Context, source int32) (rows []dedup.Found, err error) {
	for _, d := range s.duplicates.All()[source] {
		found, err := s.AnyOutdated(ctx, []int32{d.Earlier.Source})
		if err != nil {
			return nil, err
		}
		if !found {
			continue
		}
		if d.Copies = d.InTraces(s.HasOutdated); d.Len() > 0 {
			rows = append(rows, d)
		}
	}
	return rows, nil
}

// blockID is the same for the parts of one block, and different for all other sources.
type blockID struct {
	block  ulid.ULID
	source int32 // if it is no block
}

func (s *Set) blockOf(i int32) blockID {
	if key, isBlock := s.Sources[i].BlockKey(); isBlock {
		return blockID{block: key.Block}
	}
	return blockID{source: i}
}

// namesIncludeCopies reports whether the operations that a source lists may be those of copies that do not count.
func (v View) namesIncludeCopies() bool {
	for i := range v.set.duplicates.Differing() {
		if v.set.blockOf(i) == v.set.blockOf(v.Source) {
			return true
		}
	}
	parts := v.set.comparedIn[v.set.blockOf(v.Source)]
	return slices.ContainsFunc(parts, func(i int32) bool { return len(v.set.prepared[i].duplicates) > 0 })
}

// PrepareValues begins a pass over Values, and prepares all of its views.
func (s *Set) PrepareValues(ctx context.Context, sources []int32) error {
	s.Begin(Values, sources)
	return s.prepareCompared(ctx)
}

func (s *Set) prepareCompared(ctx context.Context) error {
	for round := range s.Rounds(ctx, s.Owned(s.compared)) {
		s.FreeMemory(ctx)
		if err := s.Prepare(ctx, s.Working(round)); err != nil {
			return err
		}
	}
	return nil
}

// listCopiedOperations lists the operations of the traces with differing copies in the sources so far. It returns the
// sources that must still list the others. Those have both parts of a block only if it has such traces.
func (s *Set) listCopiedOperations(ctx context.Context, l Listing, add AddOperation) (sources []int32, err error) {
	first := len(s.Sources)
	for i := range first {
		if e := s.Sources[i].Entry; e != nil && hasTwoParts(e) {
			s.Add(e, true)
		}
	}
	sources = s.All()
	s.Begin(Values, sources)
	remote, err := s.openAndListRemote(ctx, l)
	if err == nil {
		err = s.prepareCompared(ctx)
	}
	if err != nil {
		return nil, err
	}
	sources = slices.DeleteFunc(s.Working(sources), func(i int32) bool {
		list, listed := remote[i]
		if s.View(i).namesIncludeCopies() {
			return false
		}
		for _, op := range list {
			add(op.service, op.name, op.kind)
		}
		return listed || int(i) >= first
	})
	if len(s.duplicates.Differing()) == 0 {
		return sources, nil
	}
	found, err := s.TracesWithCopies(ctx, sources)
	if err != nil {
		return nil, err
	}
	list, err := split.Distinct(ctx, slices.Concat(found...))
	if err == nil {
		err = s.Split.Locate(ctx, list)
	}
	if err != nil {
		return nil, err
	}
	var mu sync.Mutex
	return sources, s.Join(ctx, list, Joining{Whole: func(ctx context.Context, b storage.Batch) error {
		mu.Lock()
		defer mu.Unlock()
		return storage.ScanOperations(ctx, b, l.wants, func(_ int, service, name string, kind uint8, _ uint64) { add(service, name, kind) })
	}})
}

// openAndListRemote opens the remote sources that are compared, and asks for their operations at the same time. Without
// differing copies, opening them then adds no round trip to a list.
func (s *Set) openAndListRemote(ctx context.Context, l Listing) (map[int32][]operation, error) {
	remote := slices.DeleteFunc(s.Owned(s.Working(s.compared)), func(i int32) bool { return !s.View(i).Remote() || s.View(i).namesIncludeDeleted() })
	if len(remote) == 0 {
		return nil, nil
	}
	s.duplicates.PrefetchIndex(ctx)
	lists := make([][]operation, len(remote))
	err := s.Read(ctx, slices.Concat(remote, remote), func(ctx context.Context, k int, src storage.Source) error {
		if k >= len(remote) {
			_, err := s.Open(ctx, remote[k-len(remote)])
			return err
		}
		return src.Operations(ctx, l.filter(func(service, name string, kind uint8) {
			lists[k] = append(lists[k], operation{strings.Clone(service), strings.Clone(name), kind})
		}))
	})
	bySource := map[int32][]operation{}
	for k, i := range remote {
		bySource[i] = lists[k]
	}
	return bySource, err
}

func hasTwoParts(e *manifest.Entry) bool { return e.Normal.Traces > 0 && e.OutOfWindow.Traces > 0 }

// scanCountedOperations is scanOperations for the rows that count in one part.
func (v View) scanCountedOperations(ctx context.Context, l Listing, yield func(op operation, start uint64)) error {
	return v.Each(ctx, "list operations", storage.OperationFields, func(ctx context.Context, _ int, b *Batch) error {
		rows, err := b.Rows(ctx)
		if err != nil {
			return err
		}
		return storage.ScanOperations(ctx, b.Spans, l.wants, func(row int, service, name string, kind uint8, start uint64) {
			if rows.Has(row) {
				yield(operation{service, name, kind}, start)
			}
		})
	})
}
