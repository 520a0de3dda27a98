package engine

import (
	"slices"
	"sync"

	"github.com/clewtrace/clew/internal/engine/scan"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
)

// pipeline is a list of compiled stages. It also implements selection.
type pipeline []stage

// A stage transforms the spansets that the previous stage produced.
type stage interface {
	apply(r *scan.Scan, s *spansets) error
}

// spansets holds the spansets of all traces in a batch.
type spansets struct {
	// rows has the spans as long as each trace has at most one spanset, without attributes. Otherwise rows
	// is nil, and list has the spansets, ordered by trace.
	rows storage.Bitmap
	list []spanset
	// attributes is true if the caller needs the spansets' attributes.
	attributes bool
	// ordered is true if the caller needs order, which covers the spans of all spansets.
	ordered bool
	order   order
}

// spanset is a set of spans of one trace, in ascending row order.
type spanset struct {
	trace      int
	rows       []uint32
	attributes []traceql.Attribute
	// shared is true if some spans may also be in other spansets of the trace; see grouping. A row has
	// only one rank in order, so these spans are all ordered by start time and ID.
	shared bool
}

// spansetLists holds empty *[]spanset, so that one batch reuses the memory of another.
var spansetLists = sync.Pool{New: func() any { return new([]spanset) }}

func newList() []spanset { return *spansetLists.Get().(*[]spanset) }

func recycle(list []spanset) {
	if cap(list) > 0 {
		clear(list)
		spansetLists.Put(new(list[:0]))
	}
}

// toList converts the spansets from the bitmap form to the list form.
func (s *spansets) toList(r *scan.Scan) error {
	if s.rows == nil {
		return nil
	}
	all := make([]uint32, 0, s.rows.Count())
	s.list = newList()
	err := r.EachTrace(s.rows, func(t, from, to int) error {
		n := len(all)
		for row := scan.NextRow(s.rows, from); row >= 0 && row < to; row = scan.NextRow(s.rows, row+1) {
			all = append(all, uint32(row))
		}
		s.list = append(s.list, spanset{trace: t, rows: all[n:len(all):len(all)]})
		return nil
	})
	s.rows = nil
	return err
}

// coalesce merges the spansets of each trace into one. The spans of merged spansets are ordered by start
// time and ID again.
func (s *spansets) coalesce(r *scan.Scan) {
	if s.rows != nil {
		return
	}
	rows := r.Bitmap()
	s.addTo(rows)
	if s.order != nil {
		s.order = slices.Clone(s.order)
		for i := range s.list {
			if i > 0 && s.list[i-1].trace == s.list[i].trace || i+1 < len(s.list) && s.list[i+1].trace == s.list[i].trace {
				for _, row := range s.list[i].rows {
					s.order[row] = 0
				}
			}
		}
	}
	recycle(s.list)
	s.rows, s.list = rows, nil
}

// addTo adds the rows of all spansets to out.
func (s *spansets) addTo(out storage.Bitmap) {
	if s.rows != nil {
		scan.Union(out, s.rows)
		return
	}
	for i := range s.list {
		for _, row := range s.list[i].rows {
			out.Set(int(row))
		}
	}
}

func (p pipeline) run(r *scan.Scan, s *spansets) error {
	for _, stage := range p {
		if err := stage.apply(r, s); err != nil {
			return err
		}
	}
	return nil
}

func (p pipeline) cost() int {
	if s, ok := p[0].(selecting); ok {
		return s.cost()
	}
	return 0
}

// eval adds the spans of all resulting spansets to out.
func (p pipeline) eval(r *scan.Scan, in, out storage.Bitmap) error {
	defer r.Release(r.Mark())
	s := spansets{rows: in}
	if err := p.run(r, &s); err != nil {
		return err
	}
	s.addTo(out)
	recycle(s.list)
	return nil
}

func (p pipeline) evalOrdered(r *scan.Scan, in, out storage.Bitmap, of order) (order, error) {
	defer r.Release(r.Mark())
	s := spansets{rows: in, ordered: true, order: of}
	if err := p.run(r, &s); err != nil {
		return nil, err
	}
	s.coalesce(r)
	scan.Union(out, s.rows)
	return s.order, nil
}

