// Package s3 keeps objects in a bucket of Amazon S3 or of a server that speaks its
// protocol. storage/backend/stores opens it. A request goes
//
//	Store ─► try (again after errors that may pass) ─► minio-go ─► observer (metrics, stalls)
//	      ─► clock (signs by the time of the server) ─► transport
package s3

import (
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"sync/atomic"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/encrypt"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/clewtrace/clew/storage/backend"
)

// Store implements backend.Store.
type Store struct {
	cfg                 Config
	prefix              string // before every key; empty, or ends with a slash
	endpoint            string
	core                minio.Core
	transport           *http.Transport
	clock               *clock
	credentials         *credentials.Credentials
	encryption          encrypt.ServerSide // nil: the bucket's
	m                   *metrics
	hedges              budget
	uploads             chan struct{} // holds one for each part under way
	buffers             chan []byte   // of parts, to be used again
	noConditionalWrites atomic.Bool   // the server was seen to ignore conditions
	pace                writePacer    // of conditional writes
	seen                uploadsSeen
}

// Open returns the store in a bucket, whose keys all begin with prefix and a slash
// if there is one. It sends nothing: Probe finds out whether the bucket can be
// used. reg may be nil.
func Open(cfg Config, prefix string, reg prometheus.Registerer) (*Store, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	if err := backend.ValidatePrefix(prefix); err != nil {
		return nil, fmt.Errorf("prefix: %w", err)
	}
	if prefix != "" {
		prefix += "/"
	}
	s := &Store{cfg: cfg, prefix: prefix, m: newMetrics(reg), uploads: make(chan struct{}, cfg.UploadConcurrency), buffers: make(chan []byte, cfg.UploadConcurrency)}
	endpoint, err := cfg.endpoint()
	if err != nil {
		return nil, err
	}
	s.endpoint = endpoint.String()
	if s.encryption, err = cfg.encryption(); err != nil {
		return nil, err
	}
	if s.transport, err = newTransport(&cfg); err != nil {
		return nil, err
	}
	s.credentials = newCredentials(&cfg, roleTransport(s.transport))
	s.clock = &clock{next: s.transport, credentials: s.credentials, m: s.m}
	opts := &minio.Options{
		Creds: s.credentials, Secure: endpoint.Scheme == "https", Region: region(&cfg),
		Transport: &observer{next: s.clock, stall: cfg.StallTimeout, first: cfg.ResponseTimeout, m: s.m},
		// Retries are ours: a conditional write must not be sent twice.
		MaxRetries: 1,
	}
	switch cfg.Addressing {
	case "path":
		opts.BucketLookup = minio.BucketLookupPath
	case "virtual":
		opts.BucketLookup = minio.BucketLookupDNS
	}
	if s.core.Client, err = minio.New(endpoint.Host, opts); err != nil {
		return nil, fmt.Errorf("endpoint: %w", err)
	}
	return s, nil
}

// region returns the configured region, or empty if the server is to be asked.
func region(cfg *Config) string {
	for _, r := range []string{cfg.Region, os.Getenv("AWS_REGION"), os.Getenv("AWS_DEFAULT_REGION")} {
		if r != "" {
			return r
		}
	}
	return ""
}

// String implements backend.Store.
func (s *Store) String() string {
	if s.prefix != "" {
		return fmt.Sprintf("bucket %s at %s under %s", s.cfg.Bucket, s.endpoint, s.prefix)
	}
	return fmt.Sprintf("bucket %s at %s", s.cfg.Bucket, s.endpoint)
}

// Local implements backend.Store.
func (s *Store) Local() bool { return false }

// Close implements backend.Store.
func (s *Store) Close() error {
	s.CloseIdleConnections()
	return nil
}

// CloseIdleConnections makes the next requests open new connections.
func (s *Store) CloseIdleConnections() { s.transport.CloseIdleConnections() }

var (
	errKey   = errors.New("it is no key")
	errLarge = errors.New("too large")
	errNoTag = errors.New("the answer has no ETag: does a proxy take it away?")
)

// object returns the name of a key in the bucket.
func (s *Store) object(key string) (string, error) {
	if !fs.ValidPath(key) || key == "." {
		return "", errKey
	}
	return s.prefix + key, nil
}

var (
	_ backend.Store   = (*Store)(nil)
	_ backend.Uploads = (*Store)(nil)
)
