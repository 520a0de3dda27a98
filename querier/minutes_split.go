package querier

import (
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/clewtrace/clew/engine/minutes"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/ctxsort"
	"github.com/clewtrace/clew/storage/trace"
	"github.com/clewtrace/clew/storage/traceindex"
)

// A source counts the edges of what it has of a trace: a client whose server came later speaks with a
// peer there. So traces that lie in several sources are counted as a whole, and what their fragments
// have counted is taken away. Each such trace belongs to the latest set that has some of it, its home.
// The first batch of live columns stands for all: late spans change nearly each between two queries, and a
// table for each would cost more than their few traces.

// home is a set with the split traces that belong to it.
type home struct {
	set    *spanSet
	digest uint64 // of these traces, and of the sets that have each
	starts extent // of all these sets
	// The hashes of the traces. Those of indexed blocks are somewhere else if a newer source has them too.
	indexed  [][]uint64
	others   []uint64
	listedIn map[int32]bool // sources of which one or more have each
}

func (h *home) piece() piece { return piece{h.set.Key, splitPiece, h.digest} }

func (h *home) correction() correction { return correction{h.piece(), h.set, h.starts} }

// homes are those of all traces with a fragment in the time of a request, or at any time.
type homes struct {
	count   *minuteCount
	anyTime bool
	of      map[*spanSet]*home
	moved   map[uint64]bool // hashes of traces that a source has which is not indexed
}

// liveTrace is where live sources have a split trace.
type liveTrace struct {
	sets    []*spanSet
	inRange bool // it may have spans of the time of the request there
}

// note adds traces, given by the sum of their digests, that the same blocks and live sets have. It returns
// their home; nil if they do not matter.
func (hs *homes) note(blocks []*spanSet, live liveTrace, digest uint64) *home {
	sets := append(blocks, live.sets...)
	if len(sets) < 2 || !hs.anyTime && !live.inRange && !slices.ContainsFunc(blocks, hs.count.inRange) {
		return nil
	}
	byAge := func(a, b *spanSet) int { return a.Compare(b.Key) }
	first, last := slices.MinFunc(sets, byAge), slices.MaxFunc(sets, byAge)
	if last.live() {
		last = &hs.count.scan.spanSets[last.source][0]
	}
	h := hs.of[last]
	if h == nil {
		h = &home{set: last, starts: last.starts, listedIn: map[int32]bool{}}
		hs.of[last] = h
	}
	where := uint64(0)
	for _, s := range sets {
		where += s.digest()
		h.starts = h.starts.with(s.starts)
		if s != first { // not the home alone: two traces may have one hash
			h.listedIn[s.source] = true
		}
	}
	h.digest += digest * (where | 1)
	return h
}

// appendBlock adds the set of a source that is a block, unless it is there, has failed or is -1.
func (c *minuteCount) appendBlock(sets []*spanSet, source int32) []*spanSet {
	if source < 0 || c.plan.sources[source].failed {
		return sets
	}
	if set := &c.scan.spanSets[source][0]; !slices.Contains(sets, set) {
		return append(sets, set)
	}
	return sets
}

func (c *minuteCount) findHomes(ctx context.Context, anyTime bool) (*homes, error) {
	hs, split := &homes{c, anyTime, map[*spanSet]*home{}, map[uint64]bool{}}, c.plan.split
	var sets []*spanSet
	for _, m := range split.overlaps() {
		sets = sets[:0]
		for _, part := range m.Parts {
			sets = c.appendBlock(sets, split.sourceOf[part])
		}
		if h := hs.note(sets, liveTrace{}, m.Digest); h != nil {
			h.indexed = append(h.indexed, m.Hashes)
		}
	}
	live, err := c.liveSplitTraces(ctx)
	if err != nil {
		return nil, err
	}
	for rest := split.unindexed.list; len(rest) > 0; {
		hash := rest[0].hash & split.mask
		sets = sets[:0]
		split.eachPart(hash, func(part int) { sets = c.appendBlock(sets, split.sourceOf[part]) })
		hs.note(sets, liveTrace{}, -traceindex.Digest(hash))
		for ; len(rest) > 0 && rest[0].hash&split.mask == hash; rest = rest[1:] {
			if own := c.scan.spanSets[rest[0].list]; len(own) > 0 && !own[0].live() {
				sets = c.appendBlock(sets, rest[0].list)
			}
		}
		hs.moved[hash] = true
		if h := hs.note(sets, live[hash], traceindex.Digest(hash)); h != nil {
			h.others = append(h.others, hash)
		}
	}
	return hs, nil
}

