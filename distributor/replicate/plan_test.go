package replicate

import (
	"errors"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/clewtrace/clew/internal/cluster/portion"
	"github.com/clewtrace/clew/internal/cluster/ring"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// randomTraces returns n trace IDs.
func randomTraces(t testing.TB, n int) []trace.ID {
	seed := testseed.New(t)
	rng := rand.New(rand.NewPCG(seed, 0))
	out := make([]trace.ID, n)
	for i := range out {
		for k := range out[i] {
			out[i][k] = byte(rng.Uint32())
		}
	}
	return out
}

// TestPlan checks that a push has one portion per builder, that followers vary between pushes, and that a
// trace always has the same builder.
func TestPlan(t *testing.T) {
	c := newCluster(t, DefaultConfig(), 6, 3)
	traces := randomTraces(t, 500)
	builders, second := map[trace.ID]portion.Identity{}, map[portion.Identity]map[portion.Identity]bool{}
	for push := uint64(1); push <= 4; push++ {
		plan, err := c.Plan("t")
		if err != nil {
			t.Fatal(err)
		}
		var portions []*portion.Portion
		for _, id := range traces {
			g := plan.GroupOf()(id)
			if g == len(portions) {
				p := plan.Portion(g)
				if p.Seq != push || len(p.Owners) != 2 {
					t.Errorf("push %d: %+v", push, p)
				}
				portions = append(portions, p)
				b := p.Stream.Builder
				if second[b] == nil {
					second[b] = map[portion.Identity]bool{}
				}
				second[b][p.Owners[0]] = true
			}
			b := portions[g].Stream.Builder
			if was, ok := builders[id]; ok && was != b {
				t.Fatalf("trace %s goes to %s, and went to %s", id, b, was)
			}
			builders[id] = b
		}
		if len(portions) != 6 {
			t.Errorf("%d portions for 6 builders", len(portions))
		}
	}
	for b, first := range second {
		if len(first) != 2 {
			t.Errorf("%s has %d first followers", b, len(first))
		}
	}
}

// TestTenantsHaveTheirOwn checks that each tenant, with its log records, is restricted to its shard of the
// ingesters.
func TestTenantsHaveTheirOwn(t *testing.T) {
	cfg := DefaultConfig()
	cfg.IngestersPerTenant = 3
	c := newCluster(t, cfg, 9, 3)
	used := map[portion.Identity]bool{}
	for _, of := range []tenant.ID{"t", tenant.ID("t").Logs()} {
		plan, err := c.Plan(of)
		if err != nil {
			t.Fatal(err)
		}
		for _, id := range randomTraces(t, 500) {
			p := plan.Portion(plan.groupOf(id))
			for _, o := range append(p.Owners, p.Stream.Builder) {
				used[o] = true
			}
		}
	}
	if len(used) != 3 {
		t.Errorf("a tenant that may have 3 ingesters uses %d", len(used))
	}
}

func TestNoQuorum(t *testing.T) {
	for name, tc := range map[string]struct {
		zones    []string
		replicas int
		want     string
	}{
		"nobody":          {nil, 1, "the ring is empty"},
		"one of three":    {[]string{"1"}, 3, "zone 1: 1 ACTIVE"},
		"all in one zone": {[]string{"1", "1", "1"}, 3, "zone 1: 3 ACTIVE"},
		"two of three":    {[]string{"1", "2"}, 3, ""},
	} {
		var list []*ring.Instance
		for i, zone := range tc.zones {
			list = append(list, &ring.Instance{Name: string(rune('a' + i)), Zone: zone, State: ring.Active, Tokens: []uint32{uint32(i)}})
		}
		view := ring.NewView(list, func(*ring.Instance) bool { return true })
		r := New(DefaultConfig(), Ingesters{view: func() *ring.View { return view }, replicas: tc.replicas}, Options{Logger: logger(t)})
		_, err := r.Plan("t")
		if tc.want == "" {
			if err != nil {
				t.Errorf("%s: %v", name, err)
			}
			continue
		}
		if why := refusal(err); why == nil || why.Reason != "quorum" || !strings.Contains(why.Detail, tc.want) {
			t.Errorf("%s: %v, want %q", name, err, tc.want)
		}
	}
}

// builderOf returns who is to build what ingester a would.
func (c *cluster) builderOf(t *testing.T) (string, error) {
	plan, err := c.Plan("t")
	if err != nil {
		t.Fatal(err)
	}
	for i := byte(1); ; i++ {
		id := trace.ID{i}
		if owners, _ := plan.view.Owners(ring.Token("t", id), 3); owners[0].Name == "a" {
			return plan.groups[plan.groupOf(id)][0].Name, plan.Refused()
		}
	}
}

// TestSuspect checks that other ingesters build in place of an unresponsive one until it recovers.
func TestSuspect(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, DefaultConfig(), 3, 3)
		var silent atomic.Bool
		silent.Store(true)
		c.ingesters[0].push = func(*portion.Portion) (time.Duration, error) {
			if silent.Load() {
				return time.Hour, nil
			}
			return 0, nil
		}
		var freed atomic.Int64
		push := func(owners ...int) {
			t.Helper()
			if _, err := c.Replicate(t.Context(), c.delivery(&freed, owners...)); err != nil {
				t.Fatal(err)
			}
		}
		for n := range 3 {
			if b, _ := c.builderOf(t); b != "a" {
				t.Fatalf("after %d misses %s builds", n, b)
			}
			push(0, 1, 2)
		}
		start := time.Now()
		for range 20 { // as long as it is silent, also as a follower
			if b, _ := c.builderOf(t); b == "a" {
				t.Fatalf("a builds again after %s, and is still silent", time.Since(start))
			}
			push(1, 2, 0)
			time.Sleep(time.Second)
		}
		silent.Store(false)
		start = time.Now()
		for b := ""; b != "a"; b, _ = c.builderOf(t) {
			push(1, 2, 0)
			time.Sleep(100 * time.Millisecond)
		}
		if took := time.Since(start); took > suspectFor {
			t.Errorf("a builds again %s after it answered", took)
		}
		c.Wait()
	})
}

