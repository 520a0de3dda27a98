// Package errorgroups groups exceptions and failed spans by type, message (without numbers and IDs), root
// cause and code location.
//
// It needs no index. It reads the errors in a time range with TraceQL searches, newest first and one page
// at a time, and counts them individually. The cost therefore grows with the number of errors, not with
// the number of distinct messages. It then searches the lookback period before the range for an earlier
// occurrence of each group.
package errorgroups

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/traffic"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// Querier is the source of the spans to group.
type Querier interface {
	SearchTraceQL(context.Context, tenant.ID, *traceql.SearchRequest) (*traceql.SearchAnswer, error)
	Trace(context.Context, tenant.ID, trace.ID, storage.TimeRange) (*trace.Trace, storage.Completeness, error)
}

// Request asks for the errors of spans that start in [Start, End).
type Request struct {
	Start, End time.Time
	// Before is the length of the lookback period before Start. A group that does not occur in it is New.
	// 0 disables the lookback.
	Before time.Duration
	// Service and Group (a group ID) filter the result if they are not empty.
	Service, Group string
	// Namespace, if not nil, filters by service.namespace.
	Namespace *string
	// Stacks asks for the stack traces of examples.
	Stacks bool
	// MaxTraces limits the traces that one search returns. 0 means unlimited.
	MaxTraces int
}

// Answer lists the groups: new and returned groups first, and by descending frequency within each class.
// Times are Unix milliseconds.
type Answer struct {
	Groups []*Group `json:"groups"`
	// Spans is the number of spans with errors that were read.
	Spans int `json:"spans"`
	// EstimatedSpans is the number of spans that those stand for. It is set only if some were sampled.
	EstimatedSpans int `json:"estimatedSpans,omitempty"`
	// Point i of a group starts at Start + i·Step. Step is in seconds.
	Start int64   `json:"start"`
	End   int64   `json:"end"`
	Step  float64 `json:"step"`
	// BeforeStart is the start of the lookback period, which ends at Start.
	BeforeStart int64 `json:"beforeStart"`
	// CountedFrom is set if counting stopped early. Few or no errors before this time were counted.
	CountedFrom int64 `json:"countedFrom,omitempty"`
	// NothingBefore is set if the lookback period has no spans at all.
	NothingBefore bool `json:"nothingBefore,omitempty"`
	// Cut has one sentence for each limit that was reached. If it is empty, counts and states are exact.
	Cut []string `json:"cut,omitempty"`

	Completeness storage.Completeness `json:"-"`
}

// bounds limit the work and the memory of a request.
type bounds struct {
	spans        int // spans counted
	firstPage    int // traces in the first search
	largestPage  int // traces in each later search
	spansOfTrace int
	wholeTraces  int // full traces read to resolve span.unpaired
	groups       int // groups held in memory
	messages     int // groups that differ only in their messages
	listed       int // groups in the result
	rounds       int // searches of the lookback period
}

var defaultBounds = bounds{spans: 200_000, firstPage: 5000, largestPage: 20_000, spansOfTrace: 2000, wholeTraces: 200, groups: 3000, messages: 200, listed: 300, rounds: 20}

const maxPoints = 60

// finder is the state of a running request.
type finder struct {
	Request
	bounds
	q      Querier
	tenant tenant.ID
	out    Answer
}

// Find groups the errors for a request. If the deadline of ctx is too close, it returns a partial result
// and says so in Answer.Cut.
func Find(ctx context.Context, q Querier, t tenant.ID, r Request) (*Answer, error) {
	return (&finder{Request: r, bounds: defaultBounds, q: q, tenant: t}).find(ctx)
}

func (f *finder) find(ctx context.Context) (*Answer, error) {
	f.Before = max(min(f.Before, time.Duration(f.Start.UnixNano()-1)), 0) // a querier treats a start of 0 as unbounded
	f.out = Answer{Start: f.Start.UnixMilli(), End: f.End.UnixMilli(), Step: f.step().Seconds(), BeforeStart: f.Start.Add(-f.Before).UnixMilli()}
	t := &table{map[Kind]*Group{}, map[Kind]int{}}
	if err := f.count(ctx, t); err != nil {
		return nil, err
	}
	t.fold()
	oldest := f.out.End
	for _, g := range t.groups {
		oldest = min(oldest, g.First)
	}
	groups := f.list(t)
	if err := f.classify(ctx, groups, t, oldest); err != nil {
		return nil, err
	}
	for _, g := range groups {
		g.Query = "{ " + f.narrowed(g.where()) + " }"
		g.applyWeights()
		g.sortShares()
	}
	slices.SortStableFunc(groups, func(a, b *Group) int { return a.State.rank() - b.State.rank() })
	f.out.Groups = groups
	return &f.out, nil
}

// step returns the interval between points, in whole milliseconds.
func (f *finder) step() time.Duration {
	return ((f.End.Sub(f.Start)-1)/maxPoints/time.Millisecond + 1) * time.Millisecond
}

// narrowed adds the service of the request to a condition.
func (f *finder) narrowed(where string) string {
	if f.Namespace != nil {
		where = and(where, traffic.InNamespace(*f.Namespace))
	}
	own := "resource.service.name = " + strconv.Quote(f.Service)
	if f.Service == "" || strings.HasPrefix(where, "status = error && "+own) {
		return where
	}
	return and(own, where)
}

func (f *finder) addCompleteness(c *storage.Completeness) {
	f.out.Completeness = frontend.MergeCompleteness(&f.out.Completeness, c)
}

// reportLimit adds a sentence to Answer.Cut if some is positive. The first verb of format receives some.
func (f *finder) reportLimit(some int, format string, args ...any) {
	if some > 0 {
		f.out.Cut = append(f.out.Cut, fmt.Sprintf(format, append([]any{some}, args...)...))
	}
}

// list returns the groups to include in the result, most frequent first.
func (f *finder) list(t *table) []*Group {
	groups := slices.AppendSeq([]*Group{}, maps.Values(t.groups))
	groups = slices.DeleteFunc(groups, func(g *Group) bool { return f.Group != "" && g.ID != f.Group })
	slices.SortFunc(groups, func(a, b *Group) int {
		return cmp.Or(weighted(b.Count, b.extra)-weighted(a.Count, a.extra), cmp.Compare(b.Last, a.Last), strings.Compare(a.ID, b.ID))
	})
	f.reportLimit(len(groups)-f.listed, "%d groups are left out: one answer has the %d most frequent. Ask for less time, or for one service.", f.listed)
	return groups[:min(len(groups), f.listed)]
}
