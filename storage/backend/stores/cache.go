package stores

import (
	"log/slog"
	"os"
	"path/filepath"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/clewtrace/clew/internal/vfs"
	"github.com/clewtrace/clew/storage/backend/diskcache"
)

// openDiskCache puts the disk cache in front of the bucket, if the cache is enabled.
func (s *Stores) openDiskCache(c *Config, dataDir string, reg prometheus.Registerer, log *slog.Logger) {
	if c.DiskCacheBytes == 0 {
		dropDiskCache(dataDir, log)
		return
	}
	free := func() (int64, error) { return vfs.OS{}.Free(filepath.ToSlash(dataDir)) }
	s.DiskCache = diskcache.Open(filepath.Join(dataDir, cacheFolder), int64(c.DiskCacheBytes), free, reg, log)
	s.Store = s.DiskCache.Before(s.Store)
}

// dropDiskCache deletes the disk cache of an earlier process. With the cache disabled, nothing else would
// remove cached data that is later deleted from the store.
func dropDiskCache(dataDir string, log *slog.Logger) {
	if err := os.RemoveAll(filepath.Join(dataDir, cacheFolder)); err != nil {
		log.Warn("the disk cache is disabled, but its folder cannot be deleted: remove it by hand", "err", err)
	}
}
