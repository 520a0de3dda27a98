package engine

import (
	"context"
	"math"
	"slices"
	"sort"
	"unsafe"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/internal/engine/scan"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
)

// Brief lists the spans that a pipeline selects in a batch, in the order of their rows. It has only what
// traceql.TraceFilter.Brief promises, which is cheap to read and small enough to cache.
type Brief []briefSpan

type briefSpan struct {
	trace, left uint32
	duration    int64
	weight      float64
	// The first span of a trace has the total duration of its selected spans, also of those outside the time range, and
	// the number of all that have failed.
	total  float64
	errors uint32
	status uint8
}

var briefFields = [...]traceql.Field{{Intrinsic: traceql.NestedSetLeft}, {Intrinsic: traceql.SpanDuration}, {Intrinsic: traceql.SpanStatus}}

// BriefReads returns the fields that Brief reads besides those of Reads.
func BriefReads() (fields []storage.Field) {
	for i := range briefFields {
		fields = append(fields, scan.Reads(&briefFields[i])...)
	}
	return append(fields, scan.Reads(&traceql.Field{Intrinsic: traceql.SpanWeight})...)
}

// Brief lists up to most selected spans of each trace of a batch, or all if most is 0.
// candidates is the result of MayMatch. The tree and the durations of the other traces take no memory.
func (p *Program) Brief(ctx context.Context, b storage.Batch, candidates []uint32, most int) (Brief, error) {
	if len(candidates) == 0 {
		return nil, nil
	}
	b, places, err := storage.ExcerptOf(ctx, b, candidates, slices.Concat(p.reads, BriefReads()))
	if err != nil {
		return nil, err
	}
	r, err := scan.Begin(storage.WithFields(ctx, p.reads), b)
	if err != nil {
		return nil, err
	}
	defer r.End()
	inTime, err := p.selectable(r, nil)
	if err != nil {
		return nil, err
	}
	rows, err := p.matchWhole(r, inTime)
	if err != nil || !rows.Any() {
		return nil, err
	}
	var read [len(briefFields)]scan.Reader
	for i, f := range briefFields {
		if read[i], err = r.Reader(f); err != nil {
			return nil, err
		}
	}
	weights, err := r.Weights()
	if err != nil {
		return nil, err
	}
	failed, err := rowsWithErrorStatus(r, b.Rows())
	if err != nil {
		return nil, err
	}
	var out Brief
	err = r.EachTrace(rows, func(trace, from, to int) error {
		k, _ := slices.BinarySearch(places, uint32(trace))
		first, total := len(out), 0.0
		for row := scan.NextRow(rows, from); row >= 0 && row < to; row = scan.NextRow(rows, row+1) {
			duration := read[1](row).N
			if inTime.Has(row) && (most == 0 || len(out)-first < most) {
				out = append(out, briefSpan{trace: candidates[k], left: uint32(read[0](row).N), duration: duration, weight: weights.Of(row), status: uint8(read[2](row).N)})
			}
			total += float64(duration)
		}
		if first < len(out) {
			out[first].total, out[first].errors = total, uint32(failed.CountRange(from, to))
		}
		return nil
	})
	return slices.Clone(out), err
}

func rowsWithErrorStatus(r *scan.Scan, rows int) (storage.Bitmap, error) {
	statuses, err := r.Column(storage.Field{Of: storage.OfStatus})
	if err != nil {
		return nil, err
	}
	wanted := make([]uint8, statuses.Values())
	for i := range wanted {
		if ptrace.StatusCode(statuses.Value(i).Num) == ptrace.StatusCodeError {
			wanted[i] = 1
		}
	}
	all := storage.FullBitmap(rows)
	failed := storage.NewBitmap(rows)
	statuses.Select(wanted, all, failed)
	return failed, nil
}

// ForBrief removes the last stages of a pipeline if they are select() or `sum(duration) > longerThan`, which
// Brief.Traces applies. Searches that differ only in those can then share their Briefs.
func ForBrief(p *traceql.Pipeline) (_ *traceql.Pipeline, longerThan int64) {
	longerThan = math.MinInt64
	rest := 0 // the stages before it leave one spanset for each trace
	for i, stage := range p.Stages {
		_, isFilter := stage.(*traceql.Filter)
		_, isOp := stage.(*traceql.SpansetOp)
		_, isSelect := stage.(*traceql.Select)
		bound, isBound := durationBound(stage)
		switch {
		case (isFilter || isOp) && i == rest:
			rest++
		case isBound && rest > 0:
			longerThan = max(longerThan, bound)
		case !isSelect || rest == 0:
			return p, math.MinInt64
		}
	}
	return &traceql.Pipeline{Stages: p.Stages[:rest]}, longerThan
}

// durationBound recognizes the stage `sum(duration) > bound`.
func durationBound(stage traceql.Stage) (bound int64, ok bool) {
	f, ok := stage.(*traceql.ScalarFilter)
	if !ok || f.Op.String() != ">" || f.L.String() != "sum(duration)" {
		return 0, false
	}
	constant, ok := f.R.(*traceql.Literal)
	if !ok {
		return 0, false
	}
	return constant.Value.N, constant.Value.Type == traceql.Duration
}

// Bytes returns the memory of the list.
func (b Brief) Bytes() int64 { return int64(cap(b)) * int64(unsafe.Sizeof(briefSpan{})) }

// Traces returns those of the traces of Program.Match whose selected spans together are longer than a duration.
func (b Brief) Traces(only storage.Bitmap, longerThan int64) (traces []uint32) {
	for i, s := range b {
		isFirst := i == 0 || b[i-1].trace != s.trace
		if isFirst && s.total > float64(longerThan) && (only == nil || only.Has(int(s.trace))) {
			traces = append(traces, s.trace)
		}
	}
	return traces
}

func (b Brief) firstOf(trace uint32) int {
	return sort.Search(len(b), func(i int) bool { return b[i].trace >= trace })
}

// Errors returns storage.Summary.Errors of a matching trace.
func (b Brief) Errors(trace uint32) int {
	if i := b.firstOf(trace); i < len(b) {
		return int(b[i].errors)
	}
	return 0
}

// Spansets returns one spanset for each of some matching traces.
func (b Brief) Spansets(traces []uint32) [][]traceql.Spanset {
	out := make([][]traceql.Spanset, len(traces))
	for k, trace := range traces {
		var spans []traceql.SpanMatch
		for i := b.firstOf(trace); i < len(b) && b[i].trace == trace; i++ {
			spans = append(spans, traceql.SpanMatch{End: uint64(b[i].duration), Attributes: []traceql.Attribute{
				{Name: traceql.NestedSetLeft.String(), Value: traceql.Value{Type: traceql.Int, N: int64(b[i].left)}},
				{Name: traceql.SpanWeight.String(), Value: traceql.Value{Type: traceql.Float, F: b[i].weight}},
				{Name: traceql.SpanStatus.String(), Value: traceql.Value{Type: traceql.Status, N: int64(b[i].status)}},
			}})
		}
		out[k] = []traceql.Spanset{{Matched: len(spans), Spans: spans}}
	}
	return out
}
