package config

import (
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"uuid"

	"github.com/clewtrace/clew/compactor"
	"github.com/clewtrace/clew/internal/vfs"
	"github.com/clewtrace/clew/storage/backend"
)

// IngesterDir is the ingester's folder of the data directory.
func (c *Config) IngesterDir() string { return filepath.ToSlash(c.DataDir) + "/ingester" }

// DirectoryID identifies the data directory. A copy of its files has another inode. A clone of the whole disk
// has the same, and is detected by the original.
func (c *Config) DirectoryID(incarnation uuid.UUID) string {
	info, err := os.Stat(c.IngesterDir())
	if err != nil {
		return ""
	}
	return fmt.Sprintf("%s/%d", incarnation, info.Sys().(*syscall.Stat_t).Ino)
}

// StoreDisk returns a function that describes the disk of a local store, or nil for a bucket. Merges leave
// four times the WAL's minimum free space.
func (c *Config) StoreDisk(store backend.Store) func() (compactor.Disk, error) {
	if !store.Local() {
		return nil
	}
	return func() (compactor.Disk, error) {
		used, free, err := vfs.OS{}.Usage(filepath.ToSlash(c.DataDir))
		return compactor.Disk{Used: used, Free: free, Reserved: 4 * int64(c.Ingester.Log.MinFreeBytes)}, err
	}
}
