package bucket

import (
	"errors"
	"io"
	"sync"
	"testing"
	"testing/synctest"
	"time"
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
