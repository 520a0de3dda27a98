package s3

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"net/http"
	"strings"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/encrypt"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/bucket"
)

// getOptions returns the options for every read.
func (s *Store) getOptions() (o minio.GetObjectOptions) {
	if s.encryption != nil && s.encryption.Type() == encrypt.SSEC {
		o.ServerSideEncryption = s.encryption
	}
	return o
}

// ReadRange implements backend.Store.
func (s *Store) ReadRange(ctx context.Context, key string, off, length int64) ([]byte, error) {
	b, err := s.readRange(bucket.WithTenant(ctx, key), key, off, length)
	if err != nil {
		return nil, s.failed("read", key, err)
	}
	return b, nil
}

func (s *Store) readRange(ctx context.Context, key string, off, length int64) ([]byte, error) {
	name, err := s.object(key)
	if err != nil {
		return nil, err
	}
	if off < 0 || length < 0 || off > math.MaxInt64-length {
		return nil, errRange(off, length)
	}
	if length == 0 { // HTTP cannot express an empty range
		o, err := s.stat(ctx, name)
		if err == nil && off > o.Size {
			err = errRange(off, length)
		}
		return []byte{}, err
	}
	opts := s.getOptions()
	if err := opts.SetRange(off, off+length-1); err != nil {
		return nil, err
	}
	o, err := s.get(ctx, name, opts, length, func(size int64) error {
		if size != length {
			return errRange(off, length)
		}
		return nil
	})
	return o.data, err
}

// errRange returns the error for a range that is outside the object.
func errRange(off, length int64) error {
	return minio.ErrorResponse{StatusCode: http.StatusRequestedRangeNotSatisfiable, Code: "InvalidRange", Message: fmt.Sprintf("the object is too short for %d bytes at offset %d", length, off)}
}

// Read implements backend.Store. Tags are ETags.
func (s *Store) Read(ctx context.Context, key string, known backend.Tag) ([]byte, backend.Tag, error) {
	name, err := s.object(key)
	opts := s.getOptions()
	if err == nil && known != "" {
		err = opts.SetMatchETagExcept(string(known))
	}
	var o content
	if err == nil {
		o, err = s.get(bucket.WithTenant(ctx, key), name, opts, 0, func(size int64) error {
			if size > bucket.MaxRead {
				return fmt.Errorf("%w: %d bytes, more than %d", bucket.ErrLarge, size, int64(bucket.MaxRead))
			}
			return nil
		})
	}
	var answer minio.ErrorResponse
	if errors.As(err, &answer) && answer.StatusCode == http.StatusNotModified || err == nil && known != "" && o.tag == known {
		return nil, known, backend.ErrNotModified // not all servers heed the condition
	}
	if err == nil && o.tag == "" {
		// SeaweedFS reads folders as empty objects.
		if _, err = s.stat(bucket.WithTenant(ctx, key), name); err == nil {
			err = bucket.ErrNoTag
		}
	}
	if err != nil {
		return nil, "", s.failed("read", key, err)
	}
	return o.data, o.tag, nil
}

// tagOf normalizes an ETag. It removes the weak prefix that a proxy adds when it modifies a response,
// because a conditional write never matches a weak ETag.
func tagOf(etag string) backend.Tag {
	return backend.Tag(strings.Trim(strings.TrimPrefix(etag, "W/"), `"`))
}

// content is an object, or a part of one.
type content struct {
	data []byte
	tag  backend.Tag
}

// get reads length bytes, or the whole object if length is 0. check can reject the size of the response.
func (s *Store) get(ctx context.Context, name string, opts minio.GetObjectOptions, length int64, check func(size int64) error) (c content, err error) {
	err = s.try(ctx, func() error {
		c, err = bucket.Hedged(ctx, s.client, length, func(ctx context.Context) (content, error) { return s.getOnce(ctx, name, opts, length, check) })
		return err
	})
	return c, err
}

func (s *Store) getOnce(ctx context.Context, name string, opts minio.GetObjectOptions, length int64, check func(size int64) error) (content, error) {
	body, info, _, err := s.core.GetObject(ctx, s.cfg.Bucket, name, opts)
	if err != nil {
		return content{}, err
	}
	defer body.Close()
	data, err := bucket.ReadBody(body, info.Size, cmp.Or(length, bucket.MaxRead), check)
	return content{data, tagOf(info.ETag)}, err
}

// Stat implements backend.Store.
func (s *Store) Stat(ctx context.Context, key string) (backend.Object, error) {
	name, err := s.object(key)
	var o minio.ObjectInfo
	if err == nil {
		o, err = s.stat(bucket.WithTenant(ctx, key), name)
	}
	if err != nil {
		return backend.Object{}, s.failed("stat", key, err)
	}
	return backend.Object{Key: key, Size: o.Size, Modified: o.LastModified}, nil
}

func (s *Store) stat(ctx context.Context, name string) (o minio.ObjectInfo, err error) {
	err = s.try(ctx, func() error {
		o, err = s.core.StatObject(ctx, s.cfg.Bucket, name, s.getOptions())
		if status := minio.ToErrorResponse(err).StatusCode; status == http.StatusBadRequest || status == http.StatusForbidden {
			err = s.refusalReason(ctx, name, err)
		}
		return err
	})
	return o, err
}

// refusalReason finds out why a HEAD request was refused. A HEAD response has no body with an error code,
// so it sends a GET for one byte.
func (s *Store) refusalReason(ctx context.Context, name string, refused error) error {
	opts := s.getOptions()
	if err := opts.SetRange(0, 0); err != nil {
		return err
	}
	body, _, _, err := s.core.GetObject(ctx, s.cfg.Bucket, name, opts)
	if err != nil {
		return err
	}
	body.Close()
	return refused
}