// TestRefusalIsCached checks that a builder's refusal is cached for a second.
func TestRefusalIsCached(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, DefaultConfig(), 3, 3)
		c.ingesters[0].push = func(*portion.Portion) (time.Duration, error) {
			return 0, &portion.Refusal{Reason: "live_bytes", Detail: "full", RetryAfter: 5 * time.Second}
		}
		var freed atomic.Int64
		if _, err := c.Replicate(t.Context(), c.delivery(&freed, 0, 1, 2)); err == nil {
			t.Fatal("not refused")
		}
		if _, err := c.builderOf(t); refusal(err) == nil || refusal(err).RetryAfter != 5*time.Second || !strings.Contains(err.Error(), "ingester a/") {
			t.Errorf("got %v", err)
		}
		time.Sleep(time.Second)
		if b, err := c.builderOf(t); err != nil || b != "a" {
			t.Errorf("after a second: %s, %v", b, err)
		}
		c.Wait()
	})
}

// TestElsewhere checks that other ingesters build as soon as one says that it accepts no spans.
func TestElsewhere(t *testing.T) {
	for reason := range localReasons {
		c := newCluster(t, DefaultConfig(), 3, 3)
		c.ingesters[0].push = func(*portion.Portion) (time.Duration, error) {
			return 0, &portion.Refusal{Reason: reason, RetryAfter: time.Second}
		}
		var freed atomic.Int64
		if _, err := c.Replicate(t.Context(), c.delivery(&freed, 0, 1, 2)); err == nil {
			t.Errorf("%s: not refused", reason)
		}
		if b, err := c.builderOf(t); err != nil || b == "a" {
			t.Errorf("%s: %s builds, %v", reason, b, err)
		}
		c.Wait()
	}
}

// TestBytesUnderWay checks that the bytes in flight to a hung ingester stay within the limit.
func TestBytesUnderWay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := DefaultConfig()
		cfg.MaxSendingBytes = 20
		c := newCluster(t, cfg, 3, 3)
		var asked atomic.Int64
		c.ingesters[2].push = func(*portion.Portion) (time.Duration, error) { asked.Add(1); return time.Hour, nil }
		var freed atomic.Int64
		for range 10 {
			if _, err := c.Replicate(t.Context(), c.delivery(&freed, 0, 1, 2)); err != nil { // 7 bytes
				t.Fatal(err)
			}
		}
		synctest.Wait()
		if asked.Load() != 2 || freed.Load() != 8 {
			t.Errorf("the hung one has %d portions, and %d are done", asked.Load(), freed.Load())
		}
		if err := c.reserve(c.ingesters[2].id, "t", 7); !errors.Is(err, errFull) || !strings.Contains(err.Error(), "max_sending_bytes") {
			t.Errorf("got %v", err)
		}
		c.Wait()
		if freed.Load() != 10 {
			t.Errorf("%d of 10 are done at the end", freed.Load())
		}
	})
}

// TestRecordsUnderWay floods a hung ingester with log records. They stop at their share, and spans get their whole limit.
func TestRecordsUnderWay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := DefaultConfig()
		cfg.MaxSendingBytes = 8 * 7
		c := newCluster(t, cfg, 3, 3)
		var records, spans, freed atomic.Int64
		c.ingesters[2].push = func(p *portion.Portion) (time.Duration, error) {
			if p.Stream.Tenant.IsLogs() {
				records.Add(1)
			} else {
				spans.Add(1)
			}
			return time.Hour, nil
		}
		for n := range 20 {
			d := c.delivery(&freed, 0, 1, 2) // 7 bytes
			if n < 10 {
				d.Stream.Tenant = d.Stream.Tenant.Logs()
			}
			if _, err := c.Replicate(t.Context(), d); err != nil {
				t.Fatal(err)
			}
			synctest.Wait()
			if n == 9 && c.rank(c.ingesters[2].id, time.Now()) != 0 {
				t.Error("the flood has made the ingester a suspect")
			}
		}
		if records.Load() != 2 || spans.Load() != 8 {
			t.Errorf("the hung one has %d portions of records and %d of spans, want 2 and 8", records.Load(), spans.Load())
		}
		c.Wait()
	})
}
