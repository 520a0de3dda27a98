package backend

import (
	"context"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/failpoint"
	"github.com/clewtrace/clew/storage/tenant"
)

// BlockPrefix is what the keys of the objects of a block begin with.
func BlockPrefix(id tenant.ID, b ulid.ULID) string {
	return string(id) + "/blocks/" + b.String() + "/"
}

// BlockObjects reads the objects of a block, as block.LocalObjects. They are a block.RangeReader or
// block.CachedObjects if the store is, whose objects are named by their keys.
func BlockObjects(s Store, id tenant.ID, b ulid.ULID) block.Objects {
	o := objects{s, BlockPrefix(id, b)}
	switch r := s.(type) {
	case block.CachedObjects:
		return cachedObjects{rangeObjects{o, r}, r}
	case block.RangeReader:
		return rangeObjects{o, r}
	}
	return o
}

type objects struct {
	s      Store
	prefix string
}

// ReadRange implements block.Objects.
func (o objects) ReadRange(ctx context.Context, object string, off, length int64) ([]byte, error) {
	return o.s.ReadRange(ctx, o.prefix+object, off, length)
}

// Local implements block.LocalObjects.
func (o objects) Local() bool { return o.s.Local() }

type rangeObjects struct {
	objects
	r block.RangeReader
}

// ReadRanges implements block.RangeReader.
func (o rangeObjects) ReadRanges(ctx context.Context, object string, ranges []block.Range) error {
	return o.r.ReadRanges(ctx, o.prefix+object, ranges)
}

type cachedObjects struct {
	rangeObjects
	c block.CachedObjects
}

// Cached implements block.CachedObjects.
func (o cachedObjects) Cached(ctx context.Context, object string, off, length int64) bool {
	return o.c.Cached(ctx, o.prefix+object, off, length)
}

// BlockOutput makes the objects of a block, as block.Output.
func BlockOutput(ctx context.Context, s Store, id tenant.ID, b ulid.ULID) block.Output {
	return output{ctx, s, BlockPrefix(id, b)}
}

type output struct {
	ctx    context.Context
	s      Store
	prefix string
}

// Create implements block.Output.
func (o output) Create(name string) (block.OutputObject, error) {
	w, err := o.s.Create(o.ctx, o.prefix+name)
	if err != nil {
		return nil, err
	}
	return outputObject{w, name}, nil
}

// DeferredSyncWriter is a Writer of a store that can save time where an object is only the
// first of several in a folder.
type DeferredSyncWriter interface {
	// CommitEarly makes the object appear. It is durable when a later Commit in its
	// folder returns; if what that one made is there after a power cut, so is this.
	CommitEarly() error
}

type outputObject struct {
	Writer
	name string
}

// Sync implements block.OutputObject: the object appears.
func (o outputObject) Sync() error {
	failpoint.Reach("build-object")
	if w, ok := o.Writer.(DeferredSyncWriter); ok && o.name != block.MetaObject {
		return w.CommitEarly()
	}
	return o.Commit()
}

// Close implements block.OutputObject.
func (o outputObject) Close() error { o.Abort(); return nil }
