package affected

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/tenant"
)

// The queriers join a request to its customer, with the field trace.KEY of TraceQL. So restrictions, redactions and
// deletions apply as in any query, and a list takes one scan.

// longestCount bounds the cost of Count, because the customers of a lasting incident are counted again and again.
const longestCount = 24 * time.Hour

// Reader reads the customers of the spans that start from Start, and before End.
type Reader struct {
	Source     spans.TraceQL
	Tenant     tenant.ID
	Start, End time.Time
	// OnRead gets the completeness of each query.
	OnRead func(*storage.Completeness)
}

// List has the customers of some requests.
type List struct {
	// Attribute is the span attribute whose values are the customers. It is absent if no request has a customer.
	Attribute string `json:"attribute,omitempty"`
	// Attributes has those of limits.findings.customer_attributes that some requests have, unless they are an incident's.
	Attributes []string `json:"attributes,omitempty"`
	// Customers has the highest ranked first. Omitted counts those that a limit has left out.
	Customers []Customer `json:"customers"`
	Omitted   int        `json:"omitted,omitempty"`
	// Total has all requests, also those of omitted customers and those without any. A request whose attribute lists
	// several customers counts once here, and for each of them.
	Total Figures `json:"total"`
	// Unnamed has the requests without a customer, if there are any.
	Unnamed *Customer `json:"unnamed,omitempty"`
	// Query is the TraceQL for the spans that were counted, and FailedQuery for those that count as failures.
	Query       string `json:"query,omitempty"`
	FailedQuery string `json:"failedQuery,omitempty"`
	// EstimatedFrom is the number of stored requests behind the numbers. It is set only if some were sampled.
	EstimatedFrom uint64 `json:"estimatedFrom,omitempty"`
	// AtLeast is set if there may be more customers and traces, because spans are sampled or only a part was read.
	// Approximate is set if the larger numbers of an incident are estimates.
	AtLeast     bool `json:"atLeast,omitempty"`
	Approximate bool `json:"approximate,omitempty"`
	// Truncated is set if there was no time to count all customers. Any may then be missing, beyond Omitted.
	Truncated bool `json:"truncated,omitempty"`
}

// Customer is a value of the attribute that names customers.
type Customer struct {
	Name string `json:"name"`
	Figures
	// Filter is the TraceQL that selects its spans. Join it to the list's query or failedQuery with `|`.
	Filter string `json:"filter"`
	// Query is the two joined. Only the first 1,000 customers of an incident have it.
	Query string `json:"query,omitempty"`
}

// Figures describe some requests. A sampled request counts by its weight.
type Figures struct {
	// Requests of an incident are those that it has harmed.
	Requests uint64 `json:"requests"`
	// Failures counts the requests that have failed, or the bad calls of an SLO, which may be slow ones. An incident
	// does not have it.
	Failures *uint64 `json:"failures,omitempty"`
	// P95 is the 95th percentile of their durations in seconds, within 1.1 %. Incidents and totals do not have it.
	P95 *float64 `json:"p95,omitempty"`
	// Traces counts the stored traces of the requests. Only an incident has it.
	Traces uint64 `json:"traces,omitempty"`
}

// field returns the TraceQL for the customer of a span.
func field(attribute string) string {
	return (&traceql.Field{Scope: traceql.ScopeTrace, Name: attribute}).String()
}

// ask runs an instant metrics query. isPartial is set if spans are missing for it.
func (r Reader) ask(ctx context.Context, text string, table *traceql.TableRequest) (a *traceql.MetricsAnswer, isPartial bool, err error) {
	query, err := traceql.Parse(text)
	if err != nil {
		return nil, false, err
	}
	before := func(t time.Time) uint64 { return uint64(max(t.UnixNano()-1, 0)) } // metrics cover (Start, End]
	a, err = r.Source.QueryMetrics(ctx, r.Tenant, &traceql.MetricsRequest{
		Query: query, Start: before(r.Start), End: before(r.End), Instant: true, Partial: true, Table: table,
	})
	if err != nil {
		return nil, false, err
	}
	r.OnRead(&a.Completeness.Completeness)
	return a, a.Truncated != "" || a.Distinct.AtLeast || a.Estimated || !a.Complete(), nil
}

