package incidents

import (
	"context"
	"sync"
	"time"

	"github.com/clewtrace/clew/storage/retention"
	"github.com/clewtrace/clew/storage/tenant/limits"
)

// maxRetention is the highest value of limits.findings.retention.
const maxRetention = 400 * 24 * time.Hour

func (k *Keeper) retentionOf(l limits.Findings) *retention.OfEvents {
	from := retention.SourceOf(k.o.RetentionIsSet || l.Retention != limits.DefaultFindings().Retention)
	if rank := l.RetentionRank(); rank > 0 {
		from = retention.General + retention.Source(rank)
	}
	return &retention.OfEvents{Key: "limits.findings.retention", Configured: retention.Setting{Value: int64(l.Retention), From: from},
		Longest: maxRetention, Delay: k.o.RetentionDelay, Clock: k.o.Clock}
}

// applyRetention records the configured retention in a state, and returns for how long its incidents are kept by the
// machine's clock.
func (k *Keeper) applyRetention(ctx context.Context, s *state, l limits.Findings) (keep time.Duration) {
	s.Retention, keep = k.retentionOf(l).Apply(ctx, s.Retention, s.firstEnd())
	return keep
}

// resolvedIDs returns the IDs of the incidents that are not open.
func (s *state) resolvedIDs() map[string]bool {
	ids := map[string]bool{}
	for _, r := range s.Incidents {
		ids[r.ID] = !r.isOpen()
	}
	return ids
}

// noteClock sets Behind of the incidents that are open, or that a round has resolved. An open one needs it too, because it
// may end with a date from before the clock was corrected.
func (k *Keeper) noteClock(ctx context.Context, s *state, wasResolved map[string]bool) {
	behind := sync.OnceValue(func() int64 {
		d, _ := k.o.Clock.Behind(ctx) // the state cannot be saved without the store either
		return d.Milliseconds()
	})
	for _, r := range s.Incidents {
		if r.isOpen() || !wasResolved[r.ID] {
			r.Behind = max(r.Behind, behind())
		}
	}
}

// agesFrom returns the end of a resolved incident by the later of both clocks.
func (r *incident) agesFrom() int64 { return r.Until + r.Behind }

// firstEnd returns the agesFrom of the incident that expires first, or zero if none is resolved.
func (s *state) firstEnd() (first time.Time) {
	for _, r := range s.Incidents {
		if end := time.UnixMilli(r.agesFrom()); !r.isOpen() && r.PartOf == "" && (first.IsZero() || end.Before(first)) {
			first = end
		}
	}
	return first
}
