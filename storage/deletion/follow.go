package deletion

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/redaction"
	"github.com/clewtrace/clew/storage/tenant"
)

// A tenant's log records are in its companion, which is purged like any tenant. So each tombstone of the tenant gets
// a twin there: a tombstone and a record with the same ID. A twin is derived from the tombstone alone, and no query
// runs on the companion. It can therefore be made at any later time, such as after an earlier release has deleted.

// Unfollowed returns the deletions of a tenant that its companion lacks, wholly or in part.
func Unfollowed(owner, companion *manifest.State) (ids []ulid.ULID) {
	for i := range owner.Tombstones {
		if t := &owner.Tombstones[i]; isAhead(t, companion.Tombstone(t.ID)) {
			ids = append(ids, t.ID)
		}
	}
	return ids
}

// isAhead reports whether a tombstone selects records that its twin, which may be nil, does not.
func isAhead(t, twin *manifest.Tombstone) bool {
	if twin != nil {
		return t.Count() > twin.Count()
	}
	return t.Count() > 0 || t.StoredBefore != 0 || t.StartedBefore != 0
}

// FollowAll calls Follow for the deletions that a tenant's companion lacks. The tenant's manifest may be as old as
// maxAge.
func FollowAll(ctx context.Context, store backend.Store, manifests *manifest.Manifests, owner tenant.ID, maxAge time.Duration) error {
	own, err := manifests.Read(ctx, owner, maxAge)
	if err != nil || len(own.Tombstones) == 0 {
		return err
	}
	companion, err := manifests.Read(ctx, owner.Logs(), maxAge)
	if err != nil {
		return err
	}
	var errs []error
	for _, id := range Unfollowed(own, companion) {
		errs = append(errs, Follow(ctx, store, manifests, owner, id))
	}
	return errors.Join(errs...)
}

// Follow brings the twin of a deletion up to date. The twin leaves the state Matching only after the deletion has,
// so its purge starts when its tombstone is final. Any number of processes may call Follow at once.
func Follow(ctx context.Context, store backend.Store, manifests *manifest.Manifests, owner tenant.ID, id ulid.ULID) error {
	if err := follow(ctx, store, manifests, owner, id); err != nil {
		return fmt.Errorf("apply deletion %s to log records: %w", id, err)
	}
	return nil
}

func follow(ctx context.Context, store backend.Store, manifests *manifest.Manifests, owner tenant.ID, id ulid.ULID) error {
	r, err := Get(ctx, store, owner, id) // before the manifest, so that a final state comes with the final tombstone
	if errors.Is(err, backend.ErrNotFound) || errors.Is(err, ErrDamaged) {
		now := time.Now().UTC()
		r, err = &Record{ID: id, Tenant: owner, Kind: ByQuery, State: Finished, Created: now, Deadline: now.Add(DefaultConfig().Deadline)}, nil
	}
	if err != nil {
		return err
	}
	own, err := manifests.Read(ctx, owner, 0)
	if err != nil {
		return err
	}
	companion, err := manifests.Read(ctx, owner.Logs(), 0)
	if err != nil {
		return err
	}
	if t := own.Tombstone(id); t != nil && isAhead(t, companion.Tombstone(id)) {
		add, err := twinTombstone(t, companion, r.State == Matching)
		if err != nil {
			return err
		}
		if err := createOnce(ctx, store, twinRecord(r, add.Attribute)); err != nil {
			return err
		}
		if err := copyRuns(ctx, store, owner, t); err != nil {
			return err
		}
		if _, err := manifests.AddTombstone(ctx, owner.Logs(), add); err != nil {
			return err
		}
	}
	if r.State == Matching {
		return nil
	}
	_, err = Update(ctx, store, owner.Logs(), id, func(twin *Record) error {
		if twin.State == Matching {
			twin.Hide(time.Now())
		}
		return nil
	})
	if errors.Is(err, backend.ErrNotFound) { // the deletion selects no records
		return nil
	}
	return err
}

// twinTombstone returns the companion's form of a tombstone. matching says that the deletion is taking effect now.
func twinTombstone(t *manifest.Tombstone, companion *manifest.State, matching bool) (manifest.AddTombstone, error) {
	add := t.Op()
	add.Rollups = nil
	if t.Attribute != "" {
		a, err := redaction.ParseAttribute(t.Attribute)
		if err != nil {
			return add, err
		}
		if a.Scope == storage.OfSpan { // a record has its attributes on an event
			a.Scope = storage.OfEvent
		}
		add.Attribute = a.String()
	}
	if twin := companion.Tombstone(t.ID); twin != nil {
		add.StoredBefore = twin.StoredBefore
		return add, nil
	}
	if t.StoredBefore == 0 {
		return add, nil
	}
	for _, e := range companion.Blocks {
		if matching || e.Committed <= t.StoredBefore {
			add.Expect = append(add.Expect, e.ID)
			add.StoredBefore = max(add.StoredBefore, e.Committed)
		}
	}
	add.Blocks = append(add.Blocks, add.Expect...)
	for _, r := range companion.Removed { // a rebuild could bring these back
		add.Blocks = append(add.Blocks, r.ID)
	}
	return add, nil
}

// twinRecord returns the record in which the companion's purge keeps its progress. No API shows it.
func twinRecord(r *Record, attribute string) *Record {
	twin := &Record{ID: r.ID, Tenant: r.Tenant.Logs(), Kind: r.Kind, Attribute: attribute, State: Matching,
		Created: r.Created, Deadline: r.Deadline, Now: r.Now}
	if !r.State.Open() { // it gets as much time as the deletion had
		twin.Belated = true
		twin.Created = time.Now().UTC()
		twin.Deadline = twin.Created.Add(r.Deadline.Sub(r.Created))
	}
	return twin
}

// createOnce stores a record, unless it exists.
func createOnce(ctx context.Context, store backend.Store, r *Record) error {
	_, err := recordDoc(r.Tenant, recordsFolder, r.ID).Update(ctx, store, func(old *Record) (*Record, bool, error) {
		if old != nil {
			return old, false, nil
		}
		return r, true, nil
	})
	return err
}

// copyRuns gives the companion its own copy of the trace IDs of a tombstone, because the two expire separately.
func copyRuns(ctx context.Context, store backend.Store, owner tenant.ID, t *manifest.Tombstone) error {
	for _, r := range t.Runs {
		to := run{r, owner.Logs(), t.ID}
		if _, err := store.Stat(ctx, to.key()); err == nil {
			continue
		}
		ids, err := run{r, owner, t.ID}.appendAll(ctx, store, nil)
		if err != nil {
			return err
		}
		if err := to.write(ctx, store, ids); err != nil {
			return err
		}
	}
	return nil
}
