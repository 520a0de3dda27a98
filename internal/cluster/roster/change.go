package roster

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/clewtrace/clew/internal/cluster/portion"
	"github.com/clewtrace/clew/internal/wait"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/storeclock"
	"github.com/clewtrace/clew/storage/versions"
)

// Join adds an ingester to the roster, unless it is already there, and marks other incarnations of its
// name as lost. If the entry is Joining, the ingester must wait before it calls Serve.
func (r *Roster) Join(ctx context.Context, id portion.Identity, zone string) (*List, error) {
	return r.change(ctx, "put "+id.String()+" into", withEntry(Entry{Identity: id, Zone: zone, State: Joining, Reads: versions.Newest()}))
}

// Serve is like Join, for an ingester that may now accept spans.
func (r *Roster) Serve(ctx context.Context, id portion.Identity, zone string) (*List, error) {
	return r.change(ctx, "let "+id.String()+" serve in", withEntry(Entry{Identity: id, Zone: zone, State: Serving, Reads: versions.Newest()}))
}

// MarkLeaving records that an ingester accepts no new spans.
func (r *Roster) MarkLeaving(ctx context.Context, id portion.Identity) (*List, error) {
	return r.change(ctx, "let "+id.String()+" leave", withState(id, Leaving))
}

// MarkLost records that an incarnation may have lost spans.
func (r *Roster) MarkLost(ctx context.Context, id portion.Identity) (*List, error) {
	return r.change(ctx, "mark "+id.String()+" as lost in", withState(id, Lost))
}

// SetPosition records a position that the WAL of this process's ingester has durably reached, and the versions that
// it reads.
func (r *Roster) SetPosition(ctx context.Context, id portion.Identity, position uint64) (*List, error) {
	return r.change(ctx, "record the WAL position of "+id.String()+" in", withPosition(id, position))
}

// Remove removes an incarnation whose data is no longer needed.
func (r *Roster) Remove(ctx context.Context, id portion.Identity) (*List, error) {
	return r.change(ctx, "take "+id.String()+" out of", withoutEntry(id))
}

// Clear records that no current or future portion of an ingester names an ingester that was lost in the
// given version or earlier. A lost ingester is removed once all others have confirmed this. It stays if
// the number of disks that were lost together reaches the quorum.
func (r *Roster) Clear(ctx context.Context, id portion.Identity, version uint64, quorum int) (*List, error) {
	return r.change(ctx, "clear "+id.String()+" in", withCleared(id, version, quorum))
}

// GiveUp removes and returns the lost or dead incarnations of a name. This accepts the loss of any spans
// that only they had. Query results no longer report those spans as missing, either for them or for
// ingesters that were lost together with them.
func (r *Roster) GiveUp(ctx context.Context, name string, alive func(portion.Identity) bool, quorum int) (gone []portion.Identity, err error) {
	_, err = r.changeWithout(ctx, "give up "+name+" in", func(list []Entry) []Entry {
		list = slices.DeleteFunc(list, func(e Entry) bool {
			given := e.Name == name && (e.State == Lost || !alive(e.Identity))
			if given && !slices.Contains(gone, e.Identity) { // the change may be retried
				gone = append(gone, e.Identity)
			}
			return given
		})
		done, _ := clearable(list, quorum)
		return slices.DeleteFunc(list, func(e Entry) bool { return slices.Contains(done, e.Identity) })
	}, func(absent string) bool { return absent == name })
	return gone, err
}

// Expire removes the ingesters that have been lost for some time by both clocks, because their spans are past
// retention.
func (r *Roster) Expire(ctx context.Context, clock *storeclock.Clock, age time.Duration) (*List, error) {
	expired := func(lostAt time.Time) bool { return clock.Passed(ctx, lostAt, age) }
	return r.change(ctx, "take those out that were lost "+age.String()+" ago of", withoutExpired(expired))
}