// liveSplitTraces returns those that live sources have, by hash. Each goes by its own times: late spans of a
// block lie in batches of a later time, and would have the block read for every request about that.
func (c *minuteCount) liveSplitTraces(ctx context.Context) (map[uint64]liveTrace, error) {
	split, out := c.plan.split, map[uint64]liveTrace{}
	for _, set := range c.scan.allSets {
		if !set.live() || c.plan.sources[set.source].failed || len(split.unindexed.list) == 0 {
			continue
		}
		t, err := c.scan.opened(set.source).all[set.batch].Traces(ctx) // which are in memory by now
		if err != nil {
			return nil, err
		}
		for at := range t.IDs {
			if hash := traceindex.Hash(&t.IDs[at]); len(split.unindexed.of(hash)) > 0 {
				known, starts := out[hash&split.mask], extent{t.Start[at], t.End[at]}
				if t.Source == 0 { // an ingester of the first release tells ends as they came, which may be before starts
					starts = set.starts
				}
				out[hash&split.mask] = liveTrace{append(known.sets, set), known.inRange || c.overlaps(starts)}
			}
		}
	}
	return out, nil
}

// addSplitTraces corrects the edges of the traces that lie in several sources.
func (c *minuteCount) addSplitTraces(ctx context.Context) error {
	hs, err := c.findHomes(ctx, false)
	if err != nil {
		return err
	}
	unknown, err := c.addRemembered(ctx, slices.Collect(maps.Values(hs.of)), hs)
	if err != nil {
		return err
	}
	// Of a home outside of its time a request needs some traces. What is noted has all, and the others add nothing.
	all := hs
	if slices.ContainsFunc(unknown, func(h *home) bool { return !c.inRange(h.set) && c.mayBeNoted(h.set) }) {
		if all, err = c.findHomes(ctx, true); err == nil {
			unknown, err = c.addRemembered(ctx, unknown, all)
		}
		if err != nil {
			return err
		}
	}
	if unknown, err = addNoted(ctx, c, unknown, func(h *home) correction { return all.of[h.set].correction() }); err != nil {
		return err
	}
	return hs.inWaves(ctx, "calls between blocks", countSplitStep, unknown, hs.correct)
}

// addRemembered adds the pieces that some homes have among others, and returns those of which that is not known.
func (c *minuteCount) addRemembered(ctx context.Context, list []*home, among *homes) (unknown []*home, err error) {
	for _, h := range list {
		if v, ok := c.find(among.of[h.set].piece(), among.of[h.set].starts); !ok {
			unknown = append(unknown, h)
		} else if err := c.add(ctx, v); err != nil {
			return nil, err
		}
	}
	return unknown, nil
}

// inWaves calls do with a few homes at a time, as steps of the plan.
func (hs *homes) inWaves(ctx context.Context, what, step string, list []*home, do func(context.Context, []*home) error) error {
	slices.SortFunc(list, func(a, b *home) int { return b.set.Compare(a.set.Key) }) // neighbours share their sources
	return inWaves(ctx, hs.count, what, list, func(h *home) int32 { return h.set.source }, func(wave []*home) error {
		return hs.count.scan.steps.run(ctx, step, "", func(ctx context.Context, _ *traceql.PlanStep) error { return do(ctx, wave) })
	})
}

// correct makes the pieces of some homes, and adds them.
func (hs *homes) correct(ctx context.Context, wave []*home) error {
	c := hs.count
	failed, tooLarge := c.plan.failures, c.plan.tooLargeTraces
	list, homeOf, err := hs.tracesOf(ctx, wave)
	if err != nil {
		return err
	}
	sum := &splitEdges{homeOfTraces: homeOf, view: c.fine.View}
	for range wave {
		sum.tables = append(sum.tables, minutes.NewTable(c.fine.View))
	}
	if err := c.recount(ctx, list, sum); err != nil {
		return err
	}
	for k, h := range wave {
		whole := failed == c.plan.failures && tooLarge == c.plan.tooLargeTraces
		if err := c.addCorrection(ctx, h.correction(), sum.tables[k], whole); err != nil {
			return err
		}
	}
	return c.plan.checkReadLimit(0, 0)
}

