package derived

import (
	"context"
	"slices"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/column"
	"github.com/clewtrace/clew/storage/dialect"
)

// Ends says how the spans of a batch have ended. Only OutcomeFacts and CodeFacts are sure to be right. Do not modify it.
type Ends struct {
	// Facts has those of each row, unless Numbers is set. It is nil if no span has any.
	Facts []Facts
	// Numbers gives a row Facts[1+Numbers.Number(row)]. Facts[0] is empty, and most rows have that.
	Numbers storage.Column
}

// At returns the facts of a row.
func (e *Ends) At(row int) Facts {
	switch {
	case e.Facts == nil:
		return 0
	case e.Numbers != nil:
		return e.Facts[1+e.Numbers.Number(row)]
	}
	return e.Facts[row]
}

// Having returns the rows that have any of some facts, of so many.
func (e *Ends) Having(some Facts, rows int) storage.Bitmap {
	if e.Numbers != nil {
		return rowsWhere(e.Numbers, storage.FullBitmap(rows), func(i int) bool { return e.Facts[1+i].Has(some) })
	}
	found := storage.NewBitmap(rows)
	for row, facts := range e.Facts {
		if facts.Has(some) {
			found.Set(row)
		}
	}
	return found
}

// ReadOutcomes is like ReadFacts, but needs few columns and less memory.
func ReadOutcomes(ctx context.Context, b storage.Batch) (Ends, error) {
	if _, isLive := b.(keeper); isLive {
		facts, err := ReadFacts(ctx, b)
		return Ends{Facts: facts}, err
	}
	return keptIn(ctx, b, outcomesSlot, func() (Ends, int, error) {
		needsAll, err := mayHaveGraphQL(ctx, b)
		if err != nil {
			return Ends{}, 0, err
		}
		if needsAll {
			facts, err := computeFacts(storage.WithFields(ctx, factFields), b, anyKind)
			return Ends{Facts: facts}, 8 * len(facts), err
		}
		r := &endReader{sent: b, batch: Conventional(b), marked: storage.NewBitmap(b.Rows())}
		if err := r.read(storage.WithRowByRow(ctx)); err != nil {
			return Ends{}, 0, err
		}
		ends := r.ends()
		return ends, 8*len(ends.Facts) + 12*len(r.marked) + 4*len(r.rows), nil
	})
}

// endReader finds the rows that may be no plain success, and collects the signs of only those. They are few, and still
// fewer depend on their kind, for which the dialects read several columns.
type endReader struct {
	sent   storage.Batch
	batch  storage.Batch // what the spans stand for
	marked storage.Bitmap
	marks  []marking
	rows   []int32 // of marked
	signs  []signs // of rows
}

// A marking has the rows that one field has marked.
type marking struct {
	rows    storage.Bitmap
	column  storage.Column
	byValue []signs
}

func (r *endReader) read(ctx context.Context) error {
	silent := storage.FullBitmap(r.sent.Rows()) // they have no sign, so not even a code of success
	for i := range endTests {
		open := storage.FullBitmap(r.sent.Rows())
		if err := r.mark(ctx, &endTests[i], open); err != nil {
			return err
		}
		for w := range silent {
			silent[w] &= open[w]
		}
	}
	if err := r.mark(ctx, &methodTest, silent); err != nil {
		return err
	}
	r.collect()
	return r.weighByKind(ctx)
}

// mark applies a test to the open rows, whatever their kind, and removes those in which a field shows a sign.
func (r *endReader) mark(ctx context.Context, t *signTest, open storage.Bitmap) error {
	showsSign := func(v storage.Value) bool { return t.signsOf(v) != 0 }
	for _, f := range t.fields {
		if values, _, known := r.batch.Domain(f); !open.Any() || known && !slices.ContainsFunc(values, showsSign) {
			continue
		}
		c, err := r.batch.Column(ctx, f)
		if err != nil {
			return err
		}
		byValue := make([]signs, c.Values())
		for i := range byValue {
			byValue[i] = t.signsOf(c.Value(i))
		}
		found := rowsWhere(c, open, func(i int) bool { return byValue[i] != 0 })
		marked := found
		if slices.ContainsFunc(byValue, signs.isPlainSuccess) {
			marked = rowsWhere(c, found, func(i int) bool { return !byValue[i].isPlainSuccess() })
		}
		for w := range open {
			open[w] &^= found[w]
			r.marked[w] |= marked[w]
		}
		r.marks = append(r.marks, marking{marked, c, byValue})
	}
	return ctx.Err()
}

