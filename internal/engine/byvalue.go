package engine

import (
	"math"
	"slices"
	"sync"

	"github.com/clewtrace/clew/internal/engine/datum"
	"github.com/clewtrace/clew/internal/engine/pattern"
	"github.com/clewtrace/clew/internal/engine/scan"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/valuefilter"
)

// byValue is a condition on one field that is stored in columns. It is evaluated once per distinct value,
// not once per span.
type byValue struct {
	*scan.Columns
	scope scope
	x     expr
	null  bool // the result for spans without a value
	// fits, if set, is a faster equivalent of x. text is the same for strings.
	fits func(*traceql.Value) bool
	text func(string) bool
	// anyText is set if the condition holds for every string.
	anyText bool
	// pattern is set if x is only a regular expression match on the field.
	pattern *patternExpr
	// equal is set if x is only a test for equality with this string.
	equal *string
	// needle, if set, returns what a value must contain for the condition to hold, or nil.
	needle func() *pattern.Needle
	// wanted is set if the condition holds only for spans with a certain value.
	wanted *valuefilter.Wanted
	// If ranged is true, the condition holds for exactly the integers in [lo, hi].
	ranged      bool
	lo, hi      int64
	unitCost    int
	selectivity float64 // the estimated fraction of spans that match
}

func newByValue(f *scan.Columns, s scope, x expr) *byValue {
	c := &byValue{Columns: f, scope: s, x: x, unitCost: 10 * len(f.Fields), selectivity: 0.3}
	switch x := x.(type) {
	case *comparisonExpr:
		c.specialize(x)
	case *patternExpr:
		c.unitCost *= 3
		c.selectivity = 0.05
		if x.not {
			c.selectivity = 0.9
		}
		if _, ok := x.x.(fieldExpr); ok {
			c.pattern = x
		}
		if c.pattern != nil && !x.not {
			c.needle = x.match.Needle
		}
	case *existsExpr:
		c.unitCost *= 2
		_, isPlain := x.x.(fieldExpr)
		c.anyText = isPlain && x.want && f.Fields[0].Key != ""
	default:
		c.unitCost *= 2
	}
	if isByRow(c) { // similar conditions on stored fields come first, and leave fewer rows
		c.unitCost++
	}
	c.null = c.test(nil)(datum.None)
	return c
}

// test returns a function that evaluates the condition for a value. Only one goroutine may call that
// function.
func (c *byValue) test(check *storage.CancelCheck) func(*traceql.Value) bool {
	if c.fits != nil {
		return c.fits
	}
	if p := c.pattern; p != nil {
		return func(v *traceql.Value) bool { return p.fits(check, v) }
	}
	frame := c.scope.frame()
	frame.check = check
	return func(v *traceql.Value) bool {
		frame.fields[0] = v
		return truth(c.x.eval(frame))
	}
}

// testColumn is like test, for values as they are stored in columns.
func (c *byValue) testColumn(check *storage.CancelCheck) func(*storage.Value) bool {
	test, x := c.test(check), new(traceql.Value)
	text := c.text
	if p := c.pattern; p != nil {
		text = func(s string) bool { return p.match.Match(check, s) != p.not }
	}
	return func(v *storage.Value) bool {
		switch {
		case text != nil && v.Type == storage.Text:
			return text(v.Text)
		case c.ranged && v.Type == storage.Int:
			return int64(v.Num) >= c.lo && int64(v.Num) <= c.hi
		}
		*x = c.Convert(v)
		return test(x)
	}
}

// specialize sets the fast paths for a comparison with a constant.
func (c *byValue) specialize(x *comparisonExpr) {
	op := x.op
	literal, ok := x.r.(*constantExpr)
	_, plain := x.l.(fieldExpr)
	if !ok {
		if literal, ok = x.l.(*constantExpr); !ok {
			return
		}
		_, plain = x.r.(fieldExpr)
		op = mirrored(op)
	}
	if !plain {
		return
	}
	want := literal.v
	c.fits = func(v *traceql.Value) bool { return datum.Compare(op, v, &want) }
	if want.Type == traceql.String && op == traceql.OpEqual {
		c.text, c.equal = func(s string) bool { return s == want.S }, &want.S
		if scan.HasListedTexts(c.Fields[0]) {
			c.needle = sync.OnceValue(func() *pattern.Needle { return pattern.NeedleOf(want.S) })
		}
	}
	integer := c.Convert(&storage.Value{Type: storage.Int})
	if datum.IsNumeric(integer.Type) && (want.Type == traceql.Int || want.Type == traceql.Duration) {
		c.lo, c.hi, c.ranged = rangeOf(op, want.N)
	}
	switch op {
	case traceql.OpEqual:
		c.selectivity, c.wanted = 0.01, wantedEqual(c.Fields, &want)
		if c.wanted != nil && c.Fields[0].Of != storage.OfName {
			c.selectivity = rareValue
		}
	case traceql.OpNotEqual:
		c.unitCost, c.selectivity = c.unitCost+5, 0.9
	default:
		c.unitCost += 5
	}
}

