package bucket

import (
	"cmp"
	"context"
	"errors"
	"io"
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
	ReadDriver
	// Put writes an object in one request. If c is not nil, it stores c.Mark, and fails with the kind Condition
	// unless the object has the tag c.Old.
	Put(ctx context.Context, name string, data []byte, c *Conditional) (backend.Tag, error)
	// Version returns the current version of an object.
	Version(ctx context.Context, name string) (Version, error)
	// Upload writes an object in parts. The object does not change unless from ends with io.EOF.
	Upload(ctx context.Context, name string, from io.Reader) error
	Delete(ctx context.Context, name string) error
	// List returns one page of the objects below a prefix. With byFolder, it returns the folders directly
	// below the prefix instead of their objects.
	List(ctx context.Context, prefix string, byFolder bool, page string) (Page, error)
	// KeepsDeleted is backend.Retaining.
	KeepsDeleted(ctx context.Context) (string, error)
}

// Page is a part of a listing.
type Page struct {
	Objects []backend.Object
	Folders []string // whole names that end with a slash
	Next    string   // empty on the last page
}

// Store implements backend.Store with a Driver.
type Store struct {
	*Reader
	driver       Driver
	noConditions atomic.Bool // the server was seen to ignore conditions
}

var (
	_ backend.Store     = (*Store)(nil)
	_ backend.Retaining = (*Store)(nil)
)

// NewStore returns a store. The arguments are those of NewReader.
func NewStore(d Driver, client *Client, keys Keys, prefix string) (*Store, error) {
	reader, err := NewReader(d, client, keys, prefix)
	if err != nil {
		return nil, err
	}
	return &Store{Reader: reader, driver: d}, nil
}

// The limits of backend.Store.
const (
	MaxRead = 64 << 20
	MaxSwap = 5 << 20
)

// parallelDeletes is the number of requests that one Delete sends at a time.
const parallelDeletes = 16

// Delete implements backend.Store.
func (s *Store) Delete(ctx context.Context, keys ...string) error {
	return s.DeleteEach(ctx, keys, s.driver.Delete)
}

// DeleteEach deletes objects with one request each, which send makes.
func (s *Reader) DeleteEach(ctx context.Context, keys []string, send func(ctx context.Context, name string) error) error {
	all, ctx := errgroup.WithContext(ctx)
	all.SetLimit(parallelDeletes)
	for _, key := range keys {
		all.Go(func() error {
			err := s.on(ctx, "delete", key, func(ctx context.Context, name string) error {
				remove := func() error { return send(ctx, name) }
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
