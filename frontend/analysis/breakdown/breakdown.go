// Package breakdown merges many traces into one call tree, which shows where their time goes.
//
// A request is a selected span with all spans below it. Compute takes these steps:
//
//	sample.go    lists the requests, or a uniform sample of their traces
//	outliers.go  adds the traces with much time that such a sample may miss
//	strata.go    draws from that list by duration, failure and period, in few pages of the blocks
//	rounds.go    draws more, until the margin is small enough
//	cache.go     has the traces that were read before
//	read.go      reads the spans of the other traces, a page at a time
//	stages.go    finds the spans among them that only prepare a call
//	repeats.go   nests the spans that two libraries have made for one call
//	critical.go  computes the critical path and the own times of a request
//	tree.go      adds each span to the node of its call path
//	patterns.go  finds loops, retries, sequential calls and gaps
//	transactions.go  finds the statements that cannot run at once
//	observed.go  describes single requests, if the caller asks for them
//	margin.go    estimates the error of the shares
//	report.go    keeps the most important nodes, and turns sums into means
//	proxies.go   marks the time in proxies, if the caller asks for it
package breakdown

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/cache"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/tenant"
)

// Selection selects the spans that start in a time range and match a pipeline.
type Selection struct {
	// Spans must not have an `order by` stage.
	Spans      *traceql.Pipeline
	Start, End time.Time
	// Overrules says which spans count with another outcome than their own.
	Overrules traffic.Overrules
}

func (s Selection) within() storage.TimeRange {
	return storage.TimeRange{Start: uint64(s.Start.UnixNano()), End: uint64(s.End.UnixNano())}
}

// Limits bound the traces that are read for one selection, the spans in them, and the call paths of the answer.
type Limits struct{ MaxTraces, MaxSpans, MaxPaths int }

// Request says what to break down. At most one of Baseline and Slowest may be set.
type Request struct {
	Selection Selection
	// Baseline is a second selection to compare with.
	Baseline *Selection
	// Slowest, if above 0, is the share of the slowest requests that are compared with the others.
	Slowest float64
	// WholeTraces makes the whole trace of a selected span the request.
	WholeTraces bool
	// Paths, if above 0, lowers the number of call paths in the answer.
	Paths int
	Limits
	// Margin is the Side.Margin at which reading stops. With 0, as much is read as the limits allow.
	Margin float64
	// Quick searches fewer of very many spans, as long as that finds some hundred traces.
	Quick bool
	// Cache keeps the traces that were read for later rounds and later calls. It may be nil.
	Cache *cache.Cache
	// Rules tells whether spans have stages.
	Rules *derived.Rules
	// AllEnvironments returns a context whose searches see the spans of every environment. It may be nil if all do.
	AllEnvironments func(context.Context) context.Context
	// MaxRange and MaxResults are the tenant's limits on one search. 0 means no limit.
	MaxRange   time.Duration
	MaxResults int
	// OnRequest, if not nil, gets each request that is read, for what means cannot tell. They are a uniform
	// sample. WholeTraces must be false, and Margin 0.
	OnRequest func(*Observed)
}

// DefaultMargin is the usual Request.Margin. An error of 3 points then occurs at most about once in 100 times.
const DefaultMargin = 0.027

// The two sides of a comparison.
const (
	selection = iota
	baseline
	sides
)

// maxSearches is about how many searches a side may need because of Request.MaxResults.
const maxSearches = 10

// job is one call of Compute.
type job struct {
	Request
	reader       spans.Reader
	tree         *tree
	completeness storage.Completeness
	cachedBytes  int64
	// traceSpans is maxTraceSpans, or less if the requests of such a trace do not fit into memory.
	traceSpans int
}

func newJob(s spans.Searcher, id tenant.ID, req Request) *job {
	j := &job{Request: req, traceSpans: maxTraceSpans}
	j.reader = spans.Reader{Source: s, Tenant: id, MaxTraces: req.MaxResults, OnRead: j.addCompleteness}
	return j
}

