package logouts

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"sync"
	"time"

	"github.com/clewtrace/clew/internal/statefile"
	"github.com/clewtrace/clew/internal/vfs"
)

// SpoolFile is the name of the file of Spooled in a data directory.
const SpoolFile = "logouts.pending"

// Spooled returns a Source that keeps in a file what source has failed to store, so that a logout during an outage
// survives a restart. The file exists only until source has its entries.
func Spooled(source Source, disk vfs.FS, file string) Source {
	s := &spool{source: source, disk: disk, file: file}
	return s.exchange
}

type spool struct {
	source Source
	disk   vfs.FS
	file   string

	mu      sync.Mutex
	isRead  bool
	pending List // the content of the file
}

func (s *spool) exchange(ctx context.Context, add List) (List, error) {
	pending, unread := s.read()
	add = merge(time.Now(), pending, add)
	got, err := s.source(ctx, add)
	got = merge(time.Now(), got)
	if err != nil { // got may have entries that are only in the memory of a frontend
		err = errors.Join(err, unread, s.update(func(old List) List { return merge(time.Now(), old, add) }))
		return merge(time.Now(), got, add), err
	}
	_ = s.update(func(old List) List { return merge(time.Now(), got.lacking(old)) }) // a leftover is only sent again
	return got, nil
}

// read returns the pending entries. A damaged file has none, and the next failure replaces it.
func (s *spool) read() (List, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.isRead {
		return s.pending, nil
	}
	raw, err := statefile.Read(s.disk, s.file)
	if err == nil {
		s.pending, err = decode(raw)
	}
	if s.isRead = err == nil || errors.Is(err, fs.ErrNotExist) || errors.Is(err, errDamaged); !s.isRead {
		return nil, fmt.Errorf("read %s: %w", s.file, err)
	}
	return s.pending, nil
}

// update writes the file if its entries change. It leaves a file alone that it could not read.
func (s *spool) update(change func(List) List) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	next := change(s.pending)
	if !s.isRead || slices.Equal(next, s.pending) {
		return nil
	}
	if err := s.write(next); err != nil && (len(next) > 0 || !errors.Is(err, fs.ErrNotExist)) {
		return fmt.Errorf("keep logouts in %s: %w", s.file, err)
	}
	s.pending = next
	return nil
}

func (s *spool) write(l List) error {
	if len(l) == 0 {
		return s.disk.Remove(s.file)
	}
	raw, err := encode(l)
	if err != nil {
		return err
	}
	if err := s.disk.MkdirAll(path.Dir(s.file)); err != nil { // a gateway has nothing else in its data directory
		return err
	}
	return statefile.Replace(s.disk, s.file, raw)
}
