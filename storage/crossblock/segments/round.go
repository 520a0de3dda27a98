package segments

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/manifest"
)

// A round adds a segment in three steps:
//
//	sort    each task sorts the traces of some new blocks into a run
//	join    each task takes an interval of hashes: it merges the runs and the absorbed segments into the new
//	        keys, and looks the new traces up in the other segments
//	gather  each task takes an interval of parts, and sorts the pairs that the join has found for them
//
// The root describes the current step, and only the tenant's owner writes it. A task is done when its object
// exists. Tasks are deterministic, so it does no harm if two compactors run the same one.
//
// Any new trace may continue any old one, so a join reads all keys. To keep the work proportional to the new
// data, a round waits until the new traces are 1/newShare of the index.

const (
	newShare = 512
	// A round starts at least minPause after the previous one began. After maxPause it starts for any new block.
	minPause, maxPause = 10 * time.Minute, 6 * time.Hour
	// A segment absorbs its predecessors until it would have 1/segmentShare of all traces. That bounds both the
	// number of segments and the work of a round.
	segmentShare = 4
	// settledAfter is the age at which a block is indexed although the merge of its hour has not taken it.
	settledAfter = 3 * time.Hour
	// readersGrace is how long unused objects are kept for the readers of an earlier root.
	readersGrace = 2 * time.Minute
	// maxTasks limits the tasks of a step. Further new blocks wait for the next round.
	maxTasks = 1024
	// DefaultSortedAtOnce is the default of Plan.SortedAtOnce. So many entries take 32 MiB.
	DefaultSortedAtOnce = 2 << 20
	// A task of a join or a gather step writes about writtenPerTask times as many entries as are sorted at once,
	// and a join looks through scannedPerTask times as many.
	writtenPerTask, scannedPerTask = 16, 1024
	// pairBytes is about the stored size of a pair.
	pairBytes = 10
)

type step string

const sorting, joining, gathering step = "sort", "join", "gather"

type round struct {
	Name    string  `json:"name"`
	Step    step    `json:"step"`
	AtOnce  uint64  `json:"at_once"` // entries that a task sorts in memory
	Absorbs int     `json:"absorbs"` // how many of the newest segments the new one replaces
	Purges  uint64  `json:"purges,omitempty"`
	Runs    []run   `json:"runs"`
	Found   []table `json:"found"` // the pairs, as the join has written them
	Segment segment `json:"segment"`
}

// run has the keys of the blocks with the numbers [First, End).
type run struct {
	First  uint32 `json:"first"`
	End    uint32 `json:"end"`
	Traces uint64 `json:"traces"`
	Keys   table  `json:"keys"`
}

func (d *round) valid(segments int) bool {
	return d.AtOnce > 0 && d.Absorbs >= 0 && d.Absorbs <= segments && slices.Contains([]step{sorting, joining, gathering}, d.Step)
}

// The names of a round's other objects follow its name and a dot.
const foundInfix, unreadableInfix, damagedInfix = "found-", "unreadable-", "damaged-"

// Plan is what Advance decides by.
type Plan struct {
	Manifest *manifest.State
	Now      time.Time
	// Purge, if not 0, is a version of the manifest. The traces of the blocks that were removed up to that
	// version must leave all objects of the index. See Index.HasPurged.
	Purge uint64
	// SortedAtOnce is the number of entries that a task sorts in memory.
	SortedAtOnce uint64
}

// HasPurged reports whether Plan.Purge is fulfilled for a version.
func (x *Index) HasPurged(version uint64) bool { return x.Purged >= version && x.Replaced.IsZero() }

// Advance starts a round or its next step if that is due, and returns the new index, or x. Only one process
// should call it. If two do, the last write wins, and missing segments are built again.
func (x *Index) Advance(ctx context.Context, p Plan) (*Index, error) {
	r, blocks, changed := x.root, x.blocks, true
	switch {
	case r.Round != nil:
		objects, err := x.objectsOfRound(ctx)
		if err != nil {
			return x, err
		}
		blocks, changed = x.endStep(&r, objects, p.Now)
	case r.Replaced.IsZero():
		blocks, changed = x.startRound(&r, p)
	case p.Now.Sub(r.Replaced).Abs() < readersGrace:
		changed = false
	default:
		if err := x.deleteUnused(ctx); err != nil {
			return x, err
		}
		r.Replaced = time.Time{}
	}
	if !changed {
		return x, nil
	}
	next := newIndex(x.folder, r, blocks)
	if err := x.store.Put(ctx, x.prefix+rootObject, next.encode()); err != nil {
		return x, err
	}
	return next, nil
}

