package incidents

import (
	"context"
	"time"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/incidents/findings"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
)

// countedFor is how long all readers share the counts of an incident, or its detection if it is not in the history.
// Both can take seconds.
const countedFor = 5 * time.Minute

// manySpans is the number of spans in an hour from which a count takes seconds.
const manySpans = 2_000_000

// isCostlyToCount reports whether an incident has something to count among manySpans. Its first hour may have just
// begun, so the one before decides too.
func (s *state) isCostlyToCount(r *incident) bool {
	first := hourOf(rollups.Of(time.UnixMilli(r.Finding.Since)))
	return r.Finding.Harm != nil && max(s.Examined.Spans[first-60], s.Examined.Spans[first]) >= manySpans
}

// incidentKey identifies a detection of one incident. Each deletion makes it due at once.
type incidentKey struct {
	id          tenant.ID
	incident    string
	environment string
	selected    bool
	applied     mark
	// since and until are only set for counts, which the end of the incident makes due too.
	since, until int64
}

// once returns the result of detect for an incident, and shares it for as long as that says.
func (k *Keeper) once(ctx context.Context, s *state, key incidentKey, detect func() (*observed, time.Duration, error)) (*observed, error) {
	stones, err := k.o.Tombstones(ctx, key.id)
	if err != nil {
		return nil, err
	}
	key.applied = s.Applied.with(stones)
	key.environment, key.selected = frontend.EnvironmentOf(ctx)
	known, isKnown := k.shared.Load(key)
	if isKnown {
		return known.(*observed), nil
	}
	o, lifetime, err := detect()
	if err == nil && lifetime > 0 && !s.unsettled && s.Applied == key.applied {
		k.share(ctx, key, o, lifetime)
	}
	return o, err
}

// lookUp runs the detection for an incident that is not in the history. A result without it is not shared, because
// its spans may be on their way.
func (k *Keeper) lookUp(ctx context.Context, d *detector, s *state, id string, r findings.Request) (*observed, error) {
	return k.once(ctx, s, incidentKey{id: d.id, incident: id}, func() (*observed, time.Duration, error) {
		o, err := k.examine(ctx, d, s, r)
		if err != nil {
			return nil, 0, err
		}
		found := &state{}
		found.advance(k.observation(o, nil))
		found.rename(id)
		switch incident := found.find((&Query{ID: id}).selects); {
		case incident == nil:
			return o, 0, nil
		case incident.overlaps(findings.Period{Start: r.End.Add(-overlap), End: r.End}): // it may still change
			return o, k.freshFor(), nil
		}
		return o, countedFor, nil
	})
}

// count gives an incident its exact counts. Unless the history has them, it measures the incident again. r may be nil.
func (k *Keeper) count(ctx context.Context, d *detector, s *state, r *incident, withSpans bool) error {
	if r == nil || r.Finding.Harm == nil || !r.concerns(ctx, "") {
		return nil
	}
	if r.Counts != nil && !withSpans {
		late, err := s.Examined.gapsIn(ctx, d, r.period(time.Now()))
		if err == nil && len(late) == 0 {
			r.Finding = r.Finding.WithCounts(r.Counts)
			return nil
		}
	}
	key := incidentKey{id: d.id, incident: r.ID, since: r.Finding.Since, until: r.Finding.Until}
	o, err := k.once(ctx, s, key, func() (*observed, time.Duration, error) {
		o, err := k.measure(ctx, d, s, r)
		return o, countedFor, err
	})
	if err != nil {
		return err
	}
	for _, f := range o.Findings {
		s.grow(r, map[*incident]*findings.Finding{r: f}, &observation{at: o.at})
	}
	return nil
}

// measure returns the finding of an incident with its counts, or none if its spans do not allow them.
func (k *Keeper) measure(ctx context.Context, d *detector, s *state, r *incident) (*observed, error) {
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
	current, _ := s.assign(&observation{at: now, found: o.Findings})
	f, counted := current[r], &observed{at: now}
	counted.Completeness = o.Completeness
	counted.Lacks = o.Lacks
	// Fewer calls mean that some have expired, and the history then knows better.
	if f != nil && f.Counted != nil && f.Calls >= r.Finding.Calls {
		counted.Findings = []*findings.Finding{f}
	}
	return counted, nil
}
