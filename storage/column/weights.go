package column

import (
	"bytes"
	"context"
	"math"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/trace"
	"github.com/clewtrace/clew/storage/trace/weight"
)

// NewWeights returns the column of storage.OfWeight. fields returns wire bytes of a row's span, which
// include its trace state if it has one. The column does not retain them.
func NewWeights(ctx context.Context, rows int, fields func(row int) []byte) (storage.Column, error) {
	c := &coded{byRow: make([]int32, rows)}
	numbers := map[float64]int32{}
	var last []byte // the spans of a trace usually have the same trace state
	number := int32(-1)
	for row := range c.byRow {
		if row%4096 == 0 && ctx.Err() != nil {
			return nil, ctx.Err()
		}
		if state := traceState(fields(row)); !bytes.Equal(state, last) {
			w, hasThreshold := weight.Lookup(state)
			n, known := numbers[w]
			if !hasThreshold {
				n = -1
			} else if !known {
				n = int32(len(c.values))
				numbers[w], c.values = n, append(c.values, storage.Value{Type: storage.Double, Num: math.Float64bits(w)})
			}
			last, number = state, n
		}
		c.byRow[row] = number
	}
	return c, nil
}

// traceState returns the trace state among the fields of a span. As in protobuf, the last one counts.
func traceState(fields []byte) (state []byte) {
	for i := 0; i < len(fields); {
		f, next := trace.NextField(fields, i)
		if next < 0 {
			break
		}
		if f.Num == 3 && f.Wire == 2 {
			state = f.Data
		}
		i = next
	}
	return state
}