// startRound drops the segments whose blocks are all gone, or else plans a round if one is due.
func (x *Index) startRound(r *root, p Plan) (blocks []numbered, changed bool) {
	var fresh []*manifest.Entry
	var freshTraces, stored uint64
	live := make([]uint64, len(r.Segments))
	x.align(p.Manifest.Blocks, func(e *manifest.Entry, b *numbered) {
		if b != nil {
			blocks = append(blocks, *b)
			if i := r.segmentOf(b.number); i < len(live) {
				live[i] += e.Traces()
			}
		} else if e.Level >= manifest.HourLevel || p.Now.Sub(time.Unix(0, e.Committed)) > settledAfter {
			fresh, freshTraces = append(fresh, e), freshTraces+e.Traces()
		}
	})
	if slices.Contains(live, 0) {
		r.Segments, r.Replaced = nil, p.Now
		for i, s := range x.Segments {
			if live[i] > 0 {
				r.Segments = append(r.Segments, s)
			}
		}
		return blocks, true
	}
	for _, s := range r.Segments {
		stored += s.Traces
	}
	purge, since := p.Purge > r.Purged && p.Manifest.Version >= p.Purge, p.Now.Sub(r.Began).Abs()
	if !purge && (len(fresh) == 0 || since < minPause || since < maxPause && freshTraces < stored/newShare) {
		return nil, false
	}
	d := &round{Name: ulid.Make().String(), Step: sorting, AtOnce: cmp.Or(p.SortedAtOnce, DefaultSortedAtOnce)}
	r.Round, r.Began, d.Segment.First = d, p.Now, r.Next
	slices.SortStableFunc(fresh, func(a, b *manifest.Entry) int { return cmp.Compare(b.Committed, a.Committed) }) // the newest are queried most
	for _, e := range fresh {
		if n := len(d.Runs); n == 0 || d.Runs[n-1].Traces+e.Traces() > 2*d.AtOnce {
			if n == maxTasks {
				break
			}
			d.Runs = append(d.Runs, run{First: r.Next})
		}
		blocks, r.Next = append(blocks, numbered{e.ID, r.Next}), r.Next+1
		last := &d.Runs[len(d.Runs)-1]
		last.End, last.Traces, d.Segment.Traces = r.Next, last.Traces+e.Traces(), d.Segment.Traces+e.Traces()
	}
	for i := range d.Runs {
		d.Runs[i].Keys = newTable(d.Name+".run-"+strconv.Itoa(i), 1, d.Runs[i].Traces)
	}
	if purge {
		d.Purges = p.Manifest.Version
	}
	for _, traces := range slices.Backward(live) {
		if !purge && (traces > 2*d.Segment.Traces || d.Segment.Traces+traces > stored/segmentShare) {
			break
		}
		d.Absorbs, d.Segment.Traces = d.Absorbs+1, d.Segment.Traces+traces
	}
	tasks := min(int((d.Segment.Traces/writtenPerTask+stored/scannedPerTask)/d.AtOnce)+1, maxTasks)
	d.Segment.End, d.Segment.Keys, d.Segment.Pairs = r.Next, newTable(d.Name+".keys", tasks, d.Segment.Traces), newTable(d.Name+".pairs", 1, 0)
	slices.SortFunc(blocks, func(a, b numbered) int { return a.id.Compare(b.id) })
	return blocks, true
}

// segmentOf returns the index of the first segment that ends after a block.
func (r *root) segmentOf(number uint32) int {
	i, _ := slices.BinarySearchFunc(r.Segments, number, func(s segment, number uint32) int { return cmp.Compare(s.End-1, number) })
	return i
}

// objectsOfRound returns the sizes of the objects that the running round has written, by name.
func (x *Index) objectsOfRound(ctx context.Context) (map[string]int64, error) {
	sizes := map[string]int64{}
	return sizes, x.store.List(ctx, x.prefix+x.Round.Name+".", func(o backend.Object) error {
		sizes[o.Key[len(x.prefix):]] = o.Size
		return nil
	})
}

