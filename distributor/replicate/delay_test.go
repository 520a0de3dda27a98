package replicate

import (
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/clewtrace/clew/internal/cluster/portion"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
)

// respondAfter sets the response time of each ingester.
func (c *cluster) respondAfter(delays ...time.Duration) {
	for i, delay := range delays {
		c.ingesters[i].push = func(*portion.Portion) (time.Duration, error) { return delay, nil }
	}
}

// timePush returns how long a portion of some size takes whose builder is the first ingester.
func (c *cluster) timePush(t *testing.T, size int) time.Duration {
	d, start := c.delivery(new(atomic.Int64), 0, 1, 2), time.Now()
	d.RawSize = size
	if _, err := c.Replicate(t.Context(), d); err != nil {
		t.Error(err)
	}
	defer c.Wait()
	return time.Since(start)
}

// TestOverloadBuildsPortionsOnce has all ingesters respond after anything up to 600 ms, as processes do that wait
// for a core. A follower is then often more than twice as fast as the builder.
func TestOverloadBuildsPortionsOnce(t *testing.T) {
	const ingesters, rounds = 12, 200
	seed := testseed.New(t)
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, DefaultConfig(), ingesters, 3)
		var promotions atomic.Int64
		for i, f := range c.ingesters {
			f.push = func(p *portion.Portion) (time.Duration, error) {
				rng := rand.New(rand.NewPCG(seed, p.Seq<<16|uint64(p.Stream.Builder.Name[0])<<8|uint64(i)))
				return time.Duration(rng.Int64N(int64(600 * time.Millisecond))), nil
			}
			f.promote = func(portion.ID) (time.Duration, error) {
				promotions.Add(1)
				return 0, nil
			}
		}
		var clients sync.WaitGroup
		for i := range ingesters {
			clients.Go(func() {
				for range rounds {
					if _, err := c.Replicate(t.Context(), c.delivery(new(atomic.Int64), i, (i+1)%ingesters, (i+2)%ingesters)); err != nil {
						t.Error(err)
					}
				}
			})
		}
		clients.Wait()
		c.Wait()
		if n := promotions.Load(); n > ingesters*rounds/100 {
			t.Errorf("%d of %d portions are built twice", n, ingesters*rounds)
		}
	})
}

// TestSilentBuilderAfterDelays checks how long an earlier, slow portion makes a push wait for a builder that hangs.
func TestSilentBuilderAfterDelays(t *testing.T) {
	const ms = time.Millisecond
	for name, tc := range map[string]struct {
		a, b, c  time.Duration // for the earlier portion
		size     int
		pause    time.Duration
		from, to time.Duration
	}{
		"only the builder was slow": {a: 900 * ms, b: ms, c: ms, from: 75 * ms, to: 75 * ms},
		"one follower was fast":     {a: 900 * ms, b: 900 * ms, c: ms, from: 75 * ms, to: 75 * ms},
		"all were slow":             {a: 200 * ms, b: 200 * ms, c: 200 * ms, from: 350 * ms, to: 400 * ms},
		"all nearly timed out":      {a: 1900 * ms, b: 1900 * ms, c: 1900 * ms, from: time.Second, to: time.Second},
		"that was 30 s ago":         {a: 1900 * ms, b: 1900 * ms, c: 1900 * ms, pause: 30 * time.Second, from: 75 * ms, to: 75 * ms},
		"the portion was large":     {a: 500 * ms, b: 500 * ms, c: 500 * ms, size: 10 << 20, from: 75 * ms, to: 75 * ms},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newCluster(t, DefaultConfig(), 3, 3)
				c.respondAfter(tc.a, tc.b, tc.c)
				c.timePush(t, tc.size)
				time.Sleep(tc.pause)
				c.respondAfter(time.Hour, ms, 2*ms)
				if took := c.timePush(t, 0); took < tc.from || took > tc.to {
					t.Errorf("the push took %s, want %s to %s", took, tc.from, tc.to)
				}
			})
		})
	}
}

// TestSlowPromotionIsNotRepeated has a builder hang while its followers take 300 ms for everything.
func TestSlowPromotionIsNotRepeated(t *testing.T) {
	const slow = 300 * time.Millisecond
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, DefaultConfig(), 3, 3)
		c.respondAfter(time.Hour, slow, slow)
		var promotions atomic.Int64
		for _, f := range c.ingesters {
			f.promote = func(portion.ID) (time.Duration, error) {
				promotions.Add(1)
				return slow, nil
			}
		}
		if took := c.timePush(t, 0); took != 3*slow || promotions.Load() != 1 {
			t.Errorf("%d promotions in %s, want 1 in %s", promotions.Load(), took, 3*slow)
		}
	})
}
