package engine

import (
	"context"
	"slices"

	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
)

// Program is a pipeline made ready to be evaluated. It is safe for concurrent use.
type Program struct {
	stages   pipeline
	match    pipeline // the stages that decide which spans are left
	mayMatch condition
	perSpan  bool
	fields   []traceql.Field
	within   storage.TimeRange
	reads    []storage.Field // columns of match
	shows    []storage.Field // columns of answers
	hints    []storage.Field // what else both read, see hintsOf
	text     string          // of the pipeline, for other processes
	has      []*hasCondition
}

// New makes a pipeline ready. Its filters select only spans that start in within.
// Errors say what the pipeline asks for that cannot be evaluated.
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
		shows = append(shows, readsOf(&fields[i])...)
	}
	return &Program{stages, match, mayMatch, isPerSpan(p, exprDependsOnTrace), fields, within, reads, shows, hintsOf(p), p.String(), hasOf(p)}, nil
}

// Bytes estimates what looking for matches in a batch reads of files, at most.
func (p *Program) Bytes(b storage.Batch) int64 { return bytesOf(b, p.reads) + p.seekBytes(b) }

// SpansetBytes estimates what Spansets reads of files, at most.
func (p *Program) SpansetBytes(b storage.Batch) int64 { return bytesOf(b, p.shows) }

// bytesOf estimates what reading fields reads, each once.
func bytesOf(b storage.Batch, fields []storage.Field) (n int64) {
	for i, f := range fields {
		if !slices.Contains(fields[:i], f) {
			n += b.Bytes(f)
		}
	}
	return n
}

// PerSpan reports whether a trace matches exactly if one of its spans does, whatever
// else it has.
func (p *Program) PerSpan() bool { return p.perSpan }

// Match returns the traces that match, going by the batch alone, as places in
// Traces, ascending. only, if it is not nil, is a set of traces: the others are passed
// over.
func (p *Program) Match(ctx context.Context, b storage.Batch, only storage.Bitmap) ([]uint32, error) {
	if places, done, err := p.pushDownPlaces(ctx, "match", b, only); done {
		return places, err
	}
	r, err := newRun(storage.WithFields(ctx, p.reads), b)
	if err != nil {
		return nil, err
	}
	defer r.done()
	rows, err := p.rows(r, only)
	if err != nil {
		return nil, err
	}
	return r.tracesOf(rows)
}

// MayMatch returns the traces that could match if they have other spans elsewhere, as
// Match does. Every trace that matches as a whole is among those of
// a batch with one of its spans.
func (p *Program) MayMatch(ctx context.Context, b storage.Batch, only storage.Bitmap) ([]uint32, error) {
	if places, done, err := p.pushDownPlaces(ctx, "touch", b, only); done {
		return places, err
	}
	r, err := newRun(storage.WithFields(ctx, p.reads), b)
	if err != nil {
		return nil, err
	}
	defer r.done()
	in, err := p.selectable(r, only)
	if err != nil {
		return nil, err
	}
	rows := r.bitmap()
	if err := pruneOrEval(p.mayMatch, r, in, rows); err != nil {
		return nil, err
	}
	return r.tracesOf(rows)
}

// mayMatchSet is MayMatch as a set of traces.
func (p *Program) mayMatchSet(ctx context.Context, b storage.Batch, only storage.Bitmap) (storage.Bitmap, error) {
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

// selectRows returns the rows that the pipeline leaves. only is that of Match.
func (p *Program) selectRows(ctx context.Context, b storage.Batch, only storage.Bitmap) (storage.Bitmap, error) {
	r, err := newRun(storage.WithFields(ctx, p.reads), b)
	if err != nil {
		return nil, err
	}
	defer r.done()
	rows, err := p.rows(r, only)
	if err != nil {
		return nil, err
	}
	return append(storage.Bitmap(nil), rows...), nil
}

func (p *Program) rows(r *run, only storage.Bitmap) (storage.Bitmap, error) {
	in, err := p.selectable(r, only)
	if err != nil {
		return nil, err
	}
	rows := r.bitmap()
	return rows, p.match.eval(r, in, rows)
}

// selectable is inTime, and reads no starts where nothing can match anyway.
func (p *Program) selectable(r *run, only storage.Bitmap) (storage.Bitmap, error) {
	if p.cutsTime(r.batch) {
		if v, err := p.mayMatch.prune(r); err != nil || v == never {
			return r.bitmap(), err
		}
	}
	return r.inTime(only, p.within)
}

// cutsTime reports whether a batch may have spans of another time than that of the query.
func (p *Program) cutsTime(b storage.Batch) bool {
	t := b.Times()
	return t.MinStart < p.within.Start || t.MaxStart > p.within.End-1
}

// inTime returns the rows that filters may select.
func (r *run) inTime(only storage.Bitmap, within storage.TimeRange) (storage.Bitmap, error) {
	in := r.bitmap()
	if only == nil {
		in.SetRange(0, r.rows)
	} else {
		if err := r.findTraces(); err != nil {
			return nil, err
		}
		for t := range only.Each {
			in.SetRange(r.bounds(t))
		}
	}
	last := within.End - 1 // the largest number if End is 0
	t := r.batch.Times()
	if t.MinStart >= within.Start && t.MaxStart <= last {
		return in, nil
	}
	out := r.bitmap()
	if t.MaxStart < within.Start || t.MinStart > last || within.Start > last {
		return out, nil
	}
	starts, err := r.column(storage.Field{Of: storage.OfStart})
	if err != nil {
		return nil, err
	}
	scanInts(starts.Ints(), int64(within.Start), int64(last), in, out)
	return out, nil
}

// tracesOf returns the traces that have a row in the set.
func (r *run) tracesOf(rows storage.Bitmap) ([]uint32, error) {
	var out []uint32
	err := r.eachTrace(rows, func(t, _, _ int) error {
		out = append(out, uint32(t))
		return nil
	})
	return out, err
}
