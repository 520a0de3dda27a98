// Package blocklisttest provides a fixed set of blocks for tests that need no store.
package blocklisttest

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/tenant"
)

// Blocks is an unchanging set of blocks that belongs to tenant.Single.
type Blocks []*block.Block

// View returns a manifest of the blocks. Other tenants get an empty manifest.
func (b Blocks) View(_ context.Context, id tenant.ID, _ uint64) (*manifest.State, error) {
	s := new(manifest.State)
	if id != tenant.Single {
		return s, nil
	}
	for _, b := range b {
		s.Blocks = append(s.Blocks, manifest.NewEntry(b.Meta(), time.Unix(0, 0)))
	}
	slices.SortFunc(s.Blocks, func(a, b *manifest.Entry) int { return bytes.Compare(a.ID[:], b.ID[:]) })
	return s, nil
}

// Open returns the block of a manifest entry.
func (b Blocks) Open(_ tenant.ID, e *manifest.Entry) (*block.Block, error) {
	for _, b := range b {
		if b.Meta().Block == e.ID {
			return b, nil
		}
	}
	return nil, fmt.Errorf("open block %s: it is not in the manifest", e.ID)
}
