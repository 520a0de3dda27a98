package errorcount

import (
	"context"
	"slices"
	"strings"

	"github.com/clewtrace/clew/internal/engine"
	"github.com/clewtrace/clew/internal/engine/scan"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
)

// division selects the errors of a request and those of Request.Apart in one pass.
type division struct {
	both *engine.Program // Request.Where without the negation
	own  *engine.Program // the negation
}

// setKeys sets Key and KeyWithoutHint. If Request.Apart is as its comment says, it also sets KeyApart and the division.
func (r *Reader) setKeys(req *Request) (err error) {
	terms := termsOf(req.Where)
	r.Key = req.Where
	if terms != nil {
		r.Key = conditionOf(terms)
	}
	if req.Hint != "" {
		r.KeyWithoutHint = conditionOf(without(terms, termsOf(req.Hint)))
	}
	apart := termsOf(req.Apart)
	at := slices.IndexFunc(terms, func(t traceql.FieldExpr) bool {
		not, ok := t.(*traceql.Unary)
		return ok && not.Op == traceql.OpNot && isTest(not.X) && conditionOf(appendTerms(nil, not.X)) == conditionOf(apart)
	})
	if at < 0 || len(terms) < 2 {
		return nil
	}
	r.KeyApart = conditionOf(slices.Concat(terms[:at], apart, terms[at+1:]))
	if r.division.both, err = programOf(slices.Concat(terms[:at], terms[at+1:])); err != nil {
		return err
	}
	r.division.own, err = programOf(terms[at : at+1])
	return err
}

// without returns the terms that are left when each of some is removed once.
func without(terms, some []traceql.FieldExpr) []traceql.FieldExpr {
	terms = slices.Clone(terms)
	for _, s := range some {
		text := s.String()
		if at := slices.IndexFunc(terms, func(t traceql.FieldExpr) bool { return t.String() == text }); at >= 0 {
			terms = slices.Delete(terms, at, at+1)
		}
	}
	return terms
}

// isTest reports whether an expression is true or false for every span, as a bare attribute is not.
func isTest(e traceql.FieldExpr) bool {
	b, ok := e.(*traceql.Binary)
	return ok && b.Op >= traceql.OpEqual && b.Op <= traceql.OpOr
}

func conditionOf(terms []traceql.FieldExpr) string {
	texts := make([]string, len(terms))
	for i, t := range terms {
		texts[i] = "(" + t.String() + ")"
	}
	return strings.Join(texts, " && ")
}

// programOf returns the program for the spans of any time that meet all terms.
func programOf(terms []traceql.FieldExpr) (*engine.Program, error) {
	var all traceql.FieldExpr = &traceql.Literal{Value: traceql.Value{Type: traceql.Bool, N: 1}}
	for _, t := range terms {
		all = &traceql.Binary{Op: traceql.OpAnd, L: all, R: t}
	}
	return engine.New(&traceql.Pipeline{Stages: []traceql.Stage{&traceql.Filter{Expr: all}}}, storage.TimeRange{})
}

// ownOf returns those of the rows of both that the request itself selects.
func (d *division) ownOf(ctx context.Context, b storage.Batch, rows storage.Bitmap) (storage.Bitmap, error) {
	r, err := scan.Begin(ctx, b)
	if err != nil {
		return nil, err
	}
	defer r.End()
	own := storage.NewBitmap(b.Rows())
	return own, d.own.RowsAmong(r, rows, own)
}

// divide numbers some rows from 0, and returns the numbers of the request's own and of the others. Without both, all
// are its own.
func (r *Reader) divide(ctx context.Context, b storage.Batch, rows storage.Bitmap, both bool) (own, apart []int, err error) {
	ownRows := rows
	if both {
		if ownRows, err = r.division.ownOf(ctx, b, rows); err != nil {
			return nil, nil, err
		}
	}
	own = make([]int, 0, ownRows.Count())
	for row := range rows.Each {
		n := len(own) + len(apart)
		if ownRows.Has(row) {
			own = append(own, n)
		} else {
			apart = append(apart, n)
		}
	}
	return own, apart, nil
}