// Count returns a copy of a summary with the number of its customers, in at most the last day. No value leaves the
// queriers for it.
func (r Reader) Count(ctx context.Context, s Summary) (*Summary, error) {
	if earliest := r.End.Add(-longestCount); r.Start.Before(earliest) {
		r.Start, s.AtLeast = earliest, true
	}
	a, isPartial, err := r.ask(ctx, fmt.Sprintf("(%s) | count_distinct_over_time(%s)", s.Query, field(s.Attribute)), nil)
	if err != nil {
		return nil, err
	}
	s.Customers = 0
	if len(a.Series) > 0 && len(a.Series[0].Points) > 0 {
		s.Customers = int(a.Series[0].Points[0].Value)
	}
	s.AtLeast = s.AtLeast || isPartial
	s.Approximate = a.Distinct.Approximate
	return &s, nil
}

// columns are the metrics functions of a table. Neighbours that select the same spans share that work.
type columns []string

// add returns the index of the new column.
func (c *columns) add(selection, function string) int {
	*c = append(*c, fmt.Sprintf("((%s) | %s)", selection, function))
	return len(*c) - 1
}

// list reads a table whose groups are the values of an attribute. figures turns the cells of a group into numbers. The
// caller sets the total.
func (r Reader) list(ctx context.Context, attribute string, c columns, rank traceql.TableRequest, figures func([]traceql.Cell) Figures) (List, []traceql.Cell, error) {
	a, isPartial, err := r.ask(ctx, strings.Join(c, " + ")+" with (extrapolate=true)", &rank)
	if err != nil {
		return List{}, nil, err
	}
	t := a.Table
	l := List{Attribute: attribute, Customers: make([]Customer, len(t.Rows)), Omitted: t.Groups - len(t.Rows), Truncated: a.Truncated != ""}
	l.AtLeast, l.Approximate = isPartial, a.Distinct.Approximate
	customer := field(attribute)
	for i, row := range t.Rows {
		name := row.Labels[0].Value.S
		l.Customers[i] = Customer{Name: name, Figures: figures(row.Cells), Filter: fmt.Sprintf("{ %s = %s }", customer, strconv.Quote(name))}
	}
	if t.Blank != nil {
		l.Unnamed = &Customer{Figures: figures(t.Blank), Filter: fmt.Sprintf("{ %s = nil }", customer)}
	}
	return l, t.Totals, nil
}

func rounded(n float64) uint64 { return uint64(math.Round(n)) }

// Hit lists up to limit customers of a summary, the one with the most affected traces first. The query of a summary may
// select several spans of a request, such as a failed call and its retries, so here a trace is a request.
func (r Reader) Hit(ctx context.Context, s *Summary, limit int) (List, error) {
	var c columns
	by := " by (" + field(s.Attribute) + ")"
	ownSpans := c.add(s.Query, "count_over_time()"+by)
	ownTraces := c.add(s.Query, "count_distinct_over_time(trace:id)"+by)
	allSpans := c.add(s.Query, "count_over_time()")
	allTraces := c.add(s.Query, "count_distinct_over_time(trace:id)")
	weighted := func(spans, traces traceql.Cell) Figures {
		meanWeight := spans.Value / float64(max(spans.Stored, 1))
		return Figures{Requests: rounded(traces.Value * meanWeight), Traces: rounded(traces.Value)}
	}
	l, totals, err := r.list(ctx, s.Attribute, c, traceql.TableRequest{Rows: limit, RankBy: ownTraces}, func(cells []traceql.Cell) Figures {
		return weighted(cells[ownSpans], cells[ownTraces])
	})
	if err != nil {
		return l, err
	}
	l.Query = s.Query
	l.Total = weighted(totals[allSpans], totals[allTraces])
	if l.Total.Requests > l.Total.Traces {
		l.EstimatedFrom = l.Total.Traces
	}
	return l, nil
}

