// Package ingestertest runs an ingester with its block store for tests.
package ingestertest

import (
	"context"
	"errors"
	"fmt"
	"path"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/clewtrace/clew/ingester"
	"github.com/clewtrace/clew/internal/cluster/peer"
	"github.com/clewtrace/clew/internal/cluster/roster"
	"github.com/clewtrace/clew/internal/vfs"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/local"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/blocklist"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/limits"
	"github.com/clewtrace/clew/storage/trace"
)

// Instance is a running ingester. Stop ends it and keeps its data.
type Instance struct {
	*ingester.Ingester
	Blocks *blocklist.List

	t     testing.TB
	stop  context.CancelFunc
	done  chan error
	close func() error
}

// Open opens the data in dir and returns after the WAL has been replayed.
func Open(t testing.TB, fs vfs.FS, dir string, cfg ingester.Config) *Instance {
	t.Helper()
	i, err := TryOpen(t, fs, dir, cfg)
	if err != nil {
		t.Fatal(err)
	}
	return i
}

// TryOpen is Open for file systems that may fail.
func TryOpen(t testing.TB, fs vfs.FS, dir string, cfg ingester.Config) (*Instance, error) {
	return OpenOn(t, fs, dir, cfg, nil)
}

// OpenOn is TryOpen with a separate store for blocks. The instance does not close that store.
func OpenOn(t testing.TB, fs vfs.FS, dir string, cfg ingester.Config, store backend.Store) (*Instance, error) {
	return OpenWith(t, fs, dir, cfg, Options{Name: "i", Store: store})
}

// Options configures an ingester that is part of a cluster.
type Options struct {
	Name  string
	Store backend.Store            // where blocks are stored; nil means the local disk
	Join  func(*ingester.Ingester) // called before it runs; may be nil
	// Roster, Limits and Registerer are passed to the ingester.
	Roster     *roster.Roster
	Limits     *limits.Source
	Registerer prometheus.Registerer
}

// OpenWith is TryOpen with options.
func OpenWith(t testing.TB, fs vfs.FS, dir string, cfg ingester.Config, o Options) (*Instance, error) {
	store := o.Store
	cache, err := block.NewCache(16<<20, nil)
	if err != nil {
		return nil, err
	}
	stage, err := local.Open(fs, path.Join(dir, "store"))
	if err != nil {
		cache.Close()
		return nil, err
	}
	if store == nil {
		store = stage
	}
	lists, err := manifest.Open(store, manifest.Options{})
	var list *blocklist.List
	var in *ingester.Ingester
	if err == nil {
		list = blocklist.New(store, lists, blocklist.Options{Cache: cache})
		in, err = ingester.Open(fs, path.Join(dir, "ingester"), cfg, list, ingester.Options{Name: o.Name, Roster: o.Roster, Stage: stage, Limits: o.Limits, Registerer: o.Registerer})
	}
	if err != nil {
		cache.Close()
		return nil, errors.Join(err, stage.Close())
	}
	if o.Join != nil {
		o.Join(in)
	}
	ctx, cancel := context.WithCancel(context.Background())
	i := &Instance{Ingester: in, Blocks: list, t: t, stop: cancel, done: make(chan error, 1)}
	i.close = func() error {
		defer cache.Close()
		return errors.Join(in.Close(), stage.Close())
	}
	go func() { i.done <- in.Run(ctx) }()
	select {
	case err := <-i.done:
		cancel()
		return nil, errors.Join(fmt.Errorf("ingester stopped during WAL replay: %w", err), i.close())
	case <-in.Replayed():
		return i, nil
	}
}

// Kill stops the instance and tolerates errors. Only the state left on the file system matters.
func (i *Instance) Kill() {
	i.stop()
	if err := <-i.done; err != nil {
		i.t.Logf("killed: %v", err)
	}
	_ = i.close() // closing the files may fail
}

// Ended waits until the ingester ends by itself, closes it, and returns why it ended.
func (i *Instance) Ended() error {
	defer i.stop()
	return errors.Join(<-i.done, i.close())
}

// List returns the tenant's current manifest.
func (i *Instance) List(id tenant.ID) *manifest.State {
	i.t.Helper()
	s, err := i.Blocks.View(context.Background(), id, 0)
	if err != nil {
		i.t.Fatal(err)
	}
	return s
}

// Metas reads the metadata of the blocks in the tenant's manifest.
func (i *Instance) Metas(id tenant.ID) []*block.Meta {
	i.t.Helper()
	var out []*block.Meta
	for _, e := range i.List(id).Blocks {
		raw, _, err := i.Blocks.Store().Read(context.Background(), backend.BlockPrefix(id, e.ID)+block.MetaObject, "")
		if err != nil {
			i.t.Fatal(err)
		}
		m, err := block.ParseMeta(raw)
		if err != nil {
			i.t.Fatal(err)
		}
		out = append(out, m)
	}
	return out
}

// Live returns the spans that are in no block of the given manifest version.
func (i *Instance) Live(id tenant.ID, version uint64) *peer.Recent {
	r, err := i.Recent(context.Background(), &peer.RecentRequest{Tenant: id, Version: version})
	if err != nil {
		i.t.Fatal(err)
	}
	return r
}

// Spans returns the deduplicated spans of a trace from all sources.
func (i *Instance) Spans(id tenant.ID, tid trace.ID) (*trace.Trace, error) {
	ctx := context.Background()
	for atLeast := uint64(0); ; atLeast++ {
		v, err := i.Blocks.View(ctx, id, atLeast)
		if err != nil {
			return nil, err
		}
		r := i.Live(id, v.Version)
		if atLeast = v.Version; r.Newer > 0 {
			continue
		}
		if len(r.Failed) > 0 {
			return nil, fmt.Errorf("not readable: %v", r.Failed)
		}
		sources := r.Sources
		for _, e := range v.Blocks {
			b, err := i.Blocks.Open(id, e)
			if err != nil {
				return nil, err
			}
			parts, err := b.Parts(ctx)
			if err != nil {
				return nil, err
			}
			sources = append(sources, parts...)
		}
		var fragments [][]byte
		for _, s := range sources {
			b, found, err := s.Fragment(ctx, nil, tid)
			if err != nil {
				return nil, err
			}
			if found {
				fragments = append(fragments, b)
			}
			s.Release()
		}
		return trace.Assemble(fragments...)
	}
}

// Stop stops the ingester as a process does on SIGTERM.
func (i *Instance) Stop() {
	i.t.Helper()
	i.stop()
	if err := errors.Join(<-i.done, i.close()); err != nil {
		i.t.Error(err)
	}
}
