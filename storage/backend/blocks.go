package backend

import (
	"context"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/internal/failpoint"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/tenant"
)

// BlockPrefix returns the key prefix of a block's objects.
func BlockPrefix(id tenant.ID, b ulid.ULID) string {
	return string(id) + "/blocks/" + b.String() + "/"
}

// DeleteBlock deletes all objects of a block. It deletes meta.json first and on its own, because a rebuild of the
// manifest takes a block with meta.json for a finished one, and would report a partly deleted block as lost.
func DeleteBlock(ctx context.Context, s Store, id tenant.ID, b ulid.ULID) error {
	prefix := BlockPrefix(id, b)
	var meta, rest []string
	err := s.List(ctx, prefix, func(o Object) error {
		if o.Key == prefix+block.MetaObject {
			meta = append(meta, o.Key)
		} else {
			rest = append(rest, o.Key)
		}
		return nil
	})
	if err == nil && len(meta) > 0 {
		err = s.Delete(ctx, meta...)
	}
	if err == nil && len(rest) > 0 {
		err = s.Delete(ctx, rest...)
	}
	return err
}

// BlockObjects returns a reader of a block's objects, which implements block.LocalObjects. It also
// implements block.RangeReader or block.CachedObjects if the store does. The store's methods receive full
// keys as object names.
func BlockObjects(s Store, id tenant.ID, b ulid.ULID) block.Objects {
	return objects{s: s, prefix: BlockPrefix(id, b)}.withOptional()
}

// withOptional adds the optional interfaces of the store.
func (o objects) withOptional() block.Objects {
	switch r := o.s.(type) {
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
	shared *SharedReads // may be nil
}

// ReadRange implements block.Objects.
func (o objects) ReadRange(ctx context.Context, object string, off, length int64) ([]byte, error) {
	if o.shared != nil && !o.s.Local() && block.IsQuery(ctx) {
		return o.shared.readRange(ctx, o.s, o.prefix+object, off, length)
	}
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

// BlockOutput returns a block.Output that writes a block's objects to a store.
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

// DeferredSyncWriter is a Writer that can skip the directory sync when more objects follow in the same
// folder.
type DeferredSyncWriter interface {
	// CommitEarly makes the object visible. It becomes durable when a later Commit in the same folder
	// returns. If that later object survives a power cut, so does this object.
	CommitEarly() error
}

type outputObject struct {
	Writer
	name string
}

// Sync implements block.OutputObject. It commits the object.
func (o outputObject) Sync() error {
	failpoint.Reach("build-object")
	if w, ok := o.Writer.(DeferredSyncWriter); ok && o.name != block.MetaObject {
		return w.CommitEarly()
	}
	return o.Commit()
}

// Close implements block.OutputObject.
func (o outputObject) Close() error { o.Abort(); return nil }
