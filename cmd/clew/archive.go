package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/archived"
	"github.com/clewtrace/clew/storage/archive"
	"github.com/clewtrace/clew/storage/backend/stores"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/tenant"
)

// openArchive opens the archives of all tenants, if the process has a store. A frontend without a querier
// gets manifests of its own, which it only reads.
func (p *process) openArchive(context.Context) (err error) {
	if p.store == nil {
		return nil
	}
	manifests := p.manifests
	if manifests == nil {
		if manifests, err = manifest.Open(p.store, manifest.Options{FindMode: p.findMode, Logger: p.component("manifest")}); err != nil {
			return err
		}
	}
	p.newestManifest = func(ctx context.Context, id tenant.ID) (*manifest.State, error) {
		return manifests.Read(ctx, id, 0)
	}
	p.archive = archive.New(p.store, p.c.Archive, p.newestManifest)
	return nil
}

// withArchive returns a querier whose lookups by ID include the archive.
func (p *process) withArchive(q frontend.FullQuerier) *archived.Service {
	return archived.New(q, archived.Options{Store: p.archive, Limits: p.limits, Ready: p.storeReady("the archive"), Logger: p.component("frontend"), Registerer: p.reg})
}

// storeReady returns a function that fails until the store is known to belong to this process. what names the
// feature that needs the store.
func (p *process) storeReady(what string) func() error {
	return func() error {
		if p.store == nil {
			return fmt.Errorf("%s needs the cluster's bucket, which is not configured on this frontend: set %s", what, stores.BucketSettings())
		}
		if p.stores != nil {
			select {
			case <-p.bucketIsOwn:
			default:
				return errors.New(what + " needs the bucket, which has been unreachable since startup: try again later")
			}
		}
		return nil
	}
}
