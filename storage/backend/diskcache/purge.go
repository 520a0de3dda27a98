package diskcache

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/clewtrace/clew/storage/tenant"
)

// purge is a call of Purge. The writer runs it, so it follows the initial scan and races with no write.
type purge struct {
	tenant tenant.ID
	keep   func(block string) bool
	done   chan error
}

// Purge deletes the files of a tenant's blocks, except for the blocks that keep returns true for. keep gets
// key prefixes, as Blocks returns them. Unlike Forget, Purge also covers queued writes and files that the
// cache has lost track of, and it fails if a file remains.
func (c *Cache) Purge(ctx context.Context, id tenant.ID, keep func(block string) bool) error {
	p := purge{id, keep, make(chan error, 1)}
	select {
	case c.purges <- p:
		return <-p.done
	case <-c.ctx.Done():
		return errors.New("the disk cache is closed")
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (c *Cache) purge(p purge) error {
	for range len(c.writes) {
		c.writeMissing(<-c.writes)
	}
	prefix := string(p.tenant) + "/blocks/"
	folders, err := os.ReadDir(filepath.Join(c.dir, filepath.FromSlash(prefix)))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	for _, f := range folders {
		if block := prefix + f.Name() + "/"; !p.keep(block) {
			c.Forget(block)
			err = errors.Join(err, os.RemoveAll(filepath.Join(c.dir, filepath.FromSlash(block))))
		}
	}
	return err
}
