package backend

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/tenant"
)

// SharedReads lets queries that need the same bytes of a block at the same time share one request to a remote store.
// Blocks are immutable, and their keys name the tenant. It keeps nothing after a request has ended. The zero value is
// ready, and safe for concurrent use with one store.
type SharedReads struct {
	mu       sync.Mutex
	inFlight map[string][]*sharedRead // by key
}

// sharedRead is a request for the bytes [off, end) of an object.
type sharedRead struct {
	off, end int64
	done     chan struct{} // closed when the fields below are set
	data     []byte
	err      error
	// abandoned is set if the request failed because its sender gave up, which says nothing about the store.
	abandoned bool
}

// BlockObjects is like the function of that name, and shares the reads of queries.
func (r *SharedReads) BlockObjects(s Store, id tenant.ID, b ulid.ULID) block.Objects {
	return objects{s, BlockPrefix(id, b), r}.withOptional()
}

// readRange waits for a request that includes the range, or sends one. It never returns the error of another caller.
func (r *SharedReads) readRange(ctx context.Context, s Store, key string, off, length int64) ([]byte, error) {
	for {
		read, own := r.join(key, off, off+length)
		if own {
			defer r.finish(key, read)
			read.data, read.err = s.ReadRange(ctx, key, off, length)
			read.abandoned = ctx.Err() != nil
			return read.data, read.err
		}
		select {
		case <-read.done:
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
		whole := read.end - read.off
		switch {
		case read.err != nil && read.abandoned:
			continue
		case read.err != nil || int64(len(read.data)) != whole: // the fault may lie outside this range
			return s.ReadRange(ctx, key, off, length)
		}
		block.CountCached(ctx, length, true)
		if length == whole {
			return read.data, nil
		}
		return bytes.Clone(read.data[off-read.off:][:length]), nil // the caller accounts only for these bytes
	}
}

var errNoResult = errors.New("the read did not return")

// join returns a request in flight that includes the bytes [off, end), or a new one that the caller must send and finish.
func (r *SharedReads) join(key string, off, end int64) (read *sharedRead, own bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, other := range r.inFlight[key] {
		if other.off <= off && off <= end && end <= other.end {
			return other, false
		}
	}
	if r.inFlight == nil {
		r.inFlight = map[string][]*sharedRead{}
	}
	read = &sharedRead{off: off, end: end, done: make(chan struct{}), err: errNoResult}
	r.inFlight[key] = append(r.inFlight[key], read)
	return read, true
}

func (r *SharedReads) finish(key string, read *sharedRead) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.inFlight[key] = slices.DeleteFunc(r.inFlight[key], func(o *sharedRead) bool { return o == read }); len(r.inFlight[key]) == 0 {
		delete(r.inFlight, key)
	}
	close(read.done)
}
