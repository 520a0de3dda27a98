package split

import (
	"context"
	"slices"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/storage/crossblock/duplicates"
	"github.com/clewtrace/clew/storage/manifest"
)

// Focus is the traces of a few blocks, with the parts that have them. It replaces Find for a caller that
// compares snapshots by these traces, as retention rules do. Its memory follows those blocks, however many split
// traces the tenant has. It serves several snapshots of one tenant that have no live sources, as long as all
// blocks are added in the first. The zero value has no traces.
type Focus struct {
	hashes   []uint64                    // sorted
	in       map[duplicates.Key][]uint64 // those of hashes that each part may have
	searched map[ulid.ULID]bool          // the blocks for which in is complete
	sharing  map[ulid.ULID]bool
}

// Shares reports whether a block has a split trace of the focus.
func (on *Focus) Shares(block ulid.ULID) bool { return on.sharing[block] }

// Focus adds the traces of some of the snapshot's blocks to a focus. Afterwards, the Finder behaves as after
// Find, but knows only the split traces of the focus.
func (f *Finder) Focus(ctx context.Context, on *Focus, more []*manifest.Entry) error {
	s := f.s
	if on.in == nil {
		on.in, on.searched = map[duplicates.Key][]uint64{}, map[ulid.ULID]bool{}
	}
	s.AddBlocks(nil)
	if len(on.hashes) > 0 { // the snapshot may have blocks that the first one lacked
		if err := f.search(ctx, on, on.hashes, func(e *manifest.Entry) bool { return !on.searched[e.ID] }); err != nil {
			return err
		}
	}
	if len(more) > 0 {
		if err := f.widen(ctx, on, more); err != nil {
			return err
		}
	}
	o, lists := &overlap{numbers: map[duplicates.Key]int32{}}, make([][]uint64, len(s.Sources))
	for i := range s.Sources {
		key, _ := s.Sources[i].BlockKey()
		o.numbers[key], lists[i], on.searched[key.Block] = int32(i), on.in[key], true
	}
	list, err := inSeveralLists(ctx, lists)
	if err != nil {
		return err
	}
	if len(more) > 0 {
		on.sharing = map[ulid.ULID]bool{}
		for _, in := range list {
			on.sharing[s.Sources[in.list].Entry.ID] = true
		}
	}
	o.setTraces(list)
	f.use(o, allBits)
	f.asked, f.unindexed = true, new(occurrences)
	return nil
}

// SuspectAll makes Has true for every trace. It is for a caller with a focus that must treat the other traces
// correctly too, and can do so by looking for their fragments itself.
func (f *Finder) SuspectAll() { f.suspectsAll = true }

// search looks for traces in the trace IDs of the wanted blocks.
func (f *Finder) search(ctx context.Context, on *Focus, hashes []uint64, wanted func(*manifest.Entry) bool) error {
	sources := slices.DeleteFunc(f.s.Working(f.s.All()), func(i int32) bool { return !wanted(f.s.Sources[i].Entry) })
	if len(sources) == 0 {
		return nil
	}
	lists, err := f.searchFor(ctx, sources, hashes)
	for k := 0; k < len(sources) && err == nil; k++ {
		f.record(on, sources[k], lists[k]...)
	}
	return err
}

func (f *Finder) record(on *Focus, source int32, hashes ...uint64) {
	if len(hashes) > 0 {
		key, _ := f.s.Sources[source].BlockKey()
		on.in[key] = append(on.in[key], hashes...)
	}
}

// widen adds the traces of some blocks. It asks the trace index for them, and searches the blocks that the
// index lacks.
func (f *Finder) widen(ctx context.Context, on *Focus, more []*manifest.Entry) error {
	s := f.s
	own := slices.DeleteFunc(s.Working(s.All()), func(i int32) bool { return !slices.Contains(more, s.Sources[i].Entry) })
	lists, err := f.hashesIn(ctx, own, anyHash)
	if err != nil {
		return err
	}
	for k, i := range own {
		f.record(on, i, lists[k]...)
	}
	hashes, err := sortHashes(ctx, slices.Concat(lists...))
	if err != nil {
		return err
	}
	covers, err := f.askIndexes(ctx, on, own, lists)
	if err == nil {
		err = f.search(ctx, on, hashes, func(e *manifest.Entry) bool { return !covers(e.ID) && !slices.Contains(more, e) })
	}
	if err != nil {
		return err
	}
	if len(on.hashes) > 0 {
		hashes, err = sortHashes(ctx, append(hashes, on.hashes...))
	}
	on.hashes = hashes
	return err
}

// askIndexes records where a trace index has the traces of some sources, given their hashes. It returns the
// blocks for which that is complete.
func (f *Finder) askIndexes(ctx context.Context, on *Focus, sources []int32, lists [][]uint64) (covers func(ulid.ULID) bool, err error) {
	f.asked, f.index, f.table, f.segmented = false, nil, nil, nil // an earlier focus has replaced them
	f.loadIndex(ctx)
	table := f.table
	record := func(hash uint64, source int32) { f.record(on, source, hash) }
	var unknown []uint64
	switch {
	case table != nil:
		covers = func(b ulid.ULID) bool { _, ok := table.Part(b, false); return ok }
		for k, i := range sources {
			if !f.indexed.Has(int(i)) {
				unknown = append(unknown, lists[k]...)
				continue
			}
			for _, hash := range lists[k] {
				if table.Several(hash) {
					f.eachIndexed(hash, func(source int32) { record(hash, source) })
				}
			}
		}
	case f.segmented != nil:
		covers = f.segmented[0].index.Covers
		for k, i := range sources {
			if places, ok := f.sharedBy(ctx, i); ok {
				f.eachPlace(f.s.ManifestOf(f.s.Sources[i].Entry), places, record)
			} else {
				unknown = append(unknown, lists[k]...)
			}
		}
	}
	ok := covers != nil
	if len(unknown) > 0 {
		if unknown, err = sortHashes(ctx, unknown); err == nil {
			ok, err = f.findInTable(ctx, unknown, record)
		}
	}
	if !ok {
		covers = func(ulid.ULID) bool { return false }
	}
	return covers, err
}