// now returns the machine's time, unless the roster's last write shows that its clock is behind the store's.
func (r *Roster) now(ctx context.Context) time.Time {
	o, err := r.store.Stat(ctx, Key)
	if err != nil || time.Until(o.Modified) <= storeclock.MaxSkew {
		return time.Now()
	}
	return o.Modified
}

// lastWritten returns the newer of the roster's backup copy and the version that this process knows.
func (r *Roster) lastWritten(ctx context.Context, known *List) *List {
	raw, _, err := r.store.Read(ctx, CopyKey, "")
	if errors.Is(err, backend.ErrNotFound) { // older versions write none
		return known
	}
	var l *List
	if err == nil {
		l, err = parse(raw)
	}
	if err != nil {
		r.log.Warn("cannot read the copy of the roster; recreating the roster from this process's last known version", "err", err)
		return known
	}
	if l.Version < known.Version {
		return known
	}
	return l
}

// maxSwaps is how many times a change is attempted when it conflicts with other changes.
const maxSwaps = 50

// change applies fn to the roster with a compare-and-swap. Changes are idempotent, so after an error it
// does not matter whether the change was made.
func (r *Roster) change(ctx context.Context, what string, fn func([]Entry) []Entry) (*List, error) {
	return r.changeWithout(ctx, what, fn, nil)
}

// changeWithout is change, and also drops some absent ingesters.
func (r *Roster) changeWithout(ctx context.Context, what string, fn func([]Entry) []Entry, drop func(name string) bool) (*List, error) {
	if r.store == nil {
		return r.list, nil
	}
	select {
	case r.busy <- struct{}{}:
		defer func() { <-r.busy }()
	case <-ctx.Done():
		return nil, fmt.Errorf("%s the roster of ingesters: %w", what, context.Cause(ctx))
	}
	var last error
	for try := range maxSwaps {
		if try > 0 {
			if !wait.Sleep(ctx, rand.N(10*time.Millisecond<<min(try, 6))) {
				return nil, fmt.Errorf("%s the roster of ingesters: %w", what, errors.Join(context.Cause(ctx), last))
			}
		}
		err := r.refresh(ctx)
		if err != nil && !errors.Is(err, ErrGone) {
			return nil, err
		}
		r.mu.Lock()
		old, tag, newest := r.list, r.tag, r.newest
		r.mu.Unlock()
		recreate := err != nil // recreate the roster, unless another process has done so meanwhile
		if recreate || old.Version == 0 {
			last := r.lastWritten(ctx, old)
			recreate = recreate || last.Version > 0 // the roster disappeared before this process started
			old, tag = last, ""
		}
		next := &List{Version: max(old.Version, newest) + 1, Entries: old.with(fn)}
		for i := range next.Entries {
			e := &next.Entries[i]
			if e.State == Lost && e.Since == 0 {
				e.Since = next.Version
			}
			if e.State == Lost && e.LostAt == 0 {
				e.LostAt = r.now(ctx).Unix()
			}
		}
		next.Gone, next.Absent = old.goneAfter(next.Entries), old.absentAfter(next.Entries, drop)
		if !recreate && slices.Equal(next.Entries, old.Entries) && slices.Equal(next.Absent, old.Absent) {
			return old, nil
		}
		began, raw := time.Now(), encode(next)
		tag, err = r.store.Swap(ctx, Key, raw, tag)
		if errors.Is(err, backend.ErrNoConditions) {
			return nil, fmt.Errorf("%s the roster of ingesters: %w: several ingesters need a store with conditional writes", what, err)
		}
		if err == nil {
			r.set(next, tag, began)
			if err := r.store.Put(ctx, CopyKey, raw); err != nil {
				r.log.Warn("cannot update the copy of the roster; the outdated copy is used if the roster is deleted before its next change", "err", err)
			}
			r.log.Info("roster of ingesters changed", "change", what, "version", next.Version, "ingesters", len(next.Entries))
			return next, nil
		}
		last = err // a conflict or a lost response; the next read shows which
	}
	return nil, fmt.Errorf("%s the roster of ingesters: too many conflicting updates: %w", what, last)
}
