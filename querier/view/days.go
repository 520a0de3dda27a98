package view

import (
	"context"
	"fmt"
	"hash/fnv"
	"maps"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/clewtrace/clew/internal/engine/plan"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/querier/snapshot"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/cache"
	"github.com/clewtrace/clew/storage/crossblock/corrections"
	"github.com/clewtrace/clew/storage/crossblock/days"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
)

// A block belongs to the UTC day in which its last span starts. The compactor adds up the rollups of each day's
// blocks, with all their spans, including those of earlier days. Late spans are in blocks of later days, so they
// leave the summary of their own day valid.

const (
	dayLength = corrections.DayLength
	// minDaysRange is the shortest range that uses summaries. A shorter one has too few blocks to gain by them.
	minDaysRange = uint64(6 * time.Hour)
)

// rangeStore is implemented by a correctionStore that can read parts of objects.
type rangeStore interface {
	correctionStore
	// CorrectionRange passes a part of an object to decode. It returns false if either fails.
	CorrectionRange(ctx context.Context, id tenant.ID, n corrections.Name, offset, length int64, decode func([]byte) error) bool
}

// Day is the blocks of one day, as the rollups of one subject count them.
type Day struct {
	Subject rollups.Subject
	First   rollups.Minute
	// Blocks has the sources of their normal parts, in the order of their IDs.
	Blocks []int32
	Starts snapshot.Extent // of their spans
	// Anchor is the block after which the summary is named, and whose age decides when it is made.
	Anchor int32
	Name   corrections.Name

	set     *Set
	inputs  []int32 // Blocks, and the earlier sources whose spans they may have duplicates of
	head    *days.Head
	inRange []int32 // those of Blocks that the query would read
}

var cachedHeads = cache.Kind[*days.Head]{Name: "day_heads", Size: func(*days.Head) int64 { return 2 * int64(days.HeadBytes) }}

// DaysOf returns the days of some sources, oldest first, with all of their blocks. It leaves out those with a block
// that has failed, and those that wanted rejects. wanted gets them without their Name.
func (s *Set) DaysOf(ctx context.Context, sources []int32, subject rollups.Subject, wanted func(*Day) bool) (list []*Day, err error) {
	numbers := map[uint64]bool{}
	for _, i := range sources {
		if src := &s.Sources[i]; src.Entry != nil && !src.OutOfWindow {
			numbers[src.Bounds.MaxStart/dayLength] = true
		}
	}
	var inputs []int32
	for _, number := range slices.Sorted(maps.Keys(numbers)) {
		d := s.dayOf(number, subject)
		if wanted(d) {
			list, inputs = append(list, d), append(inputs, d.inputs...)
		}
	}
	if len(list) == 0 {
		return nil, nil
	}
	slices.Sort(inputs)
	inputs = slices.Compact(inputs)
	if err := s.findDeleted(ctx, inputs); err != nil {
		return nil, err
	}
	if _, err := s.Parts(ctx, inputs); err != nil {
		return nil, err
	}
	for _, d := range list {
		d.setName()
	}
	return slices.DeleteFunc(list, (*Day).hasFailed), nil
}

func (s *Set) dayOf(number uint64, subject rollups.Subject) *Day {
	from := number * dayLength
	d := &Day{Subject: subject, First: rollups.OfNanos(from), set: s}
	d.Blocks = slices.DeleteFunc(s.AddOverlapping(snapshot.Extent{From: from, To: max(from, from+dayLength-1)}), func(i int32) bool {
		return s.Sources[i].OutOfWindow || s.Sources[i].Bounds.MaxStart/dayLength != number
	})
	d.Starts = snapshot.StartsOf(&s.Sources[d.Blocks[0]].Bounds)
	for _, i := range d.Blocks {
		d.Starts = d.Starts.With(snapshot.StartsOf(&s.Sources[i].Bounds))
	}
	d.Anchor, d.inputs = s.anchorOf(d.Blocks), d.Blocks
	if subject == rollups.Operations { // the corrections of edges are not in the summary
		last, _ := s.Sources[d.Blocks[len(d.Blocks)-1]].BlockKey()
		d.inputs = slices.DeleteFunc(append(s.Live(), s.AddOverlapping(d.Starts)...), func(i int32) bool {
			key, isBlock := s.Sources[i].BlockKey()
			return !isBlock || key.Compare(last) > 0 || !d.Starts.Overlaps(snapshot.StartsOf(&s.Sources[i].Bounds))
		})
	}
	return d
}

