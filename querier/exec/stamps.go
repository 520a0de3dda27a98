package exec

import (
	"bytes"
	"context"
	"encoding/binary"
	"math"
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/clewtrace/clew/internal/engine"
	"github.com/clewtrace/clew/internal/engine/errorcount"
	"github.com/clewtrace/clew/internal/engine/metrics"
	"github.com/clewtrace/clew/internal/engine/plan"
	"github.com/clewtrace/clew/internal/engine/scan"
	"github.com/clewtrace/clew/internal/grow"
	"github.com/clewtrace/clew/querier/snapshot"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/querier/view"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/cache"
	"github.com/clewtrace/clew/storage/trace"
)

// viewStamps has a stamp for each selected span of a view, whatever its time.
type viewStamps struct {
	stamps []errorcount.Stamp
	// of has the traces that were stamped, if a request has listed them. It serves any request for some of them, so a
	// block is not read again when traces leave the time range.
	of traceql.TraceFilter
}

var cachedStamps = cache.Kind[*viewStamps]{Name: "stamps", Size: func(v *viewStamps) int64 {
	return int64(cap(v.stamps))*errorcount.StampBytes + int64(cap(v.of.IDs)*len(trace.ID{}))
}}

// listed returns the filter for a sorted list of traces. An empty list selects all.
func listed(ids []trace.ID) traceql.TraceFilter {
	return traceql.TraceFilter{IDs: ids, MaxHash: math.MaxUint64}
}

var startField = storage.Field{Of: storage.OfStart}

// stampQuery is a request for stamps while it is answered.
type stampQuery struct {
	set    *view.Set
	req    *errorcount.StampRequest
	filter *engine.Program
	only   traceql.TraceFilter
	// located has those of the request's traces that each block has, by source. It is nil for other sources.
	located map[int32][]trace.ID
}

// Stamps stamps the traces that a request selects. filter is its compiled condition, for spans of any time.
func Stamps(ctx context.Context, s *view.Set, req *errorcount.StampRequest, filter *engine.Program) (*errorcount.StampAnswer, error) {
	q := &stampQuery{set: s, req: req, filter: filter, only: listed(req.Traces), located: map[int32][]trace.ID{}}
	if err := s.Divide(req.Within(), plan.ScanCost); err != nil {
		return nil, err
	}
	sources, err := q.sources(ctx)
	if err != nil {
		return nil, err
	}
	j := &Job[*stampFork]{Set: s, Unit: view.Spans, Sources: sources, Empty: &stampFork{q: q, only: q.only}, Observe: observeStamps,
		Views: viewsIn(s, req.Within()), Multiply: (*stampFork).multiply}
	if plan.Build(j.Needs, nil, s.Rules).Store {
		j.Partials = q
	}
	if err := j.Run(ctx); err != nil {
		return nil, err
	}
	out := &j.Total.StampAnswer
	out.Fold(req.Limit)
	out.Version = s.Version()
	out.Completeness = j.completeness()
	return out, nil
}

// sources returns the sources that may have selected spans.
func (q *stampQuery) sources(ctx context.Context) ([]int32, error) {
	s := q.set
	sources, err := s.WithSpansIn(ctx, q.req.Within(), snapshot.Encloses)
	if err != nil || len(q.req.Traces) == 0 {
		return sources, err
	}
	blocks := slices.DeleteFunc(slices.Clone(sources), func(i int32) bool { return !s.InManifest(i) })
	found := make([][]trace.ID, len(blocks))
	err = s.Read(ctx, blocks, func(ctx context.Context, k int, src storage.Source) error {
		places, err := src.Locate(ctx, q.req.Traces) // a Bloom filter costs less than the trace table
		for n, p := range places {
			if p.Found {
				found[k] = append(found[k], q.req.Traces[n])
			}
		}
		return err
	})
	for k, i := range blocks {
		q.located[i] = found[k]
	}
	lacksAll := func(i int32) bool { return s.InManifest(i) && !s.Sources[i].Failed && q.located[i] == nil }
	return slices.DeleteFunc(sources, lacksAll), err
}

// stampFork is the Aggregator of a stampQuery.
type stampFork struct {
	errorcount.StampAnswer
	q    *stampQuery
	only traceql.TraceFilter
	// forCache has it keep one stamp for each span, also outside the time range.
	forCache bool
}

func (f *stampFork) Fork() *stampFork { return &stampFork{q: f.q, only: f.only, forCache: f.forCache} }

func (f *stampFork) Merge(_ context.Context, o *stampFork) error {
	f.Stamps = append(f.Stamps, o.Stamps...)
	f.More = f.More || o.More
	return f.limit()
}

func (f *stampFork) Reads(ctx context.Context, b storage.Batch) []storage.Field {
	if len(f.q.req.Traces) > 0 || f.q.filter.Excludes(ctx, b) { // most batches may have none of those traces
		return nil
	}
	return append(f.q.filter.ReadsIn(b), startField)
}

func (f *stampFork) Bytes(b storage.Batch) int64 {
	return scan.Bytes(b, f.Reads(context.Background(), b))
}

// MemoryUsed has the query charged for the fork.
func (f *stampFork) MemoryUsed() int64 { return int64(cap(f.Stamps)) * errorcount.StampBytes }

