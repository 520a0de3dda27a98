package replicate

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/clewtrace/clew/internal/cluster/portion"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// TestRandom pushes to ingesters that behave randomly, and checks every outcome against what the ingesters
// hold.
func TestRandom(t *testing.T) {
	rounds := effort.Rounds(t, 300, 300, 20_000)
	first, acked, given := testseed.New(t), 0, 0
	for round := range rounds {
		seed := first + uint64(round)
		synctest.Test(t, func(t *testing.T) {
			a, g := randomRound(t, rand.New(rand.NewPCG(seed, 0)))
			acked, given = acked+a, given+g
		})
		if t.Failed() {
			t.Fatalf("CLEW_SEED=%d tries it again in the first round", seed)
		}
	}
	t.Logf("CLEW_SEED=%d: %d rounds, %d pushes were safe, %d given up", first, rounds, acked, given)
	if min(acked, given) < rounds {
		t.Errorf("%d pushes were safe, %d given up: the ingesters are too good or too bad", acked, given)
	}
}

// mood is how often an ingester does what it should not.
type mood struct{ slow, silent, dead, refuses float64 }

func (m mood) answer(rng *rand.Rand) (time.Duration, error) {
	wait := time.Duration(rng.ExpFloat64() * float64(5*time.Millisecond))
	switch p := rng.Float64(); {
	case p < m.slow:
		return wait * 50, nil
	case p < m.slow+m.silent:
		return time.Hour, nil
	case p < m.slow+m.silent+m.dead:
		return wait, errors.New("connection refused")
	case p < m.slow+m.silent+m.dead+m.refuses:
		return wait, &portion.Refusal{Reason: []string{"live_bytes", "stopping"}[rng.IntN(2)], RetryAfter: time.Second}
	}
	return wait, nil
}

func randomRound(t *testing.T, rng *rand.Rand) (acked, given int) {
	cfg := DefaultConfig()
	cfg.MaxSendingBytes = 3000 // a few portions
	replicas := 1 + rng.IntN(5)
	c := newCluster(t, cfg, replicas+rng.IntN(3), replicas)
	var mu sync.Mutex // guards rng and all below
	type use struct {
		hash   uint64
		owners int
	}
	used := map[portion.ID]use{}
	for _, f := range c.ingesters {
		m := mood{rng.Float64() * 0.2, rng.Float64() * 0.2, rng.Float64() * 0.2, rng.Float64() * 0.1}
		f.push = func(p *portion.Portion) (time.Duration, error) {
			mu.Lock()
			defer mu.Unlock()
			now := use{hashOf(p.Payload), len(p.Owners)}
			if was, ok := used[p.ID()]; ok && was != now {
				t.Errorf("portion %d of %s is another one than before", p.Seq, p.Stream.Builder)
			}
			used[p.ID()] = now
			return m.answer(rng)
		}
		f.promote = func(portion.ID) (time.Duration, error) {
			mu.Lock()
			defer mu.Unlock()
			return m.answer(rng)
		}
	}
	lent := 0
	var clients sync.WaitGroup
	for range 1 + rng.IntN(6) {
		clients.Go(func() {
			for range 5 {
				of := randomPush(t, c, rng, &mu, &lent)
				ctx, cancel := context.WithTimeout(t.Context(), cfg.Timeout)
				start := time.Now()
				_, err := c.Replicate(ctx, of...)
				cancel()
				if took := time.Since(start); took > cfg.Timeout {
					t.Errorf("decided after %s", took)
				}
				mu.Lock()
				if err != nil {
					given++
				} else {
					acked++
					c.checkSafe(t, of)
				}
				mu.Unlock()
			}
		})
	}
	clients.Wait()
	c.Wait()
	if lent != 0 {
		t.Errorf("%d buffers were not given back", lent)
	}
	for id, i := range c.tracked {
		if i.sending != 0 {
			t.Errorf("%d bytes are under way to %s for ever", i.sending, id)
		}
	}
	return acked, given
}

// randomPush plans some traces as a distributor does.
func randomPush(t *testing.T, c *cluster, rng *rand.Rand, mu *sync.Mutex, lent *int) (of []Delivery) {
	mu.Lock()
	who := tenant.ID([]string{"t", "u"}[rng.IntN(2)])
	mu.Unlock()
	plan, err := c.Plan(who)
	if err != nil {
		t.Fatal(err)
	}
	mu.Lock()
	defer mu.Unlock()
	groups := 0
	for range 1 + rng.IntN(5) {
		if groupOf := plan.GroupOf(); groupOf != nil {
			groups = max(groups, groupOf(trace.ID{byte(rng.Uint32()), 1})+1)
		} else {
			groups = 1
		}
	}
	for g := range groups {
		p := plan.Portion(g)
		p.Payload = make([]byte, 1+rng.IntN(1000))
		for i := range p.Payload {
			p.Payload[i] = byte(rng.Uint32())
		}
		*lent++
		of = append(of, Delivery{Portion: p, Free: func() {
			clear(p.Payload) // whoever still reads it, notices
			mu.Lock()
			defer mu.Unlock()
			*lent--
		}})
	}
	return of
}

// checkSafe looks for a quorum, and a builder in it, of portions that were acknowledged.
func (c *cluster) checkSafe(t *testing.T, of []Delivery) {
	for _, d := range of {
		has, builds := 0, 0
		for _, f := range c.ingesters {
			f.mu.Lock()
			if _, ok := f.logged[d.ID()]; ok {
				has++
			}
			if f.builds[d.ID()] {
				builds++
			}
			f.mu.Unlock()
		}
		if has < c.to.replicas/2+1 || builds == 0 {
			t.Errorf("portion %d of %s was acknowledged: %d of %d ingesters have it, %d build it", d.Seq, d.Stream.Builder, has, c.to.replicas, builds)
		}
	}
}
