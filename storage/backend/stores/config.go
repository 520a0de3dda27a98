// Package stores opens the store that the configuration names. It is the only place that knows
// which kinds there are:
//
//	storage.backend ─► kinds ─► local: blocks are built and kept in data_dir/store
//	                        └─► s3:    blocks are built in data_dir/stage, and kept in a bucket
//
// cmd/clew calls it for the processes, for clew inspect and for clew store copy.
//
// The package also keeps a data directory and its store together. store.json in the directory names
// the ID in the store's clew.json (record.go), and a start with any other store is refused unless
// that is a current copy (check.go).
package stores

import (
	"fmt"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/breaker"
	"github.com/clewtrace/clew/storage/backend/diskcache"
	"github.com/clewtrace/clew/storage/backend/s3"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/setting"
)

// Config is about blocks, where they are kept and how they are read.
type Config struct {
	// Backend is where blocks are kept: local, a folder of data_dir, or s3, a bucket.
	Backend string `yaml:"backend" oneof:"local s3"`
	// Prefix is the folder of the bucket that is Clew's. Empty: the whole bucket.
	Prefix string `yaml:"prefix"`
	// ClusterID is the name under which this cluster has the store: no other one can
	// write there. Empty: a random one, kept in data_dir. Set it where data_dir may be
	// lost.
	ClusterID string `yaml:"cluster_id"`
	// AbandonStore is the ID of a store whose data you give up. A process refuses to start with a
	// store that lacks the data of its previous one, and its error names this ID. The setting
	// applies to that one store only, and deletes nothing.
	AbandonStore string `yaml:"abandon_store"`
	// S3 says where the bucket is, if backend is s3.
	S3 s3.Config `yaml:"s3"`
	// Breaker keeps queries from waiting for a bucket that hangs.
	Breaker breaker.Config `yaml:"breaker"`
	// CacheBytes bounds the decoded parts of blocks that are kept in memory.
	CacheBytes setting.Bytes `yaml:"cache_bytes" min:"1MiB"`
	// DiskCacheBytes bounds the parts of blocks of a bucket that stay in data_dir/cache once
	// a query has read them, so that they are there after a restart too. They never take more
	// than the disk has left. 0: none.
	DiskCacheBytes setting.Bytes `yaml:"disk_cache_bytes" min:"0"`
}

// DefaultConfig keeps blocks in a folder.
func DefaultConfig() Config {
	return Config{Backend: kinds[0].name, S3: s3.DefaultConfig(), Breaker: breaker.DefaultConfig(), CacheBytes: block.DefaultCacheBytes, DiskCacheBytes: diskcache.DefaultBytes}
}

// Shared reports whether several processes can use the store: it is a bucket.
func (c *Config) Shared() bool { return c.kind().open != nil }

// Check reports the values that are within their limits and cannot work, by their keys below
// storage.
func (c *Config) Check() (out []*setting.Violation) {
	if k := c.kind(); k.check != nil {
		out = k.check(c)
	} else if c.Prefix != "" {
		out = append(out, &setting.Violation{Key: "prefix", Problem: "is for a bucket: set storage.backend to s3"})
	}
	if err := backend.ValidatePrefix(c.Prefix); err != nil {
		out = append(out, &setting.Violation{Key: "prefix", Problem: err.Error()})
	}
	return out
}

// CheckFiles looks at the files that the configuration of the store names.
func (c *Config) CheckFiles() error {
	if k := c.kind(); k.checkFiles != nil {
		if err := k.checkFiles(c); err != nil {
			return fmt.Errorf("storage.%s.%w", k.name, err)
		}
	}
	return nil
}
