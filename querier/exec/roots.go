package exec

import (
	"context"
	"slices"
	"sync/atomic"

	"github.com/clewtrace/clew/internal/engine/compare"
	"github.com/clewtrace/clew/internal/engine/plan"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/querier/snapshot"
	"github.com/clewtrace/clew/querier/split"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/querier/view"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/cache"
	"github.com/clewtrace/clew/storage/crossblock/traceindex"
	"github.com/clewtrace/clew/storage/trace"
)

const rootsStep = "find roots of traces of several sources"

// cachedRootsHold says for the split traces of an owner whether their roots hold. It serves all queries.
var cachedRootsHold = cache.Kind[bool]{Name: "roots_hold", Size: func(bool) int64 { return 0 }}

// rootsHold reports whether every root in a time range is still a root after split traces are
// joined. sources are those of the range. See metrics.Aggregator.TrustingRoots.
func rootsHold(ctx context.Context, s *view.Set, sources []int32, within storage.TimeRange) (bool, error) {
	s.WillScan(sources)
	if found, err := s.AnyOutdated(ctx, sources); found || err != nil {
		return false, err
	}
	if err := s.Split.Find(ctx, sources); err != nil {
		return false, err
	}
	if _, err := s.AllParts(ctx); err != nil {
		return false, err
	}
	all, err := s.Owners(ctx, within, nil)
	if err != nil {
		return false, err
	}
	keyOf := func(o *split.Owner) cache.Key {
		return cache.Key{Tenant: s.Tenant, Query: s.Digest(), Inputs: cache.With(cache.DigestOf(o.Part.Key), o.Digest)}
	}
	var unknown []*split.Owner
	for _, o := range all.Of {
		if hold, ok := cachedRootsHold.Get(s.Cache, keyOf(o)); !ok {
			unknown = append(unknown, o)
		} else if !hold {
			return false, nil
		}
	}
	holding := 0
	err = s.EachOwner(ctx, "roots of traces in several blocks", rootsStep, all, unknown,
		func(ctx context.Context, owners []*split.Owner, traces []split.Trace, ownerOf split.OwnerOf, complete func() bool) error {
			broken := make([]atomic.Bool, len(owners))
			check := func(ctx context.Context, b storage.Batch, traces []uint32) error {
				return eachAdopting(ctx, b, traces, func(id *trace.ID) {
					k, _ := ownerOf(id)
					broken[k].Store(true)
				})
			}
			// Fragments are checked too, because a cycle in the whole trace may be cut at such a span.
			err := s.Join(ctx, traces, view.Joining{Fragments: check, Whole: func(ctx context.Context, b storage.Batch) error { return check(ctx, b, nil) }})
			for k := 0; k < len(owners) && err == nil && complete(); k++ {
				if cachedRootsHold.Put(s.Cache, keyOf(owners[k]), !broken[k].Load()); !broken[k].Load() {
					holding++
				}
			}
			return err
		})
	return holding == len(unknown), err
}

// eachAdopting calls yield for each trace in which a span without a parent ID has a parent. It
// looks at the traces at some indexes of a batch, or at all if traces is nil.
func eachAdopting(ctx context.Context, b storage.Batch, traces []uint32, yield func(*trace.ID)) error {
	t, err := storage.TraceIDsOf(ctx, b)
	if err != nil {
		return err
	}
	p, err := storage.ParentlessOf(ctx, b)
	for at := 0; at < len(t.IDs) && err == nil; at++ {
		from, to := int(t.First[at]), int(t.First[at+1])
		if _, there := slices.BinarySearch(traces, uint32(at)); (there || traces == nil) && p.All.CountRange(from, to) != p.Roots.CountRange(from, to) {
			yield(&t.IDs[at])
		}
	}
	return err
}

// rootFinder gives a compare() the roots of split traces. That is all it needs of a whole trace,
// so each span can then be counted where it lies.
type rootFinder struct {
	set     *view.Set
	roots   *compare.SplitRoots
	charged int64
}

// find sets the roots of the split traces in some sources. It is Job.BeforeRound.
func (f *rootFinder) find(ctx context.Context, sources []int32) error {
	s := f.set
	if err := s.Split.Find(ctx, s.InPass()); err != nil {
		return err
	}
	if err := s.FindOutdated(ctx, sources); err != nil {
		return err
	}
	sources = slices.DeleteFunc(s.Working(sources), func(i int32) bool { return s.Split.Digest(i) == cache.Digest{} })
	if len(sources) == 0 {
		return nil
	}
	return s.Step(ctx, rootsStep, "", func(ctx context.Context, _ *traceql.PlanStep) error {
		list, err := s.TracesIn(ctx, sources, func(id *trace.ID) bool { return s.Split.Has(traceindex.Hash(id)) && !f.roots.Has(*id) })
		if err != nil {
			return err
		}
		return f.resolve(ctx, list)
	})
}

// resolve sets the roots of some located traces.
func (f *rootFinder) resolve(ctx context.Context, list []split.Trace) error {
	unclear, err := f.set.KnownRoots(ctx, list, f.roots.Set)
	if err != nil {
		return err
	}
	if err := f.set.Join(ctx, unclear, view.Joining{Whole: f.roots.SetAll}); err != nil {
		return err
	}
	return f.charge(ctx)
}

func (f *rootFinder) charge(ctx context.Context) error {
	more := f.roots.MemoryUsed() - f.charged
	f.charged += more
	return memory.Of(ctx).Query().Charge(more)
}

// divide shares the query with other queriers, if its task says so. The shards cannot see live spans, so the lead
// tells them the roots of the traces that those continue.
func (f *rootFinder) divide(ctx context.Context, within storage.TimeRange, cost plan.Cost) error {
	if h := f.set.Handover(); h != nil {
		if err := f.takeOver(ctx, h); err != nil {
			return err
		}
	}
	return f.set.DivideTracesWith(ctx, within, cost, func(h *plan.Handover, list []split.Trace) error {
		return f.handOver(ctx, h, list)
	})
}

// handOver adds the roots of some located traces to a handover.
func (f *rootFinder) handOver(ctx context.Context, h *plan.Handover, list []split.Trace) error {
	if err := f.resolve(ctx, list); err != nil {
		return err
	}
	ids := make([]trace.ID, len(list))
	for k := range list {
		ids[k] = list[k].ID
	}
	byRoot := map[compare.Root][][16]byte{}
	for k, root := range f.roots.Lookup(ids) {
		if root != nil { // otherwise all sources of the trace have failed
			byRoot[*root] = append(byRoot[*root], ids[k])
		}
	}
	size := 0
	for root, traces := range byRoot {
		h.Roots = append(h.Roots, plan.SharedRoot{Name: root.Name, Service: root.Service, Exists: root.Exists, Traces: traces})
		size += len(root.Name) + len(root.Service)
	}
	if size > maxRootBytes {
		return snapshot.ErrCannotLead
	}
	return nil
}

// maxRootBytes limits the names in a handover, which is part of the request of every shard.
const maxRootBytes = 1 << 20

// takeOver sets the roots that a handover lists for the traces of this shard.
func (f *rootFinder) takeOver(ctx context.Context, h *plan.Handover) error {
	for _, root := range h.Roots {
		for _, id := range root.Traces {
			if f.set.Shard.Has((*trace.ID)(&id)) {
				f.roots.Set(id, compare.Root{Name: root.Name, Service: root.Service, Exists: root.Exists})
			}
		}
	}
	return f.charge(ctx)
}
