//go:build !linux

package prefetch

// Pages returns s. Its pages come by faults.
func Pages[T any](s []T) []T { return s }
