package compactor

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
	"github.com/clewtrace/clew/storage/deletion"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/tenant"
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
	// sweepDeltasInterval is how often the owner deletes the edge deltas of blocks that are gone.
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

// correctSegmented computes this compactor's edge deltas of the tenants whose segmented index it has read.
func (c *Compactor) correctSegmented(ctx context.Context) error {
	if c.opts.Correct == nil {
		return nil
	}
	states := map[tenant.ID]*dividedState{}
	c.mu.Lock()
	for id, w := range c.tenants {
		if w.segments.index == nil {
			w.segments.deltas = nil
			continue
		} else if w.segments.deltas == nil {
			w.segments.deltas = &dividedState{visited: map[int64]blockGroup{}, retry: map[int64]time.Time{}}
		}
		states[id] = w.segments.deltas
	}
	c.mu.Unlock()
	return eachTenant(ctx, slices.Collect(maps.Keys(states)), func(id tenant.ID) error { return c.correctGroups(ctx, id, states[id]) })
}

// visit is the outcome of visitGroup.
type visit struct {
	blockGroup
	more bool
	err  error
}

// correctGroups visits this compactor's groups until none is left, or until it is the turn of other tenants.
func (c *Compactor) correctGroups(ctx context.Context, id tenant.ID, d *dividedState) error {
	began := c.now()
	var errs []error
	if c.owns(id) && began.Sub(d.swept) >= sweepDeltasInterval {
		d.swept = began
		if err := c.deleteDeltas(ctx, id, func(corrections.Name) bool { return false }); err != nil {
			errs = append(errs, err)
		}
	}
	running, ended := map[int64]bool{}, make(chan visit)
	for {
		if x := c.segmentsOf(id); x != nil && c.now().Sub(d.planned) >= groupsInterval {
			if s, err := c.readManifest(ctx, id); err != nil {
				errs = append(errs, err)
			} else {
				d.todo, d.planned = d.outdated(c.dueGroups(id, s, x), c.now()), c.now()
				d.todo = slices.DeleteFunc(d.todo, func(g blockGroup) bool { return running[g.number] })
			}
		}
		for len(running) < visitsAtOnce && len(d.todo) > 0 && ctx.Err() == nil && len(errs) < maxFailedVisits && c.now().Sub(began) < tenantTurn {
			g := d.todo[len(d.todo)-1]
			d.todo, running[g.number] = d.todo[:len(d.todo)-1], true
			go func() {
				more, err := c.visitGroup(ctx, id, g.blocks)
				ended <- visit{g, more, err}
			}()
		}
		if len(running) == 0 {
			return errors.Join(errs...)
		}
		v := <-ended
		switch delete(running, v.number); {
		case v.err != nil:
			d.retry[v.number], errs = c.now().Add(correctAgain), append(errs, v.err)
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
			t.unindexed, t.unmerged = true, t.unmerged || e.Level < hour.level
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
func (c *Compactor) dueGroups(id tenant.ID, s *manifest.State, x *segments.Index) (groups []blockGroup) {
	if c.cfg.CorrectionsInterval <= 0 {
		return nil
	}
	owns := func(int64) bool { return c.owns(id) }
	if c.isLarge(id) {
		owns = c.ownerOf(id, "deltas")
	}
	list, now, common := byTimeStored(s, x), c.now(), cache.With(cache.DigestOf(x.Purged), c.opts.Rules(id).ID())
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
			inputs = cache.With(inputs, age/intervals >= c.cfg.CorrectionsInterval)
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
			if len(g.blocks) > 0 {
				groups = append(groups, g)
			}
		}
	}
	return groups
}

// visitGroup stores the missing edge deltas of some blocks, and deletes their outdated ones. more is true if it
// must be called again.
func (c *Compactor) visitGroup(ctx context.Context, id tenant.ID, blocks []ulid.ULID) (more bool, err error) {
	s, err := c.manifests.Read(ctx, id, purgeInterval)
	if err != nil {
		return false, err
	}
	known := &correctedBlocks{stored: map[corrections.Name]bool{}, made: map[corrections.Name]int{}}
	for _, b := range blocks {
		names, err := corrections.OfBlock(ctx, c.store, id, b)
		if err != nil {
			return false, err
		}
		for _, n := range names {
			known.stored[n] = true
		}
	}
	notes, before := &groupNotes{storedNotes{c, id, known, map[corrections.Name]bool{}}, blocks, s.LastTombstone}, len(known.stored)
	switch more, err = c.runCorrector(ctx, id, notes, groupTime); {
	case errors.Is(err, errDeletedMeanwhile):
		return true, nil
	case err != nil:
		return false, err
	case more && len(known.stored) == before:
		return false, errors.New("the edge deltas of block " + blocks[0].String() + " take longer than " + groupTime.String())
	case more:
		return true, nil
	}
	return false, c.keepCorrections(ctx, id, known, func(n corrections.Name) bool { return notes.current[n] })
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
	s, err := g.c.manifests.Read(ctx, g.tenant, purgeInterval)
	if err != nil {
		return err
	} else if s.LastTombstone != g.lastTombstone {
		return errDeletedMeanwhile
	}
	return g.storedNotes.Put(ctx, n, counts)
}

// deleteDeltas deletes the edge deltas of the blocks that are not in the manifest, and those with counts that
// alsoIf selects.
func (c *Compactor) deleteDeltas(ctx context.Context, id tenant.ID, alsoIf func(corrections.Name) bool) error {
	selected := map[corrections.Name]bool{}
	if err := corrections.Each(ctx, c.store, id, func(n corrections.Name, empty bool) { selected[n] = !empty && alsoIf(n) }); err != nil || len(selected) == 0 {
		return err
	}
	s, err := c.manifests.Read(ctx, id, 0) // it has the blocks of all that were listed, unless they are gone
	if err != nil {
		return err
	}
	return c.keepCorrections(ctx, id, &correctedBlocks{stored: selected}, func(n corrections.Name) bool { return !selected[n] && s.Block(n.Block) != nil })
}

// purgeDeltas deletes the edge deltas that may contain deleted data. The compactors compute them again when the
// trace index has been purged.
//
// Every block with a fragment of a deleted trace was rewritten, so the deltas of split traces and of duplicates
// go with their blocks. But a span link may lead to a deleted trace from any block, and a redacted attribute may
// be in only one fragment.
func (r *round) purgeDeltas(ctx context.Context) error {
	if len(r.leftovers.corrections) == 0 {
		return nil
	}
	redacts := r.any(func(d *deletion.Record) bool { return d.Attribute != "" })
	err := r.c.deleteDeltas(ctx, r.tenant, func(n corrections.Name) bool {
		return n.Kind != corrections.Duplicates && (n.Kind != corrections.Split || redacts)
	})
	if err == nil {
		r.leftovers.corrections = nil
	}
	return err
}
