package notify

import (
	"context"
	"slices"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/deletion"
	"github.com/clewtrace/clew/storage/tenant"
)

// Purge is a deletion.Place. Nothing records from which spans the text of an alert comes, so it removes the
// details of all entries. Their messages take them from the next offer, if that has them. Every frontend must run
// it, after the places of the sources.
func (n *Notifier) Purge(ctx context.Context, id tenant.ID, r *deletion.Record) (done bool, waitingFor string, err error) {
	for _, f := range n.feedsOf(id) {
		f.courier.rounds.Lock()
		f.courier.inbox.clear()
		f.courier.rounds.Unlock()
	}
	err = n.update(ctx, id, func(o *outbox) error {
		for _, e := range o.Entries {
			e.Details, e.FiringSummary = nil, ""
		}
		if r.DeletesTenant() {
			o.Mutes = slices.DeleteFunc(o.Mutes, func(m Mute) bool { return m.At <= r.Hidden.UnixMilli() })
		}
		return nil
	})
	return err == nil, "", err
}

func (n *Notifier) feedsOf(id tenant.ID) (feeds []*Feed) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for f := range n.feeds {
		if f.id == id {
			feeds = append(feeds, f)
		}
	}
	return feeds
}

// PreviewDeletion says what a deletion would remove from the outbox that users would miss.
func PreviewDeletion(ctx context.Context, store backend.Store, r *deletion.Record) ([]string, error) {
	if !r.DeletesTenant() {
		return nil, nil
	}
	o, err := read(ctx, store, r.Tenant)
	return deletion.CountNote("Mutes that would be deleted", len(o.Mutes)), err
}
