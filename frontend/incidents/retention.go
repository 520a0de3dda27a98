package incidents

import (
	"context"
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

// firstEnd returns the end of the incident that expires first, or zero if none is resolved.
func (s *state) firstEnd() (first time.Time) {
	for _, r := range s.Incidents {
		if end := time.UnixMilli(r.Until); !r.isOpen() && r.PartOf == "" && (first.IsZero() || end.Before(first)) {
			first = end
		}
	}
	return first
}
