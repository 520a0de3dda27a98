// Package callsample draws samples of the calls to databases and caches, from which the statements of a long time
// range are estimated. The sample of a whole block is its summary.
//
// The calls are divided into strata by node, environment, failure and duration, and each stratum keeps the same number
// of calls. So rare nodes, failures and outliers are kept in full. The kept calls share the weight of their stratum, so
// the number of calls stays exact.
package callsample

import (
	"context"
	"strings"

	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/semconv"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// Source samples the calls of a tenant. Queriers and their clients implement it.
type Source interface {
	SampleCalls(context.Context, tenant.ID, *Request) (*Answer, error)
}

// Request asks for the calls to a database or a cache that start in [Start, End), in Unix nanoseconds. Processes
// exchange it and the Answer by the names of their fields.
type Request struct {
	Node        rollups.Node
	Environment *string // nil means all
	Start, End  uint64
	// MaxCalls limits the sample, and MaxScanned the spans of the sources that are read for want of a summary.
	MaxCalls   int
	MaxScanned int64
}

// Selects reports whether the request asks for a call.
func (r *Request) Selects(to rollups.Node, environment string, start uint64) bool {
	return to == r.Node && start >= r.Start && start < r.End && (r.Environment == nil || *r.Environment == environment)
}

// Answer has a sample of the calls that start before Until. Too few of the later sources have summaries, so the
// caller must search the rest of the range.
type Answer struct {
	Calls        []*Call
	Until        uint64
	Completeness traceql.Completeness
}

// Facts are the attributes on which the statement of a call depends.
var Facts = [...]semconv.Fact{semconv.DBQuery, semconv.DBSummary, semconv.DBSystem, semconv.DBOperation, semconv.DBCollection, semconv.HTTPMethod, semconv.URL}

// Call is a call in a sample.
type Call struct {
	Trace           trace.ID
	Span            trace.SpanID
	Start, Duration uint64
	Failed          bool
	// OneIn is the number of stored calls that it stands for, and Weight what these stand for.
	OneIn, Weight float64

	Service, Namespace, Operation string
	Facts                         [len(Facts)]string
	// Endpoint is the operation of the span with which the service began to work on the request, and EndpointKind
	// its kind. HasEndpoint is false if the source of the call has no such span.
	Endpoint     string
	EndpointKind int32
	HasEndpoint  bool

	to          rollups.Node
	environment string
	// ordinal is that of its trace in its source, and index that of its row within the trace.
	ordinal, index uint32
}

// texts lists the strings of a call, in the order in which summaries store them.
func (c *Call) texts() (list [6 + len(Facts)]*string) {
	n := copy(list[:], []*string{&c.to.Name, &c.environment, &c.Service, &c.Namespace, &c.Operation, &c.Endpoint})
	for i := range c.Facts {
		list[n+i] = &c.Facts[i]
	}
	return list
}

// clone returns a copy that has its own texts.
func (c *Call) clone() *Call {
	out := *c
	for _, text := range out.texts() {
		*text = strings.Clone(*text)
	}
	return &out
}

// callBytes is the memory of a Call without its texts.
const callBytes = 400

func (c *Call) bytes() int64 {
	n := callBytes
	for _, text := range c.texts() {
		n += len(*text)
	}
	return int64(n)
}
