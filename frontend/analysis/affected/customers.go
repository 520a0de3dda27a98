package affected

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/semconv"
	"github.com/clewtrace/clew/storage/tenant"
)

const (
	// worstCustomers is the length of a List.
	worstCustomers = 10
	// rankedValues are read for it, because one customer may be in several arrays, or be a number and a string.
	rankedValues = 200
	// longestRead bounds the cost, because the customers of a lasting incident are counted again and again.
	longestRead = 24 * time.Hour
)

// Reader reads the customers in the spans that start between two times. It reads at most the last day of them.
type Reader struct {
	Source     spans.Counter
	Tenant     tenant.ID
	Start, End time.Time
	// OnRead gets the completeness of each query.
	OnRead func(*storage.Completeness)
}

// field returns the TraceQL for the attribute of a summary.
func (s *Summary) field() string { return "span." + semconv.Quoted(s.Attribute) }

// ask applies a metrics function to the spans that name a customer, anywhere in the traces of a summary. isPartial is
// set if spans are missing for it.
func (r Reader) ask(ctx context.Context, s *Summary, function string) (a *traceql.MetricsAnswer, isPartial bool, err error) {
	naming := fmt.Sprintf(`{ %s != nil && !(%[1]s = "") }`, s.field())
	query, err := traceql.Parse(fmt.Sprintf("(%s) && %s | %[2]s | %s", s.Query, naming, function))
	if err != nil {
		return nil, false, err
	}
	start := max(r.Start.UnixNano(), r.End.Add(-longestRead).UnixNano())
	request := &traceql.MetricsRequest{Query: query, Start: uint64(start), End: uint64(r.End.UnixNano()), Instant: true, Partial: true, MaxSeries: rankedValues}
	a, err = r.Source.QueryMetrics(ctx, r.Tenant, request)
	if err != nil {
		return nil, false, err
	}
	r.OnRead(&a.Completeness.Completeness)
	isCut := a.Truncated != "" || start > r.Start.UnixNano()
	isSampled := a.Distinct.AtLeast || a.Estimated
	return a, isCut || isSampled || !a.Complete(), nil
}

// Count returns a copy of a summary with the number of its customers. No value leaves the queriers for it.
func (r Reader) Count(ctx context.Context, s Summary) (*Summary, error) {
	a, isPartial, err := r.ask(ctx, &s, "count_distinct_over_time("+s.field()+")")
	if err != nil {
		return nil, err
	}
	s.Customers = 0
	for i := range a.Series {
		s.Customers += valueOf(&a.Series[i])
	}
	s.AtLeast = s.AtLeast || isPartial
	s.Approximate = a.Distinct.Approximate
	return &s, nil
}

// Recount is Count for a summary whose number is a lower bound. The number never falls, although spans may have expired.
func (r Reader) Recount(ctx context.Context, s *Summary) (*Summary, error) {
	counted, err := r.Count(ctx, *s)
	return counted.Replacing(s), err
}

func valueOf(s *traceql.Series) int {
	if len(s.Points) == 0 {
		return 0
	}
	return int(s.Points[0].Value)
}

// List has the customers whom an incident has hit most often.
type List struct {
	// Customers has up to ten, the one with the most traces first.
	Customers []Customer `json:"customers"`
	// AtLeast is set if the customers may have more such traces, because spans are sampled or only a part was read.
	// Approximate is set if the larger numbers are estimates.
	AtLeast     bool `json:"atLeast,omitempty"`
	Approximate bool `json:"approximate,omitempty"`
}

// Customer is a value of the attribute that names customers.
type Customer struct {
	Name string `json:"name"`
	// Traces counts its affected traces, and Query is the TraceQL for them.
	Traces int    `json:"traces"`
	Query  string `json:"query"`

	conditions []string
}

// Worst returns the customers of a summary who have the most affected traces.
func (r Reader) Worst(ctx context.Context, s *Summary) (List, error) {
	a, isPartial, err := r.ask(ctx, s, fmt.Sprintf("count_distinct_over_time(trace:id) by (%s) | topk(%d)", s.field(), rankedValues))
	if err != nil {
		return List{}, err
	}
	byName := map[string]Customer{}
	for i := range a.Series {
		for name, literal := range namesIn(a.Series[i].Labels[0].Value) {
			c := byName[name]
			c.Name = name
			c.Traces += valueOf(&a.Series[i])
			if condition := s.field() + " = " + literal; !slices.Contains(c.conditions, condition) {
				c.conditions = append(c.conditions, condition)
			}
			byName[name] = c
		}
	}
	all := slices.AppendSeq([]Customer{}, maps.Values(byName))
	slices.SortFunc(all, func(a, b Customer) int {
		return cmp.Or(cmp.Compare(b.Traces, a.Traces), strings.Compare(a.Name, b.Name))
	})
	all = all[:min(len(all), worstCustomers)]
	for i, c := range all {
		all[i].Query = fmt.Sprintf("(%s) && { %s }", s.Query, strings.Join(c.conditions, " || "))
	}
	return List{Customers: all, AtLeast: isPartial, Approximate: a.Distinct.Approximate}, nil
}

// namesIn returns the TraceQL literal for each customer in a value, which may be an array.
func namesIn(v traceql.Value) map[string]string {
	literals := map[string]string{}
	for _, e := range append([]traceql.Value{v}, v.A...) {
		if e.Type != traceql.Array && e.Type != traceql.Nil {
			literals[e.Text()] = e.String()
		}
	}
	return literals
}
