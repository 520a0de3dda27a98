package snapshot

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/crossblock/duplicates"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/tenant"
)

// Source is a storage.Source and what is known of it before it is read.
type Source struct {
	Handle      storage.Source // nil until a block is opened
	Bounds      storage.Bounds
	Entry       *manifest.Entry // nil unless it is a block of the manifest
	OutOfWindow bool            // it is the part of the block with traces whose times are far off
	Failed      bool

	failure *storage.FailedSource // why it has failed
	minutes *block.StartMinutes   // of a wide block, once its index was read
	parts   []*Part
}

// BlockKey identifies the part of a block that the source is. ok is false for live spans, and
// for a block in another process.
func (s *Source) BlockKey() (k duplicates.Key, ok bool) {
	if s.Entry != nil {
		return duplicates.Key{Block: s.Entry.ID, OutOfWindow: s.OutOfWindow}, true
	}
	if b, ok := s.Handle.(*block.Part); ok { // the ingester has not added it to the manifest yet
		return duplicates.Key{Block: b.Block().Meta().Block, OutOfWindow: b.OutOfWindow()}, true
	}
	return k, false
}

// Name identifies the source in answers.
func (s *Source) Name() string {
	if s.Handle != nil {
		return s.Handle.Name()
	}
	return "block " + s.Entry.ID.String()
}

// Extent is a stretch of time in nanoseconds, with both ends included.
type Extent struct{ From, To uint64 }

// StartsOf returns when the spans within some bounds start.
func StartsOf(b *storage.Bounds) Extent { return Extent{b.MinStart, b.MaxStart} }

// Overlaps reports whether two extents have a moment in common.
func (e Extent) Overlaps(o Extent) bool { return e.From <= o.To && o.From <= e.To }

// In reports whether the extent has a moment within a time range.
func (e Extent) In(t storage.TimeRange) bool {
	return e.To >= t.Start && (t.End == 0 || e.From < t.End)
}

// With returns the smallest extent that contains both.
func (e Extent) With(o Extent) Extent { return Extent{min(e.From, o.From), max(e.To, o.To)} }

// BoundsOf returns the bounds that the manifest has of a part of a block.
func BoundsOf(p *manifest.Part) storage.Bounds {
	return storage.Bounds{MinStart: p.MinStart, MaxStart: p.MaxStart, MaxEnd: p.MaxEnd, MaxTraceStart: p.MaxTraceStart, Spans: int(p.Rows), Traces: int(p.Traces)}
}

// InRange adds the blocks that can have spans in a time range. It returns all sources that can,
// ordered by their newest trace, newest first.
func (s *Snapshot) InRange(within storage.TimeRange) []int32 {
	if s.within == nil {
		s.within = &within
	}
	before := len(s.Sources)
	s.addOf(s.EntriesIn(within), func(_ *manifest.Entry, p *manifest.Part, _ bool) bool {
		return Extent{p.MinStart, p.MaxStart}.In(within)
	})
	s.Completeness.SourcesPlanned += len(s.Sources) - before
	for i := before; i < len(s.Sources); i++ {
		if i == before || s.Sources[i].Entry != s.Sources[i-1].Entry { // both parts are one block
			s.Completeness.BlockBytes += int64(s.Sources[i].Entry.Bytes())
		}
	}
	order := slices.DeleteFunc(s.All(), func(i int32) bool { return !StartsOf(&s.Sources[i].Bounds).In(within) })
	s.Completeness.SourcesPruned += len(s.Sources) - len(order)
	s.sortNewestFirst(order)
	return order
}

// AddOverlapping adds the blocks whose spans may start within an extent, and returns them in the order of their
// IDs. Unlike InRange, it does not count them as planned.
func (s *Snapshot) AddOverlapping(starts Extent) (sources []int32) {
	for _, e := range s.EntriesIn(storage.TimeRange{Start: starts.From, End: max(starts.To, 1)}) {
		for k, p := range [...]*manifest.Part{&e.Normal, &e.OutOfWindow} {
			if p.Traces > 0 && starts.Overlaps(Extent{p.MinStart, p.MaxStart}) {
				sources = append(sources, s.Add(e, k == 1))
			}
		}
	}
	return sources
}

// AddAround is AddOverlapping for the start times of some sources, widened by a margin on each side. It returns
// each block once, in no particular order.
func (s *Snapshot) AddAround(sources []int32, before, after time.Duration) (around []int32) {
	var extents []Extent
	for _, i := range sources {
		starts := StartsOf(&s.Sources[i].Bounds)
		for _, p := range s.PartsOf(i) { // a live source may have grown since its bounds were taken
			starts = starts.With(p.Starts)
		}
		extents = append(extents, Extent{starts.From - min(starts.From, uint64(before)), max(starts.To, starts.To+uint64(after))})
	}
	slices.SortFunc(extents, func(a, b Extent) int { return cmp.Compare(a.From, b.From) })
	for len(extents) > 0 {
		joined := extents[0]
		for ; len(extents) > 0 && extents[0].Overlaps(joined); extents = extents[1:] {
			joined = joined.With(extents[0])
		}
		around = append(around, s.AddOverlapping(joined)...)
	}
	slices.Sort(around)
	return slices.Compact(around)
}

