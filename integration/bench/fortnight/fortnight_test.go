package fortnight

import (
	"context"
	"testing"
	"time"

	"github.com/clewtrace/clew/internal/vfs"
	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/backend/local"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/blocklist"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
)

type noLiveSpans struct{}

func (noLiveSpans) Recent(context.Context, tenant.ID, uint64) (r storage.Recent, newer uint64) {
	return r, 0
}

// A run that is interrupted after each block leaves duplicates, split traces and sampled spans, and a querier
// counts what the truth says.
func TestTruth(t *testing.T) {
	const periods = 3
	dir, ctx := t.TempDir(), t.Context()
	store, err := local.Open(vfs.OS{}, dir+"/store")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = store.Close() }()
	p, rows := Plan{Seed: 1, Spans: 15_000_000, From: time.Date(2026, 3, 2, 0, 0, 0, 0, time.UTC), Period: time.Hour}, int64(0)
	for want := range periods {
		_, err := Write(ctx, p, want+1, store, dir, func(period int, m *block.Meta) {
			if rows += int64(m.Rows); period != want {
				t.Errorf("run %d writes period %d", want, period)
			}
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	data, err := Open(p, dir, periods)
	if err != nil {
		t.Fatal(err)
	}
	_, all := data.Last(Length)
	if rows != all.Spans.Stored+data.Duplicates || data.Duplicates == 0 || data.Continued == 0 || all.Spans.Weighted <= all.Spans.Stored {
		t.Errorf("%d rows, %d duplicates, %d continued traces, %+v", rows, data.Duplicates, data.Continued, all)
	}
	manifests, err := manifest.Open(store, manifest.Options{})
	if err != nil {
		t.Fatal(err)
	}
	q := querier.New(querier.DefaultConfig(), noLiveSpans{}, blocklist.New(store, manifests, blocklist.Options{}), querier.Options{})
	for subject, want := range map[rollups.Subject]Count{rollups.Operations: all.Spans, rollups.Edges: all.Calls} {
		a, err := q.Rollups(ctx, tenant.Single, &rollups.Request{Subject: subject, From: rollups.Of(data.From), To: rollups.Of(data.To), Step: 60 * periods, By: rollups.ByConnection, Weighted: true})
		if err != nil {
			t.Fatal(err)
		}
		direct := a.Series[0].Total()
		if stored, _ := direct.Stored(); (Count{int64(stored), int64(direct.Calls)}) != want {
			t.Errorf("subject %d: %.0f stored and %.0f weighted, want %+v", subject, stored, direct.Calls, want)
		}
	}
}
