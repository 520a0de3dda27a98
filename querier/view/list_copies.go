package view

import (
	"cmp"
	"context"
	"slices"
	"sync"

	"github.com/clewtrace/clew/querier/split"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/manifest"
)

// A list of values must not have one that the merged span has overruled. Equal copies do no harm to it.

// Clients ask for lists of the whole retention, and expect them at once. A pass over Values therefore looks for copies
// only in the newest sources.
const (
	maxListsCompare = 500 // sources
	// listsCheckOneIn is the part of Snapshot.MaxChecked that is for lists. By default that is 4 million spans.
	listsCheckOneIn = 8
)

// comparedForLists returns those of some sources among which a pass over Values looks for copies.
func (s *Set) comparedForLists(sources []int32) []int32 {
	newest := slices.SortedStableFunc(slices.Values(sources), func(a, b int32) int {
		return cmp.Compare(s.Sources[b].Bounds.MaxStart, s.Sources[a].Bounds.MaxStart)
	})
	left := s.MaxChecked() / listsCheckOneIn
	return slices.DeleteFunc(newest[:min(len(newest), maxListsCompare)], func(i int32) bool {
		if !s.MayBeOutdated(i) {
			return false
		}
		left -= int64(s.Sources[i].Bounds.Spans)
		return left < 0
	})
}

// prepareValues is Prepare for a pass over Values. It compares both parts of a block, because they share its lists.
func (s *Set) prepareValues(ctx context.Context, sources []int32) error {
	compared := slices.DeleteFunc(s.Working(s.compared), func(i int32) bool {
		return !slices.ContainsFunc(sources, func(o int32) bool { return s.inOneBlock(i, o) })
	})
	if err := s.findCopies(ctx, compared); err != nil {
		return err
	}
	for _, i := range compared {
		s.prepared[i] = prepared{duplicates: s.differingRows(i)}
	}
	return nil
}

// inOneBlock reports whether two sources are the same, or the parts of one block.
func (s *Set) inOneBlock(a, b int32) bool {
	x, y := &s.Sources[a], &s.Sources[b]
	if x.Entry != nil || y.Entry != nil {
		return x.Entry == y.Entry
	}
	first, isBlock := x.BlockKey()
	second, _ := y.BlockKey()
	return a == b || isBlock && first.Block == second.Block
}

// namesIncludeCopies reports whether the operations that a source lists may be those of copies that do not count.
func (v View) namesIncludeCopies() bool {
	for i := range v.set.duplicates.Differing() {
		if v.set.inOneBlock(i, v.Source) {
			return true
		}
	}
	return false
}

// PrepareValues begins a pass over Values, and prepares all of its views.
func (s *Set) PrepareValues(ctx context.Context, sources []int32) error {
	s.Begin(Values, sources)
	for round := range slices.Chunk(s.Owned(s.compared), s.Concurrency) {
		s.FreeMemory(ctx)
		if err := s.Prepare(ctx, s.Working(round)); err != nil {
			return err
		}
	}
	return nil
}

// listCopiedOperations lists the operations of the traces with differing copies in the sources so far. It returns the
// sources that list the others. Those have both parts of a block only if it has such traces.
func (s *Set) listCopiedOperations(ctx context.Context, l Listing, add AddOperation) (sources []int32, err error) {
	first := len(s.Sources)
	for i := range first {
		if e := s.Sources[i].Entry; e != nil && hasTwoParts(e) {
			s.Add(e, true)
		}
	}
	sources = s.All()
	if err := s.PrepareValues(ctx, sources); err != nil {
		return nil, err
	}
	sources = slices.DeleteFunc(s.Working(sources), func(i int32) bool { return int(i) >= first && !s.View(i).namesIncludeCopies() })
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