// homeOfTraces tells which of some homes a trace belongs to.
type homeOfTraces struct {
	mask   uint64
	byHash map[uint64]int
}

func (s homeOfTraces) home(id *trace.ID) (k int, ok bool) {
	k, ok = s.byHash[traceindex.Hash(id)&s.mask]
	return k, ok
}

// tracesOf returns the traces of some homes, sorted.
func (hs *homes) tracesOf(ctx context.Context, wave []*home) ([]candidate, homeOfTraces, error) {
	of, listedIn := homeOfTraces{hs.count.plan.split.mask, map[uint64]int{}}, map[int32]bool{}
	for k, h := range wave {
		for _, hash := range slices.Concat(h.indexed...) {
			if !hs.moved[hash] {
				of.byHash[hash] = k
			}
		}
		for _, hash := range h.others {
			of.byHash[hash] = k
		}
		maps.Copy(listedIn, h.listedIn)
	}
	list, err := hs.count.splitTraces(ctx, slices.Collect(maps.Keys(listedIn)), of)
	return list, of, err
}

// splitTraces returns those traces of some sources, sorted, that are wanted and have several fragments.
func (c *minuteCount) splitTraces(ctx context.Context, sources []int32, wanted homeOfTraces) ([]candidate, error) {
	found := make([][]candidate, len(sources))
	err := c.plan.readSources(ctx, sources, func(ctx context.Context, k int, s storage.Source) error {
		own, err := c.scan.open(ctx, sources[k], s)
		if err != nil {
			return err
		}
		for _, b := range own.batches {
			t, err := b.Traces(ctx)
			if err != nil {
				return err
			}
			for at := range t.IDs {
				if _, ok := wanted.home(&t.IDs[at]); ok && !c.plan.excludes(&t.IDs[at]) {
					found[k] = append(found[k], candidateAt(t, uint32(at), sources[k]))
				}
			}
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	list := slices.Concat(found...)
	if err := ctxsort.Func(ctx, list, compareIDs); err != nil {
		return nil, err
	}
	list = slices.CompactFunc(list, func(a, b candidate) bool { return a.id == b.id })
	err = c.plan.locateFragments(ctx, list)
	return slices.DeleteFunc(list, func(t candidate) bool { return t.split == nil }), err
}

// recount adds the edges of whole traces, and takes away what each source has counted of them.
func (c *minuteCount) recount(ctx context.Context, list []candidate, sum *splitEdges) error {
	subtract := func(ctx context.Context, b storage.Batch, places []uint32) error {
		ctx, leave := c.plan.limiter.enter(ctx, b)
		defer leave()
		return sum.count(ctx, b, places, (*minutes.Table).Subtract)
	}
	return c.scan.assembleWith(ctx, list, &excerpting{minutes.EdgeFields, subtract}, func(ctx context.Context, b storage.Batch) error {
		return sum.count(ctx, b, nil, (*minutes.Table).Add)
	})
}

// splitEdges are the pieces of some homes while they are counted. It is safe for concurrent use.
type splitEdges struct {
	homeOfTraces
	view minutes.View

	mu     sync.Mutex
	tables []*minutes.Table // by home
}

// count has the edges of the traces at some places of a batch added or subtracted; nil: of all. After an
// error none are.
func (s *splitEdges) count(ctx context.Context, b storage.Batch, places []uint32, apply func(*minutes.Table, minutes.Packed)) error {
	traces, err := storage.TraceIDsOf(ctx, b)
	if err != nil {
		return err
	}
	own := map[int]*minutes.Table{}
	err = new(minutes.Counter).Edges(ctx, b, func(at int) *minutes.Table {
		if _, there := slices.BinarySearch(places, uint32(at)); places != nil && !there {
			return nil
		}
		k, _ := s.home(&traces.IDs[at])
		if own[k] == nil {
			own[k] = minutes.NewTable(s.view)
		}
		return own[k]
	})
	if err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for k, t := range own {
		apply(s.tables[k], t.Pack())
	}
	return nil
}
