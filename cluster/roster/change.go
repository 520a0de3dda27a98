package roster

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/clewtrace/clew/cluster/portion"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/versions"
)

// Join puts an ingester into the roster, or finds it there. Other incarnations of its
// name are lost from then on. If it is Joining, it waits before it Serves.
func (r *Roster) Join(ctx context.Context, id portion.Identity, zone string) (*List, error) {
	return r.change(ctx, "put "+id.String()+" into", withEntry(Entry{Identity: id, Zone: zone, State: Joining, Reads: versions.Newest()}))
}

// Serve is Join for an ingester that may take spans.
func (r *Roster) Serve(ctx context.Context, id portion.Identity, zone string) (*List, error) {
	return r.change(ctx, "let "+id.String()+" serve in", withEntry(Entry{Identity: id, Zone: zone, State: Serving, Reads: versions.Newest()}))
}

// MarkLeaving says that an ingester takes no new spans.
func (r *Roster) MarkLeaving(ctx context.Context, id portion.Identity) (*List, error) {
	return r.change(ctx, "let "+id.String()+" leave", withState(id, Leaving))
}

// MarkLost says that an incarnation may lack spans that it had.
func (r *Roster) MarkLost(ctx context.Context, id portion.Identity) (*List, error) {
	return r.change(ctx, "mark "+id.String()+" as lost in", withState(id, Lost))
}

// SetPosition records a position that the WAL of an ingester has durably reached.
func (r *Roster) SetPosition(ctx context.Context, id portion.Identity, position uint64) (*List, error) {
	return r.change(ctx, "record the WAL position of "+id.String()+" in", withPosition(id, position))
}

// Remove takes an incarnation out of the roster: nobody needs anything of it.
func (r *Roster) Remove(ctx context.Context, id portion.Identity) (*List, error) {
	return r.change(ctx, "take "+id.String()+" out of", withoutEntry(id))
}

// Clear says that nothing which an ingester has, or will take, names one that was lost in
// a version or before. The lost of whom all others say that are gone, unless as many disks
// were lost with theirs as acknowledge a span: that is the quorum.
func (r *Roster) Clear(ctx context.Context, id portion.Identity, version uint64, quorum int) (*List, error) {
	return r.change(ctx, "clear "+id.String()+" in", withCleared(id, version, quorum))
}

// GiveUp takes those of a name out that are lost, or not alive, and returns them. What only
// they had is given up with them: answers do not say any more that it is missing. Nor do they
// because of others that were lost with them.
func (r *Roster) GiveUp(ctx context.Context, name string, alive func(portion.Identity) bool, quorum int) (gone []portion.Identity, err error) {
	_, err = r.change(ctx, "give up "+name+" in", func(list []Entry) []Entry {
		list = slices.DeleteFunc(list, func(e Entry) bool {
			given := e.Name == name && (e.State == Lost || !alive(e.Identity))
			if given && !slices.Contains(gone, e.Identity) { // it may be tried more than once
				gone = append(gone, e.Identity)
			}
			return given
		})
		done, _ := clearable(list, quorum)
		return slices.DeleteFunc(list, func(e Entry) bool { return slices.Contains(done, e.Identity) })
	})
	return gone, err
}

// Expire takes those out that were lost before a time: nobody keeps spans that are so old.
func (r *Roster) Expire(ctx context.Context, before time.Time) (*List, error) {
	return r.change(ctx, "take those out that were lost before "+before.UTC().Format(time.RFC3339)+" of", withoutExpired(before))
}

// lastWritten returns the newest list that there is a trace of: the copy, or the one that this
// process knows.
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
		r.log.Warn("the copy of the roster cannot be read: the roster is made anew from what this process knows", "err", err)
		return known
	}
	if l.Version < known.Version {
		return known
	}
	return l
}

// maxSwaps is how often a change is tried while others make theirs.
const maxSwaps = 50

// change replaces the list by a changed one. Changes are such that making one twice is
// making it once: after an error nobody needs to know whether it was made.
func (r *Roster) change(ctx context.Context, what string, fn func([]Entry) []Entry) (*List, error) {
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
			select {
			case <-ctx.Done():
				return nil, fmt.Errorf("%s the roster of ingesters: %w", what, errors.Join(context.Cause(ctx), last))
			case <-time.After(rand.N(10 * time.Millisecond << min(try, 6))):
			}
		}
		err := r.refresh(ctx)
		if err != nil && !errors.Is(err, ErrGone) {
			return nil, err
		}
		r.mu.Lock()
		old, tag, newest := r.list, r.tag, r.newest
		r.mu.Unlock()
		anew := err != nil // unless another one has done so meanwhile
		if anew || old.Version == 0 {
			last := r.lastWritten(ctx, old)
			anew = anew || last.Version > 0 // it vanished before this process began
			old, tag = last, ""
		}
		next := &List{Version: max(old.Version, newest) + 1, Entries: old.with(fn)}
		for i := range next.Entries {
			e := &next.Entries[i]
			if e.State == Lost && e.Since == 0 {
				e.Since = next.Version
			}
			if e.State == Lost && e.LostAt == 0 {
				e.LostAt = time.Now().Unix()
			}
		}
		next.Gone = old.goneAfter(next.Entries)
		if !anew && slices.Equal(next.Entries, old.Entries) {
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
				r.log.Warn("the copy of the roster is old: it counts if the roster is deleted before its next change", "err", err)
			}
			r.log.Info("roster of ingesters changed", "change", what, "version", next.Version, "ingesters", len(next.Entries))
			return next, nil
		}
		last = err // another one was faster, or the answer was lost: reading tells
	}
	return nil, fmt.Errorf("%s the roster of ingesters: others change it all the time: %w", what, last)
}
