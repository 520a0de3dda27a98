package bucket

import (
	"context"
	"errors"
	"io"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/clewtrace/clew/storage/backend"
)

// TestRetriesSpread fails a thousand clients at the same moment, on every attempt. Each backoff must stay
// within its bound, and the retries must be spread evenly.
func TestRetriesSpread(t *testing.T) {
	const clients, attempts = 1000, 12
	synctest.Test(t, func(t *testing.T) {
		cfg := DefaultConfig()
		cfg.MaxAttempts = attempts
		tries := make([][]time.Time, clients)
		var wg sync.WaitGroup
		for i := range tries {
			s, err := NewClient(cfg, KindOf, nil)
			if err != nil {
				t.Fatal(err)
			}
			wg.Go(func() {
				if err := s.Try(t.Context(), func() error { tries[i] = append(tries[i], time.Now()); return io.ErrUnexpectedEOF }); !errors.Is(err, io.ErrUnexpectedEOF) {
					t.Errorf("client %d: %v", i, err)
				}
			})
		}
		wg.Wait()
		for n, most := 1, firstPause; n < attempts; n, most = n+1, min(2*most, maxPause) {
			var tenths [10]int
			for i, at := range tries {
				if len(at) != attempts {
					t.Fatalf("client %d has tried %d times: want %d", i, len(at), attempts)
				}
				pause := at[n].Sub(at[n-1])
				if pause < 0 || pause >= most {
					t.Fatalf("client %d: pause %d is %v: want less than %v", i, n, pause, most)
				}
				tenths[10*pause/most]++
			}
			for _, k := range tenths {
				if k > clients/5 { // ten standard deviations above a tenth
					t.Errorf("pause %d of up to %v, clients by tenths of it: %v", n, most, tenths)
					break
				}
			}
		}
	})
}

// failing is a Driver whose writes fail with the errors of a list, and then always with the last one.
type failing struct {
	Driver
	kinds []*Kind
	puts  atomic.Int64
}

func (*failing) String() string { return "the bucket" }

func (*failing) Delete(context.Context, string) error { return nil }

func (d *failing) Put(context.Context, string, []byte, *Conditional) (backend.Tag, error) {
	return "", WithKind(errors.New("refused"), d.kinds[min(int(d.puts.Add(1)), len(d.kinds))-1])
}

func (*failing) Version(context.Context, string) (Version, error) {
	return Version{Tag: "a rival's"}, nil
}

func newFailing(t *testing.T, kinds ...*Kind) (*failing, *Store) {
	d := &failing{kinds: kinds}
	s, err := NewStore(d, newTestClient(t, DefaultConfig()), Keys{}, "")
	if err != nil {
		t.Fatal(err)
	}
	return d, s
}

func TestThrottledSwapThatLosesIsAConflict(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, s := newFailing(t, Throttled, Condition)
		if _, err := s.Swap(t.Context(), "root", nil, "1"); !errors.Is(err, backend.ErrConflict) {
			t.Error(err)
		}
	})
}

func TestProbeKeepsToMaxAttempts(t *testing.T) {
	for _, kind := range []*Kind{Throttled, Server} {
		synctest.Test(t, func(t *testing.T) {
			d, s := newFailing(t, kind)
			err := s.Probe(t.Context())
			if want := int64(2 * probes * DefaultConfig().MaxAttempts); err == nil || d.puts.Load() != want {
				t.Errorf("%s: %v after %d writes, want %d", kind.Name, err, d.puts.Load(), want)
			}
		})
	}
}
