package s3

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"strings"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/encrypt"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/bucket"
)

// reads implements bucket.ReadDriver. Tags are ETags.
type reads struct{ s *Store }

func (r reads) String() string { return fmt.Sprintf("bucket %s at %s", r.s.cfg.Bucket, r.s.endpoint) }

func (r reads) Get(ctx context.Context, name string, off, length int64, known backend.Tag) (c bucket.Content, err error) {
	opts := r.s.getOptions()
	if length > 0 {
		err = opts.SetRange(off, off+length-1)
	} else if known != "" {
		err = opts.SetMatchETagExcept(string(known))
	}
	if err != nil {
		return c, err
	}
	body, info, _, err := r.s.core.GetObject(ctx, r.s.cfg.Bucket, name, opts)
	if err != nil {
		return c, classified(r.s.renewing(err))
	}
	tag := tagOf(info.ETag)
	if length == 0 && tag == "" {
		body.Close()
		// SeaweedFS reads folders as empty objects.
		_, err := r.Stat(ctx, name)
		return c, cmp.Or(err, bucket.ErrNoTag)
	}
	return bucket.Content{Body: body, Size: info.Size, Tag: tag}, nil
}

func (r reads) Stat(ctx context.Context, name string) (backend.Object, error) {
	o, err := r.s.statOnce(ctx, name)
	if err != nil {
		return backend.Object{}, classified(r.s.renewing(err))
	}
	return backend.Object{Size: o.Size, Modified: o.LastModified}, nil
}

// getOptions returns the options for every read.
func (s *Store) getOptions() (o minio.GetObjectOptions) {
	if s.encryption != nil && s.encryption.Type() == encrypt.SSEC {
		o.ServerSideEncryption = s.encryption
	}
	return o
}

// tagOf normalizes an ETag. It removes the weak prefix that a proxy adds when it modifies a response,
// because a conditional write never matches a weak ETag.
func tagOf(etag string) backend.Tag {
	return backend.Tag(strings.Trim(strings.TrimPrefix(etag, "W/"), `"`))
}

func (s *Store) statOnce(ctx context.Context, name string) (minio.ObjectInfo, error) {
	o, err := s.core.StatObject(ctx, s.cfg.Bucket, name, s.getOptions())
	status := minio.ToErrorResponse(err).StatusCode
	if status == http.StatusBadRequest || status == http.StatusForbidden {
		err = s.refusalReason(ctx, name, err)
	}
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
