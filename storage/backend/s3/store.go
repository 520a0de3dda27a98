// Package s3 stores objects in a bucket of Amazon S3 or an S3-compatible server. storage/backend/stores
// opens it. A request passes through these layers:
//
//	Store ─► try (retries transient errors) ─► minio-go ─► bucket.Client.Observe (metrics, stalls)
//	      ─► clock (signs with the server's time) ─► transport
package s3

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/encrypt"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/bucket"
)

// Store implements backend.Store.
type Store struct {
	*bucket.Reader
	cfg                 Config
	endpoint            string
	core                minio.Core
	client              *bucket.Client
	clock               *clock
	credentials         *credentials.Credentials
	encryption          encrypt.ServerSide // nil uses the bucket's default
	uploads             chan struct{}      // semaphore for parts being uploaded
	buffers             chan []byte        // pool of part buffers
	noConditionalWrites atomic.Bool        // the server was seen to ignore conditions
	bareTags            atomic.Bool        // the server was seen to match an ETag only without its quotes
	noBulkDelete        atomic.Bool        // the server was seen to delete only single objects
	seen                uploadsSeen
}

// Open returns a store in the configured bucket. If prefix is not empty, all keys start with it and a
// slash. Open sends no request: use Probe to test the bucket. reg may be nil.
func Open(cfg Config, prefix string, reg prometheus.Registerer) (*Store, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	s := &Store{cfg: cfg, uploads: make(chan struct{}, cfg.UploadConcurrency), buffers: make(chan []byte, cfg.UploadConcurrency)}
	endpoint, err := cfg.endpoint()
	if err != nil {
		return nil, err
	}
	s.endpoint = endpoint.String()
	if s.encryption, err = cfg.encryption(); err != nil {
		return nil, err
	}
	if s.client, err = bucket.NewClient(cfg.client(), kindOf, reg); err != nil {
		return nil, err
	}
	if s.Reader, err = bucket.NewReader(reads{s}, s.client, configKeys, prefix); err != nil {
		return nil, err
	}
	s.credentials = newCredentials(&cfg, s.client.RoleTransport())
	s.clock = &clock{next: s.client.Transport, credentials: s.credentials}
	s.core.Client, err = cfg.newClient(s.credentials, s.client.Observe(s.clock, bucket.Protocol{Operation: Operation, Inspect: kindOfResponse}))
	if err != nil {
		return nil, fmt.Errorf("endpoint: %w", err)
	}
	return s, nil
}

// Probe is bucket.Client.Probe. If the bucket ignores conditions, Swap fails from then on.
func (s *Store) Probe(ctx context.Context) error {
	err := s.client.Probe(ctx, s)
	if errors.Is(err, bucket.ErrNoWinner) {
		err = s.probeBareTags(ctx, err)
	}
	s.noConditionalWrites.Store(errors.Is(err, backend.ErrNoConditions))
	return err
}

// probeBareTags repeats a probe whose conditional writes were all refused, with ETags that lack their quotes.
// Ceph and DigitalOcean Spaces match only those. It never chooses LIST mode: the refusals may pass, and
// processes in different modes would not see each other's blocks.
func (s *Store) probeBareTags(ctx context.Context, refused error) error {
	s.bareTags.Store(true)
	err := s.client.Probe(ctx, s)
	s.bareTags.Store(err == nil)
	if errors.Is(err, bucket.ErrNoWinner) || errors.Is(err, backend.ErrNoConditions) {
		return fmt.Errorf("%w: the server refuses writes whose condition holds: check whether a proxy changes ETag or If-Match, or upgrade the server", refused)
	}
	return err
}

// SweepProbes is bucket.Client.SweepProbes.
func (s *Store) SweepProbes(ctx context.Context, minAge time.Duration) (deleted, young int, err error) {
	return s.client.SweepProbes(ctx, s, minAge)
}

var (
	_ backend.Store   = (*Store)(nil)
	_ backend.Uploads = (*Store)(nil)
)
