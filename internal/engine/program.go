package engine

import (
	"context"
	"slices"

	"github.com/clewtrace/clew/internal/engine/scan"
	"github.com/clewtrace/clew/internal/engine/wire"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/valuefilter"
)

// Program is a compiled pipeline. It is safe for concurrent use.
type Program struct {
	stages   pipeline
	match    pipeline // the stages that decide which spans match
	mayMatch condition
	wanted   *valuefilter.Wanted // the values that mayMatch requires
	perSpan  bool
	fields   []traceql.Field
	within   storage.TimeRange
	reads    []storage.Field // the columns that matching reads
	shows    []storage.Field // the columns that Spansets reads
	hints    []storage.Field // what else both read; see hintsOf
	text     string          // the pipeline's text, for pushdown
	has      []*hasCondition
	parsed   *traceql.Pipeline // nil for a Jaeger search
	relates  bool              // a span is selected depending on which other spans are
	returned *Program          // see Returned
}

// New compiles a pipeline. It judges whole traces, and returns only spans that start in within. An error names the
// part of the pipeline that cannot be evaluated.
func New(p *traceql.Pipeline, within storage.TimeRange) (*Program, error) {
	stages, err := compilePipeline(p)
	if err != nil {
		return nil, err
	}
	mayMatch, err := mayMatchCondition(p)
	if err != nil {
		return nil, err
	}
	match := stages
	for len(match) > 0 {
		if _, last := match[len(match)-1].(*grouping); !last {
			break
		}
		match = match[:len(match)-1]
	}
	fields, reads := fieldsOf(p), readsOf(p)
	shows := append(slices.Clone(reads), answerReads...)
	for i := range fields {
		shows = append(shows, scan.Reads(&fields[i])...)
	}
	out := &Program{stages: stages, match: match, mayMatch: mayMatch, wanted: wantedBy(mayMatch), perSpan: isPerSpan(p, exprDependsOnTrace),
		fields: fields, within: within, reads: reads, shows: shows, hints: hintsOf(p), text: p.String(), has: hasOf(p), parsed: p}
	if isPerSpan(p, func(traceql.FieldExpr) bool { return false }) {
		return out, nil
	}
	return out, out.relate()
}

// WithRange returns a copy of the program that selects the spans of another time range.
func (p Program) WithRange(within storage.TimeRange) *Program {
	p.within = within
	return &p
}

// Range returns the time range in which the selected spans start.
func (p *Program) Range() storage.TimeRange { return p.within }

// Columns returns the columns that the pipeline names. The caller may append to the result.
func (p *Program) Columns() []storage.Field { return slices.Clip(p.reads) }

// Sought returns the values of has(), which reads all attributes. Columns does not list those.
func (p *Program) Sought() (values []string) {
	for _, c := range p.has {
		if c.sought != nil {
			values = append(values, c.text)
		}
	}
	return values
}

// EachField calls yield for every field that the pipeline names. The span ID stands for has() and tag().
func (p *Program) EachField(yield func(*traceql.Field)) { eachField(p.parsed, yield) }

// Bytes returns an upper estimate of the bytes that Match reads from storage.
func (p *Program) Bytes(b storage.Batch) int64 {
	return scan.Bytes(b, p.reads) + p.seekBytes(b) + p.filterBytes(b)
}

// SpansetBytes returns an upper estimate of the bytes that Spansets reads from storage.
func (p *Program) SpansetBytes(b storage.Batch) int64 { return scan.Bytes(b, p.shows) }

// PerSpan reports whether a trace matches exactly when one of its spans does, regardless of its other
// spans.
func (p *Program) PerSpan() bool { return p.perSpan }

// Match returns the indexes of the matching traces in the batch, in ascending order. It considers only the
// spans in this batch. If only is not nil, traces outside that set are skipped.
func (p *Program) Match(ctx context.Context, b storage.Batch, only storage.Bitmap) ([]uint32, error) {
	if places, done, err := p.pushDownTraces(ctx, wire.Match, b, only); done {
		return places, err
	}
	r, err := scan.Begin(storage.WithFields(ctx, p.reads), b)
	if err != nil {
		return nil, err
	}
	defer r.End()
	evaluate := p.Rows
	if p.perSpan && only == nil && p.cutsLittleTime(b) {
		evaluate = p.rowsBeforeTime
	}
	rows, err := evaluate(r, only)
	if err != nil {
		return nil, err
	}
	return r.TracesOf(rows)
}

