package storage

import "slices"

// Seen is a set that does not allocate while it is small, as the keys of one event usually are. The zero
// value is empty.
type Seen[T comparable] struct {
	few  [16]T
	n    int // elements used in few
	more map[T]bool
}

// Again adds v, and reports whether it was already present.
func (s *Seen[T]) Again(v T) bool {
	switch {
	case slices.Contains(s.few[:s.n], v):
		return true
	case s.n < len(s.few):
		s.few[s.n] = v
		s.n++
		return false
	case s.more == nil:
		s.more = map[T]bool{}
	}
	again := s.more[v]
	s.more[v] = true
	return again
}

// Clear empties the set.
func (s *Seen[T]) Clear() { s.n, s.more = 0, nil }
