package scan

import (
	"math/bits"

	"github.com/clewtrace/clew/engine/datum"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
)

// Numbers puts a number for the value of a field into the place of each row in rows:
// from -1 to less than n. Rows with the same number have equal values.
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

// parentNumbers is numbers for a column of the parent spans; ok is false for other fields.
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
	for row := len(tree.Parent) - 1; row >= 0; row-- { // parents stand before their children
		if up := int(tree.Parent[row]); up != 0 {
			dst[row] = dst[row-up]
		} else {
			dst[row] = -1
		}
	}
	return n, true, nil
}

// numbering returns a function that numbers values from 0.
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

// columnNumbers are those of the first column that has a value.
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
		hollow := make([]bool, n) // values that are none
		for i := range min(n, first.Values()) {
			hollow[i] = first.Value(i).Type == storage.None
		}
		for row, v := range dst {
			if v >= 0 && !hollow[v] {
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

// minRenumbered is from how many numbers on it pays to look which of them have equal values before
// they are joined with those of another field: fields of resources have one for each resource.
const minRenumbered = 32

// Renumber gives the rows of a set whose values are equal the same number, and returns how many
// there can be. n is how many there were. Numbers of other rows mean nothing, before and after.
func Renumber(numbers []int32, n int, rows storage.Bitmap, read Reader) int {
	if n < minRenumbered || n > len(numbers)/8 {
		return n
	}
	to := make([]int32, n+1) // by number, from -1: 1 + a row that has it, then the new number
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
