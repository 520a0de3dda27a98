package engine

import (
	"slices"
	"sync"

	"github.com/clewtrace/clew/engine/scan"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
)

// pipeline is stages, made ready. It is a selection as well.
type pipeline []stage

// stage changes the spansets that the one before has left.
type stage interface {
	apply(r *scan.Scan, s *spansets) error
}

// spansets are those of all traces of a batch.
type spansets struct {
	// rows are the spans if each trace has one spanset without attributes at most;
	// else it is nil, and list has the spansets by trace.
	rows storage.Bitmap
	list []spanset
	// attributes says that they are wanted.
	attributes bool
	// ordered says that order is wanted, which is that of all spans.
	ordered bool
	order   order
}

// spanset is spans of one trace, ascending.
type spanset struct {
	trace      int
	rows       []uint32
	attributes []traceql.Attribute
	// shared says that some may be in other spansets of the trace as well, see grouping.
	// Then all come by start and ID: they have one place in order.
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

// toList makes a list of the spansets.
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

// coalesce makes one spanset of those of each trace. Several begin anew by start and ID.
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

// eval makes one set of what the pipeline leaves.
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

// compilePipeline makes stages ready. Those that change no spansets are left out.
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

// selecting is a stage that is a selection.
type selecting struct{ selection }

func (s selecting) apply(r *scan.Scan, sets *spansets) error {
	if sets.rows != nil {
		out := r.Bitmap()
		of, err := s.choose(r, sets, sets.rows, out)
		sets.rows, sets.order = out, of
		return err
	}
	_, simple := s.selection.(filter)
	if c := conditionOf(s.selection); simple || c != nil && !sets.ordered { // all spansets at once
		defer r.Release(r.Mark())
		in, out := r.Bitmap(), r.Bitmap()
		sets.addTo(in)
		if err := pruneOrEval(c, r, in, out); err != nil {
			return err
		}
		sets.keep(func(x *spanset) bool { x.retain(out); return len(x.rows) > 0 })
		return nil
	}
	// The first spansets of all traces at once, then the second ones: no relation leaves
	// a trace.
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

// choose is eval or, if the order is wanted, evalOrdered.
func (s selecting) choose(r *scan.Scan, sets *spansets, in, out storage.Bitmap) (order, error) {
	if !sets.ordered {
		return nil, s.eval(r, in, out)
	}
	return s.evalOrdered(r, in, out, sets.order)
}

// selectBatch selects of spansets of different traces, and sets the order of what is left.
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
