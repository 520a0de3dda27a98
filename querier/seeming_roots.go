package querier

import (
	"context"
	"slices"
	"sync"

	"github.com/clewtrace/clew/engine/minutes"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/trace"
)

// rootsHold reports whether it is sure that no span of a time only seems a root in its source, see
// engine.Metrics.TrustingRoots. That takes the traces that lie in several sources. What they say is remembered
// by their homes, as their edges are, and serves all queries.
func (scan *columnScan) rootsHold(ctx context.Context, within storage.TimeRange) (bool, error) {
	req := &minutes.Request{Subject: minutes.Edges, From: minutes.OfNanos(within.Start), To: minutes.OfNanos(within.End-1) + 1, Step: 1}
	c := &minuteCount{plan: scan.plan, scan: scan, req: req, pieces: newPieces(scan.plan, req)}
	if err := c.prepareHomes(ctx); err != nil {
		return false, err
	}
	defer func() { scan.spanSets, scan.allSets = nil, nil }() // copies are looked for among fewer
	hs, err := c.findHomes(ctx, false)
	if err != nil {
		return false, err
	}
	var unknown []*home
	for _, h := range hs.of {
		if seeming, ok := c.counted(h.rootsPiece()); !ok {
			unknown = append(unknown, h)
		} else if len(seeming) > 0 {
			return false, nil
		}
	}
	holding := 0
	err = hs.inWaves(ctx, "roots of traces in several blocks", "find roots of traces of several sources", unknown, func(ctx context.Context, wave []*home) error {
		n, err := hs.checkRoots(ctx, wave)
		holding += n
		return err
	})
	return holding == len(unknown), err
}

func (h *home) rootsPiece() piece { return piece{h.set.Key, rootsPiece, h.digest} }

// checkRoots makes the pieces of some homes, and returns in how many the roots hold.
func (hs *homes) checkRoots(ctx context.Context, wave []*home) (holding int, err error) {
	c := hs.count
	failed, tooLarge := c.plan.failures, c.plan.tooLargeTraces
	list, of, err := hs.tracesOf(ctx, wave)
	if err != nil {
		return 0, err
	}
	var mu sync.Mutex
	seeming := make([]minutes.Packed, len(wave))
	check := func(ctx context.Context, b storage.Batch, places []uint32) error {
		ids, err := adopting(ctx, b, places)
		mu.Lock()
		defer mu.Unlock()
		for i := range ids {
			k, _ := of.home(&ids[i])
			seeming[k] = minutes.Packed{1}
		}
		return err
	}
	// Fragments are looked at too: where the whole trace has a cycle, that may be cut at such a span.
	err = c.scan.assembleWith(ctx, list, &excerpting{fragments: check}, func(ctx context.Context, b storage.Batch) error { return check(ctx, b, nil) })
	if err != nil || failed != c.plan.failures || tooLarge != c.plan.tooLargeTraces {
		return 0, err
	}
	for k, h := range wave {
		if c.keepCounted(h.rootsPiece(), seeming[k]); len(seeming[k]) == 0 {
			holding++
		}
	}
	return holding, c.plan.checkReadLimit(0, 0)
}

// adopting returns those traces at some places of a batch, or of all, in which a span that names no parent has one.
func adopting(ctx context.Context, b storage.Batch, places []uint32) (ids []trace.ID, err error) {
	t, err := storage.TraceIDsOf(ctx, b)
	if err != nil {
		return nil, err
	}
	p, err := storage.ParentlessOf(ctx, b)
	if err != nil {
		return nil, err
	}
	for at := range t.IDs {
		from, to := int(t.First[at]), int(t.First[at+1])
		if _, there := slices.BinarySearch(places, uint32(at)); (there || places == nil) && p.All.CountRange(from, to) != p.Roots.CountRange(from, to) {
			ids = append(ids, t.IDs[at])
		}
	}
	return ids, nil
}