// named returns, for the objects of a round with an infix, the rest of their names.
func (d *round) named(objects map[string]int64, infix string) (rests []string) {
	for _, name := range slices.Sorted(maps.Keys(objects)) {
		if rest, ok := strings.CutPrefix(name, d.Name+"."+infix); ok {
			rests = append(rests, rest)
		}
	}
	return rests
}

// endStep enters the next step if all tasks are done.
func (x *Index) endStep(r *root, objects map[string]int64, now time.Time) (blocks []numbered, changed bool) {
	d := *r.Round
	if damaged := d.named(objects, damagedInfix); len(damaged) > 0 {
		return x.abandonRound(r, damaged, now), true
	}
	if len(x.lackingTasks(objects)) > 0 {
		return nil, false
	}
	measured := func(t table) table {
		t.Sizes = make([]int64, len(t.Sizes))
		for n := range t.Sizes {
			t.Sizes[n] = objects[t.object(n)]
		}
		return t
	}
	switch r.Round = &d; d.Step {
	case sorting:
		d.Step, d.Runs = joining, slices.Clone(d.Runs)
		for i := range d.Runs {
			d.Runs[i].Keys = measured(d.Runs[i].Keys)
		}
		r.Unreadable = slices.DeleteFunc(slices.Clone(r.Unreadable), func(n uint32) bool { return x.byNumber()[n] == ulid.ULID{} })
		for _, text := range d.named(objects, unreadableInfix) {
			if n, err := strconv.ParseUint(text, 10, 32); err == nil {
				r.Unreadable = append(r.Unreadable, uint32(n))
			}
		}
		slices.Sort(r.Unreadable)
	case joining:
		d.Step, d.Segment.Keys = gathering, measured(d.Segment.Keys)
		for _, rest := range d.named(objects, foundInfix) {
			d.Found = append(d.Found, measured(d.foundTable(strings.TrimSuffix(rest, ".0"))))
		}
		pairs := bytesOf(r.pairSources()) / pairBytes
		d.Segment.Pairs = newTable(d.Segment.Pairs.Name, min(int(pairs/writtenPerTask/d.AtOnce)+1, maxTasks), pairs)
	case gathering:
		kept := len(r.Segments) - d.Absorbs
		if d.Segment.Pairs = measured(d.Segment.Pairs); d.Absorbs > 0 {
			d.Segment.First = r.Segments[kept].First
		}
		r.Segments, r.Round, r.Replaced, r.Purged = slices.Clone(r.Segments[:kept]), nil, now, max(r.Purged, d.Purges)
		if d.Segment.Traces > 0 {
			r.Segments = append(r.Segments, d.Segment)
		}
	}
	return x.blocks, true
}

// abandonRound drops the round, and the segments that have one of some tables. Later rounds index their blocks
// again. The other segments stay complete, because the later of two blocks has their pairs.
func (x *Index) abandonRound(r *root, damaged []string, now time.Time) []numbered {
	r.Segments = slices.DeleteFunc(slices.Clone(r.Segments), func(s segment) bool {
		return slices.Contains(damaged, s.Keys.Name) || slices.Contains(damaged, s.Pairs.Name)
	})
	r.Round, r.Began, r.Replaced = nil, time.Time{}, now
	return slices.DeleteFunc(slices.Clone(x.blocks), func(b numbered) bool {
		i := r.segmentOf(b.number)
		return i == len(r.Segments) || b.number < r.Segments[i].First
	})
}

func (d *round) foundTable(suffix string) table {
	return newTable(d.Name+"."+foundInfix+suffix, 1, d.AtOnce)
}

// pairSources returns the tables that the gather step reads.
func (r *root) pairSources() (list []*table) {
	for i := range r.Round.Found {
		list = append(list, &r.Round.Found[i])
	}
	for i := len(r.Segments) - r.Round.Absorbs; i < len(r.Segments); i++ {
		list = append(list, &r.Segments[i].Pairs)
	}
	return list
}

func bytesOf(list []*table) (n uint64) {
	for _, t := range list {
		n += t.bytes()
	}
	return n
}