// mirrored returns the operator m for which `b m a` means the same as `a op b`.
func mirrored(op traceql.Op) traceql.Op {
	switch op {
	case traceql.OpLess:
		return traceql.OpGreater
	case traceql.OpLessEqual:
		return traceql.OpGreaterEqual
	case traceql.OpGreater:
		return traceql.OpLess
	case traceql.OpGreaterEqual:
		return traceql.OpLessEqual
	}
	return op
}

// rangeOf returns the range [lo, hi] of the integers x for which `x op n` holds. The range is empty if lo
// > hi.
func rangeOf(op traceql.Op, n int64) (lo, hi int64, ok bool) {
	lo, hi = math.MinInt64, math.MaxInt64
	switch op {
	case traceql.OpEqual:
		return n, n, true
	case traceql.OpLess:
		if n == lo {
			return 1, 0, true
		}
		return lo, n - 1, true
	case traceql.OpLessEqual:
		return lo, n, true
	case traceql.OpGreater:
		if n == hi {
			return 1, 0, true
		}
		return n + 1, hi, true
	case traceql.OpGreaterEqual:
		return n, hi, true
	}
	return 0, 0, false
}

func (c *byValue) cost() int { return c.unitCost }

func (c *byValue) prune(r *scan.Scan) (verdict, error) {
	if c.Fields[0].Of == storage.OfDuration && c.ranged {
		t := r.Batch.Times()
		switch {
		case c.lo > c.hi || t.MaxDuration < c.lo || t.MinDuration > c.hi:
			return never, nil
		case t.MinDuration >= c.lo && t.MaxDuration <= c.hi:
			return always, nil
		}
		return undecided, nil
	}
	var holds func(*storage.Value) bool
	yes, no := false, false // whether some rows may match, and whether some may not
	for _, f := range c.Fields {
		d := r.Domain(f)
		if !d.Known {
			return undecided, nil
		}
		if holds == nil && len(d.Values) > 0 { // it allocates, and a batch lacks most attributes of a long query
			holds = c.testColumn(&r.Check)
		}
		null := d.Null
		for i := range d.Values {
			if d.Values[i].Type == storage.None {
				null = true
			} else if holds(&d.Values[i]) {
				yes = true
			} else {
				no = true
			}
			if yes && no {
				return undecided, nil
			}
		}
		if !null && len(d.Values) > 0 {
			return verdictOf(yes, no), r.Check.Step(0)
		}
	}
	return verdictOf(yes || c.null, no || !c.null), r.Check.Step(0)
}

func verdictOf(yes, no bool) verdict {
	switch {
	case yes && no:
		return undecided
	case yes:
		return always
	}
	return never
}

func (c *byValue) eval(r *scan.Scan, in, out storage.Bitmap) error {
	defer r.Release(r.Mark())
	holds := c.testColumn(&r.Check)
	fields := slices.DeleteFunc(slices.Clone(c.Fields), func(f storage.Field) bool {
		d := r.Domain(f)
		return d.Known && len(d.Values) == 0
	})
	if len(fields) == 1 {
		may, err := c.mayHold(r, fields[0], holds)
		if err != nil || !may {
			return err
		}
	}
	for i, f := range fields {
		var without storage.Bitmap
		if c.null || i+1 < len(fields) {
			without = r.Bitmap()
		}
		column, err := r.ColumnWith(f, in, c.needleFor(without))
		if err != nil {
			return err
		}
		if err := c.scan(r, column, holds, in, out, without); err != nil {
			return err
		}
		if in = without; in == nil || !in.Any() {
			return nil
		}
	}
	if c.null {
		scan.Union(out, in)
	}
	return nil
}

// needleFor returns the needle, or nil. It cannot be used if the rows without a value must be collected.
func (c *byValue) needleFor(without storage.Bitmap) storage.Needle {
	if c.needle == nil || without != nil || c.needle() == nil {
		return nil
	}
	return c.needle()
}

