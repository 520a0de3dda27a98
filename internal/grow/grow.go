// Package grow enlarges slices that become large. append enlarges those by a quarter at a time, so it allocates
// five times their final size, and faults all of it in.
package grow

// Doubling returns s with capacity for n more elements. If s is too small, it at least doubles the capacity.
func Doubling[S ~[]T, T any](s S, n int) S {
	if cap(s)-len(s) >= n {
		return s
	}
	return append(make(S, 0, max(len(s)+n, 2*cap(s))), s...)
}
