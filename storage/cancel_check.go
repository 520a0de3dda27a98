package storage

import "context"

// CancelCheck makes a long loop stop soon after its query is canceled. The loop counts its steps, and
// CancelCheck polls the context every StepsPerCheck steps. It is not safe for concurrent use.
type CancelCheck struct {
	ctx        context.Context
	sinceCheck int // steps since the context was last polled
}

// StepsPerCheck is small enough that less than 10 ms pass between two polls of the context.
const StepsPerCheck = 1 << 13

// NewCancelCheck returns a CancelCheck that polls ctx.
func NewCancelCheck(ctx context.Context) CancelCheck { return CancelCheck{ctx: ctx} }

// Step counts n steps, each of which takes at most a microsecond. It returns only context errors.
func (s *CancelCheck) Step(n int) error {
	if s.sinceCheck += n; s.sinceCheck < StepsPerCheck {
		return nil
	}
	return s.check()
}

// Add counts n completed steps without polling. If they reach the threshold, the next Step polls.
func (s *CancelCheck) Add(n int) { s.sinceCheck += n }

// check is a separate function so that Step can be inlined.
//
//go:noinline
func (s *CancelCheck) check() error {
	s.sinceCheck = 0
	return s.ctx.Err()
}
