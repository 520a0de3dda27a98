package rollup

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/clewtrace/clew/querier/exec"
	"github.com/clewtrace/clew/querier/split"
	"github.com/clewtrace/clew/querier/view"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/crossblock/corrections"
	"github.com/clewtrace/clew/storage/rollups"
)

// A part counts the edges of its fragment of a trace. A client whose server span is in another part
// therefore seems to call an external peer. The correction adds the edges of each whole split
// trace, and subtracts those that its fragments have counted.
//
// In a query that is sharded by block, the shard of a block cannot know which live spans another shard has
// seen. It therefore corrects its traces as if they had none. The lead, or the shard that has the trace's ID,
// subtracts that correction, and adds the one for all fragments.

func (q *query) splitCorrection(o *split.Owner) correction {
	return q.correctionOf(corrections.Split, o.Part, o.Digest, o.Starts)
}

// addSplitEdges adds the corrections for split traces.
func (q *query) addSplitEdges(ctx context.Context) error {
	s := q.set
	inRange, err := s.Owners(ctx, q.within, q.share)
	if err != nil {
		return err
	}
	own := slices.Collect(maps.Values(inRange.Of))
	if q.share == nil {
		own = slices.DeleteFunc(own, func(o *split.Owner) bool { return !s.Owns(o.Part.Source) })
	}
	unknown, err := addCached(ctx, q, own, q.splitCorrection)
	if err != nil {
		return err
	}
	whole, err := q.wholeOwners(ctx, unknown)
	of := func(o *split.Owner) correction { return q.splitCorrection(cmp.Or(whole[o], o)) }
	if err == nil && len(whole) > 0 {
		unknown, err = addCached(ctx, q, unknown, of)
	}
	if err == nil {
		unknown, err = startStored(ctx, q, unknown, of)()
	}
	if err != nil {
		return err
	}
	for _, o := range unknown {
		q.requestAhead(o.Holders(), nil)
	}
	var live []*split.Owner
	if s.ByBlock() { // a trace may have an owner of each kind, so they cannot be in one round
		live = slices.DeleteFunc(slices.Clone(unknown), func(o *split.Owner) bool { return !o.Part.Live() })
		unknown = slices.DeleteFunc(unknown, func(o *split.Owner) bool { return o.Part.Live() })
	}
	for _, owners := range [][]*split.Owner{live, unknown} {
		if err := s.EachOwner(ctx, "calls between blocks", exec.SplitStep, inRange, owners, q.correctOwners); err != nil {
			return err
		}
	}
	return q.addOutdatedEdges(ctx)
}

// wholeOwners returns some owners outside the range of the request with all of their traces. The request needs
// only some of these. The stored correction has all, and serves as well, because the others add nothing within
// the range.
func (q *query) wholeOwners(ctx context.Context, owners []*split.Owner) (map[*split.Owner]*split.Owner, error) {
	s := q.set
	owners = slices.DeleteFunc(slices.Clone(owners), func(o *split.Owner) bool { return s.HasSpansIn(o.Part, q.within) || !q.mayBeStored(o.Part) })
	if q.share != nil {
		var err error
		if owners, err = q.share.Complete(ctx, owners); err == nil && len(owners) > 0 {
			q.parts, err = s.AllParts(ctx)
		}
		if err != nil {
			return nil, err
		}
	}
	if len(owners) == 0 {
		return nil, nil
	}
	all, err := s.Owners(ctx, storage.TimeRange{}, nil)
	whole := map[*split.Owner]*split.Owner{}
	for k := 0; k < len(owners) && err == nil; k++ {
		whole[owners[k]] = all.Of[owners[k].Part]
	}
	return whole, err
}

// inBlocks returns the traces that are split between blocks of the manifest, without their other fragments.
func (q *query) inBlocks(traces []split.Trace) (out []split.Trace) {
	for _, t := range traces {
		if t, ok := t.Only(q.set.InManifest); ok {
			out = append(out, t)
		}
	}
	return out
}

// correctOwners computes and adds the corrections of some owners.
func (q *query) correctOwners(ctx context.Context, owners []*split.Owner, traces []split.Trace, ownerOf split.OwnerOf, complete func() bool) error {
	sum := &splitEdges{ownerOf: ownerOf, view: q.fine.View}
	for range owners {
		sum.tables = append(sum.tables, rollups.NewTable(q.fine.View))
	}
	var err error
	switch {
	case !q.set.ByBlock():
		err = q.join(ctx, sum, traces, (*rollups.Table).Add, (*rollups.Table).Subtract)
	case !owners[0].Part.Live():
		err = q.join(ctx, sum, q.inBlocks(traces), (*rollups.Table).Add, (*rollups.Table).Subtract)
	default:
		traces = slices.DeleteFunc(traces, func(t split.Trace) bool { return !q.set.LiveShard().Has(&t.ID) }) // their hashes may collide
		if err = q.join(ctx, sum, traces, (*rollups.Table).Add, (*rollups.Table).Subtract); err == nil {
			err = q.join(ctx, sum, q.inBlocks(traces), (*rollups.Table).Subtract, (*rollups.Table).Add)
		}
	}
	for k := 0; k < len(owners) && err == nil; k++ {
		err = q.addCorrection(ctx, q.splitCorrection(owners[k]), sum.tables[k], complete())
	}
	return err
}

// join counts the edges of some whole traces and those of their fragments, and applies them to sum.
func (q *query) join(ctx context.Context, sum *splitEdges, traces []split.Trace, whole, fragments func(*rollups.Table, rollups.Packed)) error {
	return q.set.Join(ctx, traces, view.Joining{
		Fields: q.prefetched(rollups.EdgeFields(q.set.Derived), rollups.AllEdgeFields(q.set.Derived)),
		Ahead:  q.allFields(),
		Whole:  func(ctx context.Context, b storage.Batch) error { return sum.count(ctx, b, nil, whole) },
		Fragments: func(ctx context.Context, b storage.Batch, traces []uint32) error {
			ctx, leave := q.set.EnterBatch(ctx, b)
			defer leave()
			return sum.count(ctx, b, traces, fragments)
		},
	})
}

// splitEdges are the corrections of some owners while they are counted. It is safe for concurrent use.
type splitEdges struct {
	ownerOf split.OwnerOf
	view    rollups.View

	mu     sync.Mutex
	tables []*rollups.Table // by owner
}

// count adds or subtracts the edges of the traces at some indexes of a batch, or of all if traces
// is nil. After an error it has changed nothing.
func (s *splitEdges) count(ctx context.Context, b storage.Batch, traces []uint32, apply func(*rollups.Table, rollups.Packed)) error {
	rows, err := storage.TraceIDsOf(ctx, b)
	if err != nil {
		return err
	}
	own := map[int]*rollups.Table{}
	err = rollups.CountEdges(ctx, b, func(at int) *rollups.Table {
		if _, there := slices.BinarySearch(traces, uint32(at)); traces != nil && !there {
			return nil
		}
		k, _ := s.ownerOf(&rows.IDs[at])
		if own[k] == nil {
			own[k] = rollups.NewTable(s.view)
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
