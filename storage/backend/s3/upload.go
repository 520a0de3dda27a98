package s3

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"
	"uuid"

	"github.com/minio/minio-go/v7"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/bucket"
)

// maxParts is the most that S3 allows for an object.
const maxParts = 10000

// upload writes one object. An object that fits into one part takes a single PUT. A larger object uses a
// multipart upload, which sends parts concurrently while the next part is filled.
type upload struct {
	s         *Store
	ctx       context.Context
	cancel    context.CancelFunc
	key, name string
	part      []byte // being filled
	id        string // of the multipart upload, once it has started
	mark      string
	count     int // parts sent
	ended     bool
	sending   sync.WaitGroup

	mu    sync.Mutex
	parts []minio.CompletePart // done
	err   error                // the first
}

// Create implements backend.Store.
func (s *Store) Create(ctx context.Context, key string) (backend.Writer, error) {
	name, err := s.Name(key)
	if err == nil {
		err = ctx.Err()
	}
	if err != nil {
		return nil, s.failed("create", key, err)
	}
	u := &upload{s: s, key: key, name: name, mark: uuid.New().String()}
	u.ctx, u.cancel = context.WithCancel(bucket.WithTenant(ctx, key))
	return u, nil
}

// Write implements backend.Writer.
func (u *upload) Write(b []byte) (n int, err error) {
	size := int(u.s.cfg.PartBytes)
	for len(b) > 0 {
		if len(u.part) == size {
			if err := u.send(); err != nil {
				return n, u.s.failed("create", u.key, err)
			}
		}
		if u.part == nil {
			u.part = u.s.buffer()
		}
		k := min(len(b), size-len(u.part))
		u.part = append(u.part, b[:k]...)
		b, n = b[k:], n+k
	}
	return n, nil
}

// buffer returns an empty buffer for a part.
func (s *Store) buffer() []byte {
	select {
	case b := <-s.buffers:
		return b[:0]
	default:
		return make([]byte, 0, s.cfg.PartBytes)
	}
}

// recycle returns a buffer to the pool.
func (s *Store) recycle(b []byte) {
	select {
	case s.buffers <- b:
	default:
	}
}

// send starts uploading the current part.
func (u *upload) send() error {
	if u.id == "" {
		opts := u.s.putOptions()
		opts.UserMetadata = map[string]string{writeMarker: u.mark}
		err := u.s.try(u.ctx, func() (err error) {
			u.id, err = u.s.core.NewMultipartUpload(u.ctx, u.s.cfg.Bucket, u.name, opts)
			return err
		})
		if err != nil {
			return err
		}
	}
	if u.count == maxParts {
		return fmt.Errorf("%w: more than %d parts of %s: raise storage.s3.part_bytes", bucket.ErrLarge, maxParts, u.s.cfg.PartBytes)
	}
	select {
	case u.s.uploads <- struct{}{}:
	case <-u.ctx.Done():
	}
	if err := u.failure(); err != nil {
		return err
	}
	u.count++
	number, part := u.count, u.part
	u.part = nil
	u.sending.Go(func() {
		defer func() { u.s.recycle(part); <-u.s.uploads }()
		var done minio.ObjectPart
		err := u.s.try(u.ctx, func() (err error) {
			done, err = u.s.core.PutObjectPart(u.ctx, u.s.cfg.Bucket, u.name, u.id, number, bytes.NewReader(part), int64(len(part)),
				minio.PutObjectPartOptions{Sha256Hex: hash(part), SSE: u.s.encryption, DisableContentSha256: true})
			if err == nil && tagOf(done.ETag) == "" {
				err = bucket.ErrNoTag
			}
			return err
		})
		u.mu.Lock()
		defer u.mu.Unlock()
		if err != nil && u.err == nil {
			u.err = fmt.Errorf("part %d: %w", number, plain(err))
			u.cancel() // stops the other parts
		}
		u.parts = append(u.parts, minio.CompletePart{PartNumber: number, ETag: string(tagOf(done.ETag))})
	})
	return nil
}

// failure returns the error that stops the upload, or nil.
func (u *upload) failure() error {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.err != nil {
		return u.err
	}
	return u.ctx.Err()
}

// Commit implements backend.Writer.
func (u *upload) Commit() error {
	if err := u.commit(); err != nil {
		u.Abort()
		return u.s.failed("create", u.key, err)
	}
	u.end()
	return nil
}

func (u *upload) commit() error {
	if u.id == "" {
		return u.s.put(u.ctx, u.name, u.part)
	}
	if err := u.send(); err != nil {
		return err
	}
	u.sending.Wait()
	if err := u.failure(); err != nil {
		return err
	}
	slices.SortFunc(u.parts, func(a, b minio.CompletePart) int { return a.PartNumber - b.PartNumber })
	attempt := 0
	return u.s.try(u.ctx, func() error {
		attempt++
		_, err := u.s.core.CompleteMultipartUpload(u.ctx, u.s.cfg.Bucket, u.name, u.id, u.parts, minio.PutObjectOptions{ServerSideEncryption: u.s.encryption})
		if attempt > 1 && minio.ToErrorResponse(err).Code == minio.NoSuchUpload && u.exists() {
			return nil // an earlier attempt succeeded, but its response was lost
		}
		return err
	})
}

// exists reports whether the object in the bucket was created by this upload.
func (u *upload) exists() bool {
	var o minio.ObjectInfo
	err := u.s.try(u.ctx, func() (err error) {
		o, err = u.s.statOnce(u.ctx, u.name)
		return err
	})
	return err == nil && o.UserMetadata[writeMarker] == u.mark
}

// abortTimeout limits the request that aborts a multipart upload.
const abortTimeout = 10 * time.Second

// Abort implements backend.Writer. If the server does not delete the parts now, they are left to the
// bucket's lifecycle rule for incomplete uploads.
func (u *upload) Abort() {
	if u.ended {
		return
	}
	u.cancel()
	u.sending.Wait()
	if u.id != "" {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(u.ctx), abortTimeout)
		defer cancel()
		_ = u.s.core.AbortMultipartUpload(ctx, u.s.cfg.Bucket, u.name, u.id)
	}
	u.end()
}

func (u *upload) end() {
	u.ended = true
	u.cancel()
	if u.part != nil {
		u.s.recycle(u.part)
		u.part = nil
	}
}
