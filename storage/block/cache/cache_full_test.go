package cache

import (
	"errors"
	"testing"
	"time"

	"github.com/clewtrace/clew/internal/memory"
)

// TestLoadOfQueryWithoutMemory makes a query wait for a load by another query that runs out of memory.
func TestLoadOfQueryWithoutMemory(t *testing.T) {
	c, err := New(1<<20, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	poor, leave := memory.New(1, "some.key", nil, nil).Account(t.Context())
	defer leave()
	key, reading, failed := Key{Part: Vector}, make(chan struct{}), make(chan error)
	go func() {
		_, err := Load(poor, c, key, func() (int, int64, error) {
			close(reading)
			time.Sleep(50 * time.Millisecond) // until the other one waits
			return 0, 0, memory.Of(poor).Charge(100)
		})
		failed <- err
	}()
	<-reading
	if v, err := Load(t.Context(), c, key, func() (int, int64, error) { return 7, 1, nil }); v != 7 || err != nil {
		t.Errorf("%d, %v", v, err)
	}
	if err := <-failed; !errors.As(err, new(*memory.FullError)) {
		t.Error(err)
	}
}
