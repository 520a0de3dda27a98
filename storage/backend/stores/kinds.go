package stores

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/clewtrace/clew/internal/setting"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/azure"
	"github.com/clewtrace/clew/storage/backend/bucket"
	"github.com/clewtrace/clew/storage/backend/gcs"
	"github.com/clewtrace/clew/storage/backend/s3"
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
	// schemes begin the addresses of its buckets, as in s3://BUCKET/PREFIX.
	schemes []string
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
	// locate returns the endpoint, the region and the name of the configured bucket. relocate sets them.
	locate   func(*Config) location
	relocate func(*Config, location)
}

// kinds lists all kinds of store. To add one, write a bucket.Driver whose store passes
// backend/backendtest, and add a row here and a section to Config.
var kinds = []kind{
	{name: "local"},
	{
		name:       "s3",
		schemes:    []string{"s3"},
		open:       func(c *Config, reg prometheus.Registerer) (Bucket, error) { return s3.Open(c.S3, c.Prefix, reg) },
		check:      func(c *Config) []*setting.Violation { return below("s3.", c.S3.Check()) },
		checkFiles: func(c *Config) error { return c.S3.CheckFiles() },
		temporary:  s3.IsTemporary,
		forHealthChecks: func(c Config) *Config {
			c.S3.MaxAttempts, c.S3.HedgeAfter, c.S3.MaxConnections = 1, 0, s3.DefaultConfig().MaxConnections
			return &c
		},
		locate: func(c *Config) location {
			return location{Endpoint: strings.TrimSuffix(c.S3.Endpoint, "/"), Region: c.S3.Region, Bucket: c.S3.Bucket}
		},
		relocate: func(c *Config, l location) { c.S3.Endpoint, c.S3.Region, c.S3.Bucket = l.Endpoint, l.Region, l.Bucket },
	},
	{
		name:       "azure",
		schemes:    []string{"azure", "az"},
		open:       func(c *Config, reg prometheus.Registerer) (Bucket, error) { return azure.Open(c.Azure, c.Prefix, reg) },
		check:      func(c *Config) []*setting.Violation { return below("azure.", c.Azure.Check()) },
		checkFiles: func(c *Config) error { return c.Azure.CheckFiles() },
		temporary:  bucket.IsTemporary,
		forHealthChecks: func(c Config) *Config {
			c.Azure.Client = c.Azure.Client.ForHealthChecks()
			return &c
		},
		locate:   func(c *Config) location { return location{Endpoint: c.Azure.Location(), Bucket: c.Azure.Container} },
		relocate: func(c *Config, l location) { c.Azure.MoveTo(l.Endpoint, l.Bucket) },
	},
	{
		name:       "gcs",
		schemes:    []string{"gs", "gcs"},
		open:       func(c *Config, reg prometheus.Registerer) (Bucket, error) { return gcs.Open(c.GCS, c.Prefix, reg) },
		check:      func(c *Config) []*setting.Violation { return below("gcs.", c.GCS.Check()) },
		checkFiles: func(c *Config) error { return c.GCS.CheckFiles() },
		temporary:  bucket.IsTemporary,
		forHealthChecks: func(c Config) *Config {
			c.GCS.Client = c.GCS.Client.ForHealthChecks()
			return &c
		},
		locate:   func(c *Config) location { return location{Endpoint: c.GCS.Location(), Bucket: c.GCS.Bucket} },
		relocate: func(c *Config, l location) { c.GCS.Endpoint, c.GCS.Bucket = l.Endpoint, l.Bucket },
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

// UseBucket makes c name the bucket at the address SCHEME://BUCKET/PREFIX, and keeps its endpoint and
// credentials. It returns false if no kind of store has the scheme.
func (c *Config) UseBucket(scheme, bucketAndPrefix string) bool {
	for _, k := range kinds {
		if slices.Contains(k.schemes, strings.ToLower(scheme)) {
			l := k.locate(c)
			name, prefix, _ := strings.Cut(bucketAndPrefix, "/")
			l.Backend, l.Bucket, l.Prefix = k.name, name, strings.Trim(prefix, "/")
			l.apply(c)
			return true
		}
	}
	return false
}

// IsBucket reports whether a value of storage.backend stands for a store that processes can
// share.
func IsBucket(name string) bool { return (&Config{Backend: name}).Shared() }

// BucketSettings says what to set for processes to share a store.
func BucketSettings() string {
	var others []string
	for _, k := range kinds[2:] {
		others = append(others, k.name)
	}
	return fmt.Sprintf("storage.backend=%s, and storage.%[1]s (or the same for %s)", kinds[1].name, strings.Join(others, " or "))
}

func below(prefix string, all []*setting.Violation) []*setting.Violation {
	for _, v := range all {
		v.Key = prefix + v.Key
	}
	return all
}
