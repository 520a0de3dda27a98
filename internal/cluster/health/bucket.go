package health

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/clewtrace/clew/internal/wait"
	"github.com/clewtrace/clew/storage/backend"
)

const (
	// probeTimeout exceeds the default time after which the circuit breaker gives up.
	probeTimeout = 5 * time.Second
	// A bucket is probed when it has not answered for quietInDoubt if there is a reason for doubt, and otherwise for quiet.
	// That lets work move within a minute, and less than doubles the requests of an idle process.
	quietInDoubt, quiet = 2 * time.Second, 40 * time.Second
)

// Bucket is a store that learns from its requests whether this process reaches it. A request can fail for reasons of its
// own, so a failure only causes probes. The bucket is down if they fail, and no other request is answered meanwhile.
type Bucket struct {
	backend.Store
	opened   time.Time
	answered atomic.Int64 // nanoseconds from opened until the last answer
	failed   atomic.Bool  // a request has failed since the last probe began
	down     atomic.Bool
}

// Watch returns s as a Bucket. No cache may answer for s.
func Watch(s backend.Store) *Bucket { return &Bucket{Store: s, opened: time.Now()} }

// run probes the bucket until ctx ends. doubted reports whether there are signs of a fault other than failed requests.
func (b *Bucket) run(ctx context.Context, doubted func() bool) {
	for wait.Sleep(ctx, time.Second) {
		answered := b.answered.Load()
		silence := time.Since(b.opened) - time.Duration(answered)
		if !b.failed.Swap(false) && !b.down.Load() && silence < quiet && (silence < quietInDoubt || !doubted()) {
			continue
		}
		// A pause of this process can fail one probe. Both can wait behind the requests of a busy process, whose answers
		// count as well.
		b.down.Store(!b.probe(ctx) && !b.probe(ctx) && b.answered.Load() == answered)
	}
}

func (b *Bucket) probe(ctx context.Context) (answered bool) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	_, _, err := b.Store.Read(ctx, backend.ClaimKey, "")
	return b.noteAnswer(err)
}

// noteAnswer reports whether the outcome of a request shows that the bucket works, and records it if so.
func (b *Bucket) noteAnswer(err error) bool {
	if err != nil && !errors.Is(err, backend.ErrNotFound) && !errors.Is(err, backend.ErrNotModified) && !errors.Is(err, backend.ErrConflict) {
		return false
	}
	b.answered.Store(int64(time.Since(b.opened)))
	return true
}

// note records the outcome of a request, and returns it.
func (b *Bucket) note(err error) error {
	if !b.noteAnswer(err) && !errors.Is(err, context.Canceled) && !errors.Is(err, backend.ErrNoConditions) {
		b.failed.Store(true)
	}
	return err
}

// ReadRange implements backend.Store.
func (b *Bucket) ReadRange(ctx context.Context, key string, off, length int64) ([]byte, error) {
	data, err := b.Store.ReadRange(ctx, key, off, length)
	return data, b.note(err)
}

// Read implements backend.Store.
func (b *Bucket) Read(ctx context.Context, key string, known backend.Tag) ([]byte, backend.Tag, error) {
	data, tag, err := b.Store.Read(ctx, key, known)
	return data, tag, b.note(err)
}

// Put implements backend.Store.
func (b *Bucket) Put(ctx context.Context, key string, data []byte) error {
	return b.note(b.Store.Put(ctx, key, data))
}

// Swap implements backend.Store.
func (b *Bucket) Swap(ctx context.Context, key string, data []byte, old backend.Tag) (backend.Tag, error) {
	tag, err := b.Store.Swap(ctx, key, data, old)
	return tag, b.note(err)
}

// Folders implements backend.Store.
func (b *Bucket) Folders(ctx context.Context, prefix string) ([]string, error) {
	names, err := b.Store.Folders(ctx, prefix)
	return names, b.note(err)
}

// DropUploads implements backend.Uploads.
func (b *Bucket) DropUploads(ctx context.Context, prefix string, before time.Time) (int, error) {
	if u, ok := b.Store.(backend.Uploads); ok {
		return u.DropUploads(ctx, prefix, before)
	}
	return 0, nil
}
