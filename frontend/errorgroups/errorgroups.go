// Package errorgroups groups exceptions and failed spans by what they are: type, message without its
// numbers and IDs, root cause, and place in the code.
//
// Nothing is kept for it. The errors of a time are read with searches in TraceQL, the newest first and a page
// at a time, and counted one by one: so the cost goes with the number of errors, not of their messages. Then
// the time before is searched for the groups that were found, each until it is met.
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
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// Querier is what groups are made of.
type Querier interface {
	SearchTraceQL(context.Context, tenant.ID, *traceql.SearchRequest) (*traceql.SearchAnswer, error)
	Trace(context.Context, tenant.ID, trace.ID, storage.TimeRange) (*trace.Trace, storage.Completeness, error)
}

// Request asks for the errors of spans that start in [Start, End).
type Request struct {
	Start, End time.Time
	// Before is how far back from Start a group is looked for until it is New; 0: not at all.
	Before time.Duration
	// Service and Group, an ID, narrow the answer if they are not empty.
	Service, Group string
	// Stacks asks for the stack traces of examples.
	Stacks bool
	// MaxTraces is how many one search may return; 0: any number.
	MaxTraces int
}

// Answer is the groups: those that are new or have returned, then the others, the most frequent first. Times are
// milliseconds since 1970.
type Answer struct {
	Groups []*Group `json:"groups"`
	// Spans counts those with an error that were read.
	Spans int `json:"spans"`
	// Point i of a group counts from Start + i·Step, which is seconds.
	Start int64   `json:"start"`
	End   int64   `json:"end"`
	Step  float64 `json:"step"`
	// BeforeStart begins the time before, which ends at Start.
	BeforeStart int64 `json:"beforeStart"`
	// CountedFrom is set if counting ended there: of the time before it, little or nothing was counted.
	CountedFrom int64 `json:"countedFrom,omitempty"`
	// NothingBefore: the time before has no spans, with or without errors.
	NothingBefore bool `json:"nothingBefore,omitempty"`
	// Cut has a sentence for each bound that was reached. Without any, counts and states are exact.
	Cut []string `json:"cut,omitempty"`

	Completeness storage.Completeness `json:"-"`
}

// bounds limit the work and the memory of a request.
type bounds struct {
	spans        int // that are counted
	firstPage    int // traces of the first search
	largestPage  int // and of those that follow
	spansOfTrace int
	wholeTraces  int // that are read for span.unpaired
	groups       int // in memory
	messages     int // groups that differ in nothing else
	listed       int // groups of an answer
	rounds       int // searches of the time before
}

var defaultBounds = bounds{spans: 200_000, firstPage: 5000, largestPage: 20_000, spansOfTrace: 2000, wholeTraces: 200, groups: 3000, messages: 200, listed: 300, rounds: 20}

const maxPoints = 60

// finder is a request under way.
type finder struct {
	Request
	bounds
	q      Querier
	tenant tenant.ID
	out    Answer
}

// Find answers a request. Where ctx has a deadline, it answers a part in time, and says so.
func Find(ctx context.Context, q Querier, t tenant.ID, r Request) (*Answer, error) {
	return (&finder{Request: r, bounds: defaultBounds, q: q, tenant: t}).find(ctx)
}

func (f *finder) find(ctx context.Context) (*Answer, error) {
	f.Before = max(min(f.Before, time.Duration(f.Start.UnixNano()-1)), 0) // to a querier 0 is no start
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
		g.sortShares()
	}
	slices.SortStableFunc(groups, func(a, b *Group) int { return a.State.rank() - b.State.rank() })
	f.out.Groups = groups
	return &f.out, nil
}

// step is whole milliseconds.
func (f *finder) step() time.Duration {
	return ((f.End.Sub(f.Start)-1)/maxPoints/time.Millisecond + 1) * time.Millisecond
}

// narrowed adds the service of the request to a condition.
func (f *finder) narrowed(where string) string {
	own := "resource.service.name = " + strconv.Quote(f.Service)
	if f.Service == "" || strings.HasPrefix(where, "status = error && "+own) {
		return where
	}
	return and(own, where)
}

func (f *finder) addCompleteness(c *storage.Completeness) {
	f.out.Completeness = frontend.MergeCompleteness(&f.out.Completeness, c)
}

// cut notes a bound if it was reached by some; format has their number first.
func (f *finder) cut(some int, format string, args ...any) {
	if some > 0 {
		f.out.Cut = append(f.out.Cut, fmt.Sprintf(format, append([]any{some}, args...)...))
	}
}

// list returns the groups that the answer has, the most frequent first.
func (f *finder) list(t *table) []*Group {
	groups := slices.AppendSeq([]*Group{}, maps.Values(t.groups))
	groups = slices.DeleteFunc(groups, func(g *Group) bool { return f.Group != "" && g.ID != f.Group })
	slices.SortFunc(groups, func(a, b *Group) int {
		return cmp.Or(b.Count-a.Count, cmp.Compare(b.Last, a.Last), strings.Compare(a.ID, b.ID))
	})
	f.cut(len(groups)-f.listed, "%d groups are left out: one answer has the %d most frequent. Ask for less time, or for one service.", f.listed)
	return groups[:min(len(groups), f.listed)]
}
