package snapshot

import (
	"context"

	"github.com/clewtrace/clew/internal/memory"
)

// NoRecords starts finding out whether the tenant has no log records outside the archive, and returns a function that
// waits for the answer. The ingesters have already said their part, so at most the manifests of the companions are
// read. A deletion gives a companion a manifest too, so only blocks count.
func (s *Snapshot) NoRecords(ctx context.Context) (wait func() bool) {
	if s.liveRecords || !s.Completeness.Complete() {
		return func() bool { return false }
	}
	none := make(chan bool, 1)
	go func() { none <- s.noStoredRecords(ctx) }()
	return func() bool { return <-none }
}

func (s *Snapshot) noStoredRecords(ctx context.Context) bool {
	ctx, cancel := memory.WithHalfTheTime(ctx)
	defer cancel()
	for _, id := range s.Tenant.Each() {
		state, err := s.Blocks.View(ctx, id.Logs(), 0)
		if err != nil || state != nil && len(state.Blocks) > 0 {
			return false
		}
	}
	return true
}
