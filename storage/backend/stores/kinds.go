package stores

import (
	"context"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/s3"
	"github.com/clewtrace/clew/storage/setting"
)

// Bucket is a store that several processes can use at a time.
type Bucket interface {
	backend.Store
	// Probe tests whether the bucket is usable. It returns backend.ErrNoConditions if the bucket works but
	// does not support conditional writes.
	Probe(context.Context) error
	// SweepProbes deletes the objects that interrupted probes have left, and counts those that it
	// keeps because they are younger than minAge.
	SweepProbes(ctx context.Context, minAge time.Duration) (deleted, young int, err error)
	// CloseIdleConnections makes the next requests open new connections.
	CloseIdleConnections()
}

// kind is a kind of store, by its name in storage.backend.
type kind struct {
	name string
	// open opens a bucket without sending a request. It is nil if the store is a folder in data_dir.
	open func(*Config, prometheus.Registerer) (Bucket, error)
	// check reports invalid settings of this kind. Their keys are relative to storage.
	check func(*Config) []*setting.Violation
	// checkFiles checks the files that the settings refer to.
	checkFiles func(*Config) error
	// temporary reports whether an error is transient.
	temporary func(error) bool
	// forHealthChecks returns the settings of a client that sends each request once.
	forHealthChecks func(Config) *Config
}

// kinds lists all kinds of store. To add one, write a package next to backend/s3 that passes
// backend/backendtest, and add a row here and a section to Config.
var kinds = []kind{
	{name: "local"},
	{
		name:       "s3",
		open:       func(c *Config, reg prometheus.Registerer) (Bucket, error) { return s3.Open(c.S3, c.Prefix, reg) },
		check:      func(c *Config) []*setting.Violation { return below("s3.", c.S3.Check()) },
		checkFiles: func(c *Config) error { return c.S3.CheckFiles() },
		temporary:  s3.IsTemporary,
		forHealthChecks: func(c Config) *Config {
			c.S3.MaxAttempts, c.S3.HedgeAfter, c.S3.MaxConnections = 1, 0, s3.DefaultConfig().MaxConnections
			return &c
		},
	},
}

// kind returns the configured kind, or the local kind if the name is unknown.
func (c *Config) kind() *kind {
	for i := range kinds {
		if kinds[i].name == c.Backend {
			return &kinds[i]
		}
	}
	return &kinds[0]
}

// IsBucket reports whether a value of storage.backend stands for a store that processes can
// share.
func IsBucket(name string) bool { return (&Config{Backend: name}).Shared() }

// BucketSettings says what to set for processes to share a store.
func BucketSettings() string {
	var all []string
	for _, k := range kinds {
		if k.open != nil {
			all = append(all, "storage.backend="+k.name+", and storage."+k.name)
		}
	}
	return strings.Join(all, ", or ")
}

func below(prefix string, all []*setting.Violation) []*setting.Violation {
	for _, v := range all {
		v.Key = prefix + v.Key
	}
	return all
}
