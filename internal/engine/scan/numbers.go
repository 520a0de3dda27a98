package scan

import (
	"math/bits"

	"github.com/clewtrace/clew/internal/engine/datum"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
)

// Numbers sets dst[row], for each of the rows, to a number in [-1, n) that identifies the row's value of a
// field. Rows with the same number have equal values, but equal values may have different numbers.
func (r *Scan) Numbers(f *traceql.Field, rows storage.Bitmap, dst []int32) (n int, err error) {
	if !f.Parent {
		if IsTraceField(f.Intrinsic) {
			of, err := r.TraceField(f.Intrinsic)
			if err != nil {
				return 0, err
			}
			number := numbering()
			return len(r.Traces.IDs), r.EachTrace(rows, func(t, from, to int) error {
				v := of(t)
				n := number(&v)
				for row := from; row < to; row++ {
					dst[row] = n
				}
				return nil
			})
		}
		if from := ColumnsOf(f); from != nil {
			return r.columnNumbers(from.Fields, dst)
		}
	}
	if n, ok, err := r.parentNumbers(*f, dst); ok || err != nil {
		return n, err
	}
	read, err := r.Reader(*f)
	if err != nil {
		return 0, err
	}
	number := numbering()
	for row := range rows.Each {
		if err := r.Check.Step(1); err != nil {
			return 0, err
		}
		dst[row] = number(read(row))
	}
	return r.Rows, nil
}

// parentNumbers is Numbers for a column of the parent span. ok is false if the field is not a column.
func (r *Scan) parentNumbers(f traceql.Field, dst []int32) (n int, ok bool, err error) {
	f.Parent = false
	from := ColumnsOf(&f)
	if from == nil {
		return 0, false, nil
	}
	tree, err := r.Tree()
	if err != nil {
		return 0, false, err
	}
	if n, err = r.columnNumbers(from.Fields, dst); err != nil {
		return 0, false, err
	}
	for row := len(tree.Parent) - 1; row >= 0; row-- { // backwards, because parents precede their children
		if up := int(tree.Parent[row]); up != 0 {
			dst[row] = dst[row-up]
		} else {
			dst[row] = -1
		}
	}
	return n, true, nil
}

// numbering returns a function that numbers distinct values from 0.
func numbering() func(*traceql.Value) int32 {
	seen := map[string]int32{}
	var key []byte
	return func(v *traceql.Value) int32 {
		key = datum.AppendKey(key[:0], v)
		n, ok := seen[string(key)]
		if !ok {
			n = int32(len(seen))
			seen[string(key)] = n
		}
		return n
	}
}

// columnNumbers is Numbers for a list of columns, where each row takes the first column that has a value.
func (r *Scan) columnNumbers(fields []storage.Field, dst []int32) (int, error) {
	first, err := r.Column(fields[0])
	if err != nil {
		return 0, err
	}
	first.Numbers(dst)
	n := first.Values()
	for _, f := range fields[1:] {
		next, err := r.Column(f)
		if err != nil {
			return 0, err
		}
		if next.Values() == 0 {
			continue
		}
		isNone := make([]bool, n) // the values of type None
		for i := range min(n, first.Values()) {
			isNone[i] = first.Value(i).Type == storage.None
		}
		for row, v := range dst {
			if v >= 0 && !isNone[v] {
				continue
			}
			if dst[row] = int32(next.Number(row)); dst[row] >= 0 {
				dst[row] += int32(n)
			}
		}
		n += next.Values()
	}
	return n, nil
}

// minRenumbered is the count of numbers from which Renumber is worth its cost. A resource field has one
// number per resource, even if most values are equal.
const minRenumbered = 32

// Renumber gives rows with equal values the same number, which makes the combination of several fields
// cheaper. n is the bound on the numbers before, and the result is the bound afterwards. The numbers of
// rows outside the set are meaningless.
func Renumber(numbers []int32, n int, rows storage.Bitmap, read Reader) int {
	if n < minRenumbered || n > len(numbers)/8 {
		return n
	}
	to := make([]int32, n+1) // indexed by 1 + the old number: first 1 + a row that has it, then the new number
	for i, w := range rows {
		for ; w != 0; w &= w - 1 {
			row := i<<6 | bits.TrailingZeros64(w)
			to[numbers[row]+1] = int32(row) + 1
		}
	}
	numberOf, distinct := numbering(), 0
	for k, row := range to {
		if row > 0 {
			to[k] = numberOf(read(int(row) - 1))
			distinct = max(distinct, int(to[k])+1)
		}
	}
	for row, k := range numbers {
		if k++; uint(k) < uint(len(to)) {
			numbers[row] = to[k]
		}
	}
	return distinct
}
