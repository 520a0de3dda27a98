package tempopb

import (
	"math"
	"slices"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/querier/traceql"
)

// Extra has the fields that Clew adds to answers. Protobuf always has them, since clients skip unknown fields.
// Some JSON clients refuse an answer with an unknown name, so there they must be requested.
type Extra struct {
	// Show adds it to JSON.
	Show bool
	// Next continues behind the answer; empty: there is no more.
	Next string
	Plan []traceql.PlanStep
}

// Numbers of the fields of Extra: far above those that Tempo gives out.
const (
	numCompleteness protowire.Number = 1000
	numNext         protowire.Number = 1001
	numPlan         protowire.Number = 1002
)

func (x *Extra) write(w *writer, c *traceql.Completeness) {
	if w.json != nil && !x.Show {
		return
	}
	m := w.open(numCompleteness, "completeness")
	NewCoverage(c).write(w)
	w.close(m)
	w.string(numNext, "next", x.Next)
	if len(x.Plan) == 0 {
		return
	}
	w.list("plan")
	for i := range x.Plan {
		s := &x.Plan[i]
		m := w.open(numPlan, "")
		w.string(1, "step", s.Step)
		w.string(2, "on", s.On)
		w.int64(3, "estimatedBytes", s.EstimatedBytes)
		w.int64(4, "bytes", s.Bytes)
		w.int64(5, "spans", s.Spans)
		w.int64(6, "durationNanos", s.Nanoseconds)
		w.string(7, "note", s.Note)
		w.int64(8, "requests", s.Requests)
		w.double(9, "dollars", s.Dollars)
		w.close(m)
	}
	w.endList()
}

// Coverage is the completeness of an answer as a message of its own.
type Coverage struct {
	*traceql.Completeness
	// Advice says what to narrow; see frontend.Advice.
	Advice string
}

// NewCoverage returns a Coverage with its own copy of c.
func NewCoverage(c *traceql.Completeness) Coverage {
	own := *c
	own.Completeness = c.Consistent()
	return Coverage{&own, frontend.Advice(&c.Completeness)}
}

// WithCoverage adds the completeness to the JSON of a list of tag names or values, which has no place for it.
func WithCoverage(list Answer, c *traceql.Completeness) Answer { return withCoverage{list, c} }

type withCoverage struct {
	Answer
	completeness *traceql.Completeness
}

func (a withCoverage) write(w *writer) {
	a.Answer.write(w)
	(&Extra{Show: true}).write(w, a.completeness)
}

func (c Coverage) write(w *writer) {
	isExact := !c.Estimated && c.Distinct == traceql.DistinctLimits{}
	w.putBool(1, "complete", c.Complete() && c.Truncated == "" && isExact)
	w.uint32(2, "sourcesPlanned", int64(c.SourcesPlanned))
	w.uint32(3, "sourcesRead", int64(c.SourcesRead))
	w.uint32(4, "sourcesPruned", int64(c.SourcesPruned))
	if len(c.Failed) > 0 {
		w.list("failed")
		for _, f := range c.Failed {
			m := w.open(5, "")
			w.string(1, "name", f.Name)
			w.string(2, "reason", f.Reason)
			w.close(m)
		}
		w.endList()
	}
	w.bool(6, "replaying", c.Replaying)
	w.string(7, "truncated", c.Truncated)
	if c.Newest != math.MaxUint64 { // else it goes to the newest trace there is
		w.uint64(8, "newestUnixNano", c.Newest)
	}
	w.uint64(9, "oldestUnixNano", c.Oldest)
	if c.Ahead > 0 {
		w.string(10, "ahead", "spans lie up to "+c.Ahead.String()+" ahead of now: the clock of a sender runs ahead")
	}
	w.bool(11, "estimated", c.Estimated)
	w.string(12, "advice", c.Advice)
	w.bool(13, "approximate", c.Distinct.Approximate)
	w.bool(14, "atLeast", c.Distinct.AtLeast)
}

// writeMetrics writes a SearchMetrics. What Tempo counts as jobs are sources.
func writeMetrics(w *writer, num protowire.Number, c *traceql.Completeness) {
	m := w.open(num, "metrics")
	w.uint32(1, "inspectedTraces", c.Traces)
	w.uint64(2, "inspectedBytes", uint64(max(c.Bytes, 0)))
	w.uint32(3, "totalBlocks", int64(c.SourcesPlanned))
	w.uint32(4, "completedJobs", int64(c.SourcesRead+c.SourcesPruned))
	w.uint32(5, "totalJobs", int64(c.SourcesPlanned))
	w.uint64(6, "totalBlockBytes", uint64(max(c.BlockBytes, 0)))
	w.uint64(7, "inspectedSpans", uint64(max(c.Spans, 0)))
	w.close(m)
}

// writeTagMetrics writes a MetadataMetrics.
func writeTagMetrics(w *writer, c *traceql.Completeness) {
	m := w.open(2, "metrics")
	w.uint64(1, "inspectedBytes", uint64(max(c.Bytes, 0)))
	w.uint32(2, "totalJobs", int64(c.SourcesPlanned))
	w.uint32(3, "completedJobs", int64(c.SourcesRead+c.SourcesPruned))
	w.uint32(4, "totalBlocks", int64(c.SourcesPlanned))
	w.uint64(5, "totalBlockBytes", uint64(max(c.BlockBytes, 0)))
	w.close(m)
}

// writeStatus writes whether an answer is partial, and why.
func writeStatus(w *writer, c *traceql.Completeness) {
	why := PartialMessage(c)
	if why == "" {
		return
	}
	if w.json != nil {
		w.json.Key("status")
		w.json.Str("PARTIAL")
	} else {
		w.uint32(3, "", 1)
	}
	w.string(4, "message", why)
}

// PartialMessage says what an answer lacks; it is empty for a complete one.
func PartialMessage(c *traceql.Completeness) string {
	parts := []string{c.Truncated, frontend.IncompleteMessage(&c.Completeness), frontend.DistinctMessage(c.Distinct)}
	return strings.Join(slices.DeleteFunc(parts, func(part string) bool { return part == "" }), "; ")
}
