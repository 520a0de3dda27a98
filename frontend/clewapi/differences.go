package clewapi

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/analysis/differences"
	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// These constants are the default and the maximum number of attributes in a response.
const (
	defaultDifferences = 20
	mostDifferences    = 1000
)

type differencesAnswer struct {
	answer
	*differences.Differences
	// More counts the differing attributes that the limit omitted.
	More int `json:"more,omitempty"`
}

// differences ranks attributes by how much the selected spans differ from the other spans that match q.
func (a *api) differences(r *http.Request, t tenant.ID) (answerer, error) {
	v := r.URL.Query()
	c, err := a.comparisonOf(v)
	if err != nil {
		return nil, err
	}
	limit, err := strconv.Atoi(cmp.Or(v.Get("limit"), strconv.Itoa(defaultDifferences)))
	if err != nil || limit < 1 || limit > mostDifferences {
		return nil, frontend.BadParam("limit", "%.40q: want a number from 1 to %d", v.Get("limit"), mostDifferences)
	}
	totals, err := a.totalsOf(r.Context(), t, url.Values{"start": v["start"], "end": v["end"]})
	if err != nil {
		return nil, err
	}
	c.Weighted = totals.SampledSpans > 0
	d, err := differences.Compare(r.Context(), a.q, t, c)
	if err != nil {
		return nil, err
	}
	out := &differencesAnswer{Differences: d, More: max(len(d.Attributes)-limit, 0)}
	d.Attributes = d.Attributes[:len(d.Attributes)-out.More]
	out.addCompleteness(&d.Completeness.Completeness)
	out.addTruncation(d.Completeness.Truncated)
	return out, nil
}

const (
	// browsedSpans is how many spans are read at first. Every list of the web app asks for its values.
	browsedSpans = 1_000_000
	// browsedByID is the same for spans that are selected by their IDs. They are few, so the sample always grows to
	// its limit.
	browsedByID = browsedSpans / 16
)

// countedValues has the most telling attributes of some spans.
type countedValues struct {
	*differences.Frequent
	// Start and End are the time that was counted. Sample is set if only the newest spans of the time range were.
	Start  int64 `json:"start"`
	End    int64 `json:"end"`
	Sample bool  `json:"sample,omitempty"`

	wantsMore bool // the sample would have begun earlier in a longer range
}

type frequentValuesAnswer struct {
	answer
	countedValues
}

// frequentValues lists the most telling attributes of the spans that a search matches.
func (a *api) frequentValues(r *http.Request, t tenant.ID) (answerer, error) {
	v := r.URL.Query()
	start, end, err := a.timeRange(v)
	if err != nil {
		return nil, err
	}
	out := &frequentValuesAnswer{}
	_, pipeline, err := a.searchedSpans(r.Context(), t, v, &out.answer)
	if err != nil {
		return nil, err
	}
	within := storage.TimeRange{Start: uint64(max(start.UnixNano(), 0)), End: uint64(end.UnixNano())}
	out.countedValues, err = a.countValues(r.Context(), t, pipeline, within, browsedSpans, &out.answer)
	return out, err
}

// countValues counts the values of the spans that a pipeline selects. most is as for differences.FindFrequent.
func (a *api) countValues(ctx context.Context, t tenant.ID, pipeline string, within storage.TimeRange, most float64, out *answer) (countedValues, error) {
	type counted struct {
		values countedValues
		answer
	}
	reach := a.fe.Reach(a.q, t, time.Unix(0, int64(within.Start)), time.Unix(0, int64(within.End)))
	got, err := frontend.Extend(ctx, reach, func(ctx context.Context, longest time.Duration) (_ *counted, _ *storage.Completeness, err error) {
		c := &counted{}
		c.values, err = a.countNewestValues(ctx, t, pipeline, within, uint64(longest), most, &c.answer)
		return c, &c.completeness, err
	}, func(c *counted) bool { return c.values.wantsMore })
	if err != nil {
		return countedValues{}, err
	}
	out.addCompleteness(&got.completeness)
	for _, lack := range got.Lacks {
		out.Lacks.Add(lack)
	}
	out.reader = cmp.Or(got.reader, out.reader)
	return got.values, nil
}

// countNewestValues is countValues for the newest part of a range, of at most so many nanoseconds unless that is 0.
func (a *api) countNewestValues(ctx context.Context, t tenant.ID, pipeline string, within storage.TimeRange, longest uint64, most float64, out *answer) (values countedValues, err error) {
	start := within.Start
	if longest > 0 && within.End-start > longest {
		start = within.End - longest
	}
	param := func(nanos uint64) []string {
		return []string{time.Unix(0, int64(nanos)).UTC().Format(time.RFC3339Nano)}
	}
	totals, err := a.totalsOf(ctx, t, url.Values{"start": param(start), "end": param(within.End)})
	if err != nil {
		return values, err
	}
	failed := "status = error" // which is cheaper to test
	overrules, err := a.overrulesWithin(ctx, t, storage.TimeRange{Start: start, End: within.End}, out)
	if err != nil {
		return values, err
	}
	if totals.ByOutcome || !overrules.IsEmpty() {
		failed = overrules.Outcome(derived.OutcomeFailed)
	}
	c, err := a.comparisonOf(url.Values{"q": {pipeline}, "selection": {filterOf(failed)}})
	if err != nil {
		return values, err
	}
	// A search has the spans that start in [start, end), and a comparison those in (Start, End].
	c.Start = max(start, 1) - 1
	c.End = within.End - 1
	c.Weighted = totals.SampledSpans > 0
	found, err := differences.FindFrequent(ctx, a.q, t, *c, most)
	if err != nil {
		return values, err
	}
	out.addCompleteness(&found.Completeness.Completeness)
	out.addTruncation(found.Completeness.Truncated)
	isSample := start > within.Start || found.After > c.Start
	return countedValues{Frequent: found, Start: int64((found.After + 1) / 1e6), End: int64(within.End / 1e6), Sample: isSample, wantsMore: found.After == c.Start}, nil
}

