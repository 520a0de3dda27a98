// Package minutes has the numbers that metrics are made of: calls, errors and durations by minute,
// of operations and of the edges of the service graph. Nothing of it is stored as series: blocks
// count in their indexes anyway, and what is live is counted when somebody asks.
//
//	index of a block ─┐
//	batches of spans ─┴► Table ─► querier ─► Source ─► dependencies, PromQL, remote write, rules
//
// Numbers depend on the distinct spans alone: not on where these lie, or how often they came.
// docs/components/minutes.md says how.
package minutes

import (
	"context"
	"time"

	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/tenant"
)

// Source counts the spans of a tenant, or of several, as the reader in the context sees them
// (package redact). An answer is exact over what could be read, and its Completeness says what could
// not. It belongs to the caller. A *traceql.RequestError refuses the request.
type Source interface {
	Minutes(context.Context, tenant.ID, *Request) (*Answer, error)
}

// Minute is one since the Unix epoch. A span belongs to the minute in which it starts.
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

// The subjects, with numbers that travel between processes, and stay.
const (
	Operations Subject = 0 // spans
	Edges      Subject = 1 // calls from one node of the service graph to another
)

// MaxAttributes is by how many attributes spans can be told apart.
const MaxAttributes = 10

// Request asks for points of Step minutes each, one behind the other from From up to To, which is
// excluded and a whole number of steps away. What is not asked for is not worked out: the less By
// keeps apart and the longer the step, the cheaper the answer.
type Request struct {
	Subject  Subject
	From, To Minute
	Step     uint32
	// By is the fields of Key that are kept apart. Others are empty, and their series added up.
	By Fields
	// Services, if there are any, leaves out the operations of other services, and edges that have
	// none of them at an end.
	Services []string
	// Attributes tell operations apart too, see Key.Attributes; each is OfSpan or OfResource. Spans
	// are read for them.
	Attributes []storage.Field
	// Durations asks for Point.Durations and Point.ClientDurations.
	Durations bool
	// Exemplars, if it is not 0, asks for a span of each operation in place of the series: of up to so many,
	// and one for all steps. Spans are read for them.
	Exemplars int
	Explain   bool
}

// Answer has the series that have calls in the time of a Request, sorted by their keys.
type Answer struct {
	Series       []Series
	Exemplars    []Exemplar // for Request.Exemplars, sorted too
	Completeness storage.Completeness
	Plan         []traceql.PlanStep // for Request.Explain
}

// Series has the points with calls, ascending.
type Series struct {
	Key
	Points []Point
}

// Point is what happened in one step. It is no running total.
type Point struct {
	Minute Minute // the first of the step
	// Calls are spans, or calls over an edge. Errors are those with status error, on an edge at
	// either end.
	Calls, Errors uint64
	// Durations are those of the spans, on an edge those of the server.
	Durations Histogram
	// ClientDurations are those of the callers of an edge, as far as these are CLIENT or PRODUCER
	// spans. Where one end of an edge has no span, both have the durations of the other.
	ClientDurations Histogram
}

// Add adds the numbers of another point.
func (p *Point) Add(o *Point) {
	p.Calls += o.Calls
	p.Errors += o.Errors
	p.Durations.Add(&o.Durations)
	p.ClientDurations.Add(&o.ClientDurations)
}

// Total returns all points of the series as one.
func (s *Series) Total() (total Point) {
	for i := range s.Points {
		total.Add(&s.Points[i])
	}
	return total
}
