package recent

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/clewtrace/clew/internal/cluster/roster"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
)

// TestAnswers queries three ingesters in three zones, and sometimes a fourth, under many kinds of
// failures.
func TestAnswers(t *testing.T) {
	for name, c := range map[string]struct {
		trouble func(c *cluster, i []*ingester)
		sources int
		failed  string
		newer   uint64
		took    time.Duration
	}{
		"none":                {func(*cluster, []*ingester) {}, 1, "", 0, 0},
		"the builder is dead": {func(_ *cluster, i []*ingester) { i[0].alive = false }, 2, "", 0, 0},
		"the builder does not answer": {func(_ *cluster, i []*ingester) {
			i[0].behave = func(context.Context) error { return errReset }
		}, 2, "", 0, 0},
		"the builder hangs": {func(_ *cluster, i []*ingester) { i[0].behave = hang }, 2, "", 0, askTimeout},
		"two zones are away": {func(_ *cluster, i []*ingester) {
			i[0].alive, i[1].behave = false, hang
		}, 1, "ingester i0: the ring does not list it as alive; ingester i1: no answer within 1s", 0, askTimeout},
		"two of one zone are away": {func(c *cluster, i []*ingester) {
			i[0].alive, c.join("i3", "z0").alive = false, false
		}, 2, "", 0, 0},
		"the builder reads its log":    {func(_ *cluster, i []*ingester) { i[0].reads = true }, 2, "", 0, 0},
		"a follower reads its log":     {func(_ *cluster, i []*ingester) { i[1].reads = true }, 1, "", 0, 0},
		"two ingesters read their log": {func(_ *cluster, i []*ingester) { i[0].reads, i[1].reads = true, true }, 1, "its log is read", 0, 0},
		"one reads its log, and another zone is away": {func(_ *cluster, i []*ingester) {
			i[0].reads, i[1].alive = true, false
		}, 1, "its log is read; ingester i1: the ring does not list it as alive", 0, 0},
		"the roster is gone, and two zones are away": {func(c *cluster, i []*ingester) {
			if err := c.store.Delete(c.Context(), roster.Key); err != nil {
				c.Fatal(err)
			}
			i[0].alive, i[1].alive = false, false
			c.portions[0].holders = c.portions[0].holders[:2]
		}, 0, "ingester i0: the ring does not list it as alive; ingester i1: the ring does not list it as alive", 0, 0},
		"one has lost its disk": {func(c *cluster, i []*ingester) {
			i[0].alive = false
			c.join("i0", "z0")
		}, 2, "", 0, 0},
		"one has lost its disk, and another zone is away": {func(c *cluster, i []*ingester) {
			i[0].alive, i[1].alive = false, false
			c.join("i0", "z0")
		}, 1, "ingester i0: its data directory is lost, or it has been unreachable for too long; ingester i1: the ring does not list it as alive", 0, 0},
		"spans have moved": {func(_ *cluster, i []*ingester) { i[1].newer, i[2].newer = 3, 2 }, 0, "", 3, 0},
		"the ring knows nobody": {func(_ *cluster, i []*ingester) {
			i[0].hidden, i[1].hidden, i[2].hidden = true, true, true
		}, 0, "ingester i0: the ring does not list it as alive; ingester i1: the ring does not list it as alive; ingester i2: the ring does not list it as alive", 0, 0},
		"each answer names another owner": {func(c *cluster, i []*ingester) {
			for n := range maxRounds {
				o := &ingester{cluster: c, Name: fmt.Sprint("x", n), hidden: true}
				c.ingesters = append(c.ingesters, o)
				c.hold(i[0], o)
				i[0] = o
			}
		}, 1 + maxRounds, "ingesters: the set of ingesters to query grew in each of 3 rounds", 0, 0},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newCluster(t, "z0", "z1", "z2")
				s.hold(s.ingesters...)
				c.trouble(s, slices.Clone(s.ingesters))
				began := time.Now()
				r, newer := s.query(s.querier())
				if len(r.Sources) != c.sources || failed(r) != c.failed || newer != c.newer || time.Since(began) != c.took {
					t.Errorf("got %d sources, missing %q, newer %d after %s; want %d, %q, %d, %s", len(r.Sources), failed(r), newer, time.Since(began), c.sources, c.failed, c.newer, c.took)
				}
			})
		})
	}
}

