package storecopy

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"github.com/clewtrace/clew/storage/backend"
)

// Progress counts what a copy has done. It can be read while the copy runs.
type Progress struct {
	TotalObjects, TotalBytes atomic.Int64 // of the tenants' data in the source; 0 until it is listed
	Objects, Bytes           atomic.Int64 // of that data: verified in the destination
	Written                  atomic.Int64 // those of Objects that this run had to write
	WrittenBytes             atomic.Int64 // grows while an object is written
}

const (
	// chunkBytes is how much of an object is read at a time.
	chunkBytes = 4 << 20
	// maxWrites is how often an object is written before a difference counts as an error.
	maxWrites = 3
)

var errDiffers = errors.New("it reads back differently from the source")

// mover copies objects between two stores.
type mover struct {
	src, dst    backend.Store
	concurrency int
	progress    *Progress
	// keeps, if set, reports whether an object that differs from the source's must stay as it is.
	keeps func(context.Context, backend.Object) (bool, error)
}

// Tree copies and verifies all objects of src, whatever their keys.
func Tree(ctx context.Context, src, dst backend.Store) error {
	m := mover{src: src, dst: dst, concurrency: 1, progress: new(Progress)}
	return m.each(ctx, src, "", m.ensure)
}

// SameTree reports whether two stores have the same objects.
func SameTree(ctx context.Context, a, b backend.Store) (bool, error) {
	for _, m := range []mover{{src: a, dst: b}, {src: b, dst: a}} {
		err := m.src.List(ctx, "", func(o backend.Object) error {
			if same, err := m.equal(ctx, o); !same {
				return cmp.Or(err, errDiffers)
			}
			return nil
		})
		if errors.Is(err, errDiffers) {
			return false, nil
		} else if err != nil {
			return false, err
		}
	}
	return true, nil
}

// each calls fn for the objects of s with a prefix, several at a time.
func (m *mover) each(ctx context.Context, s backend.Store, prefix string, fn func(context.Context, backend.Object) error) error {
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(max(m.concurrency, 1))
	listed := s.List(ctx, prefix, func(o backend.Object) error {
		g.Go(func() error { return fn(ctx, o) })
		return ctx.Err()
	})
	return cmp.Or(g.Wait(), listed)
}

// ensure returns when the destination has an object of the source, byte for byte, or keeps its own. The
// comparison reads the source again, so it also catches a read that was damaged on its way.
func (m *mover) ensure(ctx context.Context, o backend.Object) error {
	for writes := 0; ; writes++ {
		same, err := m.equal(ctx, o)
		if err == nil && !same && writes == 0 && m.keeps != nil {
			same, err = m.keeps(ctx, o)
		}
		switch {
		case err != nil:
			return err
		case same:
			if class, _ := backend.Classify(o.Key); class.IsTenantData() {
				m.progress.Objects.Add(1)
				m.progress.Bytes.Add(o.Size)
				m.progress.Written.Add(int64(min(writes, 1)))
			}
			return nil
		case writes == maxWrites:
			return fmt.Errorf("verify %s in %s: %w, after %d attempts: check the disks, the network and any proxy", o.Key, m.dst, errDiffers, writes)
		}
		if err := m.write(ctx, o); err != nil {
			return err
		}
	}
}

func (m *mover) equal(ctx context.Context, o backend.Object) (bool, error) {
	there, err := m.dst.Stat(ctx, o.Key)
	if errors.Is(err, backend.ErrNotFound) {
		return false, nil
	}
	if err != nil || there.Size != o.Size {
		return false, err
	}
	for off := int64(0); off < o.Size; off += chunkBytes {
		want, err := m.src.ReadRange(ctx, o.Key, off, min(chunkBytes, o.Size-off))
		if err != nil {
			return false, err
		}
		got, err := m.dst.ReadRange(ctx, o.Key, off, int64(len(want)))
		if err != nil || !bytes.Equal(got, want) {
			return false, err
		}
	}
	return true, nil
}

func (m *mover) write(ctx context.Context, o backend.Object) error {
	if o.Size <= chunkBytes {
		data, _, err := m.src.Read(ctx, o.Key, "")
		if err != nil {
			return err
		}
		m.progress.WrittenBytes.Add(o.Size)
		return m.dst.Put(ctx, o.Key, data)
	}
	w, err := m.dst.Create(ctx, o.Key)
	if err != nil {
		return err
	}
	defer w.Abort()
	for off := int64(0); off < o.Size; off += chunkBytes {
		data, err := m.src.ReadRange(ctx, o.Key, off, min(chunkBytes, o.Size-off))
		if err != nil {
			return err
		}
		if _, err := w.Write(data); err != nil {
			return err
		}
		m.progress.WrittenBytes.Add(int64(len(data)))
	}
	return w.Commit()
}
