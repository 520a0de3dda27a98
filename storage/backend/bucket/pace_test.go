package bucket

import (
	"context"
	"errors"
	"io"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/clewtrace/clew/storage/backend"
)

// limited is a Driver that allows one write or delete a second for each name, as Google does.
type limited struct {
	Driver
	remove func(context.Context) error // if set, it replaces Delete

	mu                  sync.Mutex
	tags                map[string]backend.Tag
	changed             map[string]time.Time
	generation, refused int
}

func newLimited(t *testing.T, attempts int) (*limited, *Store) {
	d, cfg := &limited{tags: map[string]backend.Tag{}, changed: map[string]time.Time{}}, DefaultConfig()
	cfg.MaxAttempts = attempts
	s, err := NewStore(d, newTestClient(t, cfg), Keys{}, "")
	if err != nil {
		t.Fatal(err)
	}
	return d, s
}

func (d *limited) String() string { return "the bucket" }

func (d *limited) change(name string, apply func() error) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if time.Since(d.changed[name]) < time.Second {
		d.refused++
		return WithKind(errors.New("status 429"), TooSoon)
	}
	d.changed[name] = time.Now()
	return apply()
}

func (d *limited) Put(_ context.Context, name string, _ []byte, c *Conditional) (tag backend.Tag, err error) {
	err = d.change(name, func() error {
		if c != nil && c.Old != d.tags[name] {
			return backend.ErrConflict
		}
		d.generation++
		tag = backend.Tag(strconv.Itoa(d.generation))
		d.tags[name] = tag
		return nil
	})
	return tag, err
}

func (d *limited) Delete(ctx context.Context, name string) error {
	if d.remove != nil {
		return d.remove(ctx)
	}
	return d.change(name, func() error {
		delete(d.tags, name)
		return nil
	})
}

func (d *limited) Get(_ context.Context, name string, _, _ int64, _ backend.Tag) (Content, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return Content{Body: io.NopCloser(strings.NewReader("")), Tag: d.tags[name]}, nil
}

func TestDeletesArePaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, s := newLimited(t, 2)
		for range 3 { // only the first delete meets the limit
			if err := errors.Join(s.Put(t.Context(), "a", nil), s.Delete(t.Context(), "a")); err != nil || d.refused != 1 {
				t.Fatalf("%v after %d refusals", err, d.refused)
			}
		}
		began := time.Now()
		if err := s.Delete(t.Context(), "b", "c"); err != nil || time.Since(began) > 0 {
			t.Errorf("other objects: %v after %v", err, time.Since(began))
		}
	})
}

func TestProbeAtOneChangeASecond(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, s := newLimited(t, 2)
		if err := s.Probe(t.Context()); err != nil || len(d.tags) > 0 {
			t.Errorf("%v; left: %v", err, d.tags)
		}
	})
}

func TestProbeNeedsNoDelete(t *testing.T) {
	for name, remove := range map[string]func(context.Context) error{
		"denied":    func(context.Context) error { return WithKind(errors.New("status 403"), Denied) },
		"throttled": func(context.Context) error { return WithKind(errors.New("status 429"), TooSoon) },
		"no answer": func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() },
	} {
		synctest.Test(t, func(t *testing.T) {
			d, s := newLimited(t, 5)
			d.remove = remove
			began := time.Now()
			if err := s.Probe(t.Context()); err != nil || len(d.tags) != probes || time.Since(began) > 10*time.Second {
				t.Errorf("%s: %v after %v; left: %v", name, err, time.Since(began), d.tags)
			}
		})
	}
}
