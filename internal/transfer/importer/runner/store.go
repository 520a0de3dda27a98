package runner

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"

	"github.com/clewtrace/clew/internal/vfs"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/local"
	"github.com/clewtrace/clew/storage/backend/stores"
	"github.com/clewtrace/clew/storage/manifest"
)

// open opens the store and its manifests.
func (r *Runner) open(ctx context.Context) (err error) {
	listMode := false
	switch {
	case r.DryRun:
		listMode = true
		err = r.openReadOnly()
	case r.Storage.Shared():
		r.store, listMode, err = stores.OpenToEdit(ctx, &r.Storage, r.DataDir)
		if err == nil {
			r.closeAll = r.store.Close
		}
	default:
		err = r.openFolder(ctx)
	}
	if err != nil {
		return err
	}
	err = r.readIdentity(ctx)
	if err == nil {
		r.manifests, err = manifest.Open(r.store, manifest.Options{Cluster: r.cluster, ListMode: listMode, Shared: r.InRing})
	}
	if err != nil {
		return errors.Join(err, r.closeAll())
	}
	return nil
}

// readIdentity learns the cluster of the store, and fails unless that is the configured one.
func (r *Runner) readIdentity(ctx context.Context) error {
	identity, _, err := backend.ReadIdentity(ctx, r.store)
	switch {
	case err != nil:
		return err
	case identity == nil && r.DryRun:
		return nil
	case identity == nil:
		return fmt.Errorf("no Clew has used %s yet: check the configuration, or start Clew with it once", r.store)
	}
	r.cluster = identity.Cluster
	err = identity.Finished(r.store)
	if err != nil || r.Storage.ClusterID == "" {
		return err
	}
	return identity.Allows(r.store, r.Storage.ClusterID)
}

// openFolder opens a local store as a start of Clew does, and creates it if necessary.
func (r *Runner) openFolder(ctx context.Context) error {
	s, err := stores.Open(ctx, &r.Storage, r.DataDir, nil, slog.New(slog.NewTextHandler(r.ErrOut, &slog.HandlerOptions{Level: slog.LevelWarn})))
	if errors.Is(err, vfs.ErrLocked) {
		return fmt.Errorf("the data directory %s is in use: stop Clew first, or wait for the other import", r.DataDir)
	} else if err != nil {
		return err
	}
	if err := s.Claim(ctx); err != nil {
		return errors.Join(err, s.Close())
	}
	r.store, r.closeAll = s.Store, s.Close
	return nil
}

// openReadOnly opens the store for a dry run. An empty folder stands in for a local store that does not exist.
func (r *Runner) openReadOnly() (err error) {
	r.store, err = stores.OpenReadOnly(&r.Storage, r.DataDir)
	if err == nil {
		r.closeAll = r.store.Close
	}
	if r.Storage.Shared() || !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	empty, err := os.MkdirTemp("", "clew-import")
	if err != nil {
		return err
	}
	r.closeAll = func() error { return os.RemoveAll(empty) }
	r.store, err = ReadFolder(empty)
	if err != nil {
		return errors.Join(err, r.closeAll())
	}
	return nil
}

// ReadFolder opens a folder as a read-only store.
func ReadFolder(path string) (backend.Store, error) {
	folder, err := local.OpenReadOnly(vfs.ReadOnly{}, filepath.ToSlash(path))
	if err != nil {
		return nil, err // avoids returning a nil *local.Store in the interface
	}
	return folder, nil
}
