package standby

import (
	"sync"
	"time"

	"github.com/clewtrace/clew/internal/cluster/portion"
)

const (
	// skippedFor is how long queries must skip an ingester before its followers decode its portions. A
	// shorter period may be a transient problem.
	skippedFor = 2 * time.Second
	// skippedWithin is the maximum age of the last query that skipped the ingester.
	skippedWithin = 5 * time.Second
)

// skipped tracks the ingesters that queries do not ask.
type skipped struct {
	mu sync.Mutex
	of map[portion.Identity]*period
}

// period is the time between the first and the last of some queries.
type period struct{ first, last time.Time }

// add records that a query did not ask an ingester.
func (s *skipped) add(id portion.Identity) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.of == nil {
		s.of = map[portion.Identity]*period{}
	}
	now := time.Now()
	if t := s.of[id]; t == nil || now.Sub(t.last) > skippedWithin {
		s.of[id] = &period{now, now}
	} else {
		t.last = now
	}
}

// isLong reports whether queries have skipped an ingester for at least skippedFor.
func (s *skipped) isLong(id portion.Identity) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	t := s.of[id]
	if t != nil && time.Since(t.last) > skippedWithin {
		delete(s.of, id)
		return false
	}
	return t != nil && t.last.Sub(t.first) >= skippedFor
}
