package incidents

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/incidents/findings"
	"github.com/clewtrace/clew/internal/cluster/duty"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/deletion"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
)

// A finding sums up many spans, and nothing records which. So a deletion removes from every finding of its time
// all that spans may have contributed in words: attribute values, messages, trace IDs and queries. The names of
// services, operations, dependencies and namespaces stay only if spans that were not deleted still have them.
// The finding is then computed again from what remains.

const (
	maxNameBytes = 256
	// A finding reads traces up to traceReach around its own time. Its example of a normal call is from up to
	// longestReach before.
	traceReach, longestReach = 10 * time.Minute, 24 * time.Hour
)

// Tombstone says that a deletion has taken effect. Which spans it hides is the querier's concern.
type Tombstone struct {
	Seq         uint64
	ID          ulid.ULID
	WholeTenant bool
}

// mark identifies a set of tombstones. It has both numbers because a deletion with an earlier ID can end later, and
// because a rebuilt manifest numbers its tombstones anew.
type mark struct {
	Seq uint64    `json:"seq"`
	ID  ulid.ULID `json:"id"`
}

func (m mark) has(t *Tombstone) bool { return t.Seq <= m.Seq && t.ID.Compare(m.ID) <= 0 }

func (m mark) covers(stones []Tombstone) bool { return m.with(stones) == m }

func (m mark) with(stones []Tombstone) mark {
	for i := range stones {
		if m.Seq = max(m.Seq, stones[i].Seq); stones[i].ID.Compare(m.ID) > 0 {
			m.ID = stones[i].ID
		}
	}
	return m
}

// erase applies the tombstones that a state has not applied yet. After an error the incidents have no names at all.
func (k *Keeper) erase(ctx context.Context, id tenant.ID, s *state, stones []Tombstone) (err error) {
	if s.Applied.covers(stones) {
		return nil
	}
	if slices.ContainsFunc(stones, func(t Tombstone) bool { return t.WholeTenant && !s.Applied.has(&t) }) {
		*s = state{Applied: s.Applied, unsettled: s.unsettled}
	}
	ctx, cancel := context.WithTimeout(ctx, k.cfg.Timeout)
	defer cancel()
	var stripped []*incident
	for i := range stones {
		if s.Applied.has(&stones[i]) || len(s.Incidents) == 0 {
			continue
		}
		request, _ := deletion.Get(ctx, k.o.Store, id, stones[i].ID) // without it, all time is affected
		deleted := s.periodsDeleted(ctx, k.o.Querier, request)
		for _, r := range s.Incidents {
			mayHaveNormal := func(p findings.Period) bool {
				return r.Finding.Since > p.Start.UnixMilli() && r.earliestSince() < p.End.Add(longestReach).UnixMilli()
			}
			if slices.ContainsFunc(deleted, r.mayQuote) && !slices.Contains(stripped, r) {
				stripped = append(stripped, r)
			} else if slices.ContainsFunc(deleted, mayHaveNormal) {
				r.Finding.Normal = nil
			}
		}
	}
	s.Applied = s.Applied.with(stones)
	s.Deleted = k.afterDeletion(s.Deleted)
	if len(stripped) == 0 {
		return nil
	}
	remaining, err := k.remainingNames(frontend.AllEnvironments(ctx), id, stripped)
	known := remaining.has
	for _, r := range stripped {
		r.Recompute = true
		r.reduce(Deleted)
		f := r.Finding
		for _, name := range []*string{&f.Service, &f.Operation, &f.Dependency, f.ServiceNamespace, &f.OwnNamespace, &f.DependencyNamespace, &f.Environment} {
			if name != nil && !known(*name) {
				*name = ""
			}
		}
		f.OtherEnvironments = slices.DeleteFunc(slices.Clone(f.OtherEnvironments), remaining.lacks)
		if f.Place != nil {
			r.keepSufferers(func(s findings.Sufferer) bool { return known(s.Name) && known(s.Namespace) })
		}
		f.ID, f.Title = "", titleOf(f) // the ID is a hash of the names
		maps.DeleteFunc(r.Namespaces, func(service string, in []string) bool {
			return !known(service) || slices.ContainsFunc(in, remaining.lacks)
		})
		maps.DeleteFunc(r.Sidecars, func(name, _ string) bool { return !known(name) })
		r.eraseConditions(known)
		r.eraseLabels(known)
		r.eraseOwners(known)
	}
	return err
}

