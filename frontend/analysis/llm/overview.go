package llm

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/clewtrace/clew/frontend/analysis/genai"
	"github.com/clewtrace/clew/internal/figure"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/storage/trace"
)

// Dimensions are what an Overview groups by.
var Dimensions = [...]string{"model", "service", "user", "conversation"}

// NamesOf returns the value of each of Dimensions for a span.
func NamesOf(s *genai.Span) [len(Dimensions)]string {
	return [...]string{s.Model(), s.Service, s.User, s.Conversation}
}

// Key returns what the names of one row have in common. dimension is an index of Dimensions. Providers ignore the
// case of a model's name, and so do the prices.
func Key(dimension int, name string) string {
	if Dimensions[dimension] == "model" {
		return strings.ToLower(name)
	}
	return name
}

// OverviewRequest asks for the spans that start in [Start, End).
type OverviewRequest struct {
	Start, End time.Time
	// Only has a filter for each of Dimensions, or "".
	Only [len(Dimensions)]string
	// Rows is the most rows of each dimension.
	Rows int
}

// Overview is the usage in a time range. Sampled spans count by their weights. Times are Unix milliseconds.
type Overview struct {
	Total    *Row   `json:"total"`
	Currency string `json:"currency"`
	// UnknownAttributes has the calls for each attribute about usage that Clew does not know.
	UnknownAttributes genai.UnknownAttributes `json:"unknownAttributes,omitempty"`
	// By has a table for each of model, service, user and conversation.
	By map[string]*Table `json:"by"`
	// End is the end of the time that was counted. It may shorten the last point.
	End int64 `json:"end"`
	// Point i starts at Start + i·Step. Step is in seconds.
	Start  int64   `json:"start"`
	Step   float64 `json:"step"`
	Points struct {
		Calls  []float64 `json:"calls"`
		Errors []float64 `json:"errors"`
		Input  []float64 `json:"input"`
		Output []float64 `json:"output"`
		Cost   []float64 `json:"cost"`
	} `json:"points"`
	// EstimatedFrom is the number of stored spans, if some were sampled.
	EstimatedFrom int `json:"estimatedFrom,omitempty"`
	// Cut has one sentence for each limit that was reached.
	Cut []string `json:"cut,omitempty"`
}

// Table has the rows with the highest cost, and then the most tokens. Count is the number of all rows.
type Table struct {
	Rows  []*Row `json:"rows"`
	Count int    `json:"count"`
}

// Row is the usage of the spans that have one value of a dimension. Name is empty for those that have none.
type Row struct {
	Name string `json:"name"`
	genai.Usage
	// P50 and P95 are percentiles of the durations of calls, in seconds.
	P50 float64 `json:"p50"`
	P95 float64 `json:"p95"`
	// Last is the start of the newest span, and Trace is its trace.
	Last  int64  `json:"last,omitempty"`
	Trace string `json:"trace,omitempty"`

	trace  trace.ID
	passed float64 // the weight of the calls that setPercentiles has passed
}

// call is one call, with the rows that it counts in.
type call struct {
	seconds, weight float64
	rows            [len(Dimensions) + 1]*Row
}

const (
	maxPoints = 90
	// rowBytes and callBytes include the room that maps and slices need to grow.
	rowBytes, callBytes = 256, 112
)

// overviewer is the state of a running request.
type overviewer struct {
	OverviewRequest
	Source
	out     Overview
	prices  *genai.Prices
	step    time.Duration
	account *memory.Account
	rows    [len(Dimensions)]map[string]*Row
	calls   []call
	spans   int
	sampled bool
}

// stepOf returns a round length for the points of a range, because charts show sums per point.
func stepOf(length time.Duration) time.Duration {
	for _, unit := range []time.Duration{time.Second, time.Minute} {
		for _, n := range []time.Duration{1, 2, 5, 10, 15, 30} {
			if length <= maxPoints*n*unit {
				return n * unit
			}
		}
	}
	return ((length-1)/maxPoints/time.Hour + 1) * time.Hour
}

