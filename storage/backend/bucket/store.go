package bucket

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/clewtrace/clew/storage/backend"
)

// Driver sends requests to one bucket of a provider. Only Upload may retry. The Store classifies errors
// with KindOf, so a Driver returns a provider's error responses WithKind. Names include the prefix.
type Driver interface {
	// String names the bucket in messages, without secrets.
	String() string
	// Get reads length bytes from off, or the whole object if length is 0. If the object's tag is known, it
	// may fail with the kind Condition.
	Get(ctx context.Context, name string, off, length int64, known backend.Tag) (Content, error)
	Stat(ctx context.Context, name string) (backend.Object, error)
	// Put writes an object in one request. If old is not nil, it fails with the kind Condition unless the
	// object has that tag.
	Put(ctx context.Context, name string, data []byte, old *backend.Tag) (backend.Tag, error)
	// Upload writes an object in parts. The object does not change unless from ends with io.EOF.
	Upload(ctx context.Context, name string, from io.Reader) error
	Delete(ctx context.Context, name string) error
	// List returns one page of the objects below a prefix. With byFolder, it returns the folders directly
	// below the prefix instead of their objects.
	List(ctx context.Context, prefix string, byFolder bool, page string) (Page, error)
	// KeepsDeleted is backend.Retaining.
	KeepsDeleted(ctx context.Context) (string, error)
}

// Content is the response to a read.
type Content struct {
	Body io.ReadCloser
	Size int64 // of Body; -1 if unknown
	Tag  backend.Tag
}

// Page is a part of a listing.
type Page struct {
	Objects []backend.Object
	Folders []string // whole names that end with a slash
	Next    string   // empty on the last page
}

// Store implements backend.Store with a Driver.
type Store struct {
	driver       Driver
	client       *Client
	keys         Keys
	prefix       string      // before every key; empty, or ends with a slash
	noConditions atomic.Bool // the server was seen to ignore conditions
}

var (
	_ backend.Store     = (*Store)(nil)
	_ backend.Retaining = (*Store)(nil)
)

// NewStore returns a store whose keys start with prefix and a slash, unless prefix is empty. The driver's
// requests must pass through client.Observe.
func NewStore(d Driver, client *Client, keys Keys, prefix string) (*Store, error) {
	if err := backend.ValidatePrefix(prefix); err != nil {
		return nil, fmt.Errorf("prefix: %w", err)
	}
	if prefix != "" {
		prefix += "/"
	}
	return &Store{driver: d, client: client, keys: keys, prefix: prefix}, nil
}

// String implements backend.Store.
func (s *Store) String() string {
	if s.prefix != "" {
		return fmt.Sprintf("%s under %s", s.driver, s.prefix)
	}
	return s.driver.String()
}

// Local implements backend.Store.
func (s *Store) Local() bool { return false }

// Close implements backend.Store.
func (s *Store) Close() error {
	s.CloseIdleConnections()
	return nil
}

// CloseIdleConnections makes the next requests open new connections.
func (s *Store) CloseIdleConnections() { s.client.Transport.CloseIdleConnections() }

func (s *Store) failed(op, key string, err error) error {
	if err == nil {
		return nil
	}
	return s.keys.Failed(op, key, s, WithoutURL(err), KindOf(err))
}

// on calls do with the name of a key in the bucket, and describes its error.
func (s *Store) on(ctx context.Context, op, key string, do func(ctx context.Context, name string) error) error {
	if !fs.ValidPath(key) || key == "." {
		return s.failed(op, key, ErrKey)
	}
	return s.failed(op, key, do(WithTenant(ctx, key), s.prefix+key))
}

// The limits of backend.Store.
const (
	MaxRead = 64 << 20
	MaxSwap = 5 << 20
)