// addValues answers with the frequent values of a selection. exact is the result of count.
func (c *spanCount) addValues(ctx context.Context, exact string) error {
	if exact != "" {
		values, err := c.countValues(ctx, c.tenant, exact, c.list.within, browsedSpans, &c.out.answer)
		c.out.Values = &values
		return err
	}
	if len(c.named) == 0 {
		return nil
	}
	within := storage.TimeRange{Start: math.MaxUint64}
	for _, s := range c.named {
		within = storage.TimeRange{Start: min(within.Start, s.Start), End: max(within.End, s.Start+1)}
	}
	values, err := c.countValues(ctx, c.tenant, c.namedQuery(), within, browsedByID, &c.out.answer)
	values.Sample = values.Sample || !c.namesAll()
	c.out.Values = &values
	return err
}

// narrowNamed applies the parameter narrow to a selection that TraceQL cannot express, and counts it again.
func (c *spanCount) narrowNamed(ctx context.Context) error {
	query := c.namedQuery()
	isPart := !c.namesAll()
	traces := make([]trace.ID, len(c.named))
	for i, s := range c.named {
		traces[i] = s.Trace
	}
	c.forgetCount()
	c.known = 0
	c.newest = 0
	among := spans.ByID(traces)
	among.IDs = slices.Compact(among.IDs)
	err := c.countMatches(ctx, query, among, anySpan, "kind")
	c.out.MoreStored = c.out.MoreStored || isPart
	return err
}

func (c *spanCount) namesAll() bool { return !c.out.MoreStored && len(c.named) == c.out.StoredSpans }

// namedQuery selects the spans of c.named by their IDs, and narrows them. There must be some.
func (c *spanCount) namedQuery() string {
	var conditions []string
	for some := range slices.Chunk(c.named, idsOfPattern/2) { // the IDs of traces are twice as long
		var spanIDs, traceIDs []string
		for _, s := range some {
			spanIDs = append(spanIDs, s.ID.String())
			traceIDs = append(traceIDs, strings.TrimLeft(s.Trace.String(), "0"))
		}
		conditions = append(conditions, fmt.Sprintf(`(span:id =~ "%s" && trace:id =~ "0*(%s)")`, strings.Join(spanIDs, "|"), strings.Join(traceIDs, "|")))
	}
	return pipelineOf(filterOf(strings.Join(conditions, " || ")), c.narrow)
}

func (a *api) comparisonOf(v url.Values) (*differences.Comparison, error) {
	start, end, err := a.timeRange(v)
	if err != nil {
		return nil, err
	}
	c := &differences.Comparison{Start: uint64(start.UnixNano()), End: uint64(end.UnixNano())}
	from, hasFrom, err := frontend.TimeParam(v, "selectionStart")
	if err != nil {
		return nil, err
	}
	to, hasTo, err := frontend.TimeParam(v, "selectionEnd")
	switch {
	case err != nil:
		return nil, err
	case hasFrom || hasTo:
		if c.SelectionStart, c.SelectionEnd = from, cmp.Or(to, c.End); c.SelectionEnd <= from {
			return nil, frontend.BadParam("selectionEnd", "must be after selectionStart")
		}
	case strings.TrimSpace(v.Get("selection")) == "":
		return nil, frontend.BadParam("selection", "is missing: give a spanset such as { status = error }, or selectionStart and selectionEnd")
	}
	if c.Spans, err = comparedSpans(v, "q"); err != nil {
		return nil, err
	}
	selection, err := comparedSpans(v, "selection")
	if err != nil {
		return nil, err
	}
	if c.Selection, _ = selection.Stages[0].(*traceql.Filter); c.Selection == nil || len(selection.Stages) > 1 {
		return nil, frontend.BadParam("selection", "want one pair of braces, as in { status = error && duration > 1s }")
	}
	return c, nil
}

// comparedSpans parses a parameter that selects spans. A missing parameter selects all spans.
func comparedSpans(v url.Values, name string) (*traceql.Pipeline, error) {
	q, err := traceql.Parse(cmp.Or(strings.TrimSpace(v.Get(name)), "{}"))
	if err != nil {
		return nil, frontend.BadParam(name, "%v", err)
	}
	if q.Pipeline == nil {
		return nil, frontend.BadParam(name, "want spans, such as { kind = server }, without a function of metrics")
	}
	// Ordering does not affect counts.
	q.Pipeline.Stages = slices.DeleteFunc(q.Pipeline.Stages, func(s traceql.Stage) bool { _, ok := s.(*traceql.OrderBy); return ok })
	if len(q.Pipeline.Stages) == 0 {
		return nil, frontend.BadParam(name, "want spans, such as { kind = server }")
	}
	return q.Pipeline, nil
}