// isPlainSuccess reports whether the signs of one field show a code, and that code changes neither outcome nor span:code.
func (s signs) isPlainSuccess() bool { return s.has(httpCodeSigns|hasGRPCCode) && s.code() == 0 }

// collect sets rows and signs.
func (r *endReader) collect() {
	r.rows = r.marked.List()
	r.signs = make([]signs, len(r.rows))
	for _, m := range r.marks {
		for i, row := range r.rows {
			if m.rows.Has(int(row)) {
				r.signs[i] |= m.byValue[m.column.Number(int(row))]
			}
		}
	}
}

// weighByKind completes the signs of the rows whose outcome depends on their kind.
func (r *endReader) weighByKind(ctx context.Context) error {
	doubtful := storage.NewBitmap(r.sent.Rows())
	for i, s := range r.signs {
		if s.has(timeoutTest.on | hasMethod) {
			doubtful.Set(int(r.rows[i]))
		}
	}
	dialect.Narrow(r.batch, doubtful)
	if err := r.apply(ctx, &kindTest); err != nil {
		return err
	}
	if err := r.apply(ctx, &timeoutTest); err != nil {
		return err
	}
	isClosedStep := func(s signs) bool { return s.has(isClosed) && !s.has(anyKind&^isInternal) }
	if !slices.ContainsFunc(r.signs, isClosedStep) {
		return nil
	}
	parentless, err := storage.ParentlessRows(ctx, r.sent)
	if err != nil {
		return err
	}
	for i, s := range r.signs {
		r.signs[i] |= (isInternal | isParentless).when(isClosedStep(s) && parentless.Has(int(r.rows[i])))
	}
	return nil
}

// kindTest gives no sign to a span without a kind, which counts as internal.
var kindTest = signTest{
	fields: []storage.Field{kindField}, on: timeoutTest.on | hasMethod, read: func(v storage.Value) signs { return signOfKind(int32(v.Num)) },
}

// apply applies a test to the marked rows.
func (r *endReader) apply(ctx context.Context, t *signTest) error {
	for _, f := range t.fields {
		if !t.appliesToAny(r.signs) {
			return nil
		}
		c, err := r.batch.Column(ctx, f)
		if err != nil {
			return err
		}
		for i, s := range r.signs {
			if t.appliesTo(s) {
				r.signs[i] |= t.signsOf(storage.ValueAt(c, int(r.rows[i])))
			}
		}
	}
	return nil
}

func (r *endReader) ends() Ends {
	distinct := []Facts{0}
	known := map[Facts]int32{}
	var rows, numbers []int32
	for i, s := range r.signs {
		facts := (s &^ hasMethod.when(!s.has(isServer))).ending()
		if facts == 0 {
			continue
		}
		if _, ok := known[facts]; !ok {
			known[facts] = int32(len(distinct) - 1)
			distinct = append(distinct, facts)
		}
		rows = append(rows, r.rows[i])
		numbers = append(numbers, known[facts])
	}
	noValue := func(int) storage.Value { return storage.Value{} }
	return Ends{distinct, column.NewSparseOf(r.sent.Rows(), rows, numbers, len(distinct)-1, noValue)}
}

// rowsWhere returns those of some rows whose value number meets a condition.
func rowsWhere(c storage.Column, rows storage.Bitmap, holds func(number int) bool) storage.Bitmap {
	wanted := make([]uint8, c.Values())
	for i := range wanted {
		if holds(i) {
			wanted[i] = 1
		}
	}
	found := make(storage.Bitmap, len(rows))
	if slices.Contains(wanted, 1) {
		c.Select(wanted, rows, found)
	}
	return found
}