func (j *job) addCompleteness(c *storage.Completeness) {
	j.completeness = storage.MergeCompleteness(&j.completeness, c)
}

// Compute returns the merged call tree of the selected requests.
func Compute(ctx context.Context, s spans.Searcher, id tenant.ID, req Request) (*Answer, error) {
	ctx, done := memory.Step(ctx)
	defer done()
	if req.MaxResults > 0 {
		req.MaxTraces = min(req.MaxTraces, maxSearches*req.MaxResults)
	}
	j := newJob(s, id, req)
	j.tree = newTree(req.MaxPaths)
	samples, threshold, err := j.samples(ctx)
	if err != nil {
		return nil, err
	}
	for side, s := range samples {
		// The requests that are not among the slowest are short, and no search lists only them.
		if req.OnRequest == nil && (req.Slowest == 0 || side == selection) {
			if err := j.addOutliers(ctx, s); err != nil {
				return nil, err
			}
		}
		if err := j.readEnough(ctx, side, s, 1/float64(len(samples)-side)); err != nil {
			return nil, err
		}
	}
	out := j.tree.report(min(cmp.Or(req.Paths, req.MaxPaths), req.MaxPaths), samples)
	out.MaxTraces, out.MaxSpans, out.Completeness = req.MaxTraces, req.MaxSpans, j.completeness
	if req.Slowest > 0 {
		out.Threshold = new(time.Duration(threshold).Seconds())
	}
	return out, nil
}

// each reads a selection. It fails if a limit leaves only the newest traces, which are not a uniform sample.
func (j *job) each(ctx context.Context, s *spans.Selection, visit spans.Visitor) error {
	read, err := j.reader.Each(ctx, s, visit)
	switch {
	case errors.As(err, new(*spans.QueryError)):
		return &traceql.RequestError{Field: "q", Reason: fmt.Sprintf("is too complex for a breakdown: %v", err)}
	case read.Truncated != "":
		return &traceql.RequestError{Field: "start", Reason: read.Truncated}
	}
	return err
}

// samples lists the requests of each side. threshold is the duration that the slowest requests exceed.
func (j *job) samples(ctx context.Context) (_ []*sample, threshold int64, err error) {
	if j.Baseline != nil {
		both, err := j.listBoth(ctx)
		return both, 0, err
	}
	all, err := j.list(ctx, j.Selection, "", probeShare)
	if err != nil || j.Slowest == 0 {
		return []*sample{all}, 0, err
	}
	threshold = all.threshold(j.Slowest)
	slow := all.filter(func(r *request) bool { return r.duration > threshold })
	rest := all.filter(func(r *request) bool { return r.duration <= threshold })
	if all.isSampled() { // it has only a few of the slowest requests, so they get a sample of their own
		field := "duration"
		if j.WholeTraces {
			field = "trace:duration"
		}
		slow, err = j.list(ctx, j.Selection, fmt.Sprintf(" | { %s > %dns }", field, threshold), slow.shareToFill())
	}
	return []*sample{slow, rest}, threshold, err
}

// listBoth lists the selection and the baseline at once, if there is memory for that. They often lie in different blocks,
// and on a bucket each would wait for its own.
func (j *job) listBoth(ctx context.Context) ([]*sample, error) {
	both, other := make([]*sample, sides), newJob(j.reader.Source, j.reader.Tenant, j.Request)
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(memory.Of(ctx).AtOnce(sides, int64(j.listedPage())*spanBytes))
	g.Go(func() (err error) {
		both[selection], err = j.list(ctx, j.Selection, "", probeShare)
		return err
	})
	g.Go(func() (err error) {
		both[baseline], err = other.list(ctx, *j.Baseline, "", probeShare)
		return err
	})
	err := g.Wait()
	j.addCompleteness(&other.completeness)
	return both, err
}
