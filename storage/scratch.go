package storage

import (
	"context"
	"sync"
)

// Scratch tracks the buffers that the columns of one batch are read into, so that the next batch can reuse
// them. Columns that were read with a Scratch in the context must not be used after Release.
type Scratch struct {
	mu       sync.Mutex
	releases []func()
}

type scratchKey struct{}

// WithScratch lets batches return columns that are valid until s is released.
func WithScratch(ctx context.Context, s *Scratch) context.Context {
	return context.WithValue(ctx, scratchKey{}, s)
}

// ScratchOf returns the Scratch that was passed to WithScratch. If it returns nil, columns must stay valid
// indefinitely.
func ScratchOf(ctx context.Context) *Scratch {
	s, _ := ctx.Value(scratchKey{}).(*Scratch)
	return s
}

// OnRelease registers a function for Release to call.
func (s *Scratch) OnRelease(release func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.releases = append(s.releases, release)
}

// Release returns the buffers of the columns for reuse.
func (s *Scratch) Release() {
	s.mu.Lock()
	releases := s.releases
	s.releases = nil
	s.mu.Unlock()
	for _, release := range releases {
		release()
	}
}
