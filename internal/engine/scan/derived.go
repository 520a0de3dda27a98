package scan

import (
	"context"
	"math"
	"slices"

	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/column"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
)

// derivation says how the values of a field that is traceql.Derived come about.
type derivation struct {
	// uses are the parts of the tenant's rules that the values depend on.
	uses derived.Parts
	// reads returns the columns that compute needs. A tenant's own weight or environment attribute is read on demand.
	reads func() []storage.Field
	// compute returns the column. Only some rows need a value, unless rows is nil.
	compute func(ctx context.Context, b storage.Batch, rows storage.Bitmap) (storage.Column, error)
}

// usualRules are the defaults. They say only what to prefetch.
var usualRules *derived.Rules

var derivations = [...]derivation{
	traceql.SpanOperation:   {derived.Parts{Operations: true}, derived.OperationFields, operationColumn},
	traceql.SpanWeight:      {derived.Parts{Weights: true}, usualRules.WeightFields, weightColumn},
	traceql.SpanEnvironment: {derived.Parts{Environments: true}, usualRules.EnvironmentFields, environmentColumn},
	traceql.SpanClass:       {derived.Parts{Facts: true}, derived.FactFields, classColumn},
	traceql.SpanOutcome:     {derived.Parts{Facts: true}, derived.OutcomeFields, outcomeColumn},
	traceql.SpanCode:        {derived.Parts{Facts: true}, derived.OutcomeFields, codeColumn},
	traceql.SpanCallOutcome: {derived.Parts{Facts: true}, derived.FactFields, rollups.CallOutcomes},
}

// firstDerived lies above all fields and pseudo-fields of package storage.
const firstDerived storage.FieldOf = 160

// derivedField returns the pseudo-field of a derived field. No batch has it: Scan.Column computes it.
func derivedField(i traceql.Intrinsic) storage.Field {
	return storage.Field{Of: firstDerived + storage.FieldOf(i)}
}

var operationField = derivedField(traceql.SpanOperation)

// IsDerived reports whether a field of Columns is computed. It must not be passed to a storage.Batch.
func IsDerived(f storage.Field) bool { return f.Of >= firstDerived }

// IsByRow reports whether a field is computed only for the rows that Scan.ColumnOf is given.
func IsByRow(f storage.Field) bool { return f == operationField }

// DerivedIn returns the parts of the tenant's rules that the fields in a query, or in parts of one, depend on.
func DerivedIn(nodes ...traceql.Node) (used derived.Parts) {
	for _, f := range traceql.Fields(nodes...) {
		if f.Intrinsic.Info().Origin != traceql.Derived {
			continue
		}
		uses := derivations[f.Intrinsic].uses
		used.Operations = used.Operations || uses.Operations
		used.Weights = used.Weights || uses.Weights
		used.Environments = used.Environments || uses.Environments
		used.Facts = used.Facts || uses.Facts
	}
	return used
}

// OperationLister is a Batch whose operations need not be computed.
type OperationLister interface{ Operations() storage.Column }

// EnvironmentLister is a Batch whose environments need not be computed.
type EnvironmentLister interface{ Environments() storage.Column }

// ClassLister is a Batch whose classes need not be computed.
type ClassLister interface{ Classes() storage.Column }

// FactLister is a Batch whose facts need not be computed.
type FactLister interface{ Facts() []derived.Facts }

// ColumnOf is like Column, but rows outside a set may have no value. That saves time if the values are
// computed row by row.
func (r *Scan) ColumnOf(f storage.Field, rows storage.Bitmap) (c storage.Column, err error) {
	if (f.Of == storage.OfEvent || f.Of == storage.OfLink) && !HasRepairedKey(f) {
		return r.listsOf(f, rows)
	}
	if f != operationField || r.columns[f] != nil {
		return r.Column(f)
	}
	if r.lastComputed != nil && slices.Equal(rows, r.lastRows) {
		return r.lastComputed, nil
	}
	if r.computedRows += rows.Count() + r.Rows/16; r.computedRows > r.Rows { // from now on, all rows at once are cheaper
		return r.Column(f)
	}
	err = r.WhileReading(func() (err error) {
		c, err = readColumn(r.Ctx, Narrow(r.Batch, rows), f, rows)
		return err
	})
	if err == nil {
		r.lastComputed, r.lastRows = c, append(r.lastRows[:0], rows...)
	}
	return c, err
}

// OnlyTraces promises that the scan will use no values of other traces. r.Traces must be loaded.
func (r *Scan) OnlyTraces(traces []uint32) {
	r.usedRows = r.Bitmap()
	for _, t := range traces {
		r.usedRows.SetRange(r.Bounds(int(t)))
	}
	r.narrowed = nil
}

// readColumn is Batch.Column, for the pseudo-fields too. Only some rows need a value, unless rows is nil.
func readColumn(ctx context.Context, b storage.Batch, f storage.Field, rows storage.Bitmap) (storage.Column, error) {
	if f.Of == ofTrace {
		return readTraceColumn(ctx, b, f.Key)
	}
	if IsDerived(f) {
		return derivations[f.Of-firstDerived].compute(ctx, b, rows)
	}
	if HasRepairedKey(f) {
		return repairedKeyColumn(ctx, b, f)
	}
	return b.Column(ctx, f)
}

