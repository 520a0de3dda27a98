// Package document reads and changes small objects that several processes replace with conditional writes.
// All documents follow these rules:
//
//   - A missing object has the zero value.
//   - An object that cannot be decoded, because it is damaged or a later release wrote it, is an error. It is
//     never taken for a missing one, and only Doc.Recover allows overwriting it.
//   - After a conflict, the change is applied again to the newest value. A write whose response was lost can
//     look like a conflict, so a change may see its own result.
//   - After any other error of a write, the store has either the old or the new value.
//   - A store without conditional writes has only one process, so a lock in that process replaces the condition.
//
// Encode a new document as JSON with backend.Seal.
package document

import (
	"bytes"
	"context"
	"errors"
	"hash/crc32"
	"sync"
	"time"

	"github.com/clewtrace/clew/storage/backend"
)

// Doc describes one object. Only Key, Encode and Decode are required.
//
// Keep a Doc out of the fields and method signatures of a type that other packages use, even unexported ones.
// Each of those packages would compile the methods of Doc again.
type Doc[T any] struct {
	Key    string
	Encode func(T) ([]byte, error)
	// Decode verifies the checksum and the format version. Its errors reach the caller unchanged.
	Decode func([]byte) (T, error)

	// Recover receives an error of Decode. If it returns true, Update continues with the returned value, and
	// overwrites the object.
	Recover func(error) (T, bool)
	// Unique says that Encode never returns the same bytes twice, so that a write whose response was lost can be
	// recognized. Otherwise equal bytes prove nothing: two processes may have incremented the same counter.
	Unique bool
	// NeedsConditions makes writes to a store without conditional writes fail with backend.ErrNoConditions.
	NeedsConditions bool
	// Retry is the schedule of Update after conflicts.
	Retry Retry
	// Lock is held during each attempt of Update, so that the writers that share it do not conflict.
	Lock sync.Locker
	// Timeout limits each read and each write.
	Timeout time.Duration
}

// Version is the content of a document at one time. The zero Version is that of a missing object.
type Version[T any] struct {
	Value  T
	Exists bool
	// Tag is empty after a write to a store without conditional writes.
	Tag backend.Tag
}

// Read returns the current version.
func (d Doc[T]) Read(ctx context.Context, s backend.Store) (Version[T], error) {
	return d.Refresh(ctx, s, Version[T]{})
}

// Refresh is like Read, but transfers nothing if known is still current. It returns known with an error.
func (d Doc[T]) Refresh(ctx context.Context, s backend.Store, known Version[T]) (Version[T], error) {
	stored, err := d.fetch(ctx, s, known.Tag)
	if errors.Is(err, backend.ErrNotModified) {
		return known, nil
	}
	if err != nil {
		return known, err
	}
	value, err := d.decode(stored)
	if err != nil {
		return known, err
	}
	return Version[T]{value, stored.Exists, stored.Tag}, nil
}

// Update applies change to the current value, stores the result atomically, and returns it. It writes nothing
// if change fails or reports no change. change may modify its argument. It must be idempotent, unless the
// caller can accept that it is applied twice. The error is ErrBusy if every attempt had a conflict.
func (d Doc[T]) Update(ctx context.Context, s backend.Store, change func(T) (next T, changed bool, err error)) (Version[T], error) {
	var result Version[T]
	err := d.Retry.While(ctx, backend.ErrConflict, func() (err error) {
		result, err = d.updateOnce(ctx, s, change)
		return err
	})
	return result, err
}

func (d Doc[T]) updateOnce(ctx context.Context, s backend.Store, change func(T) (T, bool, error)) (none Version[T], err error) {
	if d.Lock != nil {
		d.Lock.Lock()
		defer d.Lock.Unlock()
	}
	old, err := d.fetch(ctx, s, "")
	if err != nil {
		return none, err
	}
	value, err := d.decode(old)
	recovered := false
	if err != nil && d.Recover != nil {
		value, recovered = d.Recover(err)
	}
	if err != nil && !recovered {
		return none, err
	}
	value, changed, err := change(value)
	if err != nil {
		return none, err
	}
	if !changed && !recovered {
		return Version[T]{value, old.Exists, old.Tag}, nil
	}
	data, err := d.Encode(value)
	if err != nil {
		return none, err
	}
	tag, err := d.replace(ctx, s, old, data)
	if err != nil {
		return none, err
	}
	return Version[T]{value, true, tag}, nil
}

// encoded is a version as the store has it.
type encoded = Version[[]byte]

func (d Doc[T]) decode(stored encoded) (zero T, err error) {
	if !stored.Exists {
		return zero, nil
	}
	return d.Decode(stored.Value)
}

func (d Doc[T]) fetch(ctx context.Context, s backend.Store, known backend.Tag) (encoded, error) {
	ctx, cancel := d.withTimeout(ctx)
	defer cancel()
	data, tag, err := s.Read(ctx, d.Key, known)
	if errors.Is(err, backend.ErrNotFound) {
		return encoded{}, nil
	}
	return encoded{data, true, tag}, err
}

// replace writes data if the object is still old, and otherwise returns backend.ErrConflict.
func (d Doc[T]) replace(ctx context.Context, s backend.Store, old encoded, data []byte) (backend.Tag, error) {
	ctx, cancel := d.withTimeout(ctx)
	defer cancel()
	tag, err := s.Swap(ctx, d.Key, data, old.Tag)
	switch {
	case errors.Is(err, backend.ErrNoConditions) && !d.NeedsConditions:
		return "", d.replaceLocked(ctx, s, old, data)
	case errors.Is(err, backend.ErrConflict) && d.Unique:
		now, readErr := d.fetch(ctx, s, "")
		if readErr != nil || bytes.Equal(now.Value, data) {
			return now.Tag, readErr
		}
	}
	return tag, err
}

// unconditionalWrites serializes the writes of each key to stores without conditional writes. Keys are spread
// over several locks, so that one stalled request does not hold up the documents of all tenants.
var unconditionalWrites [256]sync.Mutex

// replaceLocked compares bytes, because the tags of such a store may not be reliable either.
func (d Doc[T]) replaceLocked(ctx context.Context, s backend.Store, old encoded, data []byte) error {
	lock := &unconditionalWrites[crc32.ChecksumIEEE([]byte(d.Key))%uint32(len(unconditionalWrites))]
	lock.Lock()
	defer lock.Unlock()
	now, err := d.fetch(ctx, s, "")
	if err != nil {
		return err
	}
	if now.Exists != old.Exists || !bytes.Equal(now.Value, old.Value) {
		return backend.ErrConflict
	}
	return s.Put(ctx, d.Key, data)
}

func (d Doc[T]) withTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	if d.Timeout == 0 {
		return ctx, func() {}
	}
	return context.WithTimeout(ctx, d.Timeout)
}