// TestUnresponsive checks that a hanging ingester is asked once, skipped for a while, and then asked
// again.
func TestUnresponsive(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, "z0", "z1", "z2")
		c.hold(c.ingesters...)
		q, asked := c.querier(), 0
		c.ingesters[0].behave = func(ctx context.Context) error { asked++; return hang(ctx) }
		for _, want := range []struct {
			after time.Duration
			took  time.Duration
			asked int
		}{{0, askTimeout, 1}, {0, 0, 1}, {retryAfter / 2, 0, 1}, {retryAfter, askTimeout, 2}, {time.Second, 0, 2}} {
			time.Sleep(want.after)
			began := time.Now()
			if r, _ := c.query(q); len(r.Failed) > 0 || time.Since(began) != want.took || asked != want.asked {
				t.Errorf("missing %q after %s, asked %d times; want nothing, %s, %d", failed(r), time.Since(began), asked, want.took, want.asked)
			}
		}
		c.ingesters[0].behave = nil
		time.Sleep(2 * retryAfter)
		if r, _ := c.query(q); len(r.Sources) != 1 {
			t.Errorf("%d ingesters serve the portion once the builder is back", len(r.Sources))
		}
	})
}

// TestRestartsInTurn simulates a rolling restart: one ingester refuses a query, and the next goes down as
// soon as the first is back.
func TestRestartsInTurn(t *testing.T) {
	for name, away := range map[string]func(*ingester){
		"it refuses":     func(i *ingester) { i.behave = func(context.Context) error { return errReset } },
		"the ring knows": func(i *ingester) { i.alive = false },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newCluster(t, "z0", "z1", "z2")
				c.hold(c.ingesters...)
				q := c.querier()
				c.ingesters[0].behave = func(context.Context) error { return errReset }
				c.query(q)
				c.ingesters[0].behave = nil
				away(c.ingesters[1])
				if r, _ := c.query(q); len(r.Failed) > 0 {
					t.Errorf("%q is missing", failed(r))
				}
			})
		})
	}
}

// TestNewIngesters checks that a querier with a stale roster discovers new ingesters when another ingester
// has a newer roster.
func TestNewIngesters(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, "z0", "z1", "z2")
		c.hold(c.ingesters...)
		q := c.querier()
		c.query(q)
		var new []*ingester
		for n, zone := range []string{"z0", "z1", "z2"} { // the ring of the querier has none of them
			new = append(new, c.join(fmt.Sprint("i", 3+n), zone))
			new[n].hidden = true
		}
		c.hold(new...)
		time.Sleep(time.Second) // the old roster is still good enough to begin with
		if r, _ := c.query(q); len(r.Failed) != 3 {
			t.Errorf("%q is missing, want the three that came", failed(r))
		}
	})
}

// TestIngesterLeaves removes ingesters that others still name as owners. Answers must be complete without
// them, for any replication factor. That does not apply to an ingester that lost its disk, or to one that
// left and came back.
func TestIngesterLeaves(t *testing.T) {
	for replicas := 1; replicas <= 3; replicas++ {
		t.Run(fmt.Sprint("replicas ", replicas), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newCluster(t, "z0", "z1", "z2", "z0", "z1")
				c.hold(c.ingesters[0], c.ingesters[3], c.ingesters[4])
				c.portions[0].holders = c.portions[0].owners[:1] // the others had begun to leave
				q := New(roster.New(c.store, slog.New(slog.DiscardHandler)), c, replicas)
				want := func(when, want string) {
					t.Helper()
					began := time.Now()
					if r, _ := c.query(q); failed(r) != want || time.Since(began) != 0 {
						t.Errorf("%s: %q is missing after %s, want %q at once", when, failed(r), time.Since(began), want)
					}
				}
				want("all are there", "")
				for _, i := range c.ingesters[3:] {
					if _, err := c.roster.Remove(t.Context(), i.Identity); err != nil {
						t.Fatal(err)
					}
				}
				want("they have left, and run", "")
				time.Sleep(rosterAge + 1)
				for _, i := range c.ingesters[3:] {
					i.alive, i.hidden = false, true
				}
				want("they have left, by a roster that this querier has not read yet", "")
				time.Sleep(time.Minute)
				want("they have left", "")

				back := c.ingesters[3]
				if _, err := c.roster.Serve(t.Context(), back.Identity, back.zone); err != nil {
					t.Fatal(err)
				}
				time.Sleep(roster.JoinDelay)
				back.alive, back.hidden = true, false
				c.hold(back)
				want("one is back", "")
				back.alive = false
				if replicas == 1 {
					want("and dies", "ingester i3: the ring does not list it as alive")
				}
			})
		})
	}
}

