package breaker

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/clewtrace/clew/internal/wait"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/backendtest"
)

var errDown = errors.New("connection refused")

// fault is what happens to a request before the store answers it.
type fault func(ctx context.Context, key string) error

func hang(ctx context.Context, _ string) error { <-ctx.Done(); return ctx.Err() }

func delay(d time.Duration) fault {
	return func(ctx context.Context, _ string) error { wait.Sleep(ctx, d); return ctx.Err() }
}

// only applies a fault to some keys.
func only(f fault, match func(key string) bool) fault {
	return func(ctx context.Context, key string) error {
		if match(key) {
			return f(ctx, key)
		}
		return nil
	}
}

// client is a connection to a store whose reads and swaps can be made to fail.
type client struct {
	backend.Store
	fault    atomic.Pointer[fault]
	requests atomic.Int64
}

func (c *client) before(ctx context.Context, key string) error {
	c.requests.Add(1)
	if f := c.fault.Load(); f != nil && *f != nil {
		return (*f)(ctx, key)
	}
	return nil
}

func (c *client) Read(ctx context.Context, key string, known backend.Tag) ([]byte, backend.Tag, error) {
	if err := c.before(ctx, key); err != nil {
		return nil, "", err
	}
	return c.Store.Read(ctx, key, known)
}

func (c *client) ReadRange(ctx context.Context, key string, off, length int64) ([]byte, error) {
	if err := c.before(ctx, key); err != nil {
		return nil, err
	}
	return c.Store.ReadRange(ctx, key, off, length)
}

func (c *client) Swap(ctx context.Context, key string, data []byte, old backend.Tag) (backend.Tag, error) {
	if err := c.before(ctx, key); err != nil {
		return "", err
	}
	return c.Store.Swap(ctx, key, data, old)
}

type lab struct {
	*testing.T
	*Breaker
	main, checker *client
}

func inLab(t *testing.T, name string, test func(l *lab)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			store := &backendtest.Memory{}
			for _, key := range []string{backend.ClaimKey, "0", "1", "2", "3", "4"} {
				if err := store.Put(t.Context(), key, []byte("data")); err != nil {
					t.Fatal(err)
				}
			}
			l := &lab{T: t, main: &client{Store: store}, checker: &client{Store: store}}
			l.Breaker = New(l.main, DefaultConfig(), Options{Checker: l.checker, Temporary: func(err error) bool { return errors.Is(err, errDown) }, Logger: slog.New(slog.DiscardHandler)})
			defer l.Close()
			test(l)
		})
	})
}

func (l *lab) set(f fault) { l.main.fault.Store(&f); l.checker.fault.Store(&f) }

// expect reads an object, and checks the outcome and that it took no longer than limit.
func (l *lab) expect(key string, want error, limit time.Duration) {
	l.Helper()
	ctx, cancel := context.WithTimeout(l.Context(), time.Minute)
	defer cancel()
	began := time.Now()
	if _, err := l.ReadRange(ctx, key, 0, 4); !errors.Is(err, want) || time.Since(began) > limit {
		l.Errorf("read %s: %v after %s, want %v within %s", key, err, time.Since(began), want, limit)
	}
}

func (l *lab) tripped(kind string) float64 { return testutil.ToFloat64(l.trips.WithLabelValues(kind)) }

func TestOutage(t *testing.T) {
	for outage := 4 * time.Second; outage < 2*time.Minute; outage += 7300 * time.Millisecond {
		inLab(t, fmt.Sprint("hang for ", outage), func(l *lab) {
			l.set(hang)
			var write sync.WaitGroup
			write.Go(func() {
				if _, err := l.Swap(l.Context(), "new", nil, ""); !errors.Is(err, backend.ErrUnavailable) {
					l.Errorf("a write in flight: %v", err)
				}
			})
			l.expect("0", backend.ErrUnavailable, 3*time.Second)
			write.Wait()
			sent := l.main.requests.Load()
			for end := time.Now().Add(outage); time.Now().Before(end); time.Sleep(300 * time.Millisecond) {
				l.expect("1", backend.ErrUnavailable, 0)
			}
			if l.main.requests.Load() != sent || testutil.ToFloat64(l.openCircuits.WithLabelValues("store")) != 1 {
				l.Error("requests are sent while the circuit is open, or the metric does not show it")
			}
			l.set(nil) // requests that hang go on hanging
			time.Sleep(4*time.Second + time.Millisecond)
			l.expect("0", nil, 0)
		})
	}
	inLab(t, "refused connections", func(l *lab) {
		l.set(func(context.Context, string) error { return errDown })
		l.expect("0", errDown, 0)
		time.Sleep(3 * time.Second)
		l.expect("0", backend.ErrUnavailable, 0)
	})
	inLab(t, "callers that give up early", func(l *lab) {
		l.set(hang)
		ctx, cancel := context.WithTimeout(l.Context(), 100*time.Millisecond)
		defer cancel()
		_, _, _ = l.Read(ctx, "0", "")
		time.Sleep(3 * time.Second)
		l.expect("0", backend.ErrUnavailable, 0)
	})
	inLab(t, "held requests are answered late, and it hangs again", func(l *lab) {
		back := make(chan struct{})
		l.set(func(ctx context.Context, _ string) error {
			select {
			case <-back:
			case <-ctx.Done():
			}
			return ctx.Err()
		})
		l.expect("0", backend.ErrUnavailable, 3*time.Second)
		time.Sleep(25 * time.Second)
		close(back)
		synctest.Wait()
		l.set(hang)
		l.expect("0", backend.ErrUnavailable, 3*time.Second)
	})
	inLab(t, "patient reads wait", func(l *lab) {
		l.set(hang)
		l.expect("0", backend.ErrUnavailable, 3*time.Second)
		l.main.fault.Store(nil)
		if _, err := l.ReadRange(Patient(l.Context()), "0", 0, 4); err != nil {
			l.Error(err)
		}
	})
}

