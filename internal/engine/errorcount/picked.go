package errorcount

import "github.com/clewtrace/clew/storage"

// picked has the converted values of a column for a list of rows. Errors are far apart, so looking up all fields of one
// after the other would miss the CPU's caches at each step. The zero value stands for a column without values.
type picked[T any] struct {
	places []int32 // in values, by index in the list of rows
	values []T     // the first is for rows without a value
}

// pick converts each value once, unless the column has far more values than there are rows. c may be nil.
func pick[T any](c storage.Column, rows []int32, convert func(storage.Value) T) picked[T] {
	if c == nil {
		return picked[T]{}
	}
	p := picked[T]{storage.Pick(c, rows, nil), make([]T, 1, 1+min(c.Values(), len(rows)))}
	placeOf := make([]int32, min(c.Values(), 2*len(rows)))
	for i, n := range p.places {
		switch {
		case n < 0:
			p.places[i] = 0
		case int(n) < len(placeOf) && placeOf[n] > 0:
			p.places[i] = placeOf[n]
		default:
			p.places[i] = int32(len(p.values))
			p.values = append(p.values, convert(c.Value(int(n))))
			if int(n) < len(placeOf) {
				placeOf[n] = p.places[i]
			}
		}
	}
	return p
}

// at returns the value of the i-th row, or the zero value.
func (p *picked[T]) at(i int) (v T) {
	if p.places == nil {
		return v
	}
	return p.values[p.places[i]]
}

// any reports whether some row has a value.
func (p *picked[T]) any() bool { return len(p.values) > 1 }
