package traceql

import (
	"math"
	"slices"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/trace"
)

// SearchRequest is a search for traces. Times are nanoseconds since the Unix epoch.
type SearchRequest struct {
	Query *Query `json:"-"`
	// A span can be selected if it starts in [Start, End). If End is 0, there is no upper bound.
	Start, End uint64
	// Limit is the maximum number of traces in the answer.
	Limit int
	// SpansPerSpanset limits the spans that are returned with each spanset. 0 means no limit.
	SpansPerSpanset int
	// After is a pagination cursor: only traces that sort after this key are returned. If it is nil, the
	// answer starts at the beginning.
	After *Key
	// Progress, if not nil, is called periodically with the sorted results so far. It must not modify its
	// argument. It may delay the search.
	Progress func(*SearchAnswer) `json:"-"`
	// Shard selects the traces to search when several processes share a query.
	Shard storage.Shard
	// Only, if not nil, narrows the search to some traces.
	Only *TraceFilter `json:",omitempty"`
	// RetriesSmaller says that the caller asks for fewer traces after a MemoryError. The querier then neither logs
	// nor counts that error.
	RetriesSmaller bool `json:",omitempty"`
	// Explain requests the query plan in SearchAnswer.Plan.
	Explain bool
}

// Key is the position of a trace in an answer. Traces are sorted by start descending, then by ID
// ascending.
type Key struct {
	Start uint64
	ID    trace.ID
	// By is the primary sort key of `order by`: a start, a duration or an error count. Nth counts the
	// traces up to and including this one, to enforce the limit of `order by` across pages.
	By  uint64
	Nth uint32
}

// SearchAnswer holds the matching traces, newest first.
type SearchAnswer struct {
	Traces []TraceMatch
	// Next is the cursor for the next page. It is nil if no further results can exist.
	Next *Key
	Completeness
	Plan []PlanStep
	// Version identifies the tenant's rules and deletions as the querier knew them, and what the user may see. It is
	// 0 if that is unknown, or if shards differ in it.
	Version uint64 `json:"-" cbor:",omitempty"`
}

// TraceMatch is a matching trace. Its summary covers all of its spans, not only the matching ones.
type TraceMatch struct {
	storage.Summary
	Spansets []Spanset
	// OneIn is the number of traces that this one stands for because of TraceFilter.MaxSpans or Blocks, or else 0.
	OneIn float64 `json:",omitempty"`
}

// Spanset is a group of spans of one trace.
type Spanset struct {
	// Matched is the number of spans in the spanset. Spans holds the first of them, sorted by start and
	// ID.
	Matched int
	Spans   []SpanMatch
	// Attributes are the values of by() and of aggregates, named as in the query.
	Attributes []Attribute
}

// SpanMatch is a span that was selected, with the fields that the query names.
type SpanMatch struct {
	ID         trace.SpanID
	Name       string
	Start, End uint64
	Attributes []Attribute
}

// Attribute is a named value.
type Attribute struct {
	Name  string
	Value Value
}

// Completeness describes the data that the answer to a search or metrics query is based on.
type Completeness struct {
	storage.Completeness
	// Spans and Traces count the spans and traces that were inspected.
	Spans, Traces int64
	// Truncated explains which query limit cut the answer short. It is empty if nothing was left out.
	// Reaching the request's Limit does not count as truncation.
	Truncated string
	// The answer is known to be complete for traces that start in [Oldest, Newest].
	Newest, Oldest uint64
	// Sampled is true if a search has left out row groups because of TraceFilter.MaxSpans.
	Sampled bool `json:",omitempty"`
	// Distinct says why the results of count_distinct_over_time() may not be exact.
	Distinct DistinctLimits `json:",omitzero" cbor:",omitzero"`
}

// DistinctLimits describes all counts of distinct values from which an answer was computed.
type DistinctLimits struct {
	// Approximate is set if a count is an estimate, because it has too many values.
	Approximate bool
	// AtLeast is set if a count has values of sampled spans. The spans that were not kept may have others.
	AtLeast bool
}