// Overview adds up the usage in a time range.
func (s Source) Overview(ctx context.Context, r OverviewRequest) (*Overview, error) {
	o := &overviewer{OverviewRequest: r, Source: s, account: memory.Of(ctx), step: stepOf(r.End.Sub(r.Start))}
	o.prices = genai.NewPrices(s.Prices)
	out := &o.out
	*out = Overview{Total: &Row{}, Currency: s.Prices.Currency(), UnknownAttributes: genai.UnknownAttributes{}, By: map[string]*Table{}, Start: r.Start.UnixMilli(), End: r.End.UnixMilli(), Step: o.step.Seconds()}
	for _, p := range []*[]float64{&out.Points.Calls, &out.Points.Errors, &out.Points.Input, &out.Points.Output, &out.Points.Cost} {
		*p = make([]float64, (r.End.Sub(r.Start)-1)/o.step+1)
	}
	for i := range o.rows {
		o.rows[i] = map[string]*Row{}
	}
	read, err := s.Scan(ctx, timeRange(r.Start, r.End), true, o.add)
	switch {
	case err != nil:
		return nil, err
	case read.Truncated != "":
		out.Cut = append(out.Cut, fmt.Sprintf("Only the newest traces were counted: %s. Ask for less time.", read.Truncated))
	case read.Stopped:
		out.Cut = append(out.Cut, figure.Sprintf("Only the newest traces were counted, because one answer reads about %d spans (frontend.llm.max_spans). Ask for less time.", s.MaxSpans))
	}
	if o.sampled {
		out.EstimatedFrom = o.spans
	}
	setPercentiles(o.calls)
	for i, name := range Dimensions {
		rows := slices.AppendSeq([]*Row{}, maps.Values(o.rows[i]))
		slices.SortFunc(rows, func(a, b *Row) int {
			return cmp.Or(cmp.Compare(b.Cost, a.Cost), cmp.Compare(b.Tokens.Total(), a.Tokens.Total()), cmp.Compare(b.Calls, a.Calls), strings.Compare(a.Name, b.Name))
		})
		out.By[name] = &Table{rows[:min(len(rows), r.Rows)], len(rows)}
		for _, row := range out.By[name].Rows {
			row.Trace = row.trace.String()
		}
	}
	return out, nil
}

func (o *overviewer) add(s *genai.Span) error {
	names := NamesOf(s)
	for i, only := range o.Only {
		if only != "" && Key(i, names[i]) != Key(i, only) {
			return nil
		}
	}
	c, bytes := call{seconds: seconds(s), weight: s.Weight}, callBytes
	for i, name := range names {
		key := Key(i, name)
		if o.rows[i][key] == nil {
			o.rows[i][key], bytes = &Row{}, bytes+rowBytes+2*len(name)
		}
		c.rows[i] = o.rows[i][key]
		c.rows[i].Name = max(c.rows[i].Name, name) // one spelling, whatever the order of the spans
	}
	c.rows[len(names)] = o.out.Total
	u := s.Usage(o.prices)
	o.out.UnknownAttributes.Add(s, s.Weight)
	for _, row := range c.rows {
		if row.Add(&u, s.Weight); millis(s.Start) >= row.Last {
			row.Last, row.trace = millis(s.Start), s.Trace
		}
	}
	if s.Call {
		o.calls = append(o.calls, c)
	}
	o.spans, o.sampled = o.spans+1, o.sampled || s.Weight > 1
	p := &o.out.Points
	at := min(int(time.Unix(0, int64(s.Start)).Sub(o.Start)/o.step), len(p.Calls)-1)
	p.Calls[at] += s.Weight * u.Calls
	p.Errors[at] += s.Weight * u.Errors
	p.Input[at] += s.Weight * u.Tokens.Input
	p.Output[at] += s.Weight * u.Tokens.Output
	p.Cost[at] += s.Weight * u.Cost
	return o.account.Charge(int64(bytes))
}

// setPercentiles gives each row the shortest durations that 50 % and 95 % of its calls do not exceed.
func setPercentiles(calls []call) {
	slices.SortFunc(calls, func(a, b call) int { return cmp.Compare(a.seconds, b.seconds) })
	for i := range calls {
		for _, row := range calls[i].rows {
			if row.passed < 0.5*row.Calls {
				row.P50 = calls[i].seconds
			}
			if row.passed < 0.95*row.Calls {
				row.P95 = calls[i].seconds
			}
			row.passed += calls[i].weight
		}
	}
}
