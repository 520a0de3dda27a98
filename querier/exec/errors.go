package exec

import (
	"context"
	"errors"
	"sync"

	"github.com/clewtrace/clew/internal/engine/errorcount"
	"github.com/clewtrace/clew/internal/engine/metrics"
	"github.com/clewtrace/clew/internal/engine/plan"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/querier/snapshot"
	"github.com/clewtrace/clew/querier/view"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/cache"
	"github.com/clewtrace/clew/storage/derived"
)

// ErrorPartials is the kind of the cache's entries for the errors of blocks and live batches.
const ErrorPartials = "error_partials"

var cachedErrors = cache.Kind[*errorcount.List]{Name: ErrorPartials, Size: (*errorcount.List).Bytes}

// ErrorsSummary has all errors of a block.
var ErrorsSummary = view.Summary{Kind: "own-errors2", Rules: errorcount.SummaryRules, Begin: func(rules *derived.Rules, v view.View) (view.Summarizer, error) {
	return errorcount.NewSummarizer(rules, v.Bounds().MinStart)
}}

// errorQuery is a request for errors while it is answered. All goroutines add to one table, because tables
// that have reached their limit of groups cannot be merged exactly.
type errorQuery struct {
	set    *view.Set
	req    *errorcount.Request
	reader *errorcount.Reader
	// byBlock says that the answer gets Blocks.
	byBlock bool

	mu      sync.Mutex
	table   *errorcount.Table
	charged int64
}

// Errors counts the errors that a request asks for. reader is its compiled condition. If the query reaches its
// limit of bytes, the answer has the newest errors and says so.
func Errors(ctx context.Context, s *view.Set, req *errorcount.Request, reader *errorcount.Reader) (*errorcount.Answer, error) {
	if reader.ReadsSummaries() {
		s.KeepSummarizedWhole()
	}
	if err := s.Divide(req.Within(), plan.ErrorsCost); err != nil {
		return nil, err
	}
	sources, err := s.WithSpansIn(ctx, req.Within(), func(b *storage.Bounds, t storage.TimeRange) bool {
		// The cached errors of a block cost less than its index.
		isCached := req.Counted != nil && b.MaxStart >= req.Counted.Start && b.MaxStart < req.Counted.End
		return snapshot.Encloses(b, t) && !isCached
	})
	if err != nil {
		return nil, err
	}
	s.PlanRemoved(plan.Counts{}, req.Within())
	q, done, begun := &errorQuery{set: s, req: req, reader: reader}, 0, 0
	q.byBlock = s.Remote() && s.SpansInBlocks(sources) < req.BlocksBelow
	j := &Job[*errorFork]{Set: s, Unit: view.Spans, Sources: sources, Empty: &errorFork{q: q, isEmpty: true}, Observe: observeErrors, Views: viewsIn(s, req.Within()),
		Multiply:   func(f *errorFork, n uint32) { f.builder.Multiply(n) },
		BeforePass: func() { q.table, done, begun = errorcount.NewTable(req), 0, 0 },
		BeforeRound: func(_ context.Context, round []int32) error {
			done, begun = begun, begun+len(round)
			return nil
		}}
	if plan.Build(j.Needs, nil, s.Rules).Store {
		j.Partials = q
	}
	if reader.ReadsSummaries() {
		j.SummaryOf = ErrorsSummary
		j.Summary = func(ctx context.Context, v view.View) *Partial[*errorFork] {
			return q.fromSummary(ctx, v, j.Partials != nil)
		}
	}
	var limit *snapshot.ReadLimitError
	if err = j.Run(ctx); err != nil && (!errors.As(err, &limit) || q.table.Spans() == 0) {
		return nil, err
	}
	answer := q.table.Answer
	if s.IsShard() || len(req.Except) > 0 {
		answer = q.table.Part
	}
	out := answer()
	if out.Completeness = j.completeness(); limit != nil {
		out.Stopped = "more would exceed the bytes that a query may read (querier.max_read_bytes or limits.query.max_read_bytes)"
		for _, i := range s.Owned(sources)[done:] { // newest first
			out.CountedFrom = max(out.CountedFrom, int64(min(s.Sources[i].Bounds.MaxStart, req.End)/1e6))
		}
	}
	return out, nil
}