func (s *Set) anchorOf(blocks []int32) int32 {
	return slices.MaxFunc(blocks, func(a, b int32) int {
		return corrections.CompareAnchors(s.Sources[a].Entry, s.Sources[b].Entry)
	})
}

func (d *Day) setName() {
	s := d.set
	rules := fnv.New64a()
	fmt.Fprintf(rules, "%s/%d/%d", s.Derived.ID(), rollups.OutcomeGraph, d.Subject)
	d.Name = corrections.Name{Block: s.Sources[d.Anchor].Entry.ID, Kind: corrections.DayOperations, Digest: rules.Sum64()}
	if d.Subject == rollups.Edges {
		d.Name.Kind = corrections.DayEdges
	}
	if d.Subject == rollups.Operations {
		d.Name.Digest += corrections.CopiesRule
	}
	for _, i := range d.inputs {
		d.Name.Digest += s.PartDigest(s.PartsOf(i)[0])
	}
	for _, i := range d.Blocks {
		d.Name.Digest += 2 * s.PartDigest(s.PartsOf(i)[0])
	}
}

func (d *Day) hasFailed() bool {
	return slices.ContainsFunc(d.inputs, func(i int32) bool { return d.set.Sources[i].Failed })
}

// Begin starts a pass in which the blocks of the day hide the rows that a query hides, and prepares their views.
func (d *Day) Begin(ctx context.Context) error {
	unit := Spans
	if d.Subject == rollups.Edges {
		unit = Fragments
	}
	d.set.Begin(unit, d.inputs)
	return d.set.Prepare(ctx, d.Blocks)
}

// HasMergedSpans reports whether a block of the day has a differing copy of a span in another source that the pass has
// compared it with. No summary can then stand for the blocks.
func (d *Day) HasMergedSpans() bool {
	return slices.ContainsFunc(d.Blocks, func(i int32) bool { return len(d.set.duplicates.Differing()[i]) > 0 })
}

// DayQuery is what a query needs of rollups.
type DayQuery struct {
	Needs   plan.Needs
	Subject rollups.Subject
	View    rollups.View
	Steps   days.Steps
}

// StoredDays returns the days of a query's sources whose summaries are stored and can answer it. Call it before
// Divide.
func (s *Set) StoredDays(ctx context.Context, sources []int32, q DayQuery) ([]*Day, error) {
	store, ok := s.Blocks.(rangeStore)
	if !ok || len(s.Manifests) > 1 || !plan.ForNewBlock(q.Needs, s.Rules).Days || q.Steps.To-q.Steps.From < minDaysRange || q.Steps.Length < uint64(time.Hour) {
		return nil, nil
	}
	list, err := s.DaysOf(ctx, sources, q.Subject, func(d *Day) bool {
		return d.isCurrent() && store.MayHave(corrections.DayEdges, s.Sources[d.Anchor].Entry) && q.Steps.Allow(d.Starts.From, d.Starts.To)
	})
	if err != nil {
		return nil, err
	}
	list = slices.DeleteFunc(list, func(d *Day) bool { return !d.offers(q.Needs) })
	if len(list) > 0 && q.Subject == rollups.Operations && s.SavesRoundTrips() { // see compareAround
		s.duplicates.PrefetchIndex(ctx)
	}
	s.readHeads(ctx, list)
	list = slices.DeleteFunc(list, func(d *Day) bool { return d.head == nil || !d.head.Has(&q.View) })
	inRange := storage.NewBitmap(len(s.Sources))
	for _, i := range sources {
		inRange.Set(int(i))
	}
	for _, d := range list {
		d.inRange = slices.DeleteFunc(slices.Clone(d.Blocks), func(i int32) bool { return !inRange.Has(int(i)) })
		s.CountTogether(d.inRange, d.Name.Digest)
	}
	return list, nil
}

