package s3

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"net/http"

	"github.com/minio/minio-go/v7"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/bucket"
)

// putOptions returns the options for every write. The signature covers a hash of the payload, so the
// server detects corruption in transit.
func (s *Store) putOptions() minio.PutObjectOptions {
	return minio.PutObjectOptions{ServerSideEncryption: s.encryption, DisableContentSha256: true}
}

// putOnce writes an object in one request, as soon as the server allows another change of it, and returns its tag.
func (s *Store) putOnce(ctx context.Context, name string, data []byte, opts minio.PutObjectOptions) (backend.Tag, error) {
	var info minio.UploadInfo
	put := func() (err error) {
		info, err = s.core.PutObject(ctx, s.cfg.Bucket, name, bytes.NewReader(data), int64(len(data)), "", hash(data), opts)
		return err
	}
	err := s.client.Pacer.Change(ctx, put, tooSoon, name)
	return tagOf(info.ETag), err
}

func hash(data []byte) string {
	sum := sha256.Sum256(data)
	return hex.EncodeToString(sum[:])
}

// Put implements backend.Store.
func (s *Store) Put(ctx context.Context, key string, data []byte) error {
	name, err := s.Name(key)
	if err == nil {
		err = s.put(bucket.WithTenant(ctx, key), name, data)
	}
	if err != nil {
		return s.failed("write", key, err)
	}
	return nil
}

func (s *Store) put(ctx context.Context, name string, data []byte) error {
	return s.try(ctx, func() error {
		_, err := s.putOnce(ctx, name, data, s.putOptions())
		return err
	})
}

// Swap implements backend.Store with one conditional PUT. It resends the request only if the server
// reports that it rejected the request unprocessed. The size is limited because not all servers support
// conditions on multipart uploads.
func (s *Store) Swap(ctx context.Context, key string, data []byte, old backend.Tag) (backend.Tag, error) {
	name, err := s.Name(key)
	if err == nil && s.noConditionalWrites.Load() {
		err = backend.ErrNoConditions
	}
	if err == nil && len(data) > bucket.MaxSwap {
		err = fmt.Errorf("%w: %d bytes, more than %d", bucket.ErrLarge, len(data), bucket.MaxSwap)
	}
	var tag backend.Tag
	if err == nil {
		ctx = bucket.WithTenant(ctx, key)
		opts := s.putOptions()
		if old == "" {
			opts.SetMatchETagExcept("*")
		} else {
			opts.SetMatchETag(string(old))
		}
		for attempt := 1; ; attempt++ {
			tag, err = s.putOnce(ctx, name, data, opts)
			again := attempt < s.cfg.MaxAttempts && err != nil
			if again && kindOf(err) == kindClock && attempt == 1 {
				continue // rejected unprocessed; the clock offset is now known
			}
			if !again || !tooSoon(err) {
				break
			}
			s.client.Metrics.Retries.Inc()
		}
	}
	if err == nil && tag == "" {
		err = bucket.ErrNoTag
	}
	if err != nil {
		return "", s.failed("replace", key, conflict(err))
	}
	return tag, nil
}

// tooSoon reports whether the server throttled a change with status 429, which it sends before it processes
// the request.
func tooSoon(err error) bool {
	var answer minio.ErrorResponse
	return errors.As(err, &answer) && answer.StatusCode == http.StatusTooManyRequests
}

// conflict converts the error response to a conditional write into backend.ErrConflict or
// backend.ErrNoConditions.
func conflict(err error) error {
	var answer minio.ErrorResponse
	if !errors.As(err, &answer) {
		return err
	}
	switch answer.StatusCode {
	case http.StatusPreconditionFailed, http.StatusConflict:
		return fmt.Errorf("%w (%s)", backend.ErrConflict, answer.Code)
	case http.StatusNotFound:
		if answer.Code != minio.NoSuchBucket {
			return fmt.Errorf("%w: it is gone", backend.ErrConflict)
		}
	case http.StatusNotImplemented:
		return fmt.Errorf("%w: %w", backend.ErrNoConditions, err)
	}
	return err
}
