package s3

import (
	"context"
	"errors"
	"iter"
	"slices"
	"strings"

	"github.com/minio/minio-go/v7"

	"github.com/clewtrace/clew/storage/backend/bucket"
)

// maxBulkDelete is the most objects that S3 deletes in one request.
const maxBulkDelete = 1000

// Delete implements backend.Store. Once a server has refused a bulk delete and accepted single ones, it gets
// only those.
func (s *Store) Delete(ctx context.Context, keys ...string) error {
	if !s.noBulkDelete.Load() {
		if err := s.deleteInBulk(ctx, keys); !refusesRequest(err) {
			return err
		}
	}
	err := s.DeleteEach(ctx, keys, func(ctx context.Context, name string) error {
		if err := s.core.RemoveObject(ctx, s.cfg.Bucket, name, minio.RemoveObjectOptions{}); err != nil {
			return classified(s.renewing(err))
		}
		return nil
	})
	if err == nil {
		s.noBulkDelete.Store(true)
	}
	return err
}

// refusesRequest reports whether the server has refused a bulk delete as a whole. Servers without it do not agree on
// an error. The errors of single objects have no status.
func refusesRequest(err error) bool {
	answer, ok := errors.AsType[minio.ErrorResponse](err)
	return ok && answer.StatusCode != 0 && slices.Contains([]*bucket.Kind{bucket.Denied, bucket.Unsupported, bucket.Refused}, bucket.KindOf(err))
}

func (s *Store) deleteInBulk(ctx context.Context, keys []string) error {
	if len(keys) > 0 { // the keys belong to one block, and so to one tenant
		ctx = bucket.WithTenant(ctx, keys[0])
	}
	all := make([]string, 0, len(keys))
	for _, key := range keys {
		name, err := s.Name(key)
		if err != nil {
			return s.failed("delete", key, err)
		}
		all = append(all, name)
	}
	for names := range slices.Chunk(all, maxBulkDelete) {
		remove := func() (err error) {
			names, err = s.deleteOnce(ctx, names)
			return err
		}
		err := s.try(ctx, func() error { return s.client.Pacer.Change(ctx, remove, tooSoon, names...) })
		if err != nil {
			return s.failed("delete", strings.TrimPrefix(names[0], s.Prefix()), err)
		}
	}
	return nil
}

// deleteOnce sends one bulk delete. It returns the names that were not deleted, and the error for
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
