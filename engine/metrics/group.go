package metrics

import (
	"github.com/clewtrace/clew/engine/datum"
	"github.com/clewtrace/clew/engine/scan"
	"github.com/clewtrace/clew/query/traceql"
	"github.com/clewtrace/clew/storage"
)

// group prepares by() for a batch. It returns a function that stores the group of each row in the chunk.
//
// Each row gets a small number, from -1, such that rows with the same number have equal values. The group
// is looked up by its values only once per number.
func (t *seriesCounter) group(r *scan.Scan, rows storage.Bitmap) (func(rows []int32) error, error) {
	c := t.chunk
	if len(t.By) == 0 {
		all := t.groupOf(nil, nil, func(v []traceql.Value) []traceql.Value { return v })
		return func(rows []int32) error {
			for i := range rows {
				c.series[i] = all
			}
			return nil
		}, nil
	}
	numbers := 0
	read := make([]scan.Reader, len(t.By))
	for i, f := range t.By {
		var err error
		if read[i], err = r.Reader(*f); err != nil {
			return nil, err
		}
		to := &c.groupNumbers
		if i > 0 {
			to = &c.otherNumbers
		}
		*to = scan.Resized(*to, r.Rows)
		n, err := r.Numbers(f, rows, *to)
		if err != nil {
			return nil, err
		}
		if len(t.By) > 1 {
			n = scan.Renumber(*to, n, rows, read[i])
		}
		if i > 0 {
			n = join(c.groupNumbers, numbers, c.otherNumbers, n, rows)
		}
		numbers = n
	}
	c.groupIndexes = scan.Resized(c.groupIndexes, numbers+1)
	c.forgetGroups()
	values := make([]traceql.Value, len(read))
	var key []byte
	lookUp := func(row int) int32 {
		key = key[:0]
		for k, value := range read {
			values[k] = datum.Expressible(value(row))
			key = datum.AppendKey(key, &values[k])
		}
		return t.groupOf(key, values, ownedAll)
	}
	return func(rows []int32) error {
		series, numbers, places := c.series[:len(rows)], c.groupNumbers, c.groupIndexes
		for i, row := range rows {
			n := numbers[row] + 1
			place := places[n]
			if place == notLookedUp {
				place = lookUp(int(row))
				places[n] = place
			}
			series[i] = place
		}
		return nil
	}, nil
}

func ownedAll(values []traceql.Value) []traceql.Value {
	own := make([]traceql.Value, len(values))
	for k, v := range values {
		own[k] = datum.Clone(v)
	}
	return own
}

// maxPairs is the number of possible pairs up to which join combines numbers arithmetically. Above it,
// join uses a map.
const maxPairs = 1 << 16

// join combines the numbers in a and b into one number per row, in a. na and nb are the bounds on the
// numbers, and the result is the new bound.
func join(a []int32, na int, b []int32, nb int, rows storage.Bitmap) int {
	if pairs := (na + 1) * (nb + 1); pairs <= maxPairs {
		for row := range a {
			a[row] = (a[row]+1)*int32(nb+1) + b[row]
		}
		return pairs - 1
	}
	seen := map[[2]int32]int32{}
	for row := range rows.Each {
		pair := [2]int32{a[row], b[row]}
		n, ok := seen[pair]
		if !ok {
			n = int32(len(seen))
			seen[pair] = n
		}
		a[row] = n
	}
	return len(seen)
}
