package bucket

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"
	"uuid"

	"github.com/clewtrace/clew/storage/backend"
)

// probes is the number of objects that Probe writes. Two writers race twice for each: once to create it,
// and once to replace it.
const probes = 3

// cleanupTimeout is how long a probe tries to delete its object.
const cleanupTimeout = 3 * time.Second

// Probe tests that the bucket allows writes and reads, and that only one of two conditional writes with the
// same condition succeeds. If both succeed, it returns backend.ErrNoConditions. An object that it cannot delete
// is no reason to stop storing spans, and is left to SweepProbes.
func (c *Client) Probe(ctx context.Context, s backend.Store) error {
	var errs [probes]error
	var wg sync.WaitGroup
	for k := range errs {
		wg.Go(func() { errs[k] = c.probe(ctx, s) })
	}
	wg.Wait()
	var err error // report one error, preferring ErrNoConditions
	for _, one := range errs {
		if err == nil || errors.Is(one, backend.ErrNoConditions) {
			err = one
		}
	}
	return err
}

func (c *Client) probe(ctx context.Context, s backend.Store) error {
	key := backend.ProbePrefix + uuid.New().String()
	tag, err := c.race(ctx, s, key, "")
	if err == nil {
		tag, err = c.race(ctx, s, key, tag)
	}
	if errors.Is(err, backend.ErrNoConditions) {
		// "Not implemented" may have been about another header, such as that for encryption.
		err = cmp.Or(s.Put(ctx, key, []byte(key)), err)
	}
	if err == nil {
		var now backend.Tag
		if _, now, err = s.Read(ctx, key, ""); err == nil && now != tag {
			err = fmt.Errorf("read %s in %s: it differs from the last write: Clew needs a store with read-after-write consistency", key, s)
		}
	}
	timeout := cleanupTimeout
	if ctx.Err() != nil { // the process may be stopping
		err = cmp.Or(err, ctx.Err())
		ctx, timeout = context.WithoutCancel(ctx), time.Second
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	_ = s.Delete(ctx, key)
	return err
}

// ErrProbesLeft reports that SweepProbes has found objects and could not delete them.
var ErrProbesLeft = errors.New("probe objects are left")

// SweepProbes deletes the objects that probes have left, of any process. It keeps and
// counts those that are younger than minAge by the clock of the server: they may be in use.
func (c *Client) SweepProbes(ctx context.Context, s backend.Store, minAge time.Duration) (deleted, young int, err error) {
	var old []string
	flush := func() error {
		if err := s.Delete(ctx, old...); err != nil {
			return fmt.Errorf("%w: %w", ErrProbesLeft, err)
		}
		deleted, old = deleted+len(old), nil
		return nil
	}
	err = s.List(ctx, backend.ProbePrefix, func(o backend.Object) error {
		id := strings.TrimPrefix(o.Key, backend.ProbePrefix)
		if _, err := uuid.Parse(id); err != nil {
			return nil // such as the objects of a tenant whose name starts the same way
		}
		now := time.Now()
		if date := c.lastDate.Load(); date != 0 {
			now = time.Unix(date, 0)
		}
		if minAge > 0 && now.Sub(o.Modified) < minAge {
			young++
			return nil
		}
		if old = append(old, o.Key); len(old) == 1000 {
			return flush()
		}
		return nil
	})
	if err == nil {
		err = flush()
	}
	return deleted, young, err
}

// ErrNoWinner reports a race of Probe that no writer has won.
var ErrNoWinner = errors.New("both conditional writes were refused, and neither was applied")

// race lets two writers swap the same tag concurrently, and returns the resulting tag. A server may reject
// both concurrent writes with 409, in which case race tries again.
func (c *Client) race(ctx context.Context, s backend.Store, key string, old backend.Tag) (tag backend.Tag, err error) {
	for range c.cfg.MaxAttempts {
		if tag, err = c.raceOnce(ctx, s, key, old); !errors.Is(err, ErrNoWinner) {
			break
		}
	}
	return tag, err
}

// isLeftBySwap reports whether Swap returns an error of a kind without having retried.
func isLeftBySwap(k *Kind) bool { return !isRepeatable(k) }

// raceOnce runs one race. A failed write proves nothing unless the server reports that its condition
// failed.
func (c *Client) raceOnce(ctx context.Context, s backend.Store, key string, old backend.Tag) (backend.Tag, error) {
	var data [2]string
	var tags [2]backend.Tag
	var errs [2]error
	var wg sync.WaitGroup
	for w := range data {
		data[w] = uuid.New().String()
		wg.Go(func() {
			errs[w] = c.tryOnly(ctx, isLeftBySwap, func() (err error) {
				tags[w], err = s.Swap(ctx, key, []byte(data[w]), old)
				return err
			})
		})
	}
	wg.Wait()
	lost := func(w int) bool { return errors.Is(errs[w], backend.ErrConflict) }
	switch {
	case errs[0] == nil && errs[1] == nil:
		return "", fmt.Errorf("%w: in %s two writers replaced the same state", backend.ErrNoConditions, s)
	case errs[0] == nil && lost(1):
		return tags[0], nil
	case errs[1] == nil && lost(0):
		return tags[1], nil
	case lost(0) && lost(1): // the winner's response may have been lost, so that its retry conflicted with its own write
		now, tag, err := s.Read(ctx, key, "")
		if text := string(now); errors.Is(err, backend.ErrNotFound) || err == nil && text != data[0] && text != data[1] {
			return "", fmt.Errorf("replace %s in %s: %w", key, s, ErrNoWinner)
		}
		if err != nil {
			return "", err
		}
		return tag, nil
	case lost(0):
		return "", errs[1]
	}
	return "", errors.Join(errs[0], errs[1])
}