// domainOf is Batch.Domain, for the pseudo-fields too.
func domainOf(ctx context.Context, b storage.Batch, f storage.Field) (d Domain) {
	switch {
	case f == derivedField(traceql.SpanEnvironment):
		d.Values, d.Known = derived.EnvironmentDomain(ctx, b)
	case !IsDerived(f) && !HasRepairedKey(f):
		d.Values, d.Null, d.Known = b.Domain(f)
	}
	return d
}

func operationColumn(ctx context.Context, b storage.Batch, rows storage.Bitmap) (storage.Column, error) {
	if known, ok := b.(OperationLister); ok {
		return known.Operations(), nil
	}
	return derived.OperationsOf(ctx, b, rows)
}

func environmentColumn(ctx context.Context, b storage.Batch, _ storage.Bitmap) (storage.Column, error) {
	if known, ok := b.(EnvironmentLister); ok {
		return known.Environments(), nil
	}
	return derived.Environments(ctx, b)
}

func classColumn(ctx context.Context, b storage.Batch, _ storage.Bitmap) (storage.Column, error) {
	if known, ok := b.(ClassLister); ok {
		return known.Classes(), nil
	}
	facts, err := derived.ReadFacts(ctx, b)
	if err != nil {
		return nil, err
	}
	kinds, err := b.Column(ctx, storage.Field{Of: storage.OfKind})
	if err != nil {
		return nil, err
	}
	parentless, err := storage.ParentlessOf(ctx, b)
	if err != nil {
		return nil, err
	}
	kindOf := make([]int32, 1+kinds.Values())
	for i := range kinds.Values() {
		kindOf[1+i] = int32(kinds.Value(i).Num)
	}
	var classes []derived.Class
	byRow := make([]int32, b.Rows())
	kinds.Numbers(byRow)
	for row, kind := range byRow {
		var has derived.Facts
		if facts != nil {
			has = facts[row]
		}
		class := derived.ClassOf(has, kindOf[1+kind], !parentless.All.Has(row))
		n := slices.Index(classes, class)
		if n < 0 {
			n = len(classes)
			classes = append(classes, class)
		}
		byRow[row] = int32(n)
	}
	value := func(i int) storage.Value { return storage.Value{Type: storage.Text, Text: string(classes[i])} }
	return column.NewColumnOf(byRow, len(classes), value), nil
}

func outcomeColumn(ctx context.Context, b storage.Batch, _ storage.Bitmap) (storage.Column, error) {
	return endColumn(ctx, b, derived.OutcomeFacts, outcomeValue)
}

func codeColumn(ctx context.Context, b storage.Batch, _ storage.Bitmap) (storage.Column, error) {
	return endColumn(ctx, b, derived.CodeFacts, codeValue)
}

// endColumn returns a value for each distinct combination of some facts that say how a span has ended.
func endColumn(ctx context.Context, b storage.Batch, some derived.Facts, valueOf func(derived.Facts) storage.Value) (storage.Column, error) {
	ends, err := endsOf(ctx, b)
	if err != nil {
		return nil, err
	}
	facts := ends.Facts
	var values []storage.Value
	numbers := map[derived.Facts]int32{}
	byRow := make([]int32, len(facts))
	for row := range facts {
		has := facts[row] & some
		if row > 0 && has == facts[row-1]&some {
			byRow[row] = byRow[row-1]
			continue
		}
		n, known := numbers[has]
		if !known {
			n = -1
			if v := valueOf(has); v.Type != storage.None {
				n = int32(len(values))
				values = append(values, v)
			}
			numbers[has] = n
		}
		byRow[row] = n
	}
	if ends.Numbers == nil {
		return column.NewColumn(byRow, values), nil
	}
	return column.NewRenumbered(ends.Numbers, byRow, values), nil
}

func endsOf(ctx context.Context, b storage.Batch) (derived.Ends, error) {
	if known, ok := b.(FactLister); ok {
		return derived.Ends{Facts: known.Facts()}, nil
	}
	return derived.ReadOutcomes(ctx, b)
}

func outcomeValue(f derived.Facts) storage.Value {
	return storage.Value{Type: storage.Text, Text: string(f.Outcome())}
}

func codeValue(f derived.Facts) storage.Value {
	if f.Code() == 0 {
		return storage.Value{}
	}
	return storage.Value{Type: storage.Int, Num: uint64(f.Code())}
}

func weightColumn(ctx context.Context, b storage.Batch, _ storage.Bitmap) (storage.Column, error) {
	weights, err := derived.ReadWeights(ctx, b)
	if err != nil {
		return nil, err
	}
	var values []storage.Value
	numbers, byRow := map[float64]int32{}, make([]int32, b.Rows())
	var last float64 // the spans of a trace usually have the same weight
	for row := range byRow {
		w := weights.Of(row)
		if row > 0 && w == last {
			byRow[row] = byRow[row-1]
			continue
		}
		last = w
		n, known := numbers[w]
		if !known {
			n = int32(len(values))
			numbers[w], values = n, append(values, storage.Value{Type: storage.Double, Num: math.Float64bits(w)})
		}
		byRow[row] = n
	}
	return column.NewColumn(byRow, values), nil
}