// viewsIn returns the Job.Views that are the parts which may have spans in a time range.
func viewsIn(s *view.Set, within storage.TimeRange) func(context.Context, []int32) ([]view.View, error) {
	return func(ctx context.Context, sources []int32) (out []view.View, err error) {
		parts, err := s.Parts(ctx, sources)
		for _, p := range parts {
			if s.HasSpansIn(p, within) {
				out = append(out, s.ViewOf(p))
			}
		}
		return out, err
	}
}

// add adds a list. of is nil unless the list has all errors of that view.
func (q *errorQuery) add(ctx context.Context, l *errorcount.List, of *view.View) error {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.byBlock && of != nil && q.set.InManifest(of.Source) {
		q.table.AddBlock(l, of.Name(), of.Bounds().Spans)
	} else {
		q.table.Add(l)
	}
	if more := q.table.Bytes() - q.charged; more > 0 {
		if err := memory.Of(ctx).Query().Charge(more); err != nil {
			return err
		}
		q.charged += more
	}
	return nil
}

// errorFork is the Aggregator of an errorQuery.
type errorFork struct {
	q *errorQuery
	// builder collects errors for the cache, or until they have got their weight. If it is nil, errors go to the
	// table at once.
	builder  *errorcount.Builder
	isEmpty  bool // it is Job.Empty
	forCache bool
}

func (f *errorFork) Fork() *errorFork {
	if f.isEmpty {
		return &errorFork{q: f.q}
	}
	return f.q.collector(f.forCache)
}

// collector returns a fork with an empty builder.
func (q *errorQuery) collector(forCache bool) *errorFork {
	b := errorcount.NewBuilder(q.examplesBefore())
	if forCache && q.reader.KeyApart != "" {
		b.Apart = errorcount.NewBuilder(q.examplesBefore())
	}
	return &errorFork{q: q, builder: b, forCache: forCache}
}

func (f *errorFork) Merge(ctx context.Context, o *errorFork) error {
	switch {
	case o.builder == nil:
		return nil
	case f.builder == nil:
		if err := memory.Of(ctx).Charge(o.builder.Bytes()); err != nil {
			return err
		}
		return f.q.add(ctx, o.builder.List(), nil)
	}
	f.builder.Merge(o.builder)
	return f.checkSize()
}

// checkSize refuses to collect more than the cache would take.
func (f *errorFork) checkSize() error {
	if f.forCache && f.builder.Bytes() > f.q.set.MaxPartialBytes {
		return metrics.ErrPartialTooLarge
	}
	return nil
}

func (f *errorFork) Reads(ctx context.Context, b storage.Batch) []storage.Field {
	return f.q.reader.Reads(ctx, b)
}

func (f *errorFork) Bytes(b storage.Batch) int64 { return f.q.reader.Bytes(b) }

// MemoryUsed has the query charged for the fork.
func (f *errorFork) MemoryUsed() int64 {
	if f.builder == nil {
		return 0
	}
	return f.builder.Bytes()
}

func observeErrors(ctx context.Context, to *errorFork, b *view.Batch) error {
	collector := to
	if to.builder == nil {
		collector = to.Fork()
	}
	if err := to.q.reader.Read(ctx, b.Spans, b.Traces, b.Except, collector.builder); err != nil {
		return err
	}
	if collector != to {
		return to.Merge(ctx, collector)
	}
	return to.checkSize()
}

// keyOf returns the key of a view's list whose examples start before a time. 0 stands for a list whose examples
// are its newest errors, which serves most requests. Of the spans that are left out, only those in the view's time
// count, so the key of a block stays the same while the range moves.
func (q *errorQuery) keyOf(v view.View, examplesBefore uint64) cache.Key {
	return q.keyFor(v, q.reader.Key, q.req.Hint, q.req.Except, examplesBefore)
}

