package s3

import (
	"cmp"
	"context"
	"strings"
	"sync"
	"time"

	"github.com/minio/minio-go/v7"
)

// uploadsSeen records when this process first saw each multipart upload, by the server's clock. It is used
// for servers, such as SeaweedFS, that do not report when an upload started.
type uploadsSeen struct {
	mu    sync.Mutex
	since map[string]time.Time // by upload ID, for the uploads in the last listing
}

// DropUploads implements backend.Uploads.
func (s *Store) DropUploads(ctx context.Context, prefix string, before time.Time) (dropped int, err error) {
	s.seen.mu.Lock()
	defer s.seen.mu.Unlock()
	known := s.seen.since
	s.seen.since = map[string]time.Time{}
	var key, id string // pagination markers: the last upload listed
	for more := true; more; {
		var page minio.ListMultipartUploadsResult
		err := s.try(ctx, func() (err error) {
			// Send no prefix, because MinIO treats it as the exact key of one object. Limit the page,
			// because MinIO would return 10,000 uploads.
			page, err = s.core.ListMultipartUploads(ctx, s.cfg.Bucket, "", key, id, "", 1000)
			return err
		})
		if err != nil {
			return dropped, s.failed("list uploads", "blocks", err)
		}
		for _, u := range page.Uploads {
			name, ours := strings.CutPrefix(u.Key, s.Prefix())
			if !ours || !strings.Contains(name, "/blocks/") {
				continue
			}
			if u.Initiated.IsZero() {
				u.Initiated = known[u.UploadID]
				if u.Initiated.IsZero() {
					u.Initiated = time.Now().Add(time.Duration(s.clock.ahead.Load()))
				}
				s.seen.since[u.UploadID] = u.Initiated
			}
			if !u.Initiated.Before(before) || !strings.HasPrefix(name, prefix) {
				continue
			}
			err := s.try(ctx, func() error { return s.core.AbortMultipartUpload(ctx, s.cfg.Bucket, u.Key, u.UploadID) })
			if err != nil && minio.ToErrorResponse(err).Code != minio.NoSuchUpload {
				return dropped, s.failed("abort the upload of", name, err)
			}
			dropped++
		}
		// A server that ignores the markers would return the same page forever.
		more = page.IsTruncated && cmp.Or(page.NextKeyMarker, page.NextUploadIDMarker) != "" &&
			(page.NextKeyMarker != key || page.NextUploadIDMarker != id)
		key, id = page.NextKeyMarker, page.NextUploadIDMarker
	}
	return dropped, nil
}