// mayHold returns false if the batch can tell without the column of the only field that no row matches. It asks only for
// a single string, which most batches may lack.
func (c *byValue) mayHold(r *scan.Scan, f storage.Field, holds func(*storage.Value) bool) (may bool, err error) {
	b, ok := r.Batch.(storage.Prober)
	if !ok || c.equal == nil || c.null || f.Of != storage.OfResource || r.Loaded(f) != nil || scan.HasRepairedKey(f) {
		return true, nil
	}
	err = r.WhileReading(func() (err error) {
		may, err = b.MayHave(r.Ctx, f, holds)
		return err
	})
	return may, err
}

// scan adds the matching rows of in to out. If without is not nil, it also adds the rows that have no
// value to without.
func (c *byValue) scan(r *scan.Scan, column storage.Column, holds func(*storage.Value) bool, in, out, without storage.Bitmap) error {
	if ints := column.Ints(); ints != nil && c.ranged {
		if c.lo <= c.hi {
			scan.SelectRange(ints, c.lo, c.hi, in, out)
		}
		return r.Check.Step(r.Rows >> 6)
	}
	n := column.Values()
	if f, ok := column.(storage.Finder); ok && c.equal != nil && without == nil {
		f.Find(*c.equal, in, out)
		return r.Check.Step(n >> 6)
	}
	if in.Count() < n/2 {
		return scanRows(r, column, holds, in, out, without)
	}
	texts, canSift := column.(storage.Sifter)
	if needle := c.needleFor(without); needle != nil && canSift {
		return sift(r, texts, needle, holds, in, out)
	}
	holdsFor, hasValue := r.Flags(n)
	if c.anyText && canSift && without == nil {
		for i := range holdsFor {
			holdsFor[i] = 1
		}
		column.Select(holdsFor, in, out)
		return r.Check.Step(n >> 4)
	}
	any, all := false, true
	var v storage.Value
	for i := range n {
		if i&1023 == 1023 {
			if err := r.Check.Step(1024); err != nil {
				return err
			}
		}
		v = column.Value(i)
		if v.Type == storage.None {
			all = false
			continue
		}
		hasValue[i] = 1
		if holds(&v) {
			holdsFor[i], any = 1, true
		} else {
			all = false
		}
	}
	if err := r.Check.Step(0); err != nil {
		return err
	}
	if without == nil {
		if any {
			column.Select(holdsFor, in, out)
		}
		return nil
	}
	defer r.Release(r.Mark())
	present := r.Bitmap()
	column.Select(hasValue, in, present)
	for i, w := range in {
		without[i] |= w &^ present[i]
	}
	if all {
		scan.Union(out, present)
	} else if any {
		column.Select(holdsFor, in, out)
	}
	return nil
}

// minSifted is how many values must pass a needle before sift judges its worth.
const minSifted = 64

// sift is like scan, but tests only the values that may contain a needle.
func sift(r *scan.Scan, column storage.Sifter, needle storage.Needle, holds func(*storage.Value) bool, in, out storage.Bitmap) error {
	n := column.Values()
	holdsFor, _ := r.Flags(n)
	some := false
	var v storage.Value
	for i, tested := 0, 0; i < n; i++ {
		if tested < minSifted || tested < i/2 { // otherwise the needle costs more than it saves
			i = column.NextWith(needle, i)
		}
		if i == n {
			break
		}
		if err := r.Check.Step(1); err != nil {
			return err
		}
		tested++
		v = column.Value(i)
		if holds(&v) {
			holdsFor[i] = 1
			some = true
		}
	}
	if some {
		column.Select(holdsFor, in, out)
	}
	return r.Check.Step(n >> 4)
}

// scanRows is like scan, but tests each row. That is faster when there are fewer rows than distinct
// values.
func scanRows(r *scan.Scan, column storage.Column, holds func(*storage.Value) bool, in, out, without storage.Bitmap) error {
	var v storage.Value
	for row := range in.Each {
		if err := r.Check.Step(1); err != nil {
			return err
		}
		v = storage.Value{}
		if n := column.Number(row); n >= 0 {
			v = column.Value(n)
		}
		if v.Type == storage.None {
			if without != nil {
				without.Set(row)
			}
		} else if holds(&v) {
			out.Set(row)
		}
	}
	return r.Check.Step(0)
}
