package storecopy

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"maps"
	"math"
	"path"
	"slices"
	"strings"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/internal/cluster/duty"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/deletion"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/retention"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// blockFolders has the sizes of a tenant's block objects in one store, by block and name.
type blockFolders map[ulid.ULID]map[string]int64

func listBlocks(ctx context.Context, s backend.Store, id tenant.ID) (blockFolders, error) {
	folders := blockFolders{}
	prefix := string(id) + "/blocks/"
	err := s.List(ctx, prefix, func(o backend.Object) error {
		folder, name, _ := strings.Cut(o.Key[len(prefix):], "/")
		b, foreign := ulid.ParseStrict(folder)
		if foreign != nil {
			return nil
		}
		if folders[b] == nil {
			folders[b] = map[string]int64{}
		}
		folders[b][name] = o.Size
		return nil
	})
	return folders, err
}

// isFinished reports whether a block has the object that is written last and deleted first.
func (f blockFolders) isFinished(b ulid.ULID) bool { return f[b][block.MetaObject] > 0 }

// isIncomplete reports whether a block lacks an object, or has one of the wrong size.
func (f blockFolders) isIncomplete(e *manifest.Entry) bool {
	if e.Bytes() == 0 {
		return isPlaceholder(e)
	}
	isWrong := func(name string) bool { return name != block.MetaObject && !hasRecordedSize(e, name, f[e.ID][name]) }
	return !f.isFinished(e.ID) || slices.ContainsFunc(e.Objects(), isWrong)
}

// incomplete returns the incomplete blocks that are live in a manifest.
func (f blockFolders) incomplete(state *manifest.State) (ids []ulid.ULID) {
	for _, e := range state.Blocks {
		if f.isIncomplete(e) {
			ids = append(ids, e.ID)
		}
	}
	return ids
}

// isPlaceholder reports whether a rebuild of the manifest has found a block damaged. The entry then has no sizes.
func isPlaceholder(e *manifest.Entry) bool { return e.Bytes() == 0 && e.Rows() > 0 }

// hasRecordedSize reports whether the manifest records this size for an object of a block.
func hasRecordedSize(e *manifest.Entry, name string, size int64) bool {
	switch name {
	case block.DataObject:
		return uint64(size) == e.DataBytes
	case block.IndexObject:
		return uint64(size) == e.IndexBytes
	}
	for n, b := range e.Blooms {
		if name == block.BloomObject(n) {
			return size == int64(b.Size)
		}
	}
	return false
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// isIntact reports whether a store has an object of a block with the size and the checksum that the block's
// meta.json in that store records.
func isIntact(ctx context.Context, s backend.Store, key string) (bool, error) {
	o, err := s.Stat(ctx, key)
	if err != nil {
		return false, unlessNotFound(err)
	}
	folder, name := path.Split(key)
	raw, _, err := s.Read(ctx, folder+block.MetaObject, "")
	if err != nil {
		return false, unlessNotFound(err)
	}
	meta, damage := block.ParseMeta(raw)
	if damage != nil || name == block.MetaObject {
		return damage == nil, nil
	}
	want, known := meta.Object(name)
	if !known || want.Size != uint64(o.Size) {
		return false, nil
	}
	var sum uint32
	for off := int64(0); off < o.Size; off += chunkBytes {
		data, err := s.ReadRange(ctx, key, off, min(chunkBytes, o.Size-off))
		if err != nil {
			return false, err
		}
		sum = crc32.Update(sum, castagnoli, data)
	}
	return sum == want.CRC, nil
}

func unlessNotFound(err error) error {
	if errors.Is(err, backend.ErrNotFound) {
		return nil
	}
	return err
}

// keepsOwn reports whether the destination keeps its version of an object that differs from the source's. The
// objects of a block never change, so if the destination's is intact, the source's is damaged.
func (j *job) keepsOwn(ctx context.Context, o backend.Object, merge bool) (bool, error) {
	class, _ := backend.Classify(o.Key)
	if class != backend.Block || j.target.Objects == 0 {
		return false, nil
	}
	own, err := j.dst.Stat(ctx, o.Key)
	if err != nil {
		return false, unlessNotFound(err)
	}
	if !merge && own.Size != o.Size { // refuseLosses has allowed it: the block is removed
		return false, nil
	}
	intact, err := isIntact(ctx, j.dst, o.Key)
	if intact {
		j.Logger.Warn("an object is damaged in the source, so the destination keeps its own", "key", o.Key)
	}
	return intact, err
}

// verifyRuns reads the trace IDs that a tombstone keeps outside the manifest, one run at a time. Without them, the
// tenant's queries cannot tell which traces are deleted.
func verifyRuns(ctx context.Context, s backend.Store, id tenant.ID, t *manifest.Tombstone) error {
	_, err := deletion.Of(s, nil, id, t).Has(ctx, []trace.ID{{}}) // reads the filters
	for i := 0; i < len(t.Runs) && err == nil; i++ {
		_, err = deletion.IDs{Runs: t.Runs[i : i+1]}.ReadAll(ctx, s, id, t.ID)
	}
	if err != nil {
		return fmt.Errorf("the trace IDs of deletion %s cannot be read: %w", t.ID, err)
	}
	return nil
}

// permanentDocuments names the objects of a tenant that Clew never deletes, and cannot compute again.
func permanentDocuments() []string {
	return append(slices.Sorted(maps.Keys(documents)), "overrides.json", "retention.json", "archive/index")
}

// isReadable reports whether a store has one of the permanentDocuments, without apparent damage.
func isReadable(ctx context.Context, s backend.Store, id tenant.ID, name string) (bool, error) {
	raw, _, err := s.Read(ctx, string(id)+"/"+name, "")
	if err != nil {
		return false, unlessNotFound(err)
	}
	switch {
	case name == "overrides.json":
		return json.Valid(raw), nil
	case name == "retention.json":
		_, err = retention.Read(ctx, s, id)
	case documents[name] != "":
		_, _, err = duty.NewState(s, id, path.Base(name)).Load(ctx, math.MaxUint32)
	}
	if errors.Is(err, retention.ErrDamaged) || errors.Is(err, duty.ErrDamaged) {
		return false, nil
	}
	return err == nil, err
}

// The ways in which a block can be Incomplete.
const (
	lostObjects = "of which objects are missing or have the wrong size in the source: restore them from a backup, and copy again"
	lostMeta    = "which has no " + block.MetaObject + " in the source, and no manifest says whether it was being written or deleted: restore that object, or delete the block's folder"
	staleEntry  = "which the destination's manifest lists as unreadable: run clew inspect manifest --rebuild --replace there"
)

// omitIncomplete records that the destination cannot read all of a block.
func (j *job) omitIncomplete(id tenant.ID, b ulid.ULID, how string) {
	j.omitOf(id, Incomplete, "block %s, %s", b, how)
}
