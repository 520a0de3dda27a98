package local

import (
	"context"
	"errors"
	"io/fs"
	"path"
	"slices"
	"strings"
	"syscall"

	"github.com/clewtrace/clew/storage/backend"
)

// List implements backend.Store.
func (s *Store) List(ctx context.Context, prefix string, fn func(backend.Object) error) error {
	dir, _ := path.Split(prefix)
	return s.walk(ctx, dir, prefix, fn)
}

// walk calls fn for the objects under dir whose keys start with prefix. dir is empty or ends with a slash.
func (s *Store) walk(ctx context.Context, dir, prefix string, fn func(backend.Object) error) error {
	if err := ctx.Err(); err != nil {
		return s.failed("list", dir, err)
	}
	keys, err := s.entries(dir)
	if err != nil {
		return s.failed("list", dir, err)
	}
	for _, key := range keys {
		switch {
		case !strings.HasPrefix(key, prefix) && !strings.HasPrefix(prefix, key):
		case strings.HasSuffix(key, "/"):
			if err := s.walk(ctx, key, prefix, fn); err != nil {
				return err
			}
		case strings.HasPrefix(key, prefix):
			o, err := s.Stat(ctx, key)
			if errors.Is(err, fs.ErrNotExist) {
				continue // deleted since
			}
			if err != nil {
				return err
			}
			if err := fn(o); err != nil {
				return err
			}
		}
	}
	return nil
}

// entries returns the keys of a folder's files and subfolders, sorted. The key of a subfolder ends with a
// slash. A folder that does not exist has no entries.
func (s *Store) entries(dir string) ([]string, error) {
	at := path.Join(s.root, dir)
	names, err := s.fs.ReadDir(at)
	if len(names) == 0 && s.isGone() {
		return nil, ErrGone
	}
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	out := names[:0]
	for _, n := range names {
		if dir == "" && n == stagingFolder || dir != "" && strings.HasSuffix(n, oldStagingSuffix) {
			continue
		}
		st, err := s.fs.Stat(path.Join(at, n))
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return nil, err
		}
		if st.Dir {
			n += "/"
		}
		out = append(out, dir+n)
	}
	slices.Sort(out)
	return out, nil
}

// Folders implements backend.Store.
func (s *Store) Folders(ctx context.Context, prefix string) ([]string, error) {
	if err := ctx.Err(); err != nil {
		return nil, s.failed("list", prefix, err)
	}
	keys, err := s.entries(prefix)
	if err != nil {
		return nil, s.failed("list", prefix, err)
	}
	var out []string
	for _, key := range keys {
		if name, ok := strings.CutSuffix(key[len(prefix):], "/"); ok {
			out = append(out, name)
		}
	}
	slices.Sort(out)
	return out, nil
}

// Delete implements backend.Store. It also removes folders that become empty.
func (s *Store) Delete(ctx context.Context, keys ...string) error {
	left := map[string]bool{} // folders from which a file was deleted
	var errs []error
	for _, key := range keys {
		name, err := s.file(key)
		if err == nil {
			err = ctx.Err()
		}
		if err == nil && s.lock == nil {
			err = errReadOnly
		}
		if err == nil {
			err = s.fs.Remove(name)
		}
		switch {
		case err == nil:
			left[path.Dir(name)] = true
		case !errors.Is(err, fs.ErrNotExist) || s.isGone():
			errs = append(errs, s.failed("delete", key, err))
		}
	}
	for dir := range left {
		for dir != s.root && s.fs.Remove(dir) == nil {
			s.forget(dir)
			dir = path.Dir(dir)
		}
		if err := s.syncFolder(dir); err != nil && !errors.Is(err, fs.ErrNotExist) {
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}
