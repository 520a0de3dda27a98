package tally

// Count returns how many elements meet a condition.
func Count[T any](list []T, is func(T) bool) (n int) {
	for _, x := range list {
		if is(x) {
			n++
		}
	}
	return n
}

// Total adds up values in their order.
func Total(values []float64) (sum float64) {
	for _, v := range values {
		sum += v
	}
	return sum
}

// Mean returns 0 if there are no values.
func Mean(values []float64) float64 { return Total(values) / float64(max(len(values), 1)) }
