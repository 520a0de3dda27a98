package ingester_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/clewtrace/clew/ingester/ingestertest"
	"github.com/clewtrace/clew/internal/cluster/peer"
	"github.com/clewtrace/clew/internal/cluster/portion"
	"github.com/clewtrace/clew/internal/vfs"
	"github.com/clewtrace/clew/storage"
)

// TestQueriesRetainLiveColumnsWithinTheBudget starts two queries before each block is built, and never
// finishes them.
func TestQueriesRetainLiveColumnsWithinTheBudget(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		cfg := smallConfig()
		cfg.MaxLiveBytes = 1 << 20
		in := ingestertest.Open(t, vfs.NewMemory(), "data", cfg)
		defer in.Stop()
		abandoned, timeOut := context.WithCancel(t.Context())
		defer timeOut()
		begin := func(ctx context.Context) []storage.Source {
			r, err := in.Recent(ctx, &peer.RecentRequest{Tenant: "a", Version: in.List("a").Version})
			if err != nil {
				t.Fatal(err)
			}
			return r.Sources
		}
		var slow []storage.Source
		var refusal *portion.Refusal
		var held int64
		cl := newClient(in, "a")
		for k := uint64(0); !errors.As(cl.push(t, in, payload(k, 0, 100), 100), &refusal); k++ {
			if k == 200 { // each head takes 10 KiB or more
				t.Fatalf("queries keep %d heads, and pushes go on", k)
			}
			slow, held = append(slow, begin(t.Context())...), in.LiveBytes()
			begin(abandoned)
			if err := in.Flush(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		if refusal.Reason != "live_bytes" || !strings.Contains(refusal.Detail, "held by running queries") {
			t.Errorf("refused with %v", refusal)
		}
		if _, found, err := slow[0].Fragment(t.Context(), nil, traceID(0)); !found || err != nil {
			t.Errorf("the first query has lost its spans: %v", err)
		}
		for _, s := range slow {
			s.Release()
			s.Release()
		}
		if got := in.LiveBytes(); got != held {
			t.Errorf("one query for each head is left: %d bytes count, want %d as before", got, held)
		}
		timeOut()
		synctest.Wait()
		if got := in.LiveBytes(); got != 0 {
			t.Errorf("no query is left, and %d bytes count", got)
		}
		if err := cl.push(t, in, payload(100, 0, 100), 100); err != nil {
			t.Error(err)
		}
	})
}
