package rollup

import (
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

func (q *query) splitCorrection(o *split.Owner) correction {
	return correction{corrections.Split, o.Part, o.Digest + weightsDigest(q.set.Derived), o.Starts}
}

// addSplitEdges adds the corrections for split traces.
func (q *query) addSplitEdges(ctx context.Context) error {
	s := q.set
	inRange, err := s.Owners(ctx, q.within)
	if err != nil {
		return err
	}
	among := inRange
	of := func(o *split.Owner) correction { return q.splitCorrection(among.Of[o.Part]) }
	unknown, err := addCached(ctx, q, slices.Collect(maps.Values(inRange.Of)), of)
	if err != nil {
		return err
	}
	// The request needs only some traces of an owner outside its range. The stored correction has
	// all of them, and serves as well, because the others add nothing within the range.
	if slices.ContainsFunc(unknown, func(o *split.Owner) bool { return !s.HasSpansIn(o.Part, q.within) && q.mayBeStored(o.Part) }) {
		if among, err = s.Owners(ctx, storage.TimeRange{}); err == nil {
			unknown, err = addCached(ctx, q, unknown, of)
		}
		if err != nil {
			return err
		}
	}
	if unknown, err = addStored(ctx, q, unknown, of); err != nil {
		return err
	}
	return s.EachOwner(ctx, "calls between blocks", exec.SplitStep, inRange, unknown, q.correctOwners)
}

// correctOwners computes and adds the corrections of some owners.
func (q *query) correctOwners(ctx context.Context, owners []*split.Owner, traces []split.Trace, ownerOf split.OwnerOf, complete func() bool) error {
	sum := &splitEdges{ownerOf: ownerOf, view: q.fine.View}
	for range owners {
		sum.tables = append(sum.tables, rollups.NewTable(q.fine.View))
	}
	err := q.set.Join(ctx, traces, view.Joining{
		Fields: rollups.EdgeFields(ctx),
		Whole:  func(ctx context.Context, b storage.Batch) error { return sum.count(ctx, b, nil, (*rollups.Table).Add) },
		Fragments: func(ctx context.Context, b storage.Batch, traces []uint32) error {
			ctx, leave := q.set.EnterBatch(ctx, b)
			defer leave()
			return sum.count(ctx, b, traces, (*rollups.Table).Subtract)
		},
	})
	for k := 0; k < len(owners) && err == nil; k++ {
		err = q.addCorrection(ctx, q.splitCorrection(owners[k]), sum.tables[k], complete())
	}
	return err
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
