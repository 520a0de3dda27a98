package local

import (
	"context"
	"errors"
	"io/fs"
	"path"
	"strconv"

	"github.com/clewtrace/clew/internal/vfs"
	"github.com/clewtrace/clew/storage/backend"
)

var errReadOnly = errors.New("the store is open read-only")

// writer writes an object to a staging file, and renames the file on commit.
type writer struct {
	s         *Store
	key       string
	from, to  string
	file      vfs.File
	committed bool
}

// Create implements backend.Store.
func (s *Store) Create(ctx context.Context, key string) (backend.Writer, error) {
	w, err := s.create(ctx, key)
	if err != nil {
		return nil, s.failed("create", key, err)
	}
	return w, nil
}

func (s *Store) create(ctx context.Context, key string) (*writer, error) {
	to, err := s.file(key)
	if err != nil {
		return nil, err
	}
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	if s.lock == nil {
		return nil, errReadOnly
	}
	w := &writer{s: s, key: key, to: to, from: path.Join(s.root, stagingFolder, strconv.FormatUint(s.files.Add(1), 10))}
	w.file, err = s.fs.Create(w.from)
	if err != nil {
		return nil, err
	}
	return w, nil
}

// Write implements backend.Writer.
func (w *writer) Write(b []byte) (int, error) { return w.file.Write(b) }

// Commit implements backend.Writer.
func (w *writer) Commit() error { return w.named(w.commit(false)) }

// CommitEarly implements backend.DeferredSyncWriter.
func (w *writer) CommitEarly() error { return w.named(w.commit(true)) }

func (w *writer) named(err error) error {
	if err != nil {
		return w.s.failed("create", w.key, err)
	}
	return nil
}

func (w *writer) commit(early bool) error {
	err := w.file.Sync()
	if err == nil {
		err = w.s.rename(w.from, w.to, early)
	}
	w.committed = err == nil
	if err != nil {
		w.Abort()
		return err
	}
	return w.file.Close()
}

// Abort implements backend.Writer.
func (w *writer) Abort() {
	if w.committed || w.file == nil {
		return
	}
	w.file.Close()
	w.file = nil
	_ = w.s.fs.Remove(w.from) // if this fails, the next start removes it
}

// Put implements backend.Store.
func (s *Store) Put(ctx context.Context, key string, data []byte) error {
	w, err := s.create(ctx, key)
	if err == nil {
		err = w.put(data)
	}
	if err != nil {
		return s.failed("write", key, err)
	}
	return nil
}

// put writes and commits, or aborts.
func (w *writer) put(data []byte) error {
	if _, err := w.file.Write(data); err != nil {
		w.Abort()
		return err
	}
	return w.commit(false)
}

// Swap implements backend.Store.
func (s *Store) Swap(ctx context.Context, key string, data []byte, old backend.Tag) (backend.Tag, error) {
	if err := s.replace(ctx, key, data, old); err != nil {
		return "", s.failed("replace", key, err)
	}
	return tagOf(data), nil
}

func (s *Store) replace(ctx context.Context, key string, data []byte, old backend.Tag) error {
	l := s.swap(key)
	l.Lock()
	defer l.Unlock()
	w, err := s.create(ctx, key)
	if err != nil {
		return err
	}
	var now backend.Tag
	b, err := s.readWhole(w.to)
	switch {
	case err == nil:
		now = tagOf(b)
	case !errors.Is(err, fs.ErrNotExist):
		w.Abort()
		return err
	}
	if now != old {
		w.Abort()
		return backend.ErrConflict
	}
	return w.put(data)
}
