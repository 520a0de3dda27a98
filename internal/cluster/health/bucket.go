package health

import (
	"context"
	"errors"
	"sync/atomic"
	"time"
	"uuid"

	"github.com/clewtrace/clew/internal/wait"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/bucket"
)

const (
	// A bucket is read when it has not answered for quietInDoubt if there is a reason for doubt, and otherwise for quiet.
	// That lets work move within a minute, and less than doubles the requests of an idle process.
	quietInDoubt, quiet = 2 * time.Second, 40 * time.Second
	// unwrittenInDoubt is quietInDoubt for writes, which cost more. Without doubt, only a failed write causes a probe.
	unwrittenInDoubt = 10 * time.Second
	// probeBytes exceeds a jumbo frame, because a path that drops large packets still passes small writes.
	probeBytes = 16 << 10
)

// Bucket is a store that learns from its requests whether this process can read and write it.
type Bucket struct {
	backend.Store
	reads  link // any answer counts for it
	writes link
	// probeKey names the object that probes write, so a process leaves at most one.
	probeKey string
	// refused is set if the last probe that failed had an error that waiting does not mend.
	refused atomic.Bool
}

// Watch returns s as a Bucket. No cache may answer for s.
func Watch(s backend.Store) *Bucket {
	b := &Bucket{Store: s, probeKey: backend.ProbePrefix + uuid.New().String()}
	b.reads.probe, b.writes.probe = b.probeRead, b.probeWrite
	b.reads.noteAnswer()
	b.writes.noteAnswer()
	return b
}

func (b *Bucket) isDown() bool { return b.reads.down.Load() || b.writes.down.Load() }

// run probes the bucket until ctx ends, and writes to it only if mustWrite. doubted reports whether there are signs of
// a fault other than failed requests.
func (b *Bucket) run(ctx context.Context, mustWrite bool, doubted func() bool) {
	for wait.Sleep(ctx, time.Second) {
		silence := b.reads.silence()
		b.reads.check(ctx, silence >= quiet || silence >= quietInDoubt && doubted())
		if mustWrite && !b.reads.down.Load() {
			b.writes.check(ctx, b.writes.silence() >= unwrittenInDoubt && doubted())
		}
	}
}

func (b *Bucket) probeRead(ctx context.Context) bool {
	_, _, err := b.Store.Read(ctx, backend.ClaimKey, "")
	return b.noteProbe(err)
}

func (b *Bucket) probeWrite(ctx context.Context) bool {
	err := b.Store.Put(ctx, b.probeKey, make([]byte, probeBytes))
	if err == nil {
		_ = b.Delete(ctx, b.probeKey) // what is left is swept like the probes of the start
	}
	return b.noteProbe(err)
}

// noteProbe records the outcome of a probe, and reports whether that is an answer.
func (b *Bucket) noteProbe(err error) bool {
	if isAnswer(err) {
		return true
	}
	kind := bucket.KindOf(err)
	b.refused.Store(!kind.Temporary && !kind.Expected)
	return false
}

// isAnswer reports whether the outcome of a request shows that the bucket works.
func isAnswer(err error) bool {
	return err == nil || errors.Is(err, backend.ErrNotFound) || errors.Is(err, backend.ErrNotModified) || errors.Is(err, backend.ErrConflict)
}

func isFailure(err error) bool {
	return !isAnswer(err) && !errors.Is(err, context.Canceled) && !errors.Is(err, backend.ErrNoConditions)
}

// note records the outcome of a request, and returns it.
func (b *Bucket) note(err error) error {
	if isAnswer(err) {
		b.reads.noteAnswer()
	} else if isFailure(err) {
		b.reads.failed.Store(true)
	}
	return err
}

// noteWrite is note for a write of some bytes.
func (b *Bucket) noteWrite(bytes int, err error) error {
	if err == nil && bytes >= probeBytes {
		b.writes.noteAnswer()
	} else if isFailure(err) {
		b.writes.failed.Store(true)
	}
	return b.note(err)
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
	return b.noteWrite(len(data), b.Store.Put(ctx, key, data))
}

// Swap implements backend.Store.
func (b *Bucket) Swap(ctx context.Context, key string, data []byte, old backend.Tag) (backend.Tag, error) {
	tag, err := b.Store.Swap(ctx, key, data, old)
	return tag, b.noteWrite(len(data), err)
}

// Create implements backend.Store.
func (b *Bucket) Create(ctx context.Context, key string) (backend.Writer, error) {
	w, err := b.Store.Create(ctx, key)
	if err != nil {
		return nil, b.noteWrite(0, err)
	}
	return &upload{Writer: w, bucket: b}, nil
}

// upload is a write whose outcome its bucket notes.
type upload struct {
	backend.Writer
	bucket *Bucket
	bytes  int
}

func (u *upload) Write(data []byte) (int, error) {
	n, err := u.Writer.Write(data)
	u.bytes += n
	if err != nil { // a success may only have filled a buffer
		return n, u.bucket.noteWrite(u.bytes, err)
	}
	return n, nil
}

func (u *upload) Commit() error { return u.bucket.noteWrite(u.bytes, u.Writer.Commit()) }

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
