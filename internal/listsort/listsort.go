// Package listsort sorts the short lists of reports and pages. It gives the same order as package slices, which is
// faster, but adds about 20 KB to the program for each type that it sorts.
package listsort

import (
	"iter"
	"slices"
	"sort"
)

// Sort is slices.SortFunc.
func Sort[S ~[]E, E any](list S, compare func(a, b E) int) {
	sort.Slice(list, func(i, j int) bool { return compare(list[i], list[j]) < 0 })
}

// Stable is slices.SortStableFunc.
func Stable[S ~[]E, E any](list S, compare func(a, b E) int) {
	sort.SliceStable(list, func(i, j int) bool { return compare(list[i], list[j]) < 0 })
}

// Sorted is slices.SortedFunc.
func Sorted[E any](items iter.Seq[E], compare func(a, b E) int) []E {
	list := slices.Collect(items)
	Sort(list, compare)
	return list
}

// FalseFirst compares two conditions, of which false is the lesser.
func FalseFirst(a, b bool) int {
	switch {
	case a == b:
		return 0
	case b:
		return -1
	}
	return 1
}
