package archive

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/document"
	"github.com/clewtrace/clew/storage/tenant"
)

const (
	indexName   = "index"
	indexFormat = 1
	// maxIndexBytes limits the decompressed index, and maxStoredIndex is the limit of a conditional write.
	maxIndexBytes, maxStoredIndex = 48 << 20, 5 << 20

	// cacheAge is how old the index may be for a lookup.
	cacheAge = 5 * time.Second
	// cacheIdle is how long an unused index stays in memory.
	cacheIdle = 10 * time.Minute
)

// errStale reports that the index has changed in a way that requires starting again.
var errStale = errors.New("the archive has changed")

// index lists a tenant's archived traces. An index that was read is immutable.
type index struct {
	Format int `json:"format"`
	// Epoch is incremented before unnamed objects are deleted. A writer reads it before it reads any span,
	// puts it into the name of its object, and commits only if it is unchanged. So no entry names a deleted
	// object, or has data that was read before a purge.
	Epoch  uint64  `json:"epoch"`
	Traces []Entry `json:"traces"` // sorted by TraceID

	tag backend.Tag // set by readIndex; empty if the object does not exist
}

func prefix(t tenant.ID) string { return string(t) + "/archive/" }

func (x *index) find(traceID string) (int, bool) {
	return slices.BinarySearchFunc(x.Traces, traceID, func(e Entry, id string) int { return strings.Compare(e.TraceID, id) })
}

func (x *index) entry(traceID string) *Entry {
	if i, found := x.find(traceID); found {
		return &x.Traces[i]
	}
	return nil
}

func (x *index) put(e Entry) {
	if i, found := x.find(e.TraceID); found {
		x.Traces[i] = e
	} else {
		x.Traces = slices.Insert(x.Traces, i, e)
	}
}

func (x *index) bytes() (n int64) {
	for i := range x.Traces {
		n += x.Traces[i].Bytes
	}
	return n
}

func indexDoc(s *Store, t tenant.ID) document.Doc[*index] {
	key := prefix(t) + indexName
	decode := func(stored []byte) (*index, error) { return decodeIndex(key, stored) }
	return document.Doc[*index]{Key: key, Encode: encodeIndex, Decode: decode, Lock: &s.writeMu}
}

func decodeIndex(key string, stored []byte) (*index, error) {
	x := new(index)
	raw, err := decompress(stored, maxIndexBytes)
	if err == nil {
		err = json.Unmarshal(raw, x)
	}
	switch {
	case x.Format > indexFormat:
		return nil, fmt.Errorf("%s has format %d, which a later version of Clew wrote: upgrade this process", key, x.Format)
	case err != nil:
		return nil, fmt.Errorf("%s: %w: %w: restore it from a backup, or delete it to empty the archive", key, ErrDamaged, err)
	}
	return x, nil
}

func encodeIndex(x *index) ([]byte, error) {
	raw, err := json.Marshal(x)
	if err != nil {
		return nil, err
	}
	stored := compress(raw)
	if len(raw) > maxIndexBytes || len(stored) > maxStoredIndex {
		return nil, fmt.Errorf("%w: its list of traces has reached the maximum size: release some traces", ErrFull)
	}
	return stored, nil
}

// readIndex reads the index from the store. It returns known, which may be nil, if that is still current.
func (s *Store) readIndex(ctx context.Context, t tenant.ID, known *index) (*index, error) {
	var last document.Version[*index]
	if known != nil {
		last = document.Version[*index]{Value: known, Exists: true, Tag: known.tag}
	}
	v, err := indexDoc(s, t).Refresh(ctx, s.store, last)
	switch {
	case err != nil:
		return nil, err
	case !v.Exists:
		return &index{}, nil
	case v.Value != known:
		v.Value.tag = v.Tag
	}
	return v.Value, nil
}

// change applies how to the newest index, and repeats that after a conflict. how must be idempotent,
// because it sees its own result if the response to a write was lost.
func (s *Store) change(ctx context.Context, t tenant.ID, how func(*index) error) error {
	defer s.indexes.expire(t)
	_, err := indexDoc(s, t).Update(ctx, s.store, func(x *index) (*index, bool, error) {
		x = cmp.Or(x, &index{})
		x.Format = indexFormat
		return x, true, how(x)
	})
	return explainBusy(err)
}

// retry calls do until it returns something other than errStale.
func retry(ctx context.Context, do func() error) error {
	return explainBusy(document.Retry{}.While(ctx, errStale, do))
}

func explainBusy(err error) error {
	if errors.Is(err, document.ErrBusy) {
		return ErrBusy
	}
	return err
}

// indexCache holds the indexes of the tenants that had lookups recently.
type indexCache struct {
	mu      sync.Mutex
	tenants map[tenant.ID]cachedIndex
	swept   time.Time
	changed time.Time // when this process last changed any index
}

type cachedIndex struct {
	x     *index
	read  time.Time // when the request began
	stale bool      // this process has changed the index since
}

// expire makes the next lookup read the index.
func (c *indexCache) expire(t tenant.ID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.changed = time.Now()
	if e, ok := c.tenants[t]; ok {
		e.stale = true
		c.tenants[t] = e
	}
}

func (c *indexCache) lastChange() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.changed
}

// get returns the last index that was read, or nil, and whether it was current at most maxAge ago.
func (c *indexCache) get(t tenant.ID, maxAge time.Duration) (x *index, fresh bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	e := c.tenants[t]
	return e.x, e.x != nil && !e.stale && time.Since(e.read) < maxAge
}

// cachedIndex returns an index that was current at most maxAge ago. With an error it returns the last
// index that it has read, or nil.
func (s *Store) cachedIndex(ctx context.Context, t tenant.ID, maxAge time.Duration) (*index, error) {
	c, began := &s.indexes, time.Now()
	known, fresh := c.get(t, maxAge)
	if fresh {
		return known, nil
	}
	x, err := s.readIndex(ctx, t, known)
	if err != nil {
		return known, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if began.Sub(c.swept) > time.Minute {
		c.swept = began
		maps.DeleteFunc(c.tenants, func(_ tenant.ID, e cachedIndex) bool { return began.Sub(e.read) > cacheIdle })
	}
	if c.tenants == nil {
		c.tenants = map[tenant.ID]cachedIndex{}
	}
	if !c.tenants[t].read.After(began) {
		c.tenants[t] = cachedIndex{x, began, c.changed.After(began)}
	}
	return x, nil
}
