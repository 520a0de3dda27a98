package storage

import "testing"

func TestSeen(t *testing.T) {
	var s Seen[int]
	for _, n := range []int{3, 100, 16, 17} {
		s.Clear()
		for i := range 2 * n {
			if got := s.Again(i % n); got != (i >= n) {
				t.Fatalf("%d of %d numbers, step %d: %t", i%n, n, i, got)
			}
		}
	}
}
