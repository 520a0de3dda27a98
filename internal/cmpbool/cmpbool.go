// Package cmpbool orders conditions, which package cmp cannot compare.
package cmpbool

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
