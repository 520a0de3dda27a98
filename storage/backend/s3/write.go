package s3

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"net/http"
	"regexp"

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

// Swap implements backend.Store with a conditional PUT. The size is limited because not all servers support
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
		tag, err = s.swap(bucket.WithTenant(ctx, key), name, data, old)
	}
	if err == nil && tag == "" {
		err = bucket.ErrNoTag
	}
	if err != nil {
		return "", s.failed("replace", key, err)
	}
	return tag, nil
}

func (s *Store) swap(ctx context.Context, name string, data []byte, old backend.Tag) (backend.Tag, error) {
	send := func(c bucket.Conditional) (backend.Tag, error) {
		tag, err := s.putOnce(ctx, name, data, s.conditionalOptions(c))
		return tag, conflict(s.renewing(err))
	}
	return s.client.TryConditional(ctx, old, send, func() (bucket.Version, error) {
		o, err := s.statOnce(ctx, name)
		return bucket.Version{Tag: tagOf(o.ETag), Mark: o.UserMetadata[writeMarker]}, s.renewing(err)
	})
}

func (s *Store) conditionalOptions(c bucket.Conditional) minio.PutObjectOptions {
	opts := s.putOptions()
	opts.UserMetadata = map[string]string{writeMarker: c.Mark}
	if c.Old == "" {
		opts.SetMatchETagExcept("*")
		return opts
	}
	opts.SetMatchETag(string(c.Old))
	if s.bareTags.Load() {
		// minio-go has no option to leave out the quotes, but Header shares its values with opts.
		opts.Header()["If-Match"][0] = string(c.Old)
	}
	return opts
}

// writeMarker is the metadata key whose unique value lets a writer recognize the object that it wrote.
const writeMarker = "Clew-Upload"

func tooSoon(err error) bool { return kindOf(err) == bucket.TooSoon }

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
	}
	if lacksConditions(answer) {
		return fmt.Errorf("%w: %w", backend.ErrNoConditions, err)
	}
	return err
}

// lacksConditions reports whether the response to a conditional write says that the server does not have them. With
// status 400, only the code or the message tells that from other faults of a request.
func lacksConditions(answer minio.ErrorResponse) bool {
	if answer.StatusCode == http.StatusNotImplemented || answer.Code == "NotImplemented" {
		return true
	}
	return answer.StatusCode == http.StatusBadRequest && aboutConditions.MatchString(answer.Message) && aboutSupport.MatchString(answer.Message)
}

var (
	aboutConditions = regexp.MustCompile(`(?i)conditional|if-(none-)?match`)
	aboutSupport    = regexp.MustCompile(`(?i)(not |un)(supported|implemented)|not support`)
)
