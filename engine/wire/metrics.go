package wire

import (
	"errors"
	"unsafe"

	"github.com/clewtrace/clew/engine/exemplars"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/trace"
)

// MetricsCount is what one process has counted for a metrics query that several answer.
type MetricsCount struct {
	Part MetricsPart
	// Finished is the points at which everything is counted; nil: none.
	Finished storage.Bitmap `json:",omitempty"`
	traceql.Completeness
	Plan []traceql.PlanStep
}

// MetricsPart is what a Metrics has counted, in a form that can be sent: another process
// adds it to what it and others have. It has a CounterPart for each pipeline of the query.
type MetricsPart []CounterPart

// CounterPart is what was counted for one pipeline. Cells of a series have its points one
// after the other; those of the next series follow.
type CounterPart struct {
	// Of functions that go by series.
	Groups   [][]traceql.Value `json:"g,omitempty"` // values of by()
	Series   []SeriesPart      `json:"s,omitempty"`
	Spans    []uint64          `json:"n,omitempty"` // by cell
	Best     []float64         `json:"b,omitempty"` // by cell
	Sums     []SumPart         `json:"u,omitempty"` // by cell
	Examples []ExemplarPart    `json:"x,omitempty"`
	// Cut, if there is one, is where the groups begin that are not here because all together
	// were too much.
	Cut []traceql.Attribute `json:"k,omitempty"`
	// Of compare().
	Compared []ComparedPart `json:"c,omitempty"`
}

// SeriesPart is a group, by its place, and a bucket.
type SeriesPart struct {
	Group  int32 `json:"g,omitempty"`
	Bucket int32 `json:"b,omitempty"`
}

// SumPart is an exact sum: of a whole number, and of digits if there are any.
type SumPart struct {
	Whole  int64   `json:"w,omitempty"`
	Digits []int64 `json:"d,omitempty"`
	Floats bool    `json:"f,omitempty"` // some numbers were no whole ones, or large
}

// ComparedPart is one field of compare(). Counts stand by value, side and point, Totals by
// side and point.
type ComparedPart struct {
	Field  traceql.Field   `json:"f"`
	Full   bool            `json:"m,omitempty"` // there are too many values
	Values []traceql.Value `json:"v,omitempty"`
	Counts []uint64        `json:"c,omitempty"`
	Totals []uint64        `json:"t"`
}

// ExemplarPart is a span to show, and where it stands: series times the slots of each, plus
// its slot. Of compare(), it is the place in Compared times 2, plus the side; they ascend.
type ExemplarPart struct {
	Slot   int32               `json:"s"`
	Hash   uint64              `json:"h"`
	Trace  trace.ID            `json:"t"`
	Span   trace.SpanID        `json:"i"`
	Start  uint64              `json:"a"`
	Point  int32               `json:"p"`
	Value  float64             `json:"v"` // NaN: that of the point
	Labels []traceql.Attribute `json:"l,omitempty"`
}

var ErrBadPart = errors.New("what another process has counted does not belong to this query, or is damaged")

func ExemplarPartOf(e *exemplars.Span, slot int, hash uint64) ExemplarPart {
	return ExemplarPart{int32(slot), hash, e.Trace, e.ID, e.Start, int32(e.Point), e.Value, e.Labels}
}

func (e *ExemplarPart) Exemplar() *exemplars.Span {
	return &exemplars.Span{Trace: e.Trace, Start: e.Start, Point: int(e.Point), Value: e.Value, ID: e.Span, Labels: e.Labels}
}

// Cells is how many numbers there are by series and point.
func (m MetricsPart) Cells() (n int) {
	for i := range m {
		n += len(m[i].Spans) + len(m[i].Best) + len(m[i].Sums)
		for k := range m[i].Compared {
			n += len(m[i].Compared[k].Counts) + len(m[i].Compared[k].Totals)
		}
	}
	return n
}

// MemoryUsed estimates what the part takes.
func (p MetricsPart) MemoryUsed() int64 {
	const value = int(unsafe.Sizeof(traceql.Value{})) + 16 // with a short text
	n := 0
	for i := range p {
		c := &p[i]
		n += 8*(len(c.Series)+len(c.Spans)+len(c.Best)) + len(c.Sums)*int(unsafe.Sizeof(SumPart{})) + len(c.Examples)*exemplars.Bytes
		for _, values := range c.Groups {
			n += 24 + len(values)*value
		}
		for k := range c.Compared {
			of := &c.Compared[k]
			n += len(of.Values)*value + 8*(len(of.Counts)+len(of.Totals))
		}
	}
	return int64(n)
}
