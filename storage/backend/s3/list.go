package s3

import (
	"context"
	"errors"
	"iter"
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

// Delete implements backend.Store.
func (s *Store) Delete(ctx context.Context, keys ...string) error {
	if len(keys) > 0 { // the keys belong to one block, and so to one tenant
		ctx = bucket.WithTenant(ctx, keys[0])
	}
	names := make([]string, 0, len(keys))
	for _, key := range keys {
		name, err := s.Name(key)
		if err != nil {
			return s.failed("delete", key, err)
		}
		names = append(names, name)
	}
	remove := func() (err error) {
		names, err = s.deleteOnce(ctx, names)
		return err
	}
	for len(names) > 0 {
		err := s.try(ctx, func() error { return s.client.Pacer.Change(ctx, remove, tooSoon, names...) })
		if err != nil {
			return s.failed("delete", strings.TrimPrefix(names[0], s.Prefix()), err)
		}
	}
	return nil
}

// deleteOnce sends one round of deletions. It returns the names that were not deleted, and the error for
// the first of them.
func (s *Store) deleteOnce(ctx context.Context, names []string) (left []string, err error) {
	results, err := s.core.RemoveObjectsWithIter(ctx, s.cfg.Bucket, objects(names), minio.RemoveObjectsOptions{})
	if err != nil {
		return names, err
	}
	for r := range results {
		if r.Err == nil || minio.ToErrorResponse(r.Err).Code == minio.NoSuchKey {
			continue
		}
		if r.ObjectName == "" { // the whole request failed
			return names, r.Err
		}
		left = append(left, r.ObjectName)
		if err == nil {
			err = r.Err
		}
	}
	if err == nil && ctx.Err() != nil {
		return names, ctx.Err()
	}
	return left, err
}

func objects(names []string) iter.Seq[minio.ObjectInfo] {
	return func(yield func(minio.ObjectInfo) bool) {
		for _, n := range names {
			if !yield(minio.ObjectInfo{Key: n}) {
				return
			}
		}
	}
}
