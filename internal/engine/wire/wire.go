// Package wire defines the messages with which one process has another evaluate a query (pushdown), and
// the form in which metrics counts travel. Call sends a request. Package pushdown answers it.
//
// Messages are CBOR, keyed by field name or JSON tag. Released versions exchange them, so those names and
// the fields' types must not change.
package wire

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/fxamacker/cbor/v2"

	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/trace"
)

// Request asks another process to evaluate something on its batches. What determines which other fields
// apply.
type Request struct {
	What   string
	Query  string            // the text of a pipeline or a filter
	Within storage.TimeRange // the range of span start times
	Only   storage.Bitmap    // a set of traces; nil means all

	Traces []byte // for Spansets: trace indexes, see EncodeIndexes
	Most   int

	Metrics *traceql.MetricsRequest // for Metrics and Count, together with Query
	Options Options

	Batches []Rows // for Count: one for each batch
	Roots   []SplitRoot

	Scope traceql.Scope // for Names
	Field traceql.Field // for Values, as are the following fields
	Limit int

	Everywhere bool

	// Rules and RulesID are the tenant's derived.Rules, if What has one of rulesPrefixes.
	Rules, RulesID string `cbor:",omitempty"`
}

// The values of Request.What. A process answers storage.ErrNotEvaluated to one that it does not know.
const (
	Match    = "match"
	MayMatch = "touch"
	Spansets = "spansets"
	Names    = "names"
	Values   = "values"
	Metrics  = "metrics" // a metrics query on one batch
	// Count is Metrics for several batches at once. Answers for single batches repeat the same series and
	// values, which cost more to send than to count.
	Count = "count"
	// WeightedMetrics and WeightedCount are Metrics and Count for a query with the hint extrapolate=true.
	// Release 0.6.0 refuses that hint under the other names.
	WeightedMetrics = "weighted metrics"
	WeightedCount   = "weighted count"
	// Edges counts the edges of the service graph. The querier later subtracts the fragments of split
	// traces, so both processes must count alike: a change of the rules needs a new name here, or a new RulesID.
	Edges = "edges 2"
)

// Options is metrics.Options as it is sent.
type Options struct {
	MaxPoints, MaxSeries, MaxBy int
	MaxBytes                    int64
}

// Response is the answer to a Request.
type Response struct {
	Traces      []byte // trace indexes, see EncodeIndexes
	Spansets    [][]traceql.Spanset
	Metrics     MetricsPart
	PackedEdges rollups.Packed `cbor:",omitempty"`
	Names       []traceql.ScopeNames
	Values      []traceql.Value
	Refused     *traceql.RequestError
}

// Encoding and Decoding are the CBOR modes for these messages and for those between frontends and
// queriers.
var Encoding, Decoding = func() (cbor.EncMode, cbor.DecMode) {
	e, err := cbor.EncOptions{}.EncMode()
	if err != nil {
		panic(err) // the options are constant
	}
	d, err := cbor.DecOptions{UTF8: cbor.UTF8DecodeInvalid, MaxArrayElements: 1 << 30, MaxMapPairs: 1 << 20, MaxNestedLevels: 256}.DecMode()
	if err != nil {
		panic(err)
	}
	return e, d
}()

// Call sends a request to the process that holds b. with lists further batches of the same source. done is
// false if b is local or the other process cannot answer. The caller must then evaluate the request
// itself.
func Call(ctx context.Context, b storage.Batch, req func() *Request, with ...storage.Batch) (r *Response, done bool, err error) {
	e, ok := b.(storage.Evaluator)
	if !ok {
		return nil, false, nil
	}
	request, err := req().withRulesOf(ctx)
	if err != nil {
		return nil, true, err
	}
	encoded, err := Encoding.Marshal(request)
	if err != nil {
		return nil, true, err
	}
	raw, err := e.Evaluate(ctx, encoded, with...)
	if errors.Is(err, storage.ErrNotEvaluated) {
		return nil, false, nil
	}
	if err != nil {
		return nil, true, err
	}
	r = new(Response)
	if err := Decoding.Unmarshal(raw, r); err != nil {
		return nil, true, fmt.Errorf("invalid pushdown response: %w", err)
	}
	if r.Refused != nil {
		return nil, true, r.Refused
	}
	return r, true, nil
}

// EncodeIndexes packs trace indexes as little-endian 32-bit integers.
func EncodeIndexes(indexes []uint32) []byte {
	out := make([]byte, 0, 4*len(indexes))
	for _, p := range indexes {
		out = binary.LittleEndian.AppendUint32(out, p)
	}
	return out
}

// DecodeIndexes reverses EncodeIndexes. It fails unless the indexes ascend and are below n.
func DecodeIndexes(b []byte, n int) ([]uint32, error) {
	if len(b) == 0 {
		return nil, nil
	}
	out := make([]uint32, len(b)/4)
	for i := range out {
		out[i] = binary.LittleEndian.Uint32(b[4*i:])
		if int(out[i]) >= n || i > 0 && out[i] <= out[i-1] {
			return nil, fmt.Errorf("invalid pushdown message: trace index %d is out of order, or not below %d", out[i], n)
		}
	}
	return out, nil
}

// Rows says which rows of a batch count, as the arguments of metrics.Aggregator.ObserveWithout do.
type Rows struct {
	Only    storage.Bitmap // the traces to include; nil means all
	Without storage.Bitmap // the rows to exclude; may be nil
}

// SplitRoot is an entry of compare.SplitRoots.
type SplitRoot struct {
	Trace trace.ID
	Root  struct { // a compare.Root
		Name, Service string
		Exists        bool
	}
}
