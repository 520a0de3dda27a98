package conf

import (
	"strings"

	"github.com/clewtrace/clew/internal/setting"
)

// nearest suggests a key for an unknown one. It prefers a similar name in the same section, then the same
// name in another section, then any similar key. It returns "" if none is close.
func nearest(key string, fields []setting.Field) string {
	section, name := key[:strings.LastIndexByte(key, '.')+1], key[strings.LastIndexByte(key, '.')+1:]
	best, least := "", max(len(name)/3+1, 2)
	for i := range fields {
		f := &fields[i]
		if f.Key == section+f.Name() {
			d := distance(name, f.Name(), least)
			if len(name) > 3 && (strings.HasPrefix(f.Name(), name) || strings.HasPrefix(name, f.Name())) {
				d = min(d, 1)
			}
			if d < least {
				best, least = f.Key, d
			}
		}
	}
	if best != "" {
		return best
	}
	least = 1 << 10
	for i := range fields {
		if f := &fields[i]; f.Name() == name {
			if d := distance(key, f.Key, least); d < least {
				best, least = f.Key, d
			}
		}
	}
	if best != "" {
		return best
	}
	least = len(key)/4 + 1
	for i := range fields {
		if d := distance(key, fields[i].Key, least); d < least {
			best, least = fields[i].Key, d
		}
	}
	return best
}

// distance returns the edit distance between a and b, counting insertions, deletions, substitutions and
// adjacent transpositions. If the distance is at least atLeast, it may return atLeast instead.
func distance(a, b string, atLeast int) int {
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
