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

	"github.com/clewtrace/clew/engine/minutes"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/trace"
)

// Batches of other processes are evaluated there: a request travels instead of columns.
// It is CBOR by the names of fields, as all between queriers.

// Request is asked about a batch. What says which of the others count.
type Request struct {
	What   string
	Query  string            // text of a pipeline, or of a filter
	Within storage.TimeRange // when spans start
	Only   storage.Bitmap    // of traces; nil: all

	Traces []byte // of spansets: places, packed
	Most   int

	Metrics *traceql.MetricsRequest // of metrics, with Query
	Options Options

	Batches []Rows // of count, which is metrics of several batches
	Roots   []SplitRoot

	Scope traceql.Scope // of names
	Field traceql.Field // of values, with those that follow
	Limit int

	Everywhere bool
}

// The values of Request.What. A process answers storage.ErrNotEvaluated to one that it does not know.
const (
	Match    = "match"
	MayMatch = "touch"
	Spansets = "spansets"
	Names    = "names"
	Values   = "values"
	Metrics  = "metrics" // of one batch
	// whatCount is Metrics for several batches at once. Answers for single batches repeat the same series
	// and values, which cost more to send than to count.
	Count = "count"
	// whatEdges counts the edges of the service graph. The querier later subtracts the fragments of split
	// traces, so both processes must count alike: a release that changes the rules needs a new name here.
	Edges = "edges"
)

// Options is metrics.Options as it is sent.
type Options struct {
	MaxPoints, MaxSeries, MaxBy int
	MaxBytes                    int64
}

// Response is what became of a request.
type Response struct {
	Traces   []byte // places, packed
	Spansets [][]traceql.Spanset
	Metrics  MetricsPart
	Edges    []minutes.Series
	Names    []traceql.ScopeNames
	Values   []traceql.Value
	Refused  *traceql.RequestError
}

// Encoding and Decoding are how queriers write what they say to each other.
var Encoding, Decoding = func() (cbor.EncMode, cbor.DecMode) {
	e, err := cbor.EncOptions{}.EncMode()
	if err != nil {
		panic(err) // constants
	}
	d, err := cbor.DecOptions{UTF8: cbor.UTF8DecodeInvalid, MaxArrayElements: 1 << 30, MaxMapPairs: 1 << 20, MaxNestedLevels: 256}.DecMode()
	if err != nil {
		panic(err)
	}
	return e, d
}()

// Call has a request answered where the batch is. done is false if b is here, or if the
// other process cannot answer: then the caller does. with are more batches of its source.
func Call(ctx context.Context, b storage.Batch, req func() *Request, with ...storage.Batch) (r *Response, done bool, err error) {
	e, ok := b.(storage.Evaluator)
	if !ok {
		return nil, false, nil
	}
	ask, err := Encoding.Marshal(req())
	if err != nil {
		return nil, true, err
	}
	raw, err := e.Evaluate(ctx, ask, with...)
	if errors.Is(err, storage.ErrNotEvaluated) {
		return nil, false, nil
	}
	if err != nil {
		return nil, true, err
	}
	r = new(Response)
	if err := Decoding.Unmarshal(raw, r); err != nil {
		return nil, true, fmt.Errorf("answer of another process: %w", err)
	}
	if r.Refused != nil {
		return nil, true, r.Refused
	}
	return r, true, nil
}

func EncodeIndexes(places []uint32) []byte {
	out := make([]byte, 0, 4*len(places))
	for _, p := range places {
		out = binary.LittleEndian.AppendUint32(out, p)
	}
	return out
}

// DecodeIndexes returns places among n traces. They must ascend.
func DecodeIndexes(b []byte, n int) ([]uint32, error) {
	if len(b) == 0 {
		return nil, nil
	}
	out := make([]uint32, len(b)/4)
	for i := range out {
		out[i] = binary.LittleEndian.Uint32(b[4*i:])
		if int(out[i]) >= n || i > 0 && out[i] <= out[i-1] {
			return nil, fmt.Errorf("places of another process: trace %d of %d", out[i], n)
		}
	}
	return out, nil
}

// Rows says what counts of a batch, as for Metrics.ObserveWithout.
type Rows struct {
	Only    storage.Bitmap // traces; nil: all
	Without storage.Bitmap // rows; nil: none
}

// SplitRoot is an entry of SplitRoots.
type SplitRoot struct {
	Trace trace.ID
	Root  struct { // a compare.Root
		Name, Service string
		Exists        bool
	}
}