func TestHealthyStoreStaysInUse(t *testing.T) {
	inLab(t, "fast: no health checks", func(l *lab) {
		l.expect("0", nil, 0)
		l.expect("missing", backend.ErrNotFound, 0)
		time.Sleep(time.Hour)
		if n := l.checker.requests.Load(); n > 0 {
			l.Errorf("%d health checks", n)
		}
	})
	for _, latency := range []time.Duration{2 * time.Second, 5 * time.Second, 12 * time.Second} {
		for name, match := range map[string]func(string) bool{"store": func(string) bool { return true }, "object": func(key string) bool { return key == "0" }} {
			inLab(t, fmt.Sprint(name, " takes ", latency), func(l *lab) {
				l.set(only(delay(latency), match))
				_, _ = l.ReadRange(l.Context(), "0", 0, 4) // it may trip once
				time.Sleep(latency + time.Second)
				for range 400 {
					l.expect("0", nil, latency)
				}
			})
		}
	}
	inLab(t, "all connections are busy", func(l *lab) {
		f := delay(20 * time.Second)
		l.main.fault.Store(&f)
		l.expect("0", nil, 20*time.Second)
	})
	inLab(t, "a slow transfer", func(l *lab) {
		l.set(only(func(ctx context.Context, _ string) error {
			for range 40 {
				wait.Sleep(ctx, time.Second/2)
				backend.ReportProgress(ctx)
			}
			return ctx.Err()
		}, func(key string) bool { return key == "0" }))
		l.expect("0", nil, 20*time.Second)
	})
	inLab(t, "an object fails", func(l *lab) {
		l.set(only(func(context.Context, string) error { return errDown }, func(key string) bool { return key == "0" }))
		for range 100 {
			l.expect("0", errDown, 0)
			time.Sleep(time.Second)
		}
		l.expect("1", nil, 0)
	})
}

func TestStalledObjects(t *testing.T) {
	inLab(t, "one", func(l *lab) {
		l.set(only(hang, func(key string) bool { return key == "0" }))
		l.expect("0", backend.ErrUnavailable, 5*time.Second)
		l.expect("0", backend.ErrUnavailable, 0)
		l.expect("1", nil, 0)
		l.set(nil)
		time.Sleep(5 * time.Second)
		l.expect("0", nil, 0)
		if l.tripped("store")+l.tripped("blocks") > 0 {
			l.Error("one object has opened a wider circuit")
		}
	})
	stallThree := func(l *lab) {
		for _, key := range []string{"0", "1", "2"} {
			l.expect(key, backend.ErrUnavailable, 5*time.Second)
		}
	}
	inLab(t, "all but small ones", func(l *lab) {
		l.set(only(hang, func(key string) bool { return key != backend.ClaimKey }))
		stallThree(l)
		l.expect("3", backend.ErrUnavailable, 0)
		l.set(nil)
		time.Sleep(5 * time.Second)
		l.expect("4", nil, 0)
	})
	inLab(t, "several, and others work", func(l *lab) {
		l.set(only(hang, func(key string) bool { return key < "3" }))
		stallThree(l)
		_, _ = l.ReadRange(l.Context(), "3", 0, 4)
		time.Sleep(5 * time.Second)
		l.expect("3", nil, 0)
		l.expect("0", backend.ErrUnavailable, 0)
		time.Sleep(2 * forgetAfter)
		if n := testutil.ToFloat64(l.openCircuits.WithLabelValues(objectKind)); n > 0 {
			l.Errorf("%v circuits of objects that nobody reads", n)
		}
	})
}

func TestConformance(t *testing.T) {
	store := &backendtest.Memory{}
	b := New(store, DefaultConfig(), Options{Checker: store, Temporary: func(error) bool { return false }, Logger: slog.New(slog.DiscardHandler)})
	t.Cleanup(func() { b.Close() })
	backendtest.Test(t, b)
}

func TestLogNamesTheCause(t *testing.T) {
	inLab(t, "refused", func(l *lab) {
		var log strings.Builder
		l.opts.Logger = slog.New(slog.NewTextHandler(&log, nil))
		l.set(func(context.Context, string) error { return errDown })
		l.expect("0", errDown, 0)
		time.Sleep(time.Minute)
		synctest.Wait()
		if !strings.Contains(log.String(), `cause="connection refused"`) {
			l.Errorf("the log has %q", log.String())
		}
	})
}