// RestsOn returns c. It gives all answers that embed Completeness a common accessor.
func (c *Completeness) RestsOn() *Completeness { return c }

// PlanStep is one step of a query plan, with its estimated and actual reads.
type PlanStep = storage.PlanStep

// MetricsRequest is a request for time series. Times are nanoseconds since the Unix epoch.
type MetricsRequest struct {
	Query *Query `json:"-"`
	// Point i covers the spans that start in (Start + (i-1)·Step, Start + i·Step], after Start and End are
	// aligned to Step. See Steps.
	Start, End, Step uint64
	// Instant requests a single value for the whole time range.
	Instant bool
	// QuantileWindow, if above 1, is the number of steps that each point of quantile_over_time() covers: its
	// own and those before it. The first points cover fewer, and there are no exemplars.
	QuantileWindow int `json:",omitempty"`
	// Exemplars is the maximum total number of exemplars. 0 requests none.
	Exemplars int
	// MaxSeries limits the number of series in the answer. 0 selects the server's default.
	MaxSeries int
	// Partial decides what happens if the answer does not fit into the query's memory, or if its passes
	// take too long. If it is set, the answer holds what fits and is Truncated. Otherwise the query fails,
	// which suits callers that cannot handle partial answers.
	Partial bool
	// Groups is set by the process that builds the answer, for each pass of the query. If it is nil, a query whose
	// groups do not fit into memory together fails.
	Groups *GroupRange `json:",omitempty"`
	// After is a pagination cursor from an earlier answer to the same request. If it is nil, the answer
	// starts at the beginning.
	After *SeriesKey
	// Progress, if not nil, is called periodically with the points that are already final. It must not
	// modify its argument.
	Progress func(*MetricsAnswer) `json:"-"`
	// Shard has the same meaning as in SearchRequest.
	Shard   storage.Shard
	Explain bool
	// Table, if not nil, asks for MetricsAnswer.Table instead of series. Only the process that builds the answer needs it.
	Table *TableRequest `json:"-"`
}

// GroupRange selects groups of by() by the hashes of their values, from First to Last.
type GroupRange struct {
	First, Last uint64
	// Only, if not empty, lists the hashes that are selected, in ascending order.
	Only []uint64 `json:",omitempty"`
}

// Has reports whether a hash is selected.
func (r *GroupRange) Has(hash uint64) bool {
	if hash < r.First || hash > r.Last {
		return false
	}
	return len(r.Only) == 0 || r.lists(hash)
}

// IsAll reports whether every hash is selected.
func (r *GroupRange) IsAll() bool {
	return r.First == 0 && r.Last == math.MaxUint64 && len(r.Only) == 0
}

func (r *GroupRange) lists(hash uint64) bool {
	_, found := slices.BinarySearch(r.Only, hash)
	return found
}

// SeriesKey is the position of a series in the order of importance, in which pages follow each other: its
// 1-based index and a hash of its labels. The series is located by the hash, so new series before it do
// not shift the next page. Late spans can change the importance of a series, and so move it to another page.
type SeriesKey struct {
	Nth  uint32
	Hash uint64
}

// MetricsAnswer holds series, sorted by their labels.
type MetricsAnswer struct {
	Series []Series
	// Next is the cursor for the next page, or nil if there are no more series.
	Next *SeriesKey
	// Table answers MetricsRequest.Table.
	Table *Table `json:"-"`
	Completeness
	Plan []PlanStep
}

// Series is a time series.
type Series struct {
	Labels []Attribute
	// Points are in ascending time order. A time without a value has no point.
	Points    []Point
	Exemplars []Exemplar
}

// Point is one value of a series.
type Point struct {
	Time  int64 // milliseconds since the Unix epoch
	Value float64
}

// Exemplar is a span that contributed to a point.
type Exemplar struct {
	Trace  trace.ID
	Span   trace.SpanID
	Time   int64 // milliseconds since the Unix epoch
	Value  float64
	Labels []Attribute
}