// compilePipeline compiles the stages. It omits stages that do not change spansets.
func compilePipeline(p *traceql.Pipeline) (pipeline, error) {
	var out pipeline
	for _, s := range p.Stages {
		switch s := s.(type) {
		case *traceql.Select, *traceql.OrderBy:
		case traceql.SpansetExpr:
			x, err := compileSelection(s)
			if err != nil {
				return nil, err
			}
			out = append(out, selecting{x})
		case *traceql.ScalarFilter:
			x, err := compileScalarFilter(s)
			if err != nil {
				return nil, err
			}
			out = append(out, x)
		case *traceql.GroupBy:
			g := &grouping{name: s.String(), elementwise: countsElements(s.Expr)}
			x, err := compileExpr(s.Expr, &g.scope)
			if err != nil {
				return nil, err
			}
			g.x = x
			out = append(out, g)
		case *traceql.Coalesce:
			out = append(out, coalescing{})
		default:
			return nil, unknown(s)
		}
	}
	if len(out) == 0 {
		out = pipeline{selecting{filter{constant(true)}}}
	}
	return out, nil
}

// selecting is a stage that applies a selection.
type selecting struct{ selection }

func (s selecting) apply(r *scan.Scan, sets *spansets) error {
	if sets.rows != nil {
		out := r.Bitmap()
		of, err := s.choose(r, sets, sets.rows, out)
		sets.rows, sets.order = out, of
		return err
	}
	_, simple := s.selection.(filter)
	if c := conditionOf(s.selection); simple || c != nil && !sets.ordered { // a condition can run on all spansets at once
		defer r.Release(r.Mark())
		in, out := r.Bitmap(), r.Bitmap()
		sets.addTo(in)
		if err := pruneOrEval(c, r, in, out); err != nil {
			return err
		}
		sets.keep(func(x *spanset) bool { x.retain(out); return len(x.rows) > 0 })
		return nil
	}
	// Process the first spanset of every trace together, then the second, and so on. This works because no
	// relation crosses traces.
	var rounds [][]*spanset
	for i, round := 0, 0; i < len(sets.list); i++ {
		if round++; i == 0 || sets.list[i].trace != sets.list[i-1].trace {
			round = 0
		}
		if round == len(rounds) {
			rounds = append(rounds, nil)
		}
		rounds[round] = append(rounds[round], &sets.list[i])
	}
	var of order
	if sets.ordered {
		of = make(order, r.Rows)
	}
	for _, list := range rounds {
		if err := s.selectBatch(r, sets, list, of); err != nil {
			return err
		}
	}
	sets.order = of
	sets.keep(func(x *spanset) bool { return len(x.rows) > 0 })
	return nil
}

// choose calls evalOrdered if the order is needed, and otherwise eval.
func (s selecting) choose(r *scan.Scan, sets *spansets, in, out storage.Bitmap) (order, error) {
	if !sets.ordered {
		return nil, s.eval(r, in, out)
	}
	return s.evalOrdered(r, in, out, sets.order)
}

// selectBatch applies the selection to spansets of different traces, and sets the ranks of the remaining
// spans in to.
func (s selecting) selectBatch(r *scan.Scan, sets *spansets, list []*spanset, to order) error {
	defer r.Release(r.Mark())
	in, out := r.Bitmap(), r.Bitmap()
	for _, x := range list {
		for _, row := range x.rows {
			in.Set(int(row))
		}
	}
	of, err := s.choose(r, sets, in, out)
	if err != nil {
		return err
	}
	for _, x := range list {
		x.retain(out)
		if of != nil && !x.shared {
			for _, row := range x.rows {
				to[row] = of[row]
			}
		}
	}
	return r.Ctx.Err()
}

// keep drops the spansets that keep returns false for.
func (s *spansets) keep(keep func(*spanset) bool) {
	n := 0
	for i := range s.list {
		if keep(&s.list[i]) {
			s.list[n] = s.list[i]
			n++
		}
	}
	clear(s.list[n:])
	s.list = s.list[:n]
}

// retain drops the rows that are not in the set.
func (s *spanset) retain(rows storage.Bitmap) {
	n := 0
	for _, row := range s.rows {
		if rows.Has(int(row)) {
			s.rows[n] = row
			n++
		}
	}
	s.rows = s.rows[:n]
}

// coalescing is coalesce().
type coalescing struct{}

func (coalescing) apply(r *scan.Scan, s *spansets) error {
	s.coalesce(r)
	return nil
}
