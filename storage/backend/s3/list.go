package s3

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/minio/minio-go/v7"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/bucket"
)

// stopped wraps an error from the callback of List.
type stopped struct{ error }

func (s stopped) Unwrap() error { return s.error }

// list calls fn for the objects under a prefix. After a transient error it resumes after the last key that
// it has seen.
func (s *Store) list(ctx context.Context, prefix string, recursive bool, fn func(key string, o *minio.ObjectInfo) error) error {
	ctx = bucket.WithTenant(ctx, prefix)
	owner := false
	opts := minio.ListObjectsOptions{Prefix: s.Prefix() + prefix, Recursive: recursive, FetchOwner: &owner}
	once := func() error {
		for o := range s.core.ListObjectsIter(ctx, s.cfg.Bucket, opts) {
			if o.Err != nil {
				return o.Err
			}
			if err := fn(strings.TrimPrefix(o.Key, s.Prefix()), &o); err != nil {
				return stopped{err}
			}
			opts.StartAfter = o.Key
		}
		return ctx.Err()
	}
	err := s.try(ctx, once)
	for last := ""; err != nil && kindOf(err).Temporary && opts.StartAfter != last && ctx.Err() == nil; {
		last = opts.StartAfter // the listing made progress, so reset the attempt count
		err = s.try(ctx, once)
	}
	if stop, ok := errors.AsType[stopped](err); ok {
		return stop.error
	}
	if err != nil {
		return s.failed("list", prefix, err)
	}
	return nil
}

// List implements backend.Store.
func (s *Store) List(ctx context.Context, prefix string, fn func(backend.Object) error) error {
	return s.list(ctx, prefix, true, func(key string, o *minio.ObjectInfo) error {
		if strings.HasSuffix(key, "/") { // a folder placeholder, as web consoles create them
			return nil
		}
		return fn(backend.Object{Key: key, Size: o.Size, Modified: o.LastModified})
	})
}

// Folders implements backend.Store.
func (s *Store) Folders(ctx context.Context, prefix string) (out []string, err error) {
	err = s.list(ctx, prefix, false, func(key string, _ *minio.ObjectInfo) error {
		if name, ok := strings.CutSuffix(key[len(prefix):], "/"); ok && name != "" {
			out = append(out, name)
		}
		return nil
	})
	slices.Sort(out)                // removing the slashes can change the order
	return slices.Compact(out), err // a resumed listing can repeat a folder
}