// TestNoRoster checks that without a roster the ring's members are asked, and the answer reports that
// there may be others.
func TestNoRoster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, "z0", "z1", "z2")
		c.hold(c.ingesters...)
		away := c.store.Client(func(string, string, func() error) error { return errReset })
		r, _ := c.query(New(roster.New(away, slog.New(slog.DiscardHandler)), c, 3))
		if !strings.HasPrefix(failed(r), "roster of ingesters: ") || len(r.Sources) != 1 {
			t.Errorf("%q is missing, with %d sources", failed(r), len(r.Sources))
		}
	})
}

// TestRandom makes ingesters fail, hang and recover between the rounds of a query. A portion may be
// missing only if the answer says so, and only if no quorum of zones is available.
func TestRandom(t *testing.T) {
	rounds := effort.Rounds(t, 3000, 3000, 100_000)
	seed, whole := testseed.New(t), 0
	t.Logf("seed %d, %d rounds", seed, rounds)
	for round := range rounds {
		synctest.Test(t, func(t *testing.T) {
			rng := rand.New(rand.NewPCG(seed, uint64(round)))
			c := newCluster(t, "z0", "z1", "z2", "z0", "z1")
			for n := range 6 {
				owners := []*ingester{c.ingesters[rng.IntN(2)*3], c.ingesters[1+rng.IntN(2)*3], c.ingesters[2]}
				rng.Shuffle(3, func(a, b int) { owners[a], owners[b] = owners[b], owners[a] })
				c.hold(owners...)
				if p := c.portions[n]; rng.IntN(2) == 0 { // one missed it
					p.holders = slices.Delete(slices.Clone(p.owners), rng.IntN(3), 3)
					p.holders = p.owners[:2]
					p.builder = p.holders[rng.IntN(2)]
				}
			}
			if rng.IntN(4) == 0 { // a disk is lost
				old := c.ingesters[rng.IntN(5)]
				old.alive = false
				c.join(old.Name, old.zone)
			}
			trouble := rng.IntN(5)
			for k, i := range c.ingesters {
				own := rand.New(rand.NewPCG(seed+uint64(round), uint64(k)))
				i.alive = i.alive && rng.IntN(12) >= trouble
				i.hidden = rng.IntN(12) < trouble
				i.behave = func(ctx context.Context) error {
					time.Sleep(time.Duration(own.IntN(50)) * time.Millisecond)
					switch own.IntN(12 + 20*(4-trouble)) {
					case 0:
						return hang(ctx)
					case 1, 2:
						return errReset
					case 3:
						time.Sleep(askTimeout) // and answers all the same
					}
					return nil
				}
			}
			q := c.querier()
			for range 3 {
				if r, _ := c.query(q); len(r.Failed) == 0 {
					whole++
				}
				time.Sleep(time.Duration(rng.IntN(8)) * time.Second)
			}
			if t.Failed() {
				t.Fatalf("round %d", round)
			}
		})
		if t.Failed() {
			return
		}
	}
	t.Logf("%d of %d answers are whole", whole, 3*rounds)
	if whole == 0 || whole == 3*rounds {
		t.Error("one of the two was not tried")
	}
}
