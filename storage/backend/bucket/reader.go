package bucket

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"io/fs"
	"math"

	"github.com/clewtrace/clew/storage/backend"
)

// ReadDriver is the part of a Driver that reads single objects.
type ReadDriver interface {
	// String names the bucket in messages, without secrets.
	String() string
	// Get reads length bytes from off, or the whole object if length is 0. If the object's tag is known, it
	// may fail with the kind Condition.
	Get(ctx context.Context, name string, off, length int64, known backend.Tag) (Content, error)
	Stat(ctx context.Context, name string) (backend.Object, error)
}

// Content is the response to a read.
type Content struct {
	Body io.ReadCloser
	Size int64 // of Body; -1 if unknown
	Tag  backend.Tag
}

// Reader implements the methods of backend.Store that read single objects. They are the same for every
// provider, including S3, which writes and lists in its own way.
type Reader struct {
	reads  ReadDriver
	client *Client
	keys   Keys
	prefix string // before every key; empty, or ends with a slash
}

// NewReader returns a reader whose keys start with prefix and a slash, unless prefix is empty. The driver's
// requests must pass through client.Observe.
func NewReader(d ReadDriver, client *Client, keys Keys, prefix string) (*Reader, error) {
	if err := backend.ValidatePrefix(prefix); err != nil {
		return nil, fmt.Errorf("prefix: %w", err)
	}
	if prefix != "" {
		prefix += "/"
	}
	return &Reader{reads: d, client: client, keys: keys, prefix: prefix}, nil
}

// Prefix returns what comes before every key in the bucket.
func (s *Reader) Prefix() string { return s.prefix }

// Name returns the name of a key in the bucket.
func (s *Reader) Name(key string) (string, error) {
	if !fs.ValidPath(key) || key == "." {
		return "", ErrKey
	}
	return s.prefix + key, nil
}

// String implements backend.Store.
func (s *Reader) String() string {
	if s.prefix != "" {
		return fmt.Sprintf("%s under %s", s.reads, s.prefix)
	}
	return s.reads.String()
}

// Local implements backend.Store.
func (s *Reader) Local() bool { return false }

// Close implements backend.Store.
func (s *Reader) Close() error {
	s.CloseIdleConnections()
	return nil
}

// CloseIdleConnections makes the next requests open new connections.
func (s *Reader) CloseIdleConnections() { s.client.Transport.CloseIdleConnections() }

func (s *Reader) failed(op, key string, err error) error {
	if err == nil {
		return nil
	}
	return s.keys.Failed(op, key, s, WithoutURL(err), KindOf(err))
}

// on calls do with the name of a key in the bucket, and describes its error.
func (s *Reader) on(ctx context.Context, op, key string, do func(ctx context.Context, name string) error) error {
	name, err := s.Name(key)
	if err == nil {
		err = do(WithTenant(ctx, key), name)
	}
	return s.failed(op, key, err)
}

// ReadRange implements backend.Store.
func (s *Reader) ReadRange(ctx context.Context, key string, off, length int64) (data []byte, err error) {
	outside := func() error {
		return WithKind(fmt.Errorf("the object is too short for %d bytes at offset %d", length, off), Range)
	}
	err = s.on(ctx, "read", key, func(ctx context.Context, name string) error {
		if off < 0 || length < 0 || off > math.MaxInt64-length {
			return outside()
		}
		if length == 0 { // HTTP cannot express an empty range
			o, err := s.stat(ctx, name)
			if data = []byte{}; err == nil && off > o.Size {
				return outside()
			}
			return err
		}
		o, err := s.get(ctx, name, off, length, "", func(size int64) error {
			if size != length {
				return outside()
			}
			return nil
		})
		data = o.data
		return err
	})
	return data, err
}

// Read implements backend.Store.
func (s *Reader) Read(ctx context.Context, key string, known backend.Tag) ([]byte, backend.Tag, error) {
	var o object
	err := s.on(ctx, "read", key, func(ctx context.Context, name string) (err error) {
		o, err = s.get(ctx, name, 0, 0, known, func(size int64) error {
			if size > MaxRead {
				return fmt.Errorf("%w: %d bytes, more than %d", ErrLarge, size, int64(MaxRead))
			}
			return nil
		})
		if err == nil && o.tag == "" {
			return ErrNoTag
		}
		return err
	})
	if known != "" && (err == nil && o.tag == known || err != nil && KindOf(err) == Condition) {
		return nil, known, backend.ErrNotModified
	}
	if err != nil {
		return nil, "", err
	}
	return o.data, o.tag, nil
}

// object is an object, or a part of one.
type object struct {
	data []byte
	tag  backend.Tag
}

// get is Driver.Get with retries and hedging. check can reject the size of the response.
func (s *Reader) get(ctx context.Context, name string, off, length int64, known backend.Tag, check func(size int64) error) (o object, err error) {
	once := func(ctx context.Context, responded func()) (object, error) {
		c, err := s.reads.Get(ctx, name, off, length, known)
		responded()
		if err != nil {
			return object{}, err
		}
		defer c.Body.Close()
		data, err := readBody(c.Body, c.Size, cmp.Or(length, MaxRead), check)
		return object{data, c.Tag}, err
	}
	err = s.client.Try(ctx, func() error {
		o, err = hedged(ctx, s.client, length, once)
		return err
	})
	return o, err
}

// readBody reads a response of a size that check accepts. If size is negative, it reads up to most bytes.
func readBody(body io.Reader, size, most int64, check func(size int64) error) ([]byte, error) {
	if size < 0 { // a proxy uses chunked encoding
		b, err := io.ReadAll(io.LimitReader(body, most+1))
		if err == nil {
			err = check(int64(len(b)))
		}
		return b, err
	}
	if err := check(size); err != nil {
		return nil, err
	}
	b := make([]byte, size)
	if n, err := io.ReadFull(body, b); err != nil {
		return nil, fmt.Errorf("the response ended after %d of %d bytes: %w", n, len(b), err)
	}
	return b, nil
}

// Stat implements backend.Store.
func (s *Reader) Stat(ctx context.Context, key string) (o backend.Object, err error) {
	err = s.on(ctx, "stat", key, func(ctx context.Context, name string) error {
		if o, err = s.stat(ctx, name); err == nil {
			o.Key = key
		}
		return err
	})
	return o, err
}

func (s *Reader) stat(ctx context.Context, name string) (o backend.Object, err error) {
	err = s.client.Try(ctx, func() error {
		o, err = s.reads.Stat(ctx, name)
		return err
	})
	return o, err
}
