// Package rollups defines rollups: the calls, errors and durations per minute of each operation and of
// each edge of the service graph. Metrics are made from them. Clew stores no time series for this. Block
// indexes already contain these counts, and live spans are counted when a query asks for them.
//
//	index of a block ─┐
//	batches of spans ─┴► Table ─► querier ─► Source ─► dependencies, PromQL, remote write, rules
//
// Rollups depend only on the set of distinct spans, not on where the spans are stored or how often they
// were received.
//
// # What counts
//
// The numbers depend only on the distinct spans, and not on where the spans are stored or how often they were sent.
//
//   - A span counts in the minute in which it starts. Spans are counted by service, service.namespace, span name,
//     operation, kind, status, environment, stage, facts and revision, and by whether they have a parent ID.
//   - Edges follow docs/analyses.md. A call that crosses environments counts for the caller's environment, and a span
//     with a stage makes no edge.
//   - Durations are counted in buckets that are 2.2 % wide, so a quantile is within 1.1 % of the true value. Sums, and
//     counts up to round durations such as 300 ms, are exact.
//   - Sampled spans of different weights are counted apart, so that subtractions cancel exactly.
//   - Names with IDs are folded. If a service has more than 1,000 operations, all but the busiest count as <other>.
//   - A namespace-restricted user sees all operations and the calls between services. Anything that depends on
//     attributes counts only for the spans that the user may see whole.
package rollups

import (
	"context"
	"math"
	"time"
	"unsafe"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/tenant"
)

// Source returns the rollups of one or more tenants, as the user in the context may see them (package
// redact). An answer is exact for the data that could be read, and its Completeness says what could not.
// The caller owns the answer. An invalid request fails with a *storage.RequestError.
type Source interface {
	Rollups(context.Context, tenant.ID, *Request) (*Answer, error)
}

// Minute is a number of minutes since the Unix epoch. A span belongs to the minute in which it starts.
type Minute uint32

const nanosPerMinute = 60e9

// Of returns the minute that a time is in.
func Of(t time.Time) Minute { return Minute(min(max(t.Unix(), 0)/60, 1<<32-1)) }

// OfNanos is Of for nanoseconds since the Unix epoch.
func OfNanos(t uint64) Minute { return Minute(t / nanosPerMinute) }

// Time returns when the minute begins.
func (m Minute) Time() time.Time { return time.Unix(int64(m)*60, 0) }

// Subject is what is counted.
type Subject uint8

// The subjects. Processes exchange these numbers, so they must not change.
const (
	Operations Subject = 0 // spans
	Edges      Subject = 1 // calls from one node of the service graph to another

	Subjects = 2 // the number of subjects
)

// MaxAttributes is the limit on Request.Attributes.
const MaxAttributes = 10

// Request asks for consecutive points of Step minutes each in [From, To). The range must be a whole number
// of steps. Only what is requested is computed, so fewer fields in By and a longer step make the query
// cheaper.
type Request struct {
	Subject  Subject
	From, To Minute
	Step     uint32
	// By is the set of Key fields to group by. The other fields are empty, and their series are summed.
	By Fields
	// Services, if not empty, restricts the answer to the operations of these services, or to the edges
	// with one of them at either end.
	Services []string
	// Environment, if not nil, restricts the answer to the spans or calls with this Key.Environment. Removed spans
	// whose environment is not known are left out, and Answer.Completeness says so.
	Environment *string `cbor:",omitempty"`
	// Attributes are additional fields to group operations by; see Key.Attributes. Each is OfSpan or
	// OfResource. They require reading spans.
	Attributes []storage.Field
	// Durations asks for Point.Durations and Point.ClientDurations as coarse histograms. Percentiles asks
	// for fine ones, which can be 30 times as large.
	Durations, Percentiles bool
	// Weighted has each span count for as many spans as it stands for; see package derived. A call has the
	// larger weight of its two ends.
	Weighted bool
	// HTTPErrors has Point.Errors count the spans and calls whose outcome is a failure, instead of those with the error
	// status. Key.Status stays as it was sent.
	HTTPErrors bool
	// Exemplars, if not 0, asks for exemplars instead of series: one span for the whole range from each of
	// at most this many operations. It requires reading spans.
	Exemplars int
	// MaxBytes, if not 0, lowers the limit on the memory of the answer.
	MaxBytes int64
	// Narrow has spans counted only for the services, steps and histograms of this request, which is several
	// times faster. Their cached counts then serve no other request. Short steps without histograms are counted by the
	// minute all the same, which serves a range that moves. It does not change the answer.
	Narrow bool
	// IncomingSuffice lets the answer lack some or all of a service's other spans in the steps in which it has spans
	// that are IsIncoming. It has an effect only for operations by service and kind, without Attributes. With ByFacts
	// it needs ByNoParent too, and only spans of derived.ClassOther yield, to those of ClassCall and ClassMessage.
	IncomingSuffice bool `cbor:",omitempty"`
	// NoOutgoing says that the caller ignores the operations of kind CLIENT and PRODUCER, so the answer may lack some or
	// all of their spans. It has an effect only for operations by kind.
	NoOutgoing bool `cbor:",omitempty"`
	// ExactFacts has the blocks scanned for ByFacts whose rollups lack some revisions. Removed spans may have
	// derived.InexactFacts all the same.
	ExactFacts bool `cbor:",omitempty"`
	Explain    bool
}

