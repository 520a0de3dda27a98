package storage

import (
	"context"
	"sync"
)

// Scratch is memory that columns are read into while a batch is looked at, and that the next
// batch gets. Whoever puts one into a context uses no column that was read with it after
// Release.
type Scratch struct {
	mu       sync.Mutex
	releases []func()
}

type scratchKey struct{}

// WithScratch lets batches return columns that are valid until s is released.
func WithScratch(ctx context.Context, s *Scratch) context.Context {
	return context.WithValue(ctx, scratchKey{}, s)
}

// ScratchOf returns what WithScratch was told, or nil: then columns stay valid.
func ScratchOf(ctx context.Context) *Scratch {
	s, _ := ctx.Value(scratchKey{}).(*Scratch)
	return s
}

// OnRelease has giveBack called once the columns are used no more.
func (s *Scratch) OnRelease(giveBack func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.releases = append(s.releases, giveBack)
}

// Release gives back what columns were read into.
func (s *Scratch) Release() {
	s.mu.Lock()
	lent := s.releases
	s.releases = nil
	s.mu.Unlock()
	for _, giveBack := range lent {
		giveBack()
	}
}