// add adds the stamp of one span.
func (f *stampFork) add(s errorcount.Stamp) {
	switch last := len(f.Stamps) - 1; {
	case f.forCache:
		f.Stamps = append(f.Stamps, s)
	case s.First < f.q.req.Start || s.First >= f.q.req.End:
	case last >= 0 && f.Stamps[last].Trace == s.Trace:
		f.Stamps[last].Add(&s)
	default:
		f.Stamps = append(grow.Doubling(f.Stamps, 1), s)
	}
}

// limit keeps the memory of the fork bounded.
func (f *stampFork) limit() error {
	switch {
	case f.forCache && f.MemoryUsed() > f.q.set.MaxPartialBytes:
		return metrics.ErrPartialTooLarge
	case !f.forCache && len(f.Stamps) > 4*f.q.req.Limit:
		f.Fold(f.q.req.Limit)
	}
	return nil
}

func (f *stampFork) multiply(weight uint32) {
	for i := range f.Stamps {
		f.Stamps[i].Sum *= uint64(weight)
	}
}

func observeStamps(ctx context.Context, to *stampFork, b *view.Batch) error {
	rows, err := to.selectRows(ctx, b)
	if err != nil || !rows.Any() {
		return err
	}
	traces, err := storage.TraceIDsOf(ctx, b.Spans)
	if err != nil {
		return err
	}
	column, err := b.Spans.Column(ctx, startField)
	if err != nil {
		return err
	}
	starts := column.Ints()
	batch := b.Spans.Times().MaxStart
	at := 0
	for row := range rows.Each {
		for traces.First[at+1] <= uint32(row) {
			at++
		}
		start := uint64(starts[row])
		to.add(errorcount.Stamp{Trace: traces.IDs[at], Spans: 1, Sum: hashOfStart(start), First: start, Last: start, Batch: batch})
	}
	return to.limit()
}

func hashOfStart(start uint64) uint64 {
	var b [8]byte
	binary.LittleEndian.PutUint64(b[:], start)
	return xxhash.Sum64(b[:])
}

// selectRows returns the rows of a batch that count and that the request selects, at any time.
func (f *stampFork) selectRows(ctx context.Context, b *view.Batch) (storage.Bitmap, error) {
	wanted := b.Traces
	if len(f.only.IDs) > 0 {
		traces, err := storage.TraceIDsOf(ctx, b.Spans)
		if err != nil {
			return nil, err
		}
		wanted = storage.NewBitmap(len(traces.IDs))
		for at := range traces.IDs {
			if (b.Traces == nil || b.Traces.Has(at)) && f.only.Has(&traces.IDs[at]) {
				wanted.Set(at)
			}
		}
		if !wanted.Any() {
			return nil, nil
		}
	}
	rows, err := f.q.filter.SelectRows(ctx, b.Spans, wanted)
	if err != nil {
		return nil, err
	}
	for w, word := range b.Except {
		rows[w] &^= word
	}
	return rows, nil
}

func (q *stampQuery) keyOf(v view.View) cache.Key {
	inputs, _ := v.Digest()
	return cache.Key{Tenant: q.set.Tenant, Query: cache.With(cache.DigestOf(q.req.Where), len(q.req.Traces) > 0), Inputs: cache.With(inputs, v.Weight())}
}

// mayCache reports whether it is known which of the request's traces a view has.
func (q *stampQuery) mayCache(v view.View) bool {
	return len(q.req.Traces) == 0 || q.located[v.Source] != nil
}

// Lookup implements Partials.
func (q *stampQuery) Lookup(v view.View) *Partial[*stampFork] {
	if !q.mayCache(v) {
		return nil
	}
	known, ok := cachedStamps.Get(q.set.Cache, q.keyOf(v))
	if !ok || slices.ContainsFunc(q.located[v.Source], func(id trace.ID) bool { return !known.of.Has(&id) }) {
		return nil
	}
	return q.adding(known.stamps, Seen{})
}

// Begin implements Partials. The traces of earlier requests are stamped too, or the requests for a time range and for
// the time before would replace each other's entry.
func (q *stampQuery) Begin(v view.View) (*stampFork, bool) {
	if !q.mayCache(v) {
		return nil, false
	}
	ids := q.located[v.Source]
	known, ok := cachedStamps.Get(q.set.Cache, q.keyOf(v))
	if ok {
		ids = slices.Concat(ids, known.of.IDs)
		slices.SortFunc(ids, func(a, b trace.ID) int { return bytes.Compare(a[:], b[:]) })
		ids = slices.Compact(ids)
	}
	return &stampFork{q: q, only: listed(ids), forCache: true}, true
}

// Finish implements Partials.
func (q *stampQuery) Finish(v view.View, f *stampFork, seen Seen) *Partial[*stampFork] {
	stamps := slices.Clone(f.Stamps) // without spare capacity
	cachedStamps.Put(q.set.Cache, q.keyOf(v), &viewStamps{stamps, f.only})
	return q.adding(stamps, seen)
}

// GiveUp implements Partials. Only the view that has too many selected spans is read without the cache.
func (q *stampQuery) GiveUp() bool { return true }

func (q *stampQuery) adding(stamps []errorcount.Stamp, seen Seen) *Partial[*stampFork] {
	return &Partial[*stampFork]{seen, func(_ context.Context, to *stampFork) error {
		for i := range stamps {
			if q.only.Has(&stamps[i].Trace) {
				to.add(stamps[i])
			}
		}
		return to.limit()
	}}
}
