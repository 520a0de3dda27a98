package summaries

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/storage/cache"
	"github.com/clewtrace/clew/storage/crossblock/corrections"
	"github.com/clewtrace/clew/storage/crossblock/duplicates"
	"github.com/clewtrace/clew/storage/crossblock/segments"
	"github.com/clewtrace/clew/storage/manifest"
)

// The edge deltas of a tenant with a segmented trace index are computed for one group of blocks at a time: a
// quarter of the outputs of one merge. The ring divides the groups among the compactors. A visit reads only what
// its blocks depend on, and lists only their objects. After a restart, a compactor visits its groups again and
// computes nothing.
//
// A visit waits for the store nearly all of its time, so visits run beside the merges.

const (
	// groupsPerMerge keeps a visit to about four full blocks, so that the ring divides the work evenly.
	groupsPerMerge = 4
	// recentFor is the age up to which groups take their turns in order. It is short, so that the blocks which a
	// deletion has rewritten do not hold up the new ones.
	recentFor = 2 * corrections.MinAge
	// The neighbors of a group are the blocks that were stored from neighborsBefore it to neighborsAfter it. They
	// have most other fragments of its traces, and the targets of its span links.
	neighborsBefore, neighborsAfter = 2 * time.Hour, 20 * time.Minute
	// pruneInterval is how often the owner deletes the objects of blocks that are gone, and outdated days.
	pruneInterval = 6 * time.Hour
)

// Two visits at once leave enough spare time for a compactor to which the ring has given more than its share.
var groupPace = pace{atOnce: 2, visitTime: 2 * time.Hour, turnTime: time.Hour, maxErrors: 3, lastRetry: firstRetry, planTime: 10 * time.Minute}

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

// groupPlan is what a compactor knows of its groups.
type groupPlan struct {
	queue   queue
	visited map[int64]blockGroup // as it was at its last complete visit
	pruned  time.Time
}

// UpdateGroups keeps the kinds that are not local, for this compactor's groups of a tenant with a segmented trace
// index.
func (k *Keeper) UpdateGroups(ctx context.Context) (err error) {
	if k.Correct == nil || k.ID.IsLogs() || k.traces.Segments() == nil {
		return nil
	}
	if k.groups == nil {
		k.groups = &groupPlan{visited: map[int64]blockGroup{}}
	}
	if k.Owned() && k.Now().Sub(k.groups.pruned) >= pruneInterval {
		k.groups.pruned = k.Now()
		err = k.Prune(ctx, Change{Loss: Expired})
	}
	return errors.Join(err, k.takeTurn(ctx, &k.groups.queue, &groupPace, k.planGroups))
}

// VisitGroup is one visit of UpdateGroups. more is true if it must be repeated.
func (k *Keeper) VisitGroup(ctx context.Context, blocks []ulid.ULID) (more bool, err error) {
	var r reader
	defer r.close()
	return k.visit(ctx, &r, group{blocks: blocks}, &groupPace)
}

func (k *Keeper) planGroups(ctx context.Context) (groups []group, err error) {
	x := k.traces.Segments()
	s, err := k.Manifest(ctx)
	if err != nil || x == nil {
		return nil, err
	}
	for _, g := range k.groups.outdated(k.dueGroups(s, x), k.Now()) {
		groups = append(groups, group{id: g.number, blocks: g.blocks, done: func() { k.groups.visited[g.number] = g }})
	}
	return groups, nil
}

// outdated returns those of a compactor's groups that need a visit, the most urgent last. It forgets the groups
// that are not in own.
//
// Recent groups with new blocks come first, in the order in which they became due. A backlog of older ones
// follows, newest first, and then the groups whose edge deltas may only be outdated.
func (p *groupPlan) outdated(own []blockGroup, now time.Time) []blockGroup {
	maps.DeleteFunc(p.visited, func(number int64, _ blockGroup) bool {
		_, found := slices.BinarySearchFunc(own, number, func(g blockGroup, n int64) int { return cmp.Compare(g.number, n) })
		return !found
	})
	var again, backlog, recent []blockGroup
	for _, g := range own {
		last := p.visited[g.number]
		switch {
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
func (k *Keeper) dueGroups(s *manifest.State, x *segments.Index) (groups []blockGroup) {
	if k.Config.CorrectionsInterval <= 0 {
		return nil
	}
	owns := k.OwnerOf("deltas")
	anchors := anchorsOf(s)
	list := byTimeStored(s, x)
	now := k.Now()
	common := cache.With(cache.DigestOf(x.Purged), k.Rules(k.ID).ID())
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
			inputs = cache.With(inputs, age/intervals >= k.Config.CorrectionsInterval)
		}
		for quarter := range int64(groupsPerMerge) {
			g := blockGroup{number: t.at + quarter, inputs: inputs, changing: neighbors.changing}
			if !owns(g.number) {
				continue
			}
			for _, e := range t.blocks {
				if int64(e.ID[15])%groupsPerMerge == quarter && corrections.Due(e, now) && x.Covers(e.ID) {
					g.blocks = append(g.blocks, e.ID)
				}
			}
			// Any block of a day may outdate its summaries. Thinning and expiry do so every hour, too often to follow.
			if slices.ContainsFunc(t.blocks, func(e *manifest.Entry) bool { return anchors[dayOf(e)] == e && slices.Contains(g.blocks, e.ID) }) {
				g.inputs = cache.With(inputs, age/k.Config.CorrectionsInterval)
			}
			if len(g.blocks) > 0 {
				groups = append(groups, g)
			}
		}
	}
	return groups
}

// anchorsOf returns the block after which the summaries of each day are named, by the number of the day.
func anchorsOf(s *manifest.State) map[uint64]*manifest.Entry {
	anchors := map[uint64]*manifest.Entry{}
	for _, e := range s.Blocks {
		best := anchors[dayOf(e)]
		if e.Normal.Traces > 0 && (best == nil || corrections.CompareAnchors(e, best) > 0) {
			anchors[dayOf(e)] = e
		}
	}
	return anchors
}

func dayOf(e *manifest.Entry) uint64 { return e.Normal.MaxStart / corrections.DayLength }