// AddByID adds the first part with traces of those of some blocks that a manifest lists, and returns them.
func (s *Snapshot) AddByID(blocks []ulid.ULID) (sources []int32) {
	for _, id := range blocks {
		for _, m := range s.Manifests {
			if e := m.Block(id); e != nil && e.Traces() > 0 {
				sources = append(sources, s.Add(e, e.Normal.Traces == 0))
			}
		}
	}
	return sources
}

// ExtentOf returns the extent of a time range.
func ExtentOf(t storage.TimeRange) Extent { return Extent{t.Start, t.End - 1} } // an End of 0 means no end

// Live returns the sources that are not blocks of the manifest.
func (s *Snapshot) Live() (sources []int32) {
	for i := int32(0); int(i) < len(s.Sources) && s.Sources[i].Entry == nil; i++ { // they come first
		sources = append(sources, i)
	}
	return sources
}

// All returns the indexes of all sources that were added so far.
func (s *Snapshot) All() []int32 {
	all := make([]int32, len(s.Sources))
	for i := range all {
		all[i] = int32(i)
	}
	return all
}

// Working returns the sources of a list that have not failed.
func (s *Snapshot) Working(list []int32) []int32 {
	return slices.DeleteFunc(slices.Clone(list), func(i int32) bool { return s.Sources[i].Failed })
}

func (s *Snapshot) sortNewestFirst(order []int32) {
	slices.SortStableFunc(order, func(a, b int32) int {
		return cmp.Compare(s.Sources[b].Bounds.MaxTraceStart, s.Sources[a].Bounds.MaxTraceStart)
	})
}

// AddBlocks adds the parts of blocks for which wanted is true, unless they are sources already.
// If wanted is nil it adds all. It looks at every block of the tenant: prefer InRange and Add.
func (s *Snapshot) AddBlocks(wanted func(e *manifest.Entry, p *manifest.Part, outOfWindow bool) bool) {
	s.addOf(s.Entries(), wanted)
}

func (s *Snapshot) addOf(entries []*manifest.Entry, wanted func(e *manifest.Entry, p *manifest.Part, outOfWindow bool) bool) {
	for _, e := range entries {
		for k, p := range [...]*manifest.Part{&e.Normal, &e.OutOfWindow} {
			if p.Traces > 0 && (wanted == nil || wanted(e, p, k == 1)) {
				s.Add(e, k == 1)
			}
		}
	}
}

// Add returns the index in Sources of a part of a block, and adds the part if it is no source yet. e must
// be one of Entries.
func (s *Snapshot) Add(e *manifest.Entry, outOfWindow bool) int32 {
	p := &e.Normal
	if outOfWindow {
		p = &e.OutOfWindow
	}
	i, ok := s.added[p]
	if !ok {
		if s.added == nil {
			s.added = map[*manifest.Part]int32{}
		}
		i = int32(len(s.Sources))
		s.added[p] = i
		s.Sources = append(s.Sources, Source{Entry: e, Bounds: BoundsOf(p), OutOfWindow: outOfWindow})
	}
	return i
}

// Attach gives a block its handle, without reading anything.
func (s *Snapshot) Attach(i int32) error {
	src := &s.Sources[i]
	if src.Handle != nil {
		return nil
	}
	b, err := s.Blocks.Open(s.Manifests[s.ManifestOf(src.Entry)].Tenant, src.Entry)
	if err == nil {
		src.Handle, _ = b.Part(src.OutOfWindow)
	}
	return err
}

// Rows estimates how many spans a query over a time range reads: all those of the blocks that
// overlap it.
func (e *Env) Rows(ctx context.Context, id tenant.ID, within storage.TimeRange) (rows int64, err error) {
	for _, one := range id.Each() {
		state, err := e.Blocks.View(ctx, one, 0)
		if state == nil && err != nil {
			return 0, err
		} else if state == nil {
			continue
		}
		for _, b := range appendEntriesIn(nil, state, within) {
			for _, p := range [...]*manifest.Part{&b.Normal, &b.OutOfWindow} {
				if p.Traces > 0 && (Extent{p.MinStart, p.MaxStart}).In(within) {
					rows += int64(p.Rows)
				}
			}
		}
	}
	return rows, nil
}
