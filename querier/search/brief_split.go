package search

import (
	"context"
	"slices"
	"sync"

	"github.com/clewtrace/clew/internal/engine"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/querier/snapshot"
	"github.com/clewtrace/clew/querier/split"
	"github.com/clewtrace/clew/querier/view"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/cache"
	"github.com/clewtrace/clew/storage/trace"
)

// The result for a split trace is cached, because a join decodes several pages for each fragment.
var cachedJoins = cache.Kind[engine.Brief]{Name: "joined_spans", Size: engine.Brief.Bytes}

// keyOfSplit is keyOf for a split trace. ok is false if it has live spans.
func (b *briefs) keyOfSplit(t *split.Trace) (key cache.Key, ok bool) {
	key = cache.Key{Tenant: b.set.Tenant, Query: cache.With(b.query, t.ID)}
	for _, f := range t.Fragments() {
		v := b.set.View(f.Source)
		if !b.cover(v) {
			return key, false
		}
		block, _ := v.Digest()
		key.Inputs.Add(cache.With(block, b.within(v.Bounds().MinStart, v.Bounds().MaxStart)))
	}
	return key, true
}

// ofSplit returns the selected spans of each of some located traces, from the cache if possible.
func (b *briefs) ofSplit(ctx context.Context, list []split.Trace) (map[trace.ID]engine.Brief, error) {
	out := map[trace.ID]engine.Brief{}
	unknown := slices.DeleteFunc(slices.Clone(list), func(t split.Trace) bool {
		key, known := b.keyOfSplit(&t)
		if known {
			out[t.ID], known = cachedJoins.Get(b.cache, key)
		}
		return known
	})
	var mu sync.Mutex
	held := memory.Of(ctx)
	err := b.set.Join(ctx, unknown, view.Joining{Whole: func(ctx context.Context, joined storage.Batch) error {
		snapshot.Expect(ctx, func() int64 { return b.program.Bytes(joined) })
		t, err := joined.Traces(ctx)
		if err != nil {
			return err
		}
		places := allPlaces(t)
		all, err := b.program.Brief(ctx, joined, places, b.req.SpansPerSpanset)
		if err != nil {
			return err
		}
		mu.Lock()
		defer mu.Unlock()
		rest := all
		for at, sets := range all.Spansets(places) {
			out[t.IDs[at]] = slices.Clone(rest[:len(sets[0].Spans)])
			rest = rest[len(sets[0].Spans):]
		}
		return held.Charge(all.Bytes())
	}})
	if err != nil || len(b.set.Completeness.Failed) > 0 {
		return out, err
	}
	for _, t := range unknown {
		if key, ok := b.keyOfSplit(&t); ok && len(out[t.ID]) <= maxCachedSpans {
			cachedJoins.Put(b.cache, key, out[t.ID])
		}
	}
	return out, nil
}

// readSplitBriefly adds the spansets of some split traces.
func (r *spansetReader) readSplitBriefly(ctx context.Context, list []split.Trace) error {
	briefs := r.search.columns.briefs
	joined, err := briefs.ofSplit(ctx, list)
	if err != nil {
		return err
	}
	for id, spans := range joined {
		for _, sets := range spans.Spansets(spans.Traces(nil, briefs.longerThan)) {
			if err := r.charge(sets); err != nil {
				return err
			}
			r.found[id] = selected{spansets: sets}
		}
	}
	return nil
}
