package backendtest

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/clewtrace/clew/storage/backend"
)

// Memory is an in-memory Store with fault injection, for tests.
type Memory struct {
	// Around wraps every request. It receives the method name and the key or prefix, and do executes the
	// request. Skipping do simulates a lost request, and returning a different error simulates a lost
	// response. Around may be nil. Do not change it while the store is in use.
	Around func(op, key string, do func() error) error
	// Now is the clock of the store; time.Now if nil.
	Now func() time.Time

	of      *Memory // the store that holds the objects; nil if this one does
	mu      sync.Mutex
	objects map[string]object
	tags    uint64
}

// Client returns another client of the same objects, to simulate a separate process.
func (m *Memory) Client(around func(op, key string, do func() error) error) *Memory {
	return &Memory{Around: around, Now: m.Now, of: m}
}

// Backup copies all objects. restore replaces the store's objects with the copies, which get new modification
// times and tags.
func (m *Memory) Backup() (restore func()) {
	m = m.home()
	m.mu.Lock()
	defer m.mu.Unlock()
	saved := maps.Clone(m.objects)
	return func() {
		m.mu.Lock()
		defer m.mu.Unlock()
		clear(m.objects)
		for key, o := range saved {
			m.put(key, o.data)
		}
	}
}

// home returns the store that holds the objects.
func (m *Memory) home() *Memory {
	if m.of != nil {
		return m.of
	}
	return m
}

type object struct {
	data     []byte
	tag      backend.Tag
	modified time.Time
}

var _ backend.Store = (*Memory)(nil)

// String implements backend.Store.
func (m *Memory) String() string { return "memory" }

// Local implements backend.Store.
func (m *Memory) Local() bool { return false }

// Close implements backend.Store.
func (m *Memory) Close() error { return nil }

func (m *Memory) do(ctx context.Context, op, key string, f func() error) error {
	locked := func() error {
		m.home().mu.Lock()
		defer m.home().mu.Unlock()
		return f()
	}
	err := ctx.Err()
	if err == nil && m.Around != nil {
		err = m.Around(op, key, locked)
	} else if err == nil {
		err = locked()
	}
	if err != nil {
		return fmt.Errorf("%s %s in memory: %w", op, key, err)
	}
	return nil
}

// ReadRange implements backend.Store.
func (m *Memory) ReadRange(ctx context.Context, key string, off, length int64) (b []byte, err error) {
	err = m.do(ctx, "ReadRange", key, func() error {
		o, ok := m.home().objects[key]
		if !ok {
			return backend.ErrNotFound
		}
		if off < 0 || length < 0 || off > int64(len(o.data))-length {
			return fmt.Errorf("%d bytes at %d of %d", length, off, len(o.data))
		}
		b = bytes.Clone(o.data[off : off+length])
		return nil
	})
	return b, err
}

// Read implements backend.Store.
func (m *Memory) Read(ctx context.Context, key string, known backend.Tag) (b []byte, tag backend.Tag, err error) {
	err = m.do(ctx, "Read", key, func() error {
		o, ok := m.home().objects[key]
		if !ok {
			return backend.ErrNotFound
		}
		if tag = o.tag; tag == known {
			return backend.ErrNotModified
		}
		b = bytes.Clone(o.data)
		return nil
	})
	return b, tag, err
}

// Stat implements backend.Store.
func (m *Memory) Stat(ctx context.Context, key string) (out backend.Object, err error) {
	err = m.do(ctx, "Stat", key, func() error {
		o, ok := m.home().objects[key]
		if !ok {
			return backend.ErrNotFound
		}
		out = backend.Object{Key: key, Size: int64(len(o.data)), Modified: o.modified}
		return nil
	})
	return out, err
}

func (m *Memory) put(key string, data []byte) backend.Tag {
	m = m.home()
	if m.objects == nil {
		m.objects = map[string]object{}
	}
	now := time.Now
	if m.Now != nil {
		now = m.Now
	}
	m.tags++
	o := object{bytes.Clone(data), backend.Tag(fmt.Sprint(m.tags)), now()}
	m.objects[key] = o
	return o.tag
}

// Put implements backend.Store.
func (m *Memory) Put(ctx context.Context, key string, data []byte) error {
	return m.do(ctx, "Put", key, func() error { m.put(key, data); return nil })
}

// Swap implements backend.Store.
func (m *Memory) Swap(ctx context.Context, key string, data []byte, old backend.Tag) (tag backend.Tag, err error) {
	err = m.do(ctx, "Swap", key, func() error {
		if m.home().objects[key].tag != old {
			return backend.ErrConflict
		}
		tag = m.put(key, data)
		return nil
	})
	return tag, err
}

// Delete implements backend.Store.
func (m *Memory) Delete(ctx context.Context, keys ...string) error {
	for _, key := range keys {
		if err := m.do(ctx, "Delete", key, func() error { delete(m.home().objects, key); return nil }); err != nil {
			return err
		}
	}
	return nil
}

// List implements backend.Store.
func (m *Memory) List(ctx context.Context, prefix string, fn func(backend.Object) error) error {
	var all []backend.Object
	err := m.do(ctx, "List", prefix, func() error {
		for _, key := range slices.Sorted(maps.Keys(m.home().objects)) {
			if o := m.home().objects[key]; strings.HasPrefix(key, prefix) {
				all = append(all, backend.Object{Key: key, Size: int64(len(o.data)), Modified: o.modified})
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	for _, o := range all {
		if err := fn(o); err != nil {
			return err
		}
	}
	return nil
}

// Folders implements backend.Store.
func (m *Memory) Folders(ctx context.Context, prefix string) (out []string, err error) {
	err = m.do(ctx, "Folders", prefix, func() error {
		for key := range m.home().objects {
			if rest, ok := strings.CutPrefix(key, prefix); ok {
				if name, _, ok := strings.Cut(rest, "/"); ok {
					out = append(out, name)
				}
			}
		}
		slices.Sort(out)
		out = slices.Compact(out)
		return nil
	})
	return out, err
}

// Create implements backend.Store.
func (m *Memory) Create(ctx context.Context, key string) (backend.Writer, error) {
	return &writer{m: m, ctx: ctx, key: key}, ctx.Err()
}

type writer struct {
	m   *Memory
	ctx context.Context
	key string
	bytes.Buffer
}

// Commit implements backend.Writer.
func (w *writer) Commit() error {
	return w.m.do(w.ctx, "Create", w.key, func() error { w.m.put(w.key, w.Bytes()); return nil })
}

// Abort implements backend.Writer.
func (w *writer) Abort() {}
