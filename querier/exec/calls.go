package exec

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync/atomic"

	"github.com/clewtrace/clew/internal/engine/callsample"
	"github.com/clewtrace/clew/internal/engine/plan"
	"github.com/clewtrace/clew/internal/engine/scan"
	"github.com/clewtrace/clew/querier/snapshot"
	"github.com/clewtrace/clew/querier/view"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/derived"
)

// CallsSummary has a sample of a block's calls to databases and caches.
var CallsSummary = view.Summary{Kind: "own-calls1", Rules: callsample.SummaryRules, Begin: func(rules *derived.Rules, _ view.View) (view.Summarizer, error) {
	return callsSummarizer{callsample.NewSummarizer(), rules}, nil
}}

type callsSummarizer struct {
	*callsample.Sampler
	rules *derived.Rules
}

func (s callsSummarizer) Fields() []storage.Field { return callsample.Fields(s.rules) }

func (s callsSummarizer) Add(ctx context.Context, b storage.Batch) error { return s.Read(ctx, b, nil) }

var errFewSummaries = errors.New("too many blocks lack their summaries")

// Calls samples the calls that a request asks for, as far as there are summaries for most of the spans.
func Calls(ctx context.Context, s *view.Set, req callsample.Request) (*callsample.Answer, error) {
	sources, err := s.WithSpansIn(ctx, storage.TimeRange{Start: req.Start, End: req.End}, snapshot.Encloses)
	if err == nil {
		err = s.Prepare(ctx, sources)
	}
	if err != nil {
		return nil, err
	}
	sources = narrowToSummaries(s, sources, &req)
	if len(sources) == 0 {
		return &callsample.Answer{Until: req.Start}, nil
	}
	s.PlanRemoved(plan.Counts{}, storage.TimeRange{Start: req.Start, End: req.End})
	var scannable atomic.Int64 // for the blocks whose summaries turn out to be missing
	j := &Job[callsFork]{Set: s, Unit: view.Spans, Sources: sources, Empty: callsFork{callsample.New(&req), &req, callsample.Fields(s.Derived)}, Observe: observeCalls,
		Multiply: callsFork.Multiply, BeforePass: func() { scannable.Store(req.MaxScanned) }}
	enough := func(context.Context, []int32) error {
		if scannable.Load() < 0 {
			return errFewSummaries
		}
		return nil
	}
	j.BeforeRound = enough
	j.SummaryOf = CallsSummary
	j.Summary = func(ctx context.Context, v view.View) *Partial[callsFork] {
		own := j.Empty.Fork()
		summary, ok := v.Stored(ctx, CallsSummary)
		if ok && own.AddSummary(ctx, summary, v.Hides()) == nil {
			own.Multiply(v.Weight())
			return &Partial[callsFork]{AddTo: func(ctx context.Context, to callsFork) error { return to.Merge(ctx, own) }}
		}
		if scannable.Add(-int64(v.Bounds().Spans)) >= 0 {
			return nil
		}
		return &Partial[callsFork]{AddTo: func(context.Context, callsFork) error { return nil }} // there will be no answer
	}
	err = cmp.Or(j.Run(ctx), enough(ctx, nil))
	if errors.Is(err, errFewSummaries) {
		return &callsample.Answer{Until: req.Start}, nil
	}
	if err != nil {
		return nil, err
	}
	return &callsample.Answer{Calls: j.Total.Calls(), Until: req.End, Completeness: j.completeness()}, nil
}

// narrowToSummaries ends a request where the sources without summaries begin to exceed its MaxScanned. It returns
// the sources of the rest, or none if none has a summary. The oldest come first, because the compactor summarizes
// them last.
func narrowToSummaries(s *view.Set, sources []int32, req *callsample.Request) []int32 {
	slices.SortStableFunc(sources, func(a, b int32) int { return cmp.Compare(s.Sources[a].Bounds.MinStart, s.Sources[b].Bounds.MinStart) })
	scanned, summarized := int64(0), false
	for n, i := range sources {
		bounds := &s.Sources[i].Bounds
		if s.View(i).MayHave(CallsSummary.Kind) {
			summarized = true
			continue
		}
		scanned += int64(bounds.Spans)
		if scanned > req.MaxScanned {
			req.End, sources = min(req.End, bounds.MinStart), sources[:n]
			break
		}
	}
	if !summarized || req.End <= req.Start {
		return nil
	}
	return sources
}

// callsFork is the Aggregator of Calls.
type callsFork struct {
	*callsample.Sampler
	req    *callsample.Request
	fields []storage.Field
}

func (f callsFork) Fork() callsFork { return callsFork{callsample.New(f.req), f.req, f.fields} }

func (f callsFork) Merge(_ context.Context, o callsFork) error {
	f.Sampler.Merge(o.Sampler)
	return nil
}

func (f callsFork) Reads(context.Context, storage.Batch) []storage.Field { return f.fields }

func (f callsFork) Bytes(b storage.Batch) int64 { return scan.Bytes(b, f.fields) }

// MemoryUsed has the query charged for the fork.
func (f callsFork) MemoryUsed() int64 { return f.Sampler.Bytes() }

func observeCalls(ctx context.Context, to callsFork, b *view.Batch) error {
	rows, err := b.Rows(ctx)
	if err != nil {
		return err
	}
	return to.Read(ctx, b.Spans, rows)
}
