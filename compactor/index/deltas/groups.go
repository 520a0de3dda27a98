package deltas

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/compactor/job"
	"github.com/clewtrace/clew/storage/cache"
	"github.com/clewtrace/clew/storage/crossblock/corrections"
	"github.com/clewtrace/clew/storage/crossblock/duplicates"
	"github.com/clewtrace/clew/storage/crossblock/segments"
	"github.com/clewtrace/clew/storage/manifest"
)

// The edge deltas of a tenant with a segmented trace index are computed for one group of blocks at a time: a
// quarter of the outputs of one merge. The ring divides the groups among the compactors. A visit reads only what
// its blocks depend on, and lists only their objects. Nothing records which groups are done, because the name of
// each object proves that it is current. After a restart, a compactor visits its groups again and computes nothing.
//
// A visit waits for the store nearly all of its time, so visits run beside the merges.

const (
	// groupsPerMerge keeps a visit to about four full blocks, so that the ring divides the work evenly.
	groupsPerMerge = 4
	// groupsInterval is how often a compactor looks for groups to visit.
	groupsInterval = 10 * time.Minute
	// visitsAtOnce leaves enough spare time for a compactor to which the ring has given more than its share.
	visitsAtOnce = 2
	// A tenant's turn ends after tenantTurn, or after maxFailedVisits because the store may be unavailable.
	tenantTurn, maxFailedVisits = time.Hour, 3
	// recentFor is the age up to which groups take their turns in order. It is short, so that the blocks which a
	// deletion has rewritten do not hold up the new ones.
	recentFor = 2 * corrections.MinAge
	// groupTime limits one visit. The next one continues from there.
	groupTime = 2 * time.Hour
	// The neighbors of a group are the blocks that were stored from neighborsBefore it to neighborsAfter it. They
	// have most other fragments of its traces, and the targets of its span links.
	neighborsBefore, neighborsAfter = 2 * time.Hour, 20 * time.Minute
	// sweepDeltasInterval is how often the owner deletes the edge deltas of blocks that are gone, and outdated days.
	sweepDeltasInterval = 6 * time.Hour
)

// revisitAfter has the multiples of compactor.corrections_interval after which a group is visited again, because
// paused traces may have continued in blocks that are not its neighbors.
var revisitAfter = [...]time.Duration{1, 4, 16}

// blockGroup is some of the blocks that were stored at one time.
type blockGroup struct {
	number   int64        // about when they were stored, in Unix nanoseconds
	blocks   []ulid.ULID  // those whose edge deltas are due
	inputs   cache.Digest // a visit is needed when it or blocks changes
	changing bool         // see neighborhood; only new blocks are worth a visit then
}

// dividedState is what a compactor knows of the edge deltas of its groups.
type dividedState struct {
	visited map[int64]blockGroup // as it was at its last complete visit
	retry   map[int64]time.Time  // of groups whose visit has failed
	todo    []blockGroup         // the most urgent last
	planned time.Time            // when todo was made
	swept   time.Time
}

// visit is the outcome of VisitGroup.
type visit struct {
	blockGroup
	more bool
	err  error
}

// UpdateGroups visits this compactor's groups until none is left, or until it is the turn of other tenants. Calls
// must not overlap.
func (ix *Index) UpdateGroups(ctx context.Context) error {
	if ix.Correct == nil || ix.traces.Segments() == nil {
		return nil
	}
	if ix.divided == nil {
		ix.divided = &dividedState{visited: map[int64]blockGroup{}, retry: map[int64]time.Time{}}
	}
	d, began := ix.divided, ix.Now()
	var errs []error
	if ix.Owned() && began.Sub(d.swept) >= sweepDeltasInterval {
		d.swept = began
		if err := ix.Delete(ctx, func(corrections.Name) bool { return false }); err != nil {
			errs = append(errs, err)
		}
	}
	running, ended := map[int64]bool{}, make(chan visit)
	for {
		if x := ix.traces.Segments(); x != nil && ix.Now().Sub(d.planned) >= groupsInterval {
			if s, err := ix.Manifest(ctx); err != nil {
				errs = append(errs, err)
			} else {
				d.todo, d.planned = d.outdated(ix.dueGroups(s, x), ix.Now()), ix.Now()
				d.todo = slices.DeleteFunc(d.todo, func(g blockGroup) bool { return running[g.number] })
			}
		}
		for len(running) < visitsAtOnce && len(d.todo) > 0 && ctx.Err() == nil && len(errs) < maxFailedVisits && ix.Now().Sub(began) < tenantTurn {
			g := d.todo[len(d.todo)-1]
			d.todo, running[g.number] = d.todo[:len(d.todo)-1], true
			go func() {
				more, err := ix.VisitGroup(ctx, g.blocks)
				ended <- visit{g, more, err}
			}()
		}
		if len(running) == 0 {
			return errors.Join(errs...)
		}
		v := <-ended
		delete(running, v.number)
		switch {
		case v.err != nil:
			d.retry[v.number], errs = ix.Now().Add(correctAgain), append(errs, v.err)
		case v.more:
			d.todo = append(d.todo, v.blockGroup)
		default:
			d.visited[v.number] = v.blockGroup
		}
	}
}

