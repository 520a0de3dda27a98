// Package statements says what the services ask of a database, a cache, a queue or an external service: the
// normalised statements ranked by total time, the endpoints that cause them, the waits for a connection, and the
// lag of a queue.
//
// It reads the dependency's spans with TraceQL searches, one page at a time, and normalises each text. The cost
// therefore grows with the number of spans, and not with the number of distinct texts. Beyond Request.MaxSpans it
// reads a sample; see sample. For a long period of a database or a cache, the sample comes from the summaries of
// blocks; see readSummaries.
package statements

import (
	"context"
	"slices"
	"time"

	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/internal/figure"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
)

// Period is the time in which spans start: [From, To).
type Period struct {
	From, To time.Time
}

// Request asks for the statements of one node of the service graph.
type Request struct {
	Node rollups.Node
	// Current is compared with Before, which is empty if the tenant had no spans then.
	Current, Before Period
	// Now shortens a period that has not ended.
	Now time.Time
	// Edges has the rollups of the service graph in both periods, with percentiles. They tell how many spans
	// to expect, and which services consume a queue.
	Edges []rollups.Series
	// IsConsumed is set if the service graph has messages from the node in the current period.
	IsConsumed bool
	// StagePeers tells which stages belong to the node. Stages has the operations of StageCallers in the current
	// period and in the previous one, grouped by traffic.ByOperation and traffic.StageFields, with percentiles.
	StagePeers traffic.StagePeers
	Stages     [2][]rollups.Series
	// Waiting is like Stages, for WaitingServices. Like Edges, it has roles.
	Waiting [2][]rollups.Series
	// Owner, if not nil, returns the service that a sidecar belongs to.
	Owner func(rollups.Node) rollups.Node
	// Spans is the number of stored spans of all services in both periods, or 0 if it is not known.
	Spans float64
	// Namespaces tells which service names are ambiguous.
	Namespaces traffic.Namespaces
	Rules      *derived.Rules
	// Overrules says which spans count with another outcome than their own.
	Overrules traffic.Overrules
	// Limit is the number of statements to list. Lines asks for the values of charts.
	Limit int
	Lines bool
	// Contains, if not empty, lists only the statements that have it in their text or in an endpoint, in any case.
	Contains string
	// MaxSpans limits the spans that are held for the statements, and the messages that are held for the lag.
	MaxSpans int
	// MaxTraces and MaxRange are the tenant's limits for one search. 0 means unlimited.
	MaxTraces int
	MaxRange  time.Duration

	searchedSpans     int64 // replaces the constant of that name in tests
	omitsStageCallers bool
}

// Answer lists statements by descending total time. Durations are in seconds.
type Answer struct {
	// Statements has those with the most total time first.
	Statements []*Statement `json:"statements"`
	// Omitted sums the statements of the current period that are beyond the limit.
	Omitted *Omitted `json:"omitted,omitempty"`
	// Spans is the number of stored spans of the current period that the statements were counted from.
	Spans int `json:"spans"`
	// OneIn is set if Clew read only one in so many of the ordinary spans.
	OneIn float64 `json:"oneIn,omitempty"`
	// Compared is set if the previous period had spans and was read completely.
	Compared bool `json:"compared"`
	Lag      *Lag `json:"lag,omitempty"`
	// Stages has the waits for a connection, and the other spans that are no calls themselves.
	Stages []*Stage `json:"stages,omitempty"`
	// Cut has one sentence for each limit that was reached.
	Cut []string `json:"cut,omitempty"`

	Completeness storage.Completeness `json:"-"`
}

// finder is the state of a running request.
type finder struct {
	Request
	reader spans.Reader
	out    Answer
	waits  waits
	// stageSeconds has the elapsed times of both periods, which MaxRange does not shorten for rollups.
	stageSeconds [2]float64
	// rowGroups has a filter if the searches for calls look at only one in so many spans. applied is set once it has
	// left some out.
	rowGroups struct {
		filter  *traceql.TraceFilter
		oneIn   float64
		applied bool
	}
}

// Find answers a request. If the deadline of ctx is too close, it returns a partial result and says so in
// Answer.Cut.
func Find(ctx context.Context, q spans.Searcher, t tenant.ID, r Request) (*Answer, error) {
	f := &finder{Request: r, waits: waitsOf(r.Waiting), out: Answer{Statements: []*Statement{}}}
	f.reader = spans.Reader{Source: q, Tenant: t, MaxTraces: r.MaxTraces, OnRead: func(c *storage.Completeness) {
		f.out.Completeness = storage.MergeCompleteness(&f.out.Completeness, c)
	}}
	if r.Node.Name == rollups.OtherPeers {
		f.report("This node sums the rarely called peers of services that have too many, so it has no statements.")
		return &f.out, nil
	}
	f.stageSeconds = [2]float64{f.elapsed(f.Current), f.elapsed(f.Before)}
	for _, p := range []*Period{&f.Current, &f.Before} {
		if f.MaxRange > 0 && p.To.Sub(p.From) > f.MaxRange {
			p.From = p.To.Add(-f.MaxRange)
			f.report("The statements cover only the last %v of each period (limits.query.max_range).", f.MaxRange)
		}
	}
	c, err := f.readCalls(ctx)
	if err != nil {
		return nil, err
	}
	f.dropFrameworks(c)
	f.rank(c)
	if r.Node.Kind == rollups.Queue {
		if err := f.measureLag(ctx); err != nil {
			return nil, err
		}
	}
	if err := f.listStages(ctx); err != nil {
		return nil, err
	}
	return &f.out, nil
}

func (f *finder) report(format string, args ...any) {
	if sentence := figure.Sprintf(format, args...); !slices.Contains(f.out.Cut, sentence) {
		f.out.Cut = append(f.out.Cut, sentence)
	}
}

func (p Period) isEmpty() bool { return !p.From.Before(p.To) }

func (p Period) has(start uint64) bool {
	return start >= uint64(p.From.UnixNano()) && start < uint64(p.To.UnixNano())
}

// elapsed returns the seconds of a period that have passed.
func (f *finder) elapsed(p Period) float64 {
	if f.Now.After(p.From) && f.Now.Before(p.To) {
		p.To = f.Now
	}
	return p.To.Sub(p.From).Seconds()
}

// earlier extends a period into the past, as far as one search may reach.
func (f *finder) earlier(p Period, by time.Duration) Period {
	if p.From = p.From.Add(-by); f.MaxRange > 0 && p.To.Sub(p.From) > f.MaxRange {
		p.From = p.To.Add(-f.MaxRange)
	}
	return p
}

// maxPoints is the number of values in a line.
const maxPoints = 30

// step returns the interval between the values of a line, in whole minutes, and their number.
func (f *finder) step() (step time.Duration, points int) {
	length := f.Current.To.Sub(f.Current.From)
	step = ((length-1)/maxPoints/time.Minute + 1) * time.Minute
	return step, int((length-1)/step) + 1
}