// keyFor is keyOf for a request with another condition and other spans left out.
func (q *errorQuery) keyFor(v view.View, where, hint string, except errorcount.SpanSet, examplesBefore uint64) cache.Key {
	inputs, _ := v.Digest()
	bounds := &q.set.Sources[v.Source].Bounds
	for _, span := range except.Between(bounds.MinStart, bounds.MaxStart) {
		inputs.Add(cache.DigestOf(span))
	}
	return cache.Key{Tenant: q.set.Tenant, Query: cache.With(cache.DigestOf([...]string{where, hint}), examplesBefore), Inputs: inputs}
}

// examplesBefore returns the bound for the examples of the request, or 0 if it needs none.
func (q *errorQuery) examplesBefore() uint64 {
	if len(q.req.Known) > 0 {
		return 0
	}
	return q.req.End
}

// Lookup implements Partials.
func (q *errorQuery) Lookup(v view.View) *Partial[*errorFork] {
	l, ok := cachedErrors.Get(q.set.Cache, q.keyOf(v, 0))
	if !ok && q.reader.KeyWithoutHint != "" {
		l, ok = cachedErrors.Get(q.set.Cache, q.keyFor(v, q.reader.KeyWithoutHint, "", q.req.Except, 0))
	}
	if before := q.examplesBefore(); before > 0 && (!ok || !l.AllBefore(before)) {
		l, ok = cachedErrors.Get(q.set.Cache, q.keyOf(v, before))
	}
	if !ok {
		return nil
	}
	return q.adding(v, l, Seen{})
}

// fromSummary returns the errors that the summary of a view has, or nil. A summary has only the newest examples, so
// the block in which the request ends may have to be scanned.
func (q *errorQuery) fromSummary(ctx context.Context, v view.View, keep bool) *Partial[*errorFork] {
	summary, ok := v.Stored(ctx, ErrorsSummary)
	if !ok {
		return nil
	}
	b, ok := q.reader.FromSummary(ctx, summary, v.Hides())
	if !ok {
		return nil
	}
	if v.Weight() > 1 {
		b.Multiply(v.Weight())
	}
	l, before := b.List(), q.examplesBefore()
	if keep && l.Bytes() <= q.set.MaxPartialBytes {
		cachedErrors.Put(q.set.Cache, q.keyOf(v, 0), l)
	}
	if before > 0 && !l.AllBefore(before) {
		return nil
	}
	return q.adding(v, l, Seen{})
}

// Begin implements Partials.
func (q *errorQuery) Begin(view.View) (*errorFork, bool) {
	return q.collector(true), true
}

// Finish implements Partials.
func (q *errorQuery) Finish(v view.View, f *errorFork, seen Seen) *Partial[*errorFork] {
	if apart := f.builder.Apart; apart != nil {
		q.keep(v, q.reader.KeyApart, nil, apart.List())
	}
	l := f.builder.List()
	q.keep(v, q.reader.Key, q.req.Except, l)
	return q.adding(v, l, seen)
}

// keep caches the list that a scan has made.
func (q *errorQuery) keep(v view.View, where string, except errorcount.SpanSet, l *errorcount.List) {
	before := q.examplesBefore()
	if l.AllBefore(before) {
		before = 0
	}
	cachedErrors.Put(q.set.Cache, q.keyFor(v, where, q.req.Hint, except, before), l)
}

// GiveUp implements Partials. Only the view that has too many different errors is read without the cache.
func (q *errorQuery) GiveUp() bool { return true }

func (q *errorQuery) adding(v view.View, l *errorcount.List, seen Seen) *Partial[*errorFork] {
	return &Partial[*errorFork]{seen, func(ctx context.Context, _ *errorFork) error { return q.add(ctx, l, &v) }}
}
