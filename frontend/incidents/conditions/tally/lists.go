package tally

import "slices"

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

// FirstPositive returns the index of the first positive value, or the number of values.
func FirstPositive(values []float64) int {
	if i := slices.IndexFunc(values, func(v float64) bool { return v > 0 }); i >= 0 {
		return i
	}
	return len(values)
}

// LastPositive returns the index of the last positive value, or -1.
func LastPositive(values []float64) int {
	for i, v := range slices.Backward(values) {
		if v > 0 {
			return i
		}
	}
	return -1
}
