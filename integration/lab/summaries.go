package lab

import (
	"context"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/querier/offline"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/blocklist"
	"github.com/clewtrace/clew/storage/crossblock/corrections"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/tenant"
)

// Summarize stores the summaries of a tenant's blocks, however small and young these are. It replaces Querier with
// one that asks for them.
func (l *Lab) Summarize(id tenant.ID) {
	l.Helper()
	s, err := l.Blocks.View(l.Context(), id, 0)
	must(l, err)
	notes := &allSummaries{store: l.Blocks.Store(), tenant: id}
	for _, e := range s.Blocks {
		notes.blocks = append(notes.blocks, e.ID)
	}
	must(l, offline.StoreSummaries(derived.NewContext(l.Context(), nil), l.Blocks, nil, id, notes))
	l.Querier = querier.New(querier.DefaultConfig(), l.Live, summarized{l.Blocks}, querier.Options{})
}

type summarized struct{ *blocklist.List }

func (s summarized) MayHave(k corrections.Kind, e *manifest.Entry) bool {
	return k.IsSummary() || s.List.MayHave(k, e)
}

// allSummaries implements corrections.Sink.
type allSummaries struct {
	store  backend.Store
	tenant tenant.ID
	blocks []ulid.ULID
}

func (a *allSummaries) Blocks() []ulid.ULID    { return a.blocks }
func (a *allSummaries) Kind() corrections.Kind { return "" }

func (a *allSummaries) Wants(*manifest.Entry, corrections.Name) bool { return true }

func (a *allSummaries) Put(ctx context.Context, n corrections.Name, summary []byte) error {
	return corrections.Put(ctx, a.store, a.tenant, n, summary)
}
