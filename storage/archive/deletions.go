package archive

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/deletion"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/redaction"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// purgeSlice is how long one call of Purge rewrites traces.
const purgeSlice = 2 * time.Second

// ManifestFunc returns the newest version of a tenant's manifest.
type ManifestFunc func(context.Context, tenant.ID) (*manifest.State, error)

// deletions is what a tenant's tombstones hide.
type deletions struct {
	traces     *deletion.Set
	redactions redaction.List
	// tenant is the newest deletion of the whole tenant, or zero.
	tenant manifest.Tombstone
}

func (s *Store) deletions(ctx context.Context, t tenant.ID) (*deletions, error) {
	m, err := s.manifest(ctx, t)
	if err != nil {
		return nil, err
	}
	d := &deletions{traces: deletion.Deleted(s.store, s.runs, t, m.Tombstones, 0)}
	for _, stone := range m.Tombstones {
		if stone.StoredBefore > d.tenant.StoredBefore {
			d.tenant = stone
		}
	}
	d.redactions, err = deletion.Redactions(s.store, s.runs, t, m.Tombstones, 0)
	return d, err
}

// split divides entries into those that stay and those that are deleted.
func (d *deletions) split(ctx context.Context, entries []Entry) (kept, deleted []Entry, err error) {
	ids, err := idsOf(entries)
	if err != nil {
		return nil, nil, err
	}
	named, err := d.traces.Has(ctx, ids)
	if err != nil {
		return nil, nil, err
	}
	for i, e := range entries {
		if e.After < d.tenant.StoredBefore || named != nil && named.Has(i) {
			deleted = append(deleted, e)
		} else {
			kept = append(kept, e)
		}
	}
	return kept, deleted, nil
}

func (d *deletions) hides(ctx context.Context, e *Entry) (bool, error) {
	kept, _, err := d.split(ctx, []Entry{*e})
	return len(kept) == 0, err
}

// hidesLookup reports whether a querier that is a few seconds behind may return deleted spans of a trace.
func (s *Store) hidesLookup(ctx context.Context, t tenant.ID, d *deletions, id trace.ID) (bool, error) {
	if named, err := d.traces.Has(ctx, []trace.ID{id}); err != nil || named != nil || d.tenant.StoredBefore == 0 {
		return named != nil, err
	}
	r, err := deletion.Get(ctx, s.store, t, d.tenant.ID)
	if errors.Is(err, backend.ErrNotFound) || errors.Is(err, deletion.ErrDamaged) {
		return false, nil
	}
	return err == nil && r.State == deletion.Matching, err
}

// purgeProgress records which objects a round of a redaction has checked.
type purgeProgress struct {
	mu     sync.Mutex
	rounds map[string]map[string]bool
}

// of returns the checked objects of a round. Calls for one round do not overlap.
func (p *purgeProgress) of(round string) map[string]bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.rounds[round] == nil {
		if p.rounds == nil || len(p.rounds) >= 256 { // abandoned rounds must not pile up; forgetting only repeats work
			p.rounds = map[string]map[string]bool{}
		}
		p.rounds[round] = map[string]bool{}
	}
	return p.rounds[round]
}

func (p *purgeProgress) end(round string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.rounds, round)
}

// Purge is a deletion.Place. It removes deleted traces with their notes, and rewrites the traces that have a
// redacted attribute.
func (s *Store) Purge(ctx context.Context, t tenant.ID, r *deletion.Record) (done bool, waitingFor string, err error) {
	x, err := s.readIndex(ctx, t, nil)
	if err != nil {
		return false, "", err
	}
	hasIndex := x.tag != ""
	if hasIndex {
		x, err = s.removeDeleted(ctx, t)
		if err != nil {
			return false, "", err
		}
	}
	round := string(t) + "/" + r.ID.String() + "/" + r.Purge.Round
	if r.Attribute != "" {
		if left, err := s.redact(ctx, t, x.Traces, s.purged.of(round)); err != nil || left > 0 {
			return false, "traces are being rewritten", err
		}
		if hasIndex { // the replaced objects must belong to an earlier epoch
			if err := s.remove(ctx, t, nil); err != nil {
				return false, "", err
			}
		}
	}
	held, err := s.sweep(ctx, t)
	if held && (r.Attribute != "" || r.Kind == deletion.All) { // no other deletion has data in a trace that is still archived
		return false, "a pin keeps earlier versions of archived traces: release it", err
	}
	s.purged.end(round)
	return err == nil, "", err
}

// removeDeleted drops the entries of deleted traces, and returns the index. It starts a new epoch first, so
// that no writer which has not seen the tombstones can commit afterwards.
func (s *Store) removeDeleted(ctx context.Context, t tenant.ID) (*index, error) {
	d, err := s.deletions(ctx, t)
	if err != nil {
		return nil, err
	}
	var after *index
	err = s.change(ctx, t, func(x *index) (err error) {
		x.Epoch++
		x.Traces, _, err = d.split(ctx, x.Traces)
		after = x
		return err
	})
	return after, err
}

// redact rewrites the entries that are not checked yet, for up to purgeSlice, and returns how many are left.
func (s *Store) redact(ctx context.Context, t tenant.ID, entries []Entry, checked map[string]bool) (left int, err error) {
	entries = slices.DeleteFunc(slices.Clone(entries), func(e Entry) bool { return checked[e.TraceID] })
	ids, err := idsOf(entries)
	if err != nil || len(ids) == 0 {
		return 0, err
	}
	d, err := s.deletions(ctx, t)
	if err != nil {
		return 0, err
	}
	var x *index
	for i, began := 0, time.Now(); i < len(ids); i++ {
		if i > 0 && time.Since(began) > purgeSlice {
			return len(ids) - i, nil
		}
		err := retry(ctx, func() (err error) {
			if x, err = s.readIndex(ctx, t, x); err != nil {
				return err
			}
			r := rewrite{id: ids[i], epoch: x.Epoch, old: x.entry(entries[i].TraceID), deletions: d}
			if r.old == nil {
				return nil
			}
			if _, err = s.rewrite(ctx, t, &r); errors.Is(err, ErrDamaged) || errors.Is(err, backend.ErrNotFound) {
				return s.remove(ctx, t, entries[i:i+1]) // it cannot be read, but may still hold the attribute
			}
			return err
		})
		if err != nil {
			return 0, err
		}
		checked[entries[i].TraceID] = true
	}
	return 0, nil
}
