// Package stores opens the store that the configuration names. It is the only place that knows
// which kinds there are:
//
//	storage.backend ─► kinds ─► local: blocks are built and kept in data_dir/store
//	                        └─► s3, azure, gcs: blocks are built in data_dir/stage, and kept in a bucket
//
// cmd/clew calls it for the processes, for clew inspect and for clew store copy.
//
// The package also keeps a data directory and its store together. store.json in the directory names
// the ID in the store's clew.json (record.go), and a start with any other store is refused unless
// that is a current copy (check.go).
package stores

import (
	"fmt"

	"github.com/clewtrace/clew/internal/setting"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/azure"
	"github.com/clewtrace/clew/storage/backend/breaker"
	"github.com/clewtrace/clew/storage/backend/diskcache"
	"github.com/clewtrace/clew/storage/backend/gcs"
	"github.com/clewtrace/clew/storage/backend/s3"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/versions"
)

// Config configures where blocks are stored and how they are cached.
type Config struct {
	// Backend selects where blocks are stored: local (a folder in data_dir), s3 (Amazon S3 or a compatible
	// server), azure (Azure Blob Storage) or gcs (Google Cloud Storage).
	Backend string `yaml:"backend" oneof:"local s3 azure gcs"`
	// Prefix is the folder in the bucket that Clew uses. If empty, Clew uses the whole bucket.
	Prefix string `yaml:"prefix"`
	// ClusterID identifies the cluster that owns the store. No other cluster can write to that store. If
	// empty, Clew generates an ID and keeps it in data_dir. Set it if data_dir can be lost.
	ClusterID string `yaml:"cluster_id"`
	// AbandonStore is the ID of a store or a WAL whose data you give up. A process refuses to start with a
	// store that lacks the data of its previous one, or without its WAL, and its error names this ID. The
	// setting applies to that one only, and deletes nothing.
	AbandonStore string `yaml:"abandon_store"`
	// S3 configures the bucket if backend is s3.
	S3 s3.Config `yaml:"s3"`
	// Azure configures the container if backend is azure.
	Azure azure.Config `yaml:"azure"`
	// GCS configures the bucket if backend is gcs.
	GCS gcs.Config `yaml:"gcs"`
	// Breaker keeps queries from waiting for a bucket that hangs.
	Breaker breaker.Config `yaml:"breaker"`
	// CacheBytes limits the in-memory cache of decoded parts of blocks. If it is not set, it is an eighth
	// of the memory limit, and at most 2 GiB. The fixed default applies only without a memory limit.
	CacheBytes setting.Bytes `yaml:"cache_bytes" min:"1MiB"`
	// DiskCacheBytes limits the disk cache in data_dir, which keeps the parts of blocks that queries
	// read from a bucket and survives restarts. The cache never uses more space than the disk has free. 0
	// disables it.
	DiskCacheBytes setting.Bytes `yaml:"disk_cache_bytes" min:"0"`
	// BlockFormat is the newest block format to write. 0 means the newest that all processes can read. Set
	// it to 7 on all processes before an upgrade, to hold back a later format while a rollback must stay possible.
	// Clew refuses to start with a value from 1 to 6.
	BlockFormat int `yaml:"block_format" min:"0" max:"7"`
}

// DefaultConfig keeps blocks in a folder.
func DefaultConfig() Config {
	return Config{Backend: kinds[0].name, S3: s3.DefaultConfig(), Azure: azure.DefaultConfig(), GCS: gcs.DefaultConfig(),
		Breaker: breaker.DefaultConfig(), CacheBytes: block.DefaultCacheBytes, DiskCacheBytes: diskcache.DefaultBytes}
}

// Shared reports whether several processes can use the store: it is a bucket.
func (c *Config) Shared() bool { return c.kind().open != nil }

// Check reports invalid settings that the range checks do not catch. Their keys are relative to storage.
func (c *Config) Check() (out []*setting.Violation) {
	if k := c.kind(); k.check != nil {
		out = k.check(c)
	} else if c.Prefix != "" {
		out = append(out, &setting.Violation{Key: "prefix", Problem: "is for a bucket: set storage.backend to s3, azure or gcs"})
	}
	if err := backend.ValidatePrefix(c.Prefix); err != nil {
		out = append(out, &setting.Violation{Key: "prefix", Problem: err.Error()})
	}
	if c.BlockFormat > 0 && c.BlockFormat < versions.Oldest.Block {
		// Ignoring it would change what retention rules select, and so could delete traces.
		out = append(out, &setting.Violation{Key: "block_format", Problem: fmt.Sprintf("is %d, and this release writes no format before %d. "+
			"In format %[2]d, retention rules on what Clew derives, such as span:operation or span:outcome, can select other traces: "+
			"check those rules, then remove the key. In a cluster, remove it from all processes before you upgrade any",
			c.BlockFormat, versions.Oldest.Block)})
	}
	return out
}

// CheckFiles checks the files that the store's configuration refers to.
func (c *Config) CheckFiles() error {
	if k := c.kind(); k.checkFiles != nil {
		if err := k.checkFiles(c); err != nil {
			return fmt.Errorf("storage.%s.%w", k.name, err)
		}
	}
	return nil
}
