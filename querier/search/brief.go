package search

import (
	"context"
	"slices"

	"github.com/clewtrace/clew/internal/engine"
	"github.com/clewtrace/clew/internal/engine/plan"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/querier/snapshot"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/querier/view"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/cache"
)

// briefs answers a search with traceql.TraceFilter.Brief in blocks. It evaluates a row group once, for all of its
// traces, and caches the result. Which traces count, and which are in the sample, is decided in each search.
type briefs struct {
	set        *view.Set
	program    *engine.Program
	req        *traceql.SearchRequest
	longerThan int64 // see engine.ForBrief
	query      cache.Digest
	cache      *cache.Cache // nil if results must not be cached
}

// evaluated is the result for one row group.
type evaluated struct {
	spans engine.Brief
	// mayMatch has the traces that may match if they are split.
	mayMatch []uint32
}

var cachedBriefs = cache.Kind[evaluated]{Name: "selected_spans", Size: func(e evaluated) int64 { return e.spans.Bytes() + 4*int64(cap(e.mayMatch)) }}

// maxCachedSpans keeps a query that selects most spans of its row groups from evicting what other queries need.
const maxCachedSpans = 8192

// newBriefs returns nil if the request needs whole spans.
func newBriefs(set *view.Set, req *traceql.SearchRequest) (*briefs, error) {
	if req.Only == nil || !req.Only.Brief {
		return nil, nil
	}
	pipeline, longerThan := engine.ForBrief(req.Query.Pipeline)
	program, err := engine.New(pipeline, storage.TimeRange{Start: req.Start, End: req.End})
	b := &briefs{set: set, program: program, req: req, longerThan: longerThan, query: cache.With(cache.DigestOf(pipeline.String()), req.SpansPerSpanset)}
	if plan.Build(plan.Needs{}, nil, set.Rules).Store {
		b.cache = set.Cache
	}
	return b, err
}

// cover reports whether a view is answered this way. b may be nil.
func (b *briefs) cover(v view.View) bool { return b != nil && b.set.InManifest(v.Source) }

// keyOf is the same for all time ranges that contain the batch.
func (b *briefs) keyOf(v view.View, spans storage.Batch) cache.Key {
	times := spans.Times()
	within := b.within(times.MinStart, times.MaxStart)
	block, _ := v.Digest()
	return cache.Key{Tenant: b.set.Tenant, Query: cache.With(b.query, within), Inputs: cache.With(block, v.NumberOf(spans))}
}

// within cuts the first and the last start of some spans to the time range.
func (b *briefs) within(first, last uint64) [2]uint64 {
	return [...]uint64{max(b.req.Start, first), min(b.req.End-1, last)}
}

// knownCandidates returns the traces of a batch that may match, if its result is cached.
func (b *briefs) knownCandidates(v view.View, spans storage.Batch) ([]uint32, bool) {
	e, ok := cachedBriefs.Get(b.cache, b.keyOf(v, spans))
	return e.mayMatch, ok
}

// reads returns the fields to prefetch for a batch.
func (b *briefs) reads(ctx context.Context, v view.View, spans storage.Batch) []storage.Field {
	if _, ok := cachedBriefs.Get(b.cache, b.keyOf(v, spans)); ok || b.program.Excludes(ctx, spans) {
		return nil
	}
	return slices.Concat(b.program.ReadsIn(spans), engine.BriefReads())
}

// of returns the result for a batch, from the cache if possible.
func (b *briefs) of(ctx context.Context, v view.View, spans storage.Batch) (e evaluated, err error) {
	key := b.keyOf(v, spans)
	e, known := cachedBriefs.Get(b.cache, key)
	if known {
		return e, nil
	}
	e.mayMatch, err = b.program.MayMatch(ctx, spans, nil)
	if err == nil {
		e.spans, err = b.program.Brief(ctx, spans, e.mayMatch, b.req.SpansPerSpanset)
	}
	if err != nil {
		return e, err
	}
	if len(e.spans) <= maxCachedSpans {
		cachedBriefs.Put(b.cache, key, e)
	}
	return e, memory.Of(ctx).Charge(e.spans.Bytes())
}

// matchBriefly sets m.traces for batch n of a prefetch.
func (f *columnFinder) matchBriefly(ctx context.Context, v view.View, prefetch *snapshot.Prefetch, n int, m *matches) error {
	if m.Empty() && !m.Split.Any() {
		return nil
	}
	return f.set.ReadBatch(ctx, prefetch, n, f.program.Bytes(m.Spans), func(ctx context.Context) error {
		e, err := f.briefs.of(ctx, v, m.Spans)
		if err != nil || len(e.mayMatch) == 0 {
			return err
		}
		rows, err := m.Spans.Traces(ctx) // the batch keeps these for newestOf
		if err != nil {
			return err
		}
		m.traces = e.spans.Traces(m.Traces, f.briefs.longerThan)
		for _, at := range e.mayMatch {
			if m.Split != nil && m.Split.Has(int(at)) {
				m.traces = append(m.traces, at)
			}
		}
		m.traces = slices.DeleteFunc(m.traces, func(at uint32) bool { return !f.only.Has(&rows.IDs[at]) })
		return nil
	})
}

// readBriefly adds the spansets of some traces of a view.
func (r *spansetReader) readBriefly(ctx context.Context, v view.View, ordinals []uint32) error {
	return v.EachTrace(ctx, ordinals, nil, func(ctx context.Context, b storage.Batch, places []uint32) error {
		e, err := r.search.columns.briefs.of(ctx, v, b)
		if err != nil {
			return err
		}
		return r.add(ctx, b, places, e.spans.Spansets(places), e.spans)
	})
}