// isCurrent reports whether all blocks were counted by the present table of dialects. 0.6.0 also stores summaries of
// other days, with counts that are not exact.
func (d *Day) isCurrent() bool {
	return !slices.ContainsFunc(d.Blocks, func(i int32) bool { return int(d.set.Sources[i].Entry.Dialects) != d.set.Derived.Dialects() })
}

// offers reports whether the query may use the rollups of every block.
func (d *Day) offers(needs plan.Needs) bool {
	facts := make([]plan.Source, len(d.Blocks))
	for k, i := range d.Blocks {
		facts[k].Rollups = d.set.View(i).Rollups()
	}
	return plan.Build(needs, facts, d.set.Rules).Days
}

func (s *Set) readHeads(ctx context.Context, list []*Day) {
	ctx, cancel := memory.WithHalfTheTime(ctx)
	defer cancel()
	var g errgroup.Group
	g.SetLimit(s.Concurrency)
	for _, d := range list {
		d.head, _ = cachedHeads.Get(s.Cache, d.headKey())
		if d.head != nil {
			continue
		}
		g.Go(func() error {
			d.readRange(ctx, 0, int64(days.HeadBytes), func(b []byte) (err error) {
				d.head, err = days.ParseHead(d.Name.Digest, b)
				return err
			})
			if d.head != nil {
				cachedHeads.Put(s.Cache, d.headKey(), d.head)
			}
			return nil
		})
	}
	_ = g.Wait() // a day without a head is counted from its blocks
}

// Digest identifies the rows that count in the day's blocks.
func (d *Day) Digest() cache.Digest { return cache.DigestOf(d.Name) }

func (d *Day) headKey() cache.Key { return cache.Key{Tenant: d.set.Tenant, Inputs: d.Digest()} }

func (d *Day) readRange(ctx context.Context, offset, length int64, decode func([]byte) error) bool {
	return d.set.Blocks.(rangeStore).CorrectionRange(ctx, d.set.Tenant, d.Name, offset, length, decode)
}

// Choice is the pieces of a day's summary that a query needs.
type Choice struct {
	day    *Day
	pieces []days.Piece
}

// Choose returns the pieces for a view that StoredDays was asked for, in some of the steps or in later ones.
func (d *Day) Choose(v rollups.View, steps days.Steps) Choice {
	return Choice{d, d.head.Choose(d.Subject, &v, steps)}
}

// Digest identifies the counts.
func (c Choice) Digest() cache.Digest { return cache.With(c.day.Digest(), fmt.Sprint(c.pieces)) }

// Read returns counts from whose sum the view can be derived, and charges them to ctx. They may have points outside
// the steps. If ok is false, the day must be counted from its blocks. Read is safe for concurrent use.
func (c Choice) Read(ctx context.Context) (counts []rollups.Packed, ok bool) {
	runs, bytes := c.day.head.Runs(c.pieces), int64(0)
	for _, r := range runs {
		bytes += r.Memory
	}
	if !memory.Of(ctx).Try(bytes) {
		return nil, false
	}
	read, done := make([][]rollups.Packed, len(runs)), make([]bool, len(runs))
	var wg sync.WaitGroup
	for k, r := range runs {
		wg.Go(func() {
			done[k] = c.day.readRange(ctx, r.Offset, r.Length, func(b []byte) (err error) {
				read[k], err = r.Decode(b)
				return err
			})
		})
	}
	wg.Wait()
	if slices.Contains(done, false) {
		cachedHeads.Put(c.day.set.Cache, c.day.headKey(), nil) // the object may have been written again
		return nil, false
	}
	return slices.Concat(read...), true
}
