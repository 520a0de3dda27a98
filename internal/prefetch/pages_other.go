//go:build !linux

package prefetch

// Pages returns s. On this system its pages are faulted in on first use.
func Pages[T any](s []T) []T { return s }
