package engine

import (
	"slices"

	"github.com/clewtrace/clew/internal/engine/datum"
	"github.com/clewtrace/clew/internal/engine/scan"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
)

// condition is a predicate on single spans.
type condition interface {
	// prune tries to decide for all rows of a batch from its metadata.
	prune(r *scan.Scan) (verdict, error)
	// eval adds to out the rows of in for which the condition holds.
	eval(r *scan.Scan, in, out storage.Bitmap) error
	// cost is used to order conditions, so that cheap and selective ones run first.
	cost() int
}

// verdict says whether a condition holds for all rows of a batch, for none, or is undecided.
type verdict uint8

const (
	undecided verdict = iota // the columns must be read
	never
	always
)

// pruneOrEval is like eval, but reads no columns if prune decides.
func pruneOrEval(c condition, r *scan.Scan, in, out storage.Bitmap) error {
	v, err := c.prune(r)
	switch {
	case err != nil:
		return err
	case v == never:
		return nil
	case v == always:
		scan.Union(out, in)
		return nil
	}
	return c.eval(r, in, out)
}

// constant is a condition that does not depend on the span.
type constant bool

func (c constant) cost() int { return 0 }

func (c constant) prune(*scan.Scan) (verdict, error) {
	if c {
		return always, nil
	}
	return never, nil
}

func (c constant) eval(_ *scan.Scan, in, out storage.Bitmap) error {
	if c {
		scan.Union(out, in)
	}
	return nil
}

// negation is `!x`.
type negation struct{ x condition }

// cost puts the exclusion of operations late: it takes time for each row, and removes few.
func (c negation) cost() int {
	if isByRow(c.x) {
		return c.x.cost() + 1<<10
	}
	return c.x.cost() + 1
}

// isByRow reports whether a condition tests a field for which scan.IsByRow holds.
func isByRow(c condition) bool {
	switch c := c.(type) {
	case *byValue:
		return slices.ContainsFunc(c.Fields, scan.IsByRow)
	case conjunction:
		return slices.ContainsFunc(c, isByRow)
	case disjunction:
		return slices.ContainsFunc(c, isByRow)
	}
	return false
}

func (c negation) prune(r *scan.Scan) (verdict, error) {
	v, err := c.x.prune(r)
	switch v {
	case never:
		v = always
	case always:
		v = never
	}
	return v, err
}

func (c negation) eval(r *scan.Scan, in, out storage.Bitmap) error {
	defer r.Release(r.Mark())
	hit := r.Bitmap()
	if err := c.x.eval(r, in, hit); err != nil {
		return err
	}
	for i, w := range in {
		out[i] |= w &^ hit[i]
	}
	return nil
}

// A conjunction holds if all of its conditions hold. A disjunction holds if any does.
type (
	conjunction []condition
	disjunction []condition
)

func (c conjunction) cost() int { return c[0].cost() }

func (c conjunction) prune(r *scan.Scan) (verdict, error) { return pruneAll(c, r, never, always) }

func (c conjunction) eval(r *scan.Scan, in, out storage.Bitmap) error {
	defer r.Release(r.Mark())
	scratch := [2]storage.Bitmap{r.Bitmap(), r.Bitmap()}
	for i, x := range c {
		next := scratch[i&1]
		clear(next)
		if err := pruneOrEval(x, r, in, next); err != nil {
			return err
		}
		if !next.Any() {
			return nil
		}
		in = next
	}
	scan.Union(out, in)
	return nil
}

func (c disjunction) cost() int {
	n := 0
	for _, x := range c {
		n += x.cost()
	}
	return n
}

func (c disjunction) prune(r *scan.Scan) (verdict, error) { return pruneAll(c, r, always, never) }

func (c disjunction) eval(r *scan.Scan, in, out storage.Bitmap) error {
	defer r.Release(r.Mark())
	rest, hit := r.Bitmap(), r.Bitmap()
	copy(rest, in)
	for _, x := range c {
		clear(hit)
		if err := pruneOrEval(x, r, rest, hit); err != nil {
			return err
		}
		scan.Union(out, hit)
		scan.Subtract(rest, hit)
		if !rest.Any() {
			return nil
		}
	}
	return nil
}

