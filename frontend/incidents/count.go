package incidents

import (
	"context"
	"time"

	"github.com/clewtrace/clew/analysis/findings"
	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/storage/tenant"
)

// countedFor is how long all readers share the counts of an incident, which can take seconds.
const countedFor = 5 * time.Minute

// countKey identifies the counts of an incident. Its end and each deletion make them due at once.
type countKey struct {
	id           tenant.ID
	incident     string
	selected     bool
	applied      mark
	since, until int64
}

// count measures an incident again, with its exact counts. r may be nil.
func (k *Keeper) count(ctx context.Context, d *detector, s *state, r *record) error {
	if r == nil || r.Finding.Harm == nil || !r.concerns(ctx, "") {
		return nil
	}
	stones, err := k.o.Tombstones(ctx, d.id)
	if err != nil {
		return err
	}
	key := countKey{id: d.id, incident: r.ID, applied: s.Applied.with(stones), since: r.Finding.Since, until: r.Finding.Until}
	_, key.selected = frontend.EnvironmentOf(ctx)
	known, _ := k.shared.Load(key)
	o, isKnown := known.(*observed)
	if !isKnown {
		o, err = k.measure(ctx, d, s, r)
		if err != nil {
			return err
		}
		if !s.unsettled && s.Applied == key.applied {
			k.share(ctx, key, o, countedFor)
		}
	}
	for _, f := range o.Findings {
		r.follow(f, &observation{at: o.at})
	}
	return nil
}

// measure returns the finding of an incident with its counts, or none if its spans do not allow them.
func (k *Keeper) measure(ctx context.Context, d *detector, s *state, r *record) (*observed, error) {
	now := time.Now()
	request := s.request([]findings.Period{r.period(now)}, now)
	if len(request.Gaps) == 0 {
		return &observed{}, nil
	}
	request.Causes, request.Count, request.Service = true, r.Finding, r.Finding.Service
	o, err := k.examine(ctx, d, s, request)
	if err != nil {
		return nil, err
	}
	current, _ := s.match(o.Findings, now.UnixMilli())
	f, counted := current[r], &observed{at: now}
	counted.Completeness = o.Completeness
	// Fewer calls mean that some have expired, and the record then knows better.
	if f != nil && f.Counted != nil && f.Calls >= r.Finding.Calls {
		counted.Findings = []*findings.Finding{f}
	}
	return counted, nil
}
