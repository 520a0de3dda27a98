package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/clewtrace/clew/integration/bench/harness"
	"github.com/clewtrace/clew/internal/vfs"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/local"
	"github.com/clewtrace/clew/storage/backend/s3"
	"github.com/clewtrace/clew/storage/backend/s3test"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/blocklist"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/tenant"
)

// clusterID is the owner of the benchmark's buckets.
const clusterID = "bench"

// bucket is a local S3 server that the benchmark starts.
type bucket struct {
	*s3test.Server
	stop io.Closer
}

func (l *lab) newBucket() (*bucket, error) {
	s, stop, err := s3test.Serve(filepath.Join(l.Dir, "s3"), "bench")
	if err != nil {
		return nil, err
	}
	return &bucket{s, stop}, nil
}

// storeLocation is where a server stores its blocks.
type storeLocation struct {
	dataDir  string // of the server
	settings []string
	open     func() (backend.Store, error) // only while no server uses the location
}

// newStoreLocation returns an empty location, on the local disk or under a prefix in the bucket.
func (l *lab) newStoreLocation(remote bool) (*storeLocation, error) {
	l.Count++
	p := &storeLocation{dataDir: filepath.Join(l.Dir, fmt.Sprintf("place-%d", l.Count))}
	if err := os.MkdirAll(p.dataDir, 0o755); err != nil || !remote {
		p.open = func() (backend.Store, error) {
			return local.Open(vfs.OS{}, filepath.ToSlash(filepath.Join(p.dataDir, harness.StoreDir)))
		}
		return p, err
	}
	b, err := l.bucket.get(l.newBucket)
	if err != nil {
		return nil, err
	}
	prefix := filepath.Base(p.dataDir)
	p.open = func() (backend.Store, error) { return s3.Open(b.Config(), prefix, nil) }
	p.settings = []string{
		"storage.backend=s3", "storage.prefix=" + prefix, "storage.cluster_id=" + clusterID, "storage.s3.endpoint=" + b.Endpoint, "storage.s3.bucket=" + b.Bucket,
		"storage.s3.region=" + b.Region, "storage.s3.access_key_id=" + b.AccessKey, "storage.s3.secret_access_key=" + b.SecretKey,
	}
	return p, nil
}

// fill copies blocks of a cached store to the location.
func (p *storeLocation) fill(ctx context.Context, s *cachedStore, metas []*block.Meta) error {
	store, err := p.open()
	if err != nil {
		return err
	}
	return errors.Join(copyBlocks(ctx, store, s.store, metas), store.Close())
}

// keys lists the objects of the tenant.
func (p *storeLocation) keys(ctx context.Context) (keys []string, err error) {
	store, err := p.open()
	if err != nil {
		return nil, err
	}
	err = store.List(ctx, string(tenant.Single)+"/", func(o backend.Object) error {
		keys = append(keys, o.Key)
		return nil
	})
	return keys, errors.Join(err, store.Close())
}

// readMetas returns the metadata of a store's blocks, ordered by ID.
func readMetas(ctx context.Context, store backend.Store) (out []*block.Meta, err error) {
	err = store.List(ctx, string(tenant.Single)+"/"+harness.BlockFolder+"/", func(o backend.Object) error {
		if !strings.HasSuffix(o.Key, "/"+block.MetaObject) {
			return nil
		}
		b, _, err := store.Read(ctx, o.Key, "")
		if err != nil {
			return err
		}
		m, err := block.ParseMeta(b)
		out = append(out, m)
		return err
	})
	return out, err
}

// copyBlocks copies blocks to a store and adds them to its manifest. It dates them one after the other at
// noon yesterday, so that all compactions are due.
func copyBlocks(ctx context.Context, to, from backend.Store, metas []*block.Meta) error {
	lists, err := manifest.Open(to, manifest.Options{})
	if err != nil {
		return err
	}
	s, err := lists.Commit(ctx, tenant.Single)
	if err != nil {
		return err
	}
	list := blocklist.New(to, lists, blocklist.Options{})
	noon := time.Now().UTC().Truncate(24 * time.Hour).Add(-12 * time.Hour)
	var adds []manifest.Op
	for i, m := range metas {
		if err := list.Upload(ctx, from, m); err != nil {
			return err
		}
		e := manifest.NewEntry(m, noon.Add(time.Duration(i)*time.Second))
		adds = append(adds, manifest.Add{Block: e, BegunAt: s.Version})
	}
	if _, err := lists.Commit(ctx, tenant.Single, adds...); err != nil {
		return fmt.Errorf("list %d blocks: %w", len(adds), err)
	}
	return nil
}