// Answer has the series that have calls in the requested range, sorted by key.
type Answer struct {
	Series    []Series
	Exemplars []Exemplar // for Request.Exemplars; also sorted by key
	// Total replaces Series in the answer of a shard.
	Total        *PackedTotal `cbor:",omitempty"`
	Completeness storage.Completeness
	Plan         []storage.PlanStep // for Request.Explain
	// Rules is the derived.Rules.ID by which the querier counted. It is empty if the request's range is empty.
	Rules string
}

// Bytes returns the memory that the points of the answer take.
func (a *Answer) Bytes() (n int64) {
	for i := range a.Series {
		for j := range a.Series[i].Points {
			n += int64(unsafe.Sizeof(Point{})) + a.Series[i].Points[j].bucketBytes()
		}
	}
	return n
}

// Graph returns GraphOf the rules by which the querier has found edges.
func (a *Answer) Graph() int { return GraphOf(a.Rules) }

// connectedGraph is OutcomeGraph as metrics count it, with failed connections. No block has it.
const connectedGraph = 5

// GraphOf identifies the edges under the ID of some derived.Rules: by the graph's rules, and by the table of dialects.
func GraphOf(rulesID string) int { return connectedGraph + 100*derived.DialectsIn(rulesID) }

// Series has the points that have calls, in time order.
type Series struct {
	Key
	Points []Point
}

// Point has the counts of one step. They are not cumulative.
type Point struct {
	Minute Minute // the first minute of the step
	// Calls counts spans, or calls along an edge. Errors counts those with status error, which for an edge
	// may be at either end.
	Calls, Errors float64
	// Extrapolated and ExtrapolatedErrors are the parts of Calls and Errors that weights have added.
	Extrapolated, ExtrapolatedErrors float64
	// Sampled counts the stored spans or calls whose weight is above 1, even if the request is not weighted.
	// It may then lack those of blocks that were counted under other rules for weights.
	// It is 0 for a namespace-restricted user if the request needs no attributes of operations.
	Sampled float64
	// httpErrors is what Request.HTTPErrors adds to Errors, and may be negative. A total moves it there.
	httpErrors float64
	// Durations has the durations of the spans. For an edge, these are the server's spans.
	Durations Histogram
	// ClientDurations has the durations of an edge's calling spans, if those are CLIENT or PRODUCER spans.
	// If one end of an edge has no span, both histograms have the durations of the other end.
	ClientDurations Histogram
}

// Add adds the numbers of another point.
func (p *Point) Add(o *Point) {
	p.Calls += o.Calls
	p.Errors += o.Errors
	p.Extrapolated += o.Extrapolated
	p.ExtrapolatedErrors += o.ExtrapolatedErrors
	p.Sampled += o.Sampled
	p.httpErrors += o.httpErrors
	p.Durations.Add(&o.Durations)
	p.ClientDurations.Add(&o.ClientDurations)
}

// Times returns a copy of the point whose numbers are multiplied by a factor, which may be negative.
func (p *Point) Times(factor float64) Point {
	out := Point{Minute: p.Minute}
	out.Add(p)
	for _, n := range []*float64{&out.Calls, &out.Errors, &out.Extrapolated, &out.ExtrapolatedErrors, &out.Sampled, &out.httpErrors} {
		*n *= factor
	}
	out.Durations.scale(factor)
	out.ClientDurations.scale(factor)
	return out
}

// Stored returns the numbers of stored calls and errors. Tests of significance must use these.
func (p *Point) Stored() (calls, errors float64) {
	return math.Round(p.Calls - p.Extrapolated), math.Round(p.Errors - p.ExtrapolatedErrors)
}

// Total returns the sum of all points.
func (s *Series) Total() (total Point) {
	for i := range s.Points {
		total.Add(&s.Points[i])
	}
	return total
}
