package offline_test

import (
	"testing"
	"time"

	"github.com/clewtrace/clew/integration/lab"
	"github.com/clewtrace/clew/querier/offline"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/storagetest/spans"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/limits"
)

// TestSelectionSeesRelativesOutsideRange has a login in a block before the time range, and its action in the range.
func TestSelectionSeesRelativesOutsideRange(t *testing.T) {
	l, began := lab.New(t), time.Now().Add(-time.Hour)
	l.Next.Add(spans.Span{Trace: spans.TraceID(1), ID: spans.ID(1), Name: "login", Service: "admin", Start: began})
	l.AddBlock(tenant.Single, 0)
	l.Next.Add(spans.Span{Trace: spans.TraceID(1), ID: spans.ID(2), Parent: spans.ID(1), Name: "action", Service: "admin", Start: began.Add(20 * time.Minute)})
	l.AddBlock(tenant.Single, 0)
	r, err := offline.Open(t.Context(), l.Blocks.Store(), offline.Options{Limits: limits.DefaultConfig(), Memory: 64 << 20})
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	within := storage.TimeRange{Start: uint64(began.Add(10 * time.Minute).UnixNano())}
	for query, want := range map[string]int{`{ name = "login" } >> { }`: 1, `{ name = "login" } &>> { }`: 1, `{ name = "login" } !>> { }`: 0} {
		selection, err := offline.NewSelection(query, within, false)
		if err != nil {
			t.Fatal(err)
		}
		got := 0
		err = r.Select(t.Context(), selection, offline.Sink{Add: func(*offline.Span) error { got++; return nil }})
		if err != nil || got != want {
			t.Errorf("%s selects %d spans, want %d: %v", query, got, want, err)
		}
	}
}