// outdated returns those of a compactor's groups that need a visit, the most urgent last. It forgets the groups
// that are not in own.
//
// Recent groups with new blocks come first, in the order in which they became due. A backlog of older ones
// follows, newest first, and then the groups whose edge deltas may only be outdated.
func (d *dividedState) outdated(own []blockGroup, now time.Time) []blockGroup {
	maps.DeleteFunc(d.retry, func(_ int64, at time.Time) bool { return !now.Before(at) })
	maps.DeleteFunc(d.visited, func(number int64, _ blockGroup) bool {
		_, found := slices.BinarySearchFunc(own, number, func(g blockGroup, n int64) int { return cmp.Compare(g.number, n) })
		return !found
	})
	var again, backlog, recent []blockGroup
	for _, g := range own {
		last := d.visited[g.number]
		switch _, failed := d.retry[g.number]; {
		case failed:
		case !slices.Equal(last.blocks, g.blocks) && now.Sub(time.Unix(0, g.number)) < recentFor:
			recent = append(recent, g)
		case !slices.Equal(last.blocks, g.blocks):
			backlog = append(backlog, g)
		case last.inputs != g.inputs && !g.changing:
			again = append(again, g)
		}
	}
	slices.Reverse(recent)
	return slices.Concat(again, backlog, recent)
}

// storedTogether is the blocks with traces that were stored at one time.
type storedTogether struct {
	at        int64 // rounded, to leave room for the numbers of their groups
	blocks    []*manifest.Entry
	unindexed bool // the trace index is still to cover one of them
	unmerged  bool // and that one is still to be merged
	unthinned bool // no retention rule has ended for one of them
}

func (t *storedTogether) newest() ulid.ULID { return t.blocks[len(t.blocks)-1].ID }

// byTimeStored groups the blocks of a manifest, oldest first.
func byTimeStored(s *manifest.State, x *segments.Index) []*storedTogether {
	all := map[int64]*storedTogether{}
	of := func(e *manifest.Entry) *storedTogether {
		at := e.Committed - e.Committed%groupsPerMerge
		if all[at] == nil {
			all[at] = &storedTogether{at: at}
		}
		return all[at]
	}
	for _, e := range s.Blocks {
		if e.Traces() > 0 {
			t := of(e)
			t.blocks, t.unthinned = append(t.blocks, e), t.unthinned || e.Thinning == nil
		}
	}
	for _, e := range x.Lacking(s.Blocks) {
		if !x.Tried(e.ID) {
			t := of(e)
			t.unindexed, t.unmerged = true, t.unmerged || e.Level < manifest.HourLevel
		}
	}
	return slices.SortedFunc(maps.Values(all), func(a, b *storedTogether) int { return cmp.Compare(a.at, b.at) })
}

// neighborhood describes the neighbors of some blocks.
type neighborhood struct {
	// newest changes when a neighbor is merged, thinned or rewritten. It ignores those that expire, because the
	// blocks would then expire soon after their visit.
	newest ulid.ULID
	// tooEarly is true if a neighbor is still to be merged, or if the blocks are about to be thinned as an earlier
	// neighbor has been.
	tooEarly bool
	// changing is true if a neighbor is so new that the trace index lacks it. More changes are then likely.
	changing bool
}

func neighborsOf(list []*storedTogether, n int) (h neighborhood) {
	own := list[n]
	first, _ := slices.BinarySearchFunc(list, own.at-int64(neighborsBefore), func(t *storedTogether, at int64) int { return cmp.Compare(t.at, at) })
	for k := first; k < len(list) && list[k].at <= own.at+int64(neighborsAfter); k++ {
		t := list[k]
		h.tooEarly, h.changing = h.tooEarly || t.unmerged || k < n && own.unthinned && !t.unthinned, h.changing || t.unindexed
		if t.newest().Compare(h.newest) > 0 {
			h.newest = t.newest()
		}
	}
	return h
}

