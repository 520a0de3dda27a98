package storecopy

import (
	"context"
	"fmt"
	"strings"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/tenant"
)

// incompleteBlocks returns the live blocks of which a store lacks an object, or has one of the wrong size.
func incompleteBlocks(ctx context.Context, s backend.Store, id tenant.ID, state *manifest.State) (map[ulid.ULID]bool, error) {
	found := map[ulid.ULID]int{}
	prefix := string(id) + "/blocks/"
	err := s.List(ctx, prefix, func(o backend.Object) error {
		folder, name, _ := strings.Cut(o.Key[len(prefix):], "/")
		b, foreign := ulid.ParseStrict(folder)
		if foreign == nil && state.Block(b) != nil && isWhole(state.Block(b), name, o.Size) {
			found[b]++
		}
		return nil
	})
	incomplete := map[ulid.ULID]bool{}
	for _, e := range state.Blocks {
		if e.Bytes() > 0 && found[e.ID] < len(e.Objects()) {
			incomplete[e.ID] = true
		}
	}
	return incomplete, err
}

// isWhole reports whether an object belongs to a block, and has the size that the manifest records.
func isWhole(e *manifest.Entry, name string, size int64) bool {
	switch name {
	case block.MetaObject:
		return size > 0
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

// omitIncomplete records that the source does not have all of a block.
func (j *job) omitIncomplete(id tenant.ID, b ulid.ULID) {
	j.mu.Lock()
	defer j.mu.Unlock()
	text := fmt.Sprintf("block %s, of which objects are missing or have the wrong size in the source: restore them from a backup, and copy again", b)
	j.omitted = append(j.omitted, Omission{id, Incomplete, text})
}

// refuseLostObjects returns an error if a mirror would replace a whole block with an incomplete one.
func (j *job) refuseLostObjects(ctx context.Context, id tenant.ID) error {
	state, unreadable := readManifest(ctx, j.src, id)
	if unreadable != nil { // as in a restored backup; checkMirror deals with it
		return ctx.Err()
	}
	inSource, err := incompleteBlocks(ctx, j.src, id, state)
	if err != nil || len(inSource) == 0 {
		return err
	}
	inTarget, err := incompleteBlocks(ctx, j.dst, id, state)
	if err != nil {
		return err
	}
	for b := range inSource {
		if !inTarget[b] {
			return fmt.Errorf("the source, %s, has lost objects of block %s of tenant %s, which the copy would delete from the destination: restore them, or add --merge to keep the destination's data", j.src, b, id)
		}
	}
	return nil
}