// AddQueries sets the Query of the first customers. It may have kilobytes.
func (l *List) AddQueries() {
	const most = 1000
	for i, c := range l.Customers[:min(len(l.Customers), most)] {
		l.Customers[i].Query = fmt.Sprintf("(%s) | %s", l.Query, c.Filter)
	}
}

// Recounted returns a summary with the number of customers in its list, if its own is a lower bound or lacks late
// spans. The number never falls, although spans may have expired.
func (s *Summary) Recounted(l *List) *Summary {
	listed := len(l.Customers) + l.Omitted
	if !s.AtLeast && s.Customers >= max(listed, 1) {
		return s
	}
	counted := *s
	counted.Customers = listed
	counted.AtLeast = s.AtLeast || l.AtLeast
	counted.Approximate = false
	return counted.Replacing(s)
}

// Order says by which figure customers are ranked.
type Order string

// The orders.
const (
	ByRequests Order = "requests"
	ByFailures Order = "failures"
	ByP95      Order = "p95"
)

// Question asks for the customers of some requests.
type Question struct {
	// Requests and Failed are TraceQL. They select one span of each request, and of each failed one.
	Requests, Failed string
	// Candidates are the attributes that may name customers, the preferred one first. Attribute overrules the choice
	// among them. One of the two must be set.
	Candidates []string
	Attribute  string
	Order      Order
	Limit      int
}

// List answers a question. That takes a second scan only if the first candidate turns out to be too rare.
func (r Reader) List(ctx context.Context, q Question) (List, error) {
	attribute := q.Attribute
	if attribute == "" {
		attribute = q.Candidates[0]
	}
	l, named, err := r.listBy(ctx, &q, attribute)
	if err != nil || q.Attribute != "" {
		return l, err
	}
	if best := preferred(named); best > 0 {
		l, _, err = r.listBy(ctx, &q, q.Candidates[best])
	}
	return l, err
}

// listBy also returns how many requests have each candidate.
func (r Reader) listBy(ctx context.Context, q *Question, attribute string) (l List, named []int, err error) {
	var c columns
	by := " by (" + field(attribute) + ")"
	p95 := c.add(q.Requests, "quantile_over_time(duration, .95)"+by) // its histogram also counts the requests
	allRequests := c.add(q.Requests, "count_over_time()")
	failures := c.add(q.Failed, "count_over_time()"+by)
	allFailures := c.add(q.Failed, "count_over_time()")
	having := map[string]int{}
	for _, key := range slices.DeleteFunc(slices.Clone(q.Candidates), func(key string) bool { return key == attribute }) {
		having[key] = c.add(fmt.Sprintf("(%s) | { %s != nil }", q.Requests, field(key)), "count_over_time()")
	}
	rankBy := map[Order]int{ByRequests: traceql.BySpans, ByFailures: failures, ByP95: p95}[cmp.Or(q.Order, ByRequests)]
	l, totals, err := r.list(ctx, attribute, c, traceql.TableRequest{Rows: q.Limit, RankBy: rankBy}, func(cells []traceql.Cell) Figures {
		return Figures{Requests: rounded(cells[p95].Spans), Failures: new(rounded(cells[failures].Value)), P95: new(cells[p95].Value)}
	})
	if err != nil {
		return l, nil, err
	}
	l.Query, l.FailedQuery = q.Requests, q.Failed
	l.Total = Figures{Requests: rounded(totals[allRequests].Value), Failures: new(rounded(totals[allFailures].Value))}
	if stored := totals[allRequests].Stored; l.Total.Requests > stored {
		l.EstimatedFrom, l.AtLeast = stored, true
	}
	for _, key := range q.Candidates {
		n := l.Total.Requests
		if column, isOther := having[key]; isOther {
			n = rounded(totals[column].Value)
		} else if l.Unnamed != nil {
			n -= min(l.Unnamed.Requests, n)
		}
		if named = append(named, int(n)); n > 0 {
			l.Attributes = append(l.Attributes, key)
		}
	}
	if len(l.Customers) == 0 {
		l.Attribute = ""
	}
	return l, named, nil
}