// cutsLittleTime reports whether the query's time range lacks some of a batch's, but has at least a third.
func (p *Program) cutsLittleTime(b storage.Batch) bool {
	t := b.Times()
	first := max(t.MinStart, p.within.Start)
	last := min(t.MaxStart, p.within.End-1)
	return p.cutsTime(b) && first <= last && last-first >= (t.MaxStart-t.MinStart)/3
}

// rowsBeforeTime is Rows for a program that is PerSpan. It reads start times only if a span meets the conditions,
// because they cost more than most other columns.
func (p *Program) rowsBeforeTime(r *scan.Scan, only storage.Bitmap) (storage.Bitmap, error) {
	rows := r.Bitmap()
	if no, err := p.rulesOut(r); err != nil || no {
		return rows, err
	}
	all, err := r.InTime(only, storage.TimeRange{})
	if err != nil {
		return nil, err
	}
	if err := p.match.eval(r, all, rows); err != nil || !rows.Any() {
		return rows, err
	}
	inTime, err := r.InTime(only, p.within)
	scan.Intersect(rows, inTime)
	return rows, err
}

// MayMatch is like Match, but returns the traces that could match together with their spans in other
// batches. For a trace that matches as a whole, at least one of the batches that hold its spans returns
// it. Returned describes the exception.
func (p *Program) MayMatch(ctx context.Context, b storage.Batch, only storage.Bitmap) ([]uint32, error) {
	if places, done, err := p.pushDownTraces(ctx, wire.MayMatch, b, only); done {
		return places, err
	}
	r, err := scan.Begin(storage.WithFields(ctx, p.reads), b)
	if err != nil {
		return nil, err
	}
	defer r.End()
	in, err := p.selectable(r, only)
	if err == nil && p.returned != nil {
		in, err = p.withRelatives(r, in)
	}
	if err != nil {
		return nil, err
	}
	rows := r.Bitmap()
	if err := pruneOrEval(p.mayMatch, r, in, rows); err != nil {
		return nil, err
	}
	return r.TracesOf(rows)
}

// MayMatchSet is like MayMatch, but returns a bitmap of traces.
func (p *Program) MayMatchSet(ctx context.Context, b storage.Batch, only storage.Bitmap) (storage.Bitmap, error) {
	traces, err := b.Traces(ctx)
	if err != nil {
		return nil, err
	}
	list, err := p.MayMatch(ctx, b, only)
	out := storage.NewBitmap(len(traces.IDs))
	for _, t := range list {
		out.Set(int(t))
	}
	return out, err
}

// SelectRows returns the rows that the pipeline selects. only is as for Match.
func (p *Program) SelectRows(ctx context.Context, b storage.Batch, only storage.Bitmap) (storage.Bitmap, error) {
	r, err := scan.Begin(storage.WithFields(ctx, p.reads), b)
	if err != nil {
		return nil, err
	}
	defer r.End()
	rows, err := p.Rows(r, only)
	if err != nil {
		return nil, err
	}
	return append(storage.Bitmap(nil), rows...), nil
}

// Rows is like SelectRows, within a Scan of the caller. The result is one of the Scan's bitmaps.
func (p *Program) Rows(r *scan.Scan, only storage.Bitmap) (storage.Bitmap, error) {
	in, err := p.selectable(r, only)
	if err != nil {
		return nil, err
	}
	if !p.relates {
		rows := r.Bitmap()
		return rows, p.match.eval(r, in, rows)
	}
	rows, err := p.matchWhole(r, in)
	if err != nil {
		return nil, err
	}
	scan.Intersect(rows, in)
	return rows, nil
}

// RowsAmong adds to out the rows of in that the pipeline selects, whatever their times.
func (p *Program) RowsAmong(r *scan.Scan, in, out storage.Bitmap) error {
	return p.match.eval(r, in, out)
}

// selectable returns the rows in the query's time range. It reads no start times if nothing can match
// anyway.
func (p *Program) selectable(r *scan.Scan, only storage.Bitmap) (storage.Bitmap, error) {
	if p.wanted != nil || p.cutsTime(r.Batch) {
		if no, err := p.rulesOut(r); err != nil || no {
			return r.Bitmap(), err
		}
	}
	return r.InTime(only, p.within)
}

// cutsTime reports whether a batch may have spans outside the query's time range.
func (p *Program) cutsTime(b storage.Batch) bool {
	t := b.Times()
	return t.MinStart < p.within.Start || t.MaxStart > p.within.End-1
}
