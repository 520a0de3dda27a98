package local

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"syscall"

	"github.com/clewtrace/clew/internal/prefetch"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/block"
)

// maxRead bounds what Read returns.
const maxRead = 64 << 20

// populatedFrom is the size from which the memory pages of a read are faulted in all at once.
const populatedFrom = 64 << 10

// ReadRange implements backend.Store.
func (s *Store) ReadRange(ctx context.Context, key string, off, length int64) ([]byte, error) {
	name, err := s.file(key)
	if err == nil {
		err = ctx.Err()
	}
	var b []byte
	if err == nil {
		b, err = s.readFile(name, func(size int64) (int64, int64, error) {
			if off < 0 || length < 0 || off > size-length { // check before allocating
				return 0, 0, fmt.Errorf("%d bytes at %d: the file has %d: %w", length, off, size, io.ErrUnexpectedEOF)
			}
			return off, length, nil
		})
	}
	if err != nil {
		return nil, s.failed("read", key, err)
	}
	return b, nil
}

// ReadRanges implements block.RangeReader. It opens the file once.
func (s *Store) ReadRanges(ctx context.Context, key string, ranges []block.Range) error {
	name, err := s.file(key)
	if err == nil {
		err = ctx.Err()
	}
	if err == nil {
		err = s.readRanges(name, ranges)
	}
	if err != nil {
		return s.failed("read", key, err)
	}
	return nil
}

func (s *Store) readRanges(name string, ranges []block.Range) (err error) {
	f, err := s.fs.Open(name)
	if err != nil {
		return missing(err)
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	for _, r := range ranges {
		switch n, err := f.ReadAt(r.Into, r.Off); {
		case n == len(r.Into):
		case errors.Is(err, io.EOF):
			return fmt.Errorf("%d bytes at %d: the file has %d of them: %w", len(r.Into), r.Off, n, io.ErrUnexpectedEOF)
		default:
			return err
		}
	}
	return nil
}

// Read implements backend.Store. The tag is a hash of the bytes. The data that it returns is durable, even
// if the writing process was killed before its sync.
func (s *Store) Read(ctx context.Context, key string, known backend.Tag) ([]byte, backend.Tag, error) {
	name, err := s.file(key)
	if err == nil {
		err = ctx.Err()
	}
	if err != nil {
		return nil, "", s.failed("read", key, err)
	}
	l := s.swap(key)
	l.RLock()
	defer l.RUnlock()
	b, err := s.readWhole(name)
	if err == nil && s.lock != nil {
		err = s.syncInherited(path.Dir(name))
	}
	if err != nil {
		return nil, "", s.failed("read", key, err)
	}
	tag := tagOf(b)
	if tag == known {
		return nil, tag, backend.ErrNotModified
	}
	return b, tag, nil
}

func tagOf(b []byte) backend.Tag {
	sum := sha256.Sum256(b)
	return backend.Tag(sum[:])
}

// readWhole reads a file of at most maxRead bytes.
func (s *Store) readWhole(name string) ([]byte, error) {
	return s.readFile(name, func(size int64) (int64, int64, error) {
		if size > maxRead {
			return 0, 0, fmt.Errorf("%d bytes, more than %d", size, int64(maxRead))
		}
		return 0, size, nil
	})
}

// readFile reads the range that the function which selects, given the file's size.
func (s *Store) readFile(name string, which func(size int64) (off, length int64, err error)) (b []byte, err error) {
	f, err := s.fs.Open(name)
	if err != nil {
		return nil, missing(err)
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	size, err := f.Size()
	if err != nil {
		return nil, err
	}
	off, length, err := which(size)
	if err != nil {
		return nil, err
	}
	b = make([]byte, length)
	if length >= populatedFrom {
		prefetch.Pages(b)
	}
	if _, err := f.ReadAt(b, off); err != nil && (length > 0 || !errors.Is(err, io.EOF)) {
		return nil, err
	}
	return b, nil
}

// Stat implements backend.Store.
func (s *Store) Stat(ctx context.Context, key string) (backend.Object, error) {
	name, err := s.file(key)
	if err == nil {
		err = ctx.Err()
	}
	if err != nil {
		return backend.Object{}, s.failed("stat", key, err)
	}
	st, err := s.fs.Stat(name)
	if err == nil && st.Dir {
		err = fs.ErrNotExist
	}
	if err != nil {
		return backend.Object{}, s.failed("stat", key, missing(err))
	}
	return backend.Object{Key: key, Size: st.Size, Modified: st.Modified}, nil
}

// missing converts the errors for a folder in place of a file, or a file in place of a folder, to
// ErrNotFound.
func missing(err error) error {
	if errors.Is(err, syscall.EISDIR) || errors.Is(err, syscall.ENOTDIR) {
		return fmt.Errorf("%w: %w", backend.ErrNotFound, err)
	}
	return err
}
