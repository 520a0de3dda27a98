package diskcache

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/block"
)

// Store reads ranges of blocks through a cache.
type Store struct {
	backend.Store
	cache *Cache
}

// Before returns s with the cache in front of it. Only queries use the cache: merges read each block once,
// and verification must read the store itself.
func (c *Cache) Before(s backend.Store) *Store { return &Store{s, c} }

// isPart reports whether key is a block object that is read in ranges, and so can be cached.
func isPart(key string) bool {
	folder, _, ok := strings.Cut(key, "/blocks/")
	return ok && folder != "" && !strings.Contains(folder, "/") && strings.Count(key, "/") == 3 && !strings.HasSuffix(key, "/"+block.MetaObject)
}

// ReadRange implements backend.Store.
func (s *Store) ReadRange(ctx context.Context, key string, off, length int64) ([]byte, error) {
	if off < 0 || length <= 0 || !block.IsQuery(ctx) || !isPart(key) {
		return s.Store.ReadRange(ctx, key, off, length)
	}
	r := reader{cache: s.cache, store: s.Store, key: key}
	defer r.close()
	return r.read(ctx, off, length, nil)
}

var _ block.CachedObjects = (*Store)(nil)

// Cached implements block.CachedObjects.
func (s *Store) Cached(ctx context.Context, key string, off, length int64) bool {
	return s.cache.has(key, off, off+length) && block.IsQuery(ctx)
}

// ReadRanges implements block.CachedObjects.
func (s *Store) ReadRanges(ctx context.Context, key string, ranges []block.Range) error {
	r := reader{cache: s.cache, store: s.Store, key: key}
	defer r.close()
	for _, one := range ranges {
		if _, err := r.read(ctx, one.Off, int64(len(one.Into)), one.Into); err != nil {
			return err
		}
	}
	return nil
}

// Delete implements backend.Store. It first evicts the affected blocks from the cache.
func (s *Store) Delete(ctx context.Context, keys ...string) error {
	for _, key := range keys {
		if isPart(key) {
			s.cache.Forget(blockOf(key))
		}
	}
	return s.Store.Delete(ctx, keys...)
}

// DropUploads implements backend.Uploads.
func (s *Store) DropUploads(ctx context.Context, prefix string, before time.Time) (int, error) {
	if u, ok := s.Store.(backend.Uploads); ok {
		return u.DropUploads(ctx, prefix, before)
	}
	return 0, nil
}

// Close implements backend.Store.
func (s *Store) Close() error { return errors.Join(s.cache.Close(), s.Store.Close()) }