// ReadRange implements backend.Store.
func (s *Store) ReadRange(ctx context.Context, key string, off, length int64) (data []byte, err error) {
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
func (s *Store) Read(ctx context.Context, key string, known backend.Tag) ([]byte, backend.Tag, error) {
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
func (s *Store) get(ctx context.Context, name string, off, length int64, known backend.Tag, check func(size int64) error) (o object, err error) {
	once := func(ctx context.Context) (object, error) {
		c, err := s.driver.Get(ctx, name, off, length, known)
		if err != nil {
			return object{}, err
		}
		defer c.Body.Close()
		data, err := ReadBody(c.Body, c.Size, cmp.Or(length, MaxRead), check)
		return object{data, c.Tag}, err
	}
	err = s.client.Try(ctx, func() error {
		o, err = Hedged(ctx, s.client, length, once)
		return err
	})
	return o, err
}

// ReadBody reads a response of a size that check accepts. If size is negative, it reads up to most bytes.
func ReadBody(body io.Reader, size, most int64, check func(size int64) error) ([]byte, error) {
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
func (s *Store) Stat(ctx context.Context, key string) (o backend.Object, err error) {
	err = s.on(ctx, "stat", key, func(ctx context.Context, name string) error {
		if o, err = s.stat(ctx, name); err == nil {
			o.Key = key
		}
		return err
	})
	return o, err
}

func (s *Store) stat(ctx context.Context, name string) (o backend.Object, err error) {
	err = s.client.Try(ctx, func() error {
		o, err = s.driver.Stat(ctx, name)
		return err
	})
	return o, err
}

// parallelDeletes is the number of requests that one Delete sends at a time.
const parallelDeletes = 16

// Delete implements backend.Store.
func (s *Store) Delete(ctx context.Context, keys ...string) error {
	all, ctx := errgroup.WithContext(ctx)
	all.SetLimit(parallelDeletes)
	for _, key := range keys {
		all.Go(func() error {
			err := s.on(ctx, "delete", key, func(ctx context.Context, name string) error {
				remove := func() error { return s.driver.Delete(ctx, name) }
				return s.client.Try(ctx, func() error { return s.client.Pacer.Change(ctx, remove, tooSoon, name) })
			})
			if errors.Is(err, backend.ErrNotFound) {
				return nil
			}
			return err
		})
	}
	return all.Wait()
}

// List implements backend.Store.
func (s *Store) List(ctx context.Context, prefix string, fn func(backend.Object) error) error {
	return s.pages(ctx, prefix, false, func(p Page) error {
		for _, o := range p.Objects {
			// The providers' consoles create an empty object for each folder that a person adds.
			if o.Key = strings.TrimPrefix(o.Key, s.prefix); o.Key == "" || strings.HasSuffix(o.Key, "/") {
				continue
			}
			if err := fn(o); err != nil {
				return err
			}
		}
		return nil
	})
}

// Folders implements backend.Store.
func (s *Store) Folders(ctx context.Context, prefix string) (names []string, err error) {
	err = s.pages(ctx, prefix, true, func(p Page) error {
		for _, f := range p.Folders {
			names = append(names, strings.TrimSuffix(strings.TrimPrefix(f, s.prefix+prefix), "/"))
		}
		return nil
	})
	slices.Sort(names)
	return slices.Compact(names), err
}

// pages lists a prefix. A page may be empty although more follow.
func (s *Store) pages(ctx context.Context, prefix string, byFolder bool, each func(Page) error) error {
	for next := ""; ; {
		var p Page
		err := s.client.Try(ctx, func() (err error) {
			p, err = s.driver.List(WithTenant(ctx, prefix), s.prefix+prefix, byFolder, next)
			return err
		})
		if err != nil {
			return s.failed("list", cmp.Or(prefix, "everything"), err)
		}
		if err := each(p); err != nil || p.Next == "" {
			return err
		}
		next = p.Next
	}
}

// Probe is Client.Probe. If the bucket ignores conditions, Swap fails from then on.
func (s *Store) Probe(ctx context.Context) error {
	err := s.client.Probe(ctx, s)
	s.noConditions.Store(errors.Is(err, backend.ErrNoConditions))
	return err
}

// SweepProbes is Client.SweepProbes.
func (s *Store) SweepProbes(ctx context.Context, minAge time.Duration) (deleted, young int, err error) {
	return s.client.SweepProbes(ctx, s, minAge)
}

// KeepsDeleted implements backend.Retaining.
func (s *Store) KeepsDeleted(ctx context.Context) (how string, err error) {
	err = s.client.Try(ctx, func() error {
		how, err = s.driver.KeepsDeleted(ctx)
		return err
	})
	return how, s.failed("read", "the settings", err)
}
