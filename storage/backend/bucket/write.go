package bucket

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/clewtrace/clew/storage/backend"
)

// TooSoon is the kind of status 429, which a server sends before it processes the request.
var TooSoon = &Kind{Name: Throttled.Name, Remedy: Throttled.Remedy, Temporary: true, Unprocessed: true}

// Put implements backend.Store.
func (s *Store) Put(ctx context.Context, key string, data []byte) error {
	return s.on(ctx, "write", key, func(ctx context.Context, name string) error {
		return s.client.Try(ctx, func() error {
			_, err := s.putPaced(ctx, name, data, nil)
			return err
		})
	})
}

func tooSoon(err error) bool { return KindOf(err) == TooSoon }

// putPaced writes an object as soon as the provider allows another change of it.
func (s *Store) putPaced(ctx context.Context, name string, data []byte, c *Conditional) (tag backend.Tag, err error) {
	put := func() (err error) {
		tag, err = s.driver.Put(ctx, name, data, c)
		return err
	}
	err = s.client.Pacer.Change(ctx, put, tooSoon, name)
	return tag, err
}

// Swap implements backend.Store with one conditional write.
func (s *Store) Swap(ctx context.Context, key string, data []byte, old backend.Tag) (tag backend.Tag, err error) {
	err = s.on(ctx, "replace", key, func(ctx context.Context, name string) error {
		if s.noConditions.Load() {
			return backend.ErrNoConditions
		}
		if len(data) > MaxSwap {
			return fmt.Errorf("%w: %d bytes, more than %d", ErrLarge, len(data), MaxSwap)
		}
		send := func(c Conditional) (backend.Tag, error) {
			tag, err := s.putPaced(ctx, name, data, &c)
			return tag, conflict(err)
		}
		tag, err = s.client.TryConditional(ctx, old, send, func() (Version, error) { return s.driver.Version(ctx, name) })
		if err == nil && tag == "" {
			return ErrNoTag
		}
		return err
	})
	if err != nil {
		return "", err
	}
	return tag, nil
}

// conflict converts the error of a conditional write into backend.ErrConflict if its condition has failed.
func conflict(err error) error {
	if err == nil {
		return nil
	}
	if k := KindOf(err); k == Condition || k == Conflict || k == NotFound {
		return backend.ErrConflict
	}
	return err
}

// Create implements backend.Store.
func (s *Store) Create(ctx context.Context, key string) (backend.Writer, error) {
	if err := s.on(ctx, "write", key, func(context.Context, string) error { return ctx.Err() }); err != nil {
		return nil, err
	}
	return &writer{s: s, ctx: ctx, key: key}, nil
}

// writer collects the first part of an object. If more follows, it streams everything to Driver.Upload.
type writer struct {
	s     *Store
	ctx   context.Context
	key   string
	first []byte
	ended bool

	pipe   *io.PipeWriter // nil until the upload has started
	cancel context.CancelFunc
	done   chan error
}

var errAborted = errors.New("the upload was aborted")

func (w *writer) Write(b []byte) (int, error) {
	if w.pipe == nil && len(w.first)+len(b) <= int(w.s.client.cfg.PartBytes) {
		w.first = append(w.first, b...)
		return len(b), nil
	}
	if w.pipe == nil {
		w.start()
	}
	return w.pipe.Write(b)
}

func (w *writer) start() {
	rest, pipe := io.Pipe()
	ctx, cancel := context.WithCancel(w.ctx)
	from := io.MultiReader(bytes.NewReader(w.first), rest)
	w.first, w.pipe, w.cancel, w.done = nil, pipe, cancel, make(chan error, 1)
	go func() {
		err := w.s.on(ctx, "write", w.key, func(ctx context.Context, name string) error { return w.s.driver.Upload(ctx, name, from) })
		rest.CloseWithError(err) // makes Write fail
		w.done <- err
	}()
}

func (w *writer) Commit() error {
	if w.ended {
		return w.s.failed("write", w.key, WithKind(errAborted, Invalid))
	}
	if w.ended = true; w.pipe == nil {
		return w.s.Put(w.ctx, w.key, w.first)
	}
	defer w.cancel()
	w.pipe.Close()
	return <-w.done
}

func (w *writer) Abort() {
	if w.ended {
		return
	}
	if w.ended, w.first = true, nil; w.pipe != nil {
		w.pipe.CloseWithError(errAborted)
		w.cancel()
		<-w.done //nolint:errcheck // it says that the upload was aborted
	}
}
