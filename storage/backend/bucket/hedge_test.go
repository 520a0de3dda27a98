package bucket

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/clewtrace/clew/internal/wait"
)

// timedServer takes the usual time to begin a response, except for the first request of a read.
type timedServer struct {
	*Client
	t        *testing.T
	usual    time.Duration
	requests atomic.Int64
}

// newTimedServer returns a server whose client has seen some usual reads.
func newTimedServer(t *testing.T, hedgeAfter, usual time.Duration) *timedServer {
	cfg := DefaultConfig()
	cfg.HedgeAfter = hedgeAfter
	c, err := NewClient(cfg, KindOf, nil)
	if err != nil {
		t.Fatal(err)
	}
	s := &timedServer{Client: c, t: t, usual: usual}
	for range 20 {
		s.read(usual, 0)
	}
	s.requests.Store(0)
	return s
}

// read returns how long a read takes whose first request needs these times for its first byte and for its body.
func (s *timedServer) read(firstByte, body time.Duration) time.Duration {
	var sent atomic.Bool
	began := time.Now()
	_, err := hedged(s.t.Context(), s.Client, 0, func(ctx context.Context, responded func()) (int, error) {
		s.requests.Add(1)
		firstByte, body := firstByte, body
		if sent.Swap(true) {
			firstByte, body = s.usual, 0
		}
		wait.Sleep(ctx, firstByte)
		responded()
		wait.Sleep(ctx, body)
		return 0, ctx.Err()
	})
	if err != nil {
		s.t.Fatal(err)
	}
	return time.Since(began)
}

func TestWhenReadsAreHedged(t *testing.T) {
	const ms = time.Millisecond
	for name, c := range map[string]struct{ hedgeAfter, usual, firstByte, body, want time.Duration }{
		"after three medians":          {DefaultHedgeAfter, 30 * ms, 300 * ms, 0, 120 * ms},
		"not in the noise":             {DefaultHedgeAfter, ms, 300 * ms, 0, 51 * ms},
		"no later than the default":    {DefaultHedgeAfter, 400 * ms, time.Minute, 0, 900 * ms},
		"not while the body arrives":   {DefaultHedgeAfter, 30 * ms, 30 * ms, 300 * ms, 330 * ms},
		"if the body stalls":           {DefaultHedgeAfter, 30 * ms, 30 * ms, time.Minute, 530 * ms},
		"as late as the operator says": {2 * time.Second, 30 * ms, time.Minute, 0, 2030 * ms},
		"as soon as the operator says": {40 * ms, 30 * ms, time.Minute, 0, 70 * ms},
		"never":                        {0, 30 * ms, time.Minute, 0, time.Minute},
	} {
		synctest.Test(t, func(t *testing.T) {
			if took := newTimedServer(t, c.hedgeAfter, c.usual).read(c.firstByte, c.body); took != c.want {
				t.Errorf("%s: the read takes %v, want %v", name, took, c.want)
			}
		})
	}
}

// TestShareOfHedgedReads makes a third of the reads slow.
func TestShareOfHedgedReads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const reads = 900
		s := newTimedServer(t, DefaultHedgeAfter, 30*time.Millisecond)
		for n := range reads {
			s.read([]time.Duration{s.usual, s.usual, time.Second}[n%3], 0)
		}
		if more := s.requests.Load() - reads; more < reads/20 || more > reads/10+2 {
			t.Errorf("%d more requests for %d reads, want about a tenth", more, reads)
		}
	})
}
