package deleter

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/clewtrace/clew/querier/search"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/blocklist"
	"github.com/clewtrace/clew/storage/deletion"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// TestHiddenWithinTenSeconds adds up the polling intervals and timeouts of a cluster on a virtual clock. One
// querier matches. Another is notified, and serves rules, which accept an old manifest. A third has missed the
// notification. One process never responds to the step Hiding.
func TestHiddenWithinTenSeconds(t *testing.T) {
	for name, r := range map[string]deletion.Record{"IDs": {Kind: deletion.ByIDs}, "query": byQuery(aliceQuery), "tenant": {Kind: deletion.All}} {
		testwait.Bubble(t, func(t *testing.T) {
			l := newLab(t)
			l.pushBlock(callsOf(0, 3))
			owner, notified, deaf := l.start(nil), l.start(nil), l.start(nil)
			notified.o.Owns = func(tenant.ID) bool { return false }
			owner.afterRound = func(*search.Round) { time.Sleep(10 * time.Millisecond) } // so the others read the manifest just too early
			shown := func() (n int) {
				for p, age := range map[*process]time.Duration{owner: 0, notified: time.Hour, deaf: 0} {
					found, _, err := p.q.Traces(blocklist.WithMaxAge(t.Context(), age), acme, []trace.ID{traceID(0)}, storage.TimeRange{})
					if l.check(err); found[0] != nil {
						n++
					}
				}
				return n
			}
			var announced atomic.Pointer[deletion.Record]
			owner.o.Propagation, owner.o.Announce = ClusterPropagation, func(ctx context.Context, r *deletion.Record) []string {
				if announced.Store(r); shown() > 0 { // rules are evaluated again now
					t.Errorf("by %s: the step Hiding has begun while a querier shows the trace", name)
				}
				<-ctx.Done()
				return []string{"a distributor hangs"}
			}
			if shown() != 3 {
				t.Fatal("a querier lacks the trace")
			}
			ctx, stop := context.WithCancel(t.Context())
			var running sync.WaitGroup
			defer running.Wait()
			defer stop()
			id, began := l.request(r, 0), time.Now()
			for _, p := range []*process{owner, notified} {
				p.Notify(acme)
				running.Go(func() { p.Run(ctx) })
			}
			for l.record(id).State == deletion.Matching && time.Since(began) < time.Minute {
				shown() // keeps each cached manifest as young as it can be
				time.Sleep(250 * time.Millisecond)
			}
			if a := announced.Load(); shown() > 0 || time.Since(began) > 10*time.Second || a == nil || a.Query != "" {
				t.Errorf("by %s: the receipt says hidden after %v, and %d queriers show the trace; announced: %+v", name, time.Since(began), shown(), a)
			}
		})
	}
}

// TestDeletionMetrics ends requests in each way, and has one wait for an ingester.
func TestDeletionMetrics(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) {
		l := newLab(t)
		l.fill(60)
		p := l.start(nil)
		want := func(text string) {
			t.Helper()
			outcome := func(name string) float64 { return testutil.ToFloat64(p.outcomes.WithLabelValues(name)) }
			got := fmt.Sprintf("matching %v, hidden %v, dry runs %v, failed %v, traces %v, retried %t", testutil.ToFloat64(p.waiting),
				outcome("hidden"), outcome("dry_run"), outcome("failed"), testutil.ToFloat64(p.traces), testutil.ToFloat64(p.retries) > 0)
			if got != text {
				t.Errorf("%s, want %s", got, text)
			}
		}
		l.delete(p, deletion.Record{Kind: deletion.ByQuery, Query: aliceQuery, DryRun: true})
		l.delete(p, byQuery("{ not a query"))
		l.delete(p, deletion.Record{Kind: deletion.ByIDs}, 1, 2, 1000)
		want("matching 0, hidden 1, dry runs 1, failed 1, traces 2, retried false")

		var down atomic.Bool
		var jobs sync.WaitGroup
		down.Store(true)
		p.o.Store = l.store.Client(failing("acme/deletions/records", &down))
		l.request(byQuery(aliceQuery))
		p.Notify(acme)
		p.poll(t.Context(), &jobs)
		time.Sleep(10 * time.Second)
		want("matching 1, hidden 1, dry runs 1, failed 1, traces 2, retried true")
		down.Store(false)
		jobs.Wait()
		want("matching 0, hidden 2, dry runs 1, failed 1, traces 22, retried true")
	})
}
