package wire

import (
	"errors"
	"unsafe"

	"github.com/clewtrace/clew/internal/engine/exemplars"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/trace"
	"github.com/clewtrace/clew/storage/trace/weight"
)

// MetricsCount is one querier's result for its shard of a metrics query.
type MetricsCount struct {
	Part MetricsPart
	// Finished has the points whose counts are final. It is nil if there are none.
	Finished storage.Bitmap `json:",omitempty"`
	traceql.Completeness
	Plan []traceql.PlanStep
}

// MetricsPart holds the counts of a metrics.Aggregator in a form that can be sent to another process and
// added there. It has one CounterPart for each pipeline of the query.
type MetricsPart []CounterPart

// CounterPart holds the counts of one pipeline. A cell is one point of one series. It has only the cells with spans,
// ordered by series, then by point.
//
// The keys g, f and k are reserved: release 0.6.0 gives them a meaning.
type CounterPart struct {
	// These fields are for all functions except compare().
	Series   []SeriesPart   `json:"s,omitempty"`
	Spans    []uint64       `json:"n,omitempty"` // by cell
	Weights  []weight.Sum   `json:"w,omitempty"` // by cell, if spans are weighted
	Best     []float64      `json:"b,omitempty"` // by cell
	Sums     []SumPart      `json:"u,omitempty"` // by cell
	Examples []ExemplarPart `json:"x,omitempty"`
	// Sets has an encoded distinct.Set by cell.
	Sets   [][]byte    `json:"d,omitempty"`
	Sparse *SparsePart `json:"z,omitempty"`
	// Compared is for compare().
	Compared []ComparedPart `json:"c,omitempty"`
}

// SparsePart lists the groups and cells of a CounterPart. CounterPart.Series is set only for functions with
// buckets, and the cells of quantiles belong to groups.
type SparsePart struct {
	Groups int    `json:"g"`
	Keys   []byte `json:"k"` // the datum.AppendKey of each value of each group
	// Cells has a uvarint for each cell with spans: how many cells without spans lie directly before it.
	Cells []byte `json:"c"`
	Bins  []byte `json:"b,omitempty"` // a quantiles.Histogram by cell
	// Last is the last hash whose groups are counted. It is below that of the request if they did not all fit.
	Last uint64 `json:"l"`
	// NoExemplars is true if the exemplars did not fit.
	NoExemplars bool `json:"x,omitempty"`
}

// SeriesPart identifies a series by the index of its group and by its bucket.
type SeriesPart struct {
	Group  int32 `json:"g,omitempty"`
	Bucket int32 `json:"b,omitempty"`
}

// SumPart is an exact sum, as exactsum.Sum.Export returns it.
type SumPart struct {
	Whole  int64   `json:"w,omitempty"`
	Digits []int64 `json:"d,omitempty"`
	Floats bool    `json:"f,omitempty"` // some terms were fractions or very large
}

// ComparedPart holds the counts of one field of compare(). Counts is ordered by value, side and point, and
// Totals by side and point. If spans are weighted, each count is the two words of a weight.Sum.
type ComparedPart struct {
	Field  traceql.Field   `json:"f"`
	Full   bool            `json:"m,omitempty"` // the field has too many values, so only Totals is set
	Values []traceql.Value `json:"v,omitempty"`
	Counts []uint64        `json:"c,omitempty"`
	Totals []uint64        `json:"t"`
}

// ExemplarPart is an exemplar. Slot is the series' index times the slots per series, plus the slot within
// the series. For compare(), Slot is the index in Compared times 2, plus the side, and the slots ascend.
type ExemplarPart struct {
	Slot   int32               `json:"s"`
	Hash   uint64              `json:"h"`
	Trace  trace.ID            `json:"t"`
	Span   trace.SpanID        `json:"i"`
	Start  uint64              `json:"a"`
	Point  int32               `json:"p"`
	Value  float64             `json:"v"` // NaN means the value of the point
	Labels []traceql.Attribute `json:"l,omitempty"`
}

// ErrBadPart means that a MetricsPart does not fit the query to which it is added.
var ErrBadPart = errors.New("the counts from another process are corrupt or belong to a different query")

// ExemplarPartOf converts an exemplar that has been read.
func ExemplarPartOf(e *exemplars.Span, slot int, hash uint64) ExemplarPart {
	return ExemplarPart{int32(slot), hash, e.Trace, e.ID, e.Start, int32(e.Point), e.Value, e.Labels}
}

// Exemplar reverses ExemplarPartOf.
func (e *ExemplarPart) Exemplar() *exemplars.Span {
	return &exemplars.Span{Trace: e.Trace, Start: e.Start, Point: int(e.Point), Value: e.Value, ID: e.Span, Labels: e.Labels}
}

// Cells returns how many numbers the part holds.
func (m MetricsPart) Cells() (n int) {
	for i := range m {
		n += len(m[i].Spans) + len(m[i].Weights) + len(m[i].Best) + len(m[i].Sums)
		n += m[i].bytesOfSets() / 8
		if s := m[i].Sparse; s != nil {
			n += s.Groups + len(s.Bins)/2
		}
		for k := range m[i].Compared {
			n += len(m[i].Compared[k].Counts) + len(m[i].Compared[k].Totals)
		}
	}
	return n
}

func (c *CounterPart) bytesOfSets() (n int) {
	for _, set := range c.Sets {
		n += len(set)
	}
	return n
}

// MemoryUsed estimates the size of the part.
func (p MetricsPart) MemoryUsed() int64 {
	const value = int(unsafe.Sizeof(traceql.Value{})) + 16 // assumes a short string
	n := 0
	for i := range p {
		c := &p[i]
		n += 8*(len(c.Series)+len(c.Spans)+2*len(c.Weights)+len(c.Best)) + len(c.Sums)*int(unsafe.Sizeof(SumPart{})) + len(c.Examples)*exemplars.Bytes
		n += 24*len(c.Sets) + c.bytesOfSets()
		if s := c.Sparse; s != nil {
			n += len(s.Keys) + len(s.Cells) + len(s.Bins)
		}
		for k := range c.Compared {
			of := &c.Compared[k]
			n += len(of.Values)*value + 8*(len(of.Counts)+len(of.Totals))
		}
	}
	return int64(n)
}