// dueGroups returns this compactor's groups whose edge deltas can be computed, oldest first.
func (ix *Index) dueGroups(s *manifest.State, x *segments.Index) (groups []blockGroup) {
	if ix.Config.CorrectionsInterval <= 0 {
		return nil
	}
	owns, anchors := ix.OwnerOf("deltas"), anchorsOf(s)
	list, now, common := byTimeStored(s, x), ix.Now(), cache.With(cache.DigestOf(x.Purged), ix.Rules(ix.ID).ID())
	for n, t := range list {
		// By then the hour has its duplicate index, which saves comparing the blocks.
		age := now.Sub(duplicates.HourOf(t.blocks[0]).End()) - corrections.MinAge
		if age < 0 { // each new block has a time of its own, so there are too many to look at all their neighbors
			continue
		}
		neighbors := neighborsOf(list, n)
		if neighbors.tooEarly {
			continue
		}
		inputs := cache.With(common, neighbors.newest)
		for _, intervals := range revisitAfter {
			inputs = cache.With(inputs, age/intervals >= ix.Config.CorrectionsInterval)
		}
		for k := range int64(groupsPerMerge) {
			g := blockGroup{number: t.at + k, inputs: inputs, changing: neighbors.changing}
			if !owns(g.number) {
				continue
			}
			for _, e := range t.blocks {
				if int64(e.ID[15])%groupsPerMerge == k && corrections.Due(e, now) && x.Covers(e.ID) {
					g.blocks = append(g.blocks, e.ID)
				}
			}
			// Any block of a day may outdate its summaries. Thinning and expiry do so every hour, too often to follow.
			if slices.ContainsFunc(t.blocks, func(e *manifest.Entry) bool { return anchors[dayOf(e)] == e && slices.Contains(g.blocks, e.ID) }) {
				g.inputs = cache.With(inputs, age/ix.Config.CorrectionsInterval)
			}
			if len(g.blocks) > 0 {
				groups = append(groups, g)
			}
		}
	}
	return groups
}

// VisitGroup stores the missing edge deltas of some blocks, and deletes their outdated ones. more is true if it
// must be called again.
func (ix *Index) VisitGroup(ctx context.Context, blocks []ulid.ULID) (more bool, err error) {
	s, err := ix.Manifests.Read(ctx, ix.ID, job.PurgeInterval)
	if err != nil {
		return false, err
	}
	known := &correctedBlocks{stored: map[corrections.Name]bool{}, made: map[corrections.Name]int{}}
	for _, b := range blocks {
		names, err := corrections.OfBlock(ctx, ix.Store, ix.ID, b)
		if err != nil {
			return false, err
		}
		for _, n := range names {
			known.stored[n] = true
		}
	}
	notes, before := &groupNotes{storedNotes{ix, known, map[corrections.Name]bool{}}, blocks, s.LastTombstone}, len(known.stored)
	switch more, err = ix.runCorrector(ctx, notes, groupTime); {
	case errors.Is(err, errDeletedMeanwhile):
		return true, nil
	case err != nil:
		return false, err
	case more && len(known.stored) == before:
		return false, errors.New("the edge deltas of block " + blocks[0].String() + " take longer than " + groupTime.String())
	case more:
		return true, nil
	}
	return false, ix.keepCorrections(ctx, known, notes.isCurrent)
}

var errDeletedMeanwhile = errors.New("traces were deleted while the edge deltas were computed")

// groupNotes implements corrections.Sink for the blocks of a group.
type groupNotes struct {
	storedNotes
	blocks        []ulid.ULID
	lastTombstone uint64 // when the visit began
}

func (g *groupNotes) Blocks() []ulid.ULID { return g.blocks }

// Put stores nothing that was computed before a deletion. The owner may have purged the edge deltas since.
func (g *groupNotes) Put(ctx context.Context, n corrections.Name, counts []byte) error {
	s, err := g.ix.Manifests.Read(ctx, g.ix.ID, job.PurgeInterval)
	if err != nil {
		return err
	} else if s.LastTombstone != g.lastTombstone {
		return errDeletedMeanwhile
	}
	return g.storedNotes.Put(ctx, n, counts)
}
