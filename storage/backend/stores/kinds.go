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
	// Probe finds out whether the bucket can be used. The error is backend.ErrNoConditions
	// if it can, and ignores the conditions of writes.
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
	// open opens a bucket, and sends nothing; nil: the store is a folder of data_dir.
	open func(*Config, prometheus.Registerer) (Bucket, error)
	// check reports settings of the kind that cannot work, by their keys below storage.
	check func(*Config) []*setting.Violation
	// checkFiles looks at the files that they name.
	checkFiles func(*Config) error
	// temporary reports whether an error may pass by itself.
	temporary func(error) bool
	// forHealthChecks returns the settings of a client that sends each request once.
	forHealthChecks func(Config) *Config
}

// kinds are all stores that there are. A new one has a package beside backend/s3, passes
// backend/backendtest, and gets a row here and a section in Config.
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

// kind is the kind that is configured, a folder if there is none of that name.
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
