// Package spelling finds the words that a mistyped one may stand for.
package spelling

import (
	"cmp"
	"maps"
	"slices"
	"strings"
)

// maxCompared limits the bytes of a word that count, because the work grows with their square.
const maxCompared = 100

// Nearest returns the words that are similar to a typed one, the most similar first. If none is, it returns all in
// that order. Case does not count, and a word is similar to one that contains it, as cart is to cart-service.
func Nearest(typed string, words []string) (nearest []string, similar bool) {
	plain := func(word string) string { return strings.ToLower(word[:min(len(word), maxCompared)]) }
	a := plain(typed)
	allowed := max(len(a)/3, 1)
	distances := map[string]int{}
	for _, word := range words {
		b := plain(word)
		distances[word] = Distance(a, b, maxCompared)
		if min(len(a), len(b)) >= 3 && (strings.Contains(a, b) || strings.Contains(b, a)) {
			distances[word] = min(distances[word], allowed)
		}
	}
	nearest = slices.SortedFunc(maps.Keys(distances), func(x, y string) int { return cmp.Or(distances[x]-distances[y], strings.Compare(x, y)) })
	if len(nearest) == 0 || distances[nearest[0]] > allowed {
		return nearest, false
	}
	return slices.DeleteFunc(nearest, func(word string) bool { return distances[word] > allowed }), true
}

// Distance returns the edit distance between a and b, counting insertions, deletions, substitutions and
// adjacent transpositions. If the distance is at least atLeast, it may return atLeast instead.
func Distance(a, b string, atLeast int) int {
	if d := len(a) - len(b); d >= atLeast || -d >= atLeast {
		return atLeast
	}
	rows := [3][]int{make([]int, len(b)+1), make([]int, len(b)+1), make([]int, len(b)+1)}
	for j := range rows[0] {
		rows[0][j] = j
	}
	for i := 1; i <= len(a); i++ {
		row, before, before2 := rows[i%3], rows[(i+2)%3], rows[(i+1)%3]
		row[0] = i
		for j := 1; j <= len(b); j++ {
			change := 1
			if a[i-1] == b[j-1] {
				change = 0
			}
			row[j] = min(before[j]+1, row[j-1]+1, before[j-1]+change)
			if i > 1 && j > 1 && a[i-1] == b[j-2] && a[i-2] == b[j-1] {
				row[j] = min(row[j], before2[j-2]+1)
			}
		}
	}
	return rows[len(a)%3][len(b)]
}
