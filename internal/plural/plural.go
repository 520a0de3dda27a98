// Package plural writes counts with their nouns.
package plural

import "github.com/dustin/go-humanize"

// Of formats a count with its noun, such as "1,200 blocks".
func Of[T ~int | ~int64 | ~uint64](n T, thing string) string {
	if n != 1 {
		thing += "s"
	}
	return humanize.Comma(int64(n)) + " " + thing
}