// periodsDeleted returns the times of all spans that a deletion removes or changes, and of those that its query might
// have selected if they had not expired. request may be nil, and the state must have an incident.
func (s *state) periodsDeleted(ctx context.Context, source rollups.Source, request *deletion.Record) (periods []findings.Period) {
	periodOf := func(p deletion.Period) findings.Period {
		return findings.Period{Start: time.Unix(0, int64(min(p.From, math.MaxInt64))), End: time.Unix(0, int64(min(cmp.Or(p.To, math.MaxInt64), math.MaxInt64)))}
	}
	if request == nil {
		return []findings.Period{periodOf(deletion.Period{})}
	}
	for _, p := range request.Extent() {
		periods = append(periods, periodOf(p))
	}
	if request.Kind != deletion.ByQuery {
		return periods
	}
	oldest := slices.MinFunc(s.Incidents, func(a, b *incident) int { return cmp.Compare(a.earliestSince(), b.earliestSince()) })
	expired := periodOf(deletion.Period{From: request.Start, To: request.End})
	expired.End = earlier(expired.End, firstSpan(ctx, source, request.Tenant, time.UnixMilli(oldest.earliestSince()).Add(-longestReach-time.Hour)))
	if expired.Start.Before(expired.End) {
		periods = append(periods, expired)
	}
	return periods
}

// firstSpan returns the minute of a tenant's first span from the hour of a time on, or the present if it finds none.
func firstSpan(ctx context.Context, source rollups.Source, id tenant.ID, from time.Time) time.Time {
	first, end := hourOf(rollups.Of(from)), hourOf(rollups.Of(time.Now()))+60
	for _, step := range []uint32{60, 1} {
		a, err := source.Rollups(frontend.AllEnvironments(ctx), id, &rollups.Request{From: first, To: end, Step: step})
		if err != nil || len(a.Series) == 0 || len(a.Series[0].Points) == 0 {
			return time.Now()
		}
		first = a.Series[0].Points[0].Minute
		end = first + 60
	}
	return first.Time()
}

// mayQuote reports whether the words of a finding may come from the spans of a period. Those of one about silence
// come from the calls before it.
func (r *incident) mayQuote(p findings.Period) bool {
	before := traceReach
	if r.Finding.Kind == findings.Silent || r.Hourly {
		before = longestReach
	}
	before += elapsed(r.earliestSince(), r.Finding.Since)
	return r.hasOwnerFrom(p) || r.overlaps(findings.Period{Start: p.Start.Add(-traceReach), End: p.End.Add(before)})
}

// Purge is a deletion.Place for the stored findings. Any frontend can run it, whoever owns the tenant.
func (k *Keeper) Purge(ctx context.Context, id tenant.ID, _ *deletion.Record) (done bool, waitingFor string, err error) {
	object := duty.NewState(k.o.Store, id, dutyName)
	s, err := load(ctx, object)
	damaged := errors.Is(err, duty.ErrDamaged) // it may still have some of the data
	if err != nil && !damaged {
		return false, "", err
	}
	stones, err := k.o.Tombstones(ctx, id)
	if err != nil || !damaged && (len(s.Incidents) == 0 || s.Applied.covers(stones)) {
		return err == nil, "", err
	}
	if k.erase(ctx, id, s, stones) != nil { // its text may quote a name
		return false, "the names in the remaining spans cannot be read", nil
	}
	data, err := s.encode(time.Now(), int(k.cfg.MaxBytes))
	if err == nil {
		err = object.Save(ctx, version, data)
	}
	if errors.Is(err, duty.ErrTakenOver) {
		return false, "another process is changing them", nil
	}
	return err == nil, "", err
}

// PreviewDeletion says what a deletion would remove from the stored findings and their reviews.
func PreviewDeletion(ctx context.Context, store backend.Store, source rollups.Source, r *deletion.Record) ([]string, error) {
	s, err := load(ctx, duty.NewState(store, r.Tenant, dutyName))
	if r.DeletesTenant() {
		all, reviewsErr := readReviews(ctx, store, r.Tenant)
		notes := deletion.CountNote("Past incidents that would be deleted", len(s.Incidents))
		return append(notes, deletion.CountNote("Reviews of incidents that would be deleted", len(all.List))...), errors.Join(err, reviewsErr)
	}
	if len(s.Incidents) == 0 {
		return nil, err
	}
	deleted := s.periodsDeleted(ctx, source, r)
	s.Incidents = slices.DeleteFunc(s.Incidents, func(stored *incident) bool { return !slices.ContainsFunc(deleted, stored.mayQuote) })
	return deletion.CountNote("Past incidents that would be computed again, or lose their details", len(s.Incidents)), nil
}