// pruneAll returns decides as soon as one condition does. It returns otherwise if all conditions do, and
// undecided in the remaining cases.
func pruneAll(list []condition, r *scan.Scan, decides, otherwise verdict) (verdict, error) {
	all := otherwise
	for _, x := range list {
		v, err := x.prune(r)
		if err != nil || v == decides {
			return v, err
		}
		if v == undecided {
			all = undecided
		}
	}
	return all, nil
}

// joined flattens two conditions into one conjunction or disjunction, ordered by cost. It may modify l, so
// that a long chain grows in place.
func joined[T ~[]condition](l, r condition) T {
	out, ok := l.(T)
	if !ok {
		out = T{l}
	}
	more, ok := r.(T)
	if !ok {
		more = T{r}
	}
	for _, x := range more {
		cost := x.cost()
		at := len(out)
		if out[at-1].cost() > cost {
			at, _ = slices.BinarySearchFunc(out, cost, func(o condition, cost int) int {
				if o.cost() > cost {
					return 1
				}
				return -1
			})
		}
		out = slices.Insert(out, at, x)
	}
	return out
}

// compileCondition compiles the expression of a filter. If part is true, the spans may be only a fragment
// of their trace, and the condition holds wherever the expression could hold for the whole trace. not is
// true below an odd number of negations.
func compileCondition(e traceql.FieldExpr, part, not bool) (condition, error) {
	switch e := e.(type) {
	case *traceql.Has:
		return compileHas(e), nil
	case *traceql.Binary:
		if e.Op != traceql.OpAnd && e.Op != traceql.OpOr {
			break
		}
		l, err := compileCondition(e.L, part, not)
		if err != nil {
			return nil, err
		}
		r, err := compileCondition(e.R, part, not)
		if err != nil {
			return nil, err
		}
		if e.Op == traceql.OpAnd {
			return joined[conjunction](l, r), nil
		}
		return either(l, r), nil
	case *traceql.Unary:
		if e.Op != traceql.OpNot || !isBoolean(e.X) {
			break
		}
		x, err := compileCondition(e.X, part, !not)
		if err != nil {
			return nil, err
		}
		return negation{x}, nil
	}
	return compileLeaf(e, part, not)
}

// isBoolean reports whether an expression is boolean for every span.
func isBoolean(e traceql.FieldExpr) bool {
	switch e := e.(type) {
	case *traceql.Has:
		return true
	case *traceql.Literal:
		return e.Value.Type == traceql.Bool
	case *traceql.Unary:
		return e.Op == traceql.OpNot
	case *traceql.Binary:
		return e.Op >= traceql.OpEqual && e.Op <= traceql.OpOr
	}
	return false
}

// compileLeaf compiles an expression that is not a logical combination of conditions.
func compileLeaf(e traceql.FieldExpr, part, not bool) (condition, error) {
	var s scope
	x, err := compileExpr(e, &s)
	if err != nil {
		return nil, err
	}
	if len(s.fields) == 0 {
		return constant(truth(x.eval(s.frame()))), nil
	}
	if s.fields[0] == (traceql.Field{Intrinsic: traceql.NestedSetParent}) && len(s.fields) == 1 && (!part || !not) {
		if c := parentCondition(x, part); c != nil {
			return c, nil
		}
	}
	if part && slices.ContainsFunc(s.fields, scan.DependsOnTrace) {
		return constant(!not), nil
	}
	if len(s.fields) == 1 {
		if f := &s.fields[0]; f.Parent {
			f.Parent = false
			frame := s.frame()
			frame.fields[0] = datum.None
			return &ofParent{singleField(s, x), truth(x.eval(frame))}, nil
		}
		return singleField(s, x), nil
	}
	return &rowByRow{s, x}, nil
}

func singleField(s scope, x expr) condition {
	f := &s.fields[0]
	if of, ok := map[traceql.Intrinsic]storage.FieldOf{traceql.TraceRootName: storage.OfName, traceql.TraceRootService: storage.OfService}[f.Intrinsic]; ok {
		name := newByValue(&scan.Columns{Fields: []storage.Field{{Of: of}}, Convert: datum.FromAttribute}, s, x)
		return &ofRoot{name, name.null}
	}
	if f.Intrinsic == traceql.TraceID {
		if c := traceIDCondition(x); c != nil {
			return c
		}
	}
	if scan.IsTraceField(f.Intrinsic) {
		return &traceByTrace{s, x}
	}
	if from := scan.ColumnsOf(f); from != nil {
		return newByValue(from, s, x)
	}
	return &rowByRow{s, x}
}
