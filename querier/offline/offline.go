// Package offline reads the blocks of one tenant straight from the store, for the compactor and for commands
// that need no running Clew. It reads through the querier's views, so it sees what a query sees: each span once,
// and nothing that was deleted. Unlike a query, a Reader fails if anything cannot be read.
//
//	env.go      what the views need without a cluster
//	blocks.go   which rows of each block count
//	select.go   the spans that a TraceQL query selects
//	split.go    the same for traces that lie in several blocks
//	traces.go   reads traces of a block as OTLP
//	span.go     single spans in OTLP's wire format
//
// corrections.go and summaries.go compute the corrections of rollups and the summaries of blocks for the compactor.
package offline

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/internal/setting"
	"github.com/clewtrace/clew/querier/snapshot"
	"github.com/clewtrace/clew/querier/view"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/blocklist"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/limits"
	"github.com/clewtrace/clew/storage/trace"
)

// Options configure a Reader.
type Options struct {
	// Tenant may be empty if the store has only one.
	Tenant string
	// Limits are the configured limits. They name the tenant's weight attribute and operation patterns.
	Limits limits.Config
	// Memory is the budget for reading, including caches. MemoryFlag is the flag that errors name for it.
	Memory     setting.Bytes
	MemoryFlag string
}

// Reader reads one version of a tenant's manifest. It is not safe for concurrent use.
type Reader struct {
	Tenant   tenant.ID
	Manifest *manifest.State
	Rules    *derived.Rules

	store backend.Store
	cache *block.Cache
	env   *snapshot.Env
}

// concurrency is the number of blocks whose indexes are read at a time.
const concurrency = 8

// Open reads the newest manifest of a tenant. It writes nothing to the store.
func Open(ctx context.Context, store backend.Store, o Options) (_ *Reader, err error) {
	r := &Reader{store: store}
	manifests, err := manifest.OpenReadOnly(store)
	if err != nil {
		return nil, err
	}
	if r.Tenant, err = r.chooseTenant(ctx, manifests, strings.TrimSpace(o.Tenant)); err != nil {
		return nil, err
	}
	if r.Rules, err = limits.LoadDerived(ctx, o.Limits, store, r.Tenant); err != nil {
		return nil, err
	}
	if r.Manifest, err = manifests.Read(ctx, r.Tenant, 0); err != nil {
		return nil, err
	}
	if r.cache, err = block.NewCache(int64(o.Memory/8), nil); err != nil {
		return nil, err
	}
	blocks := blocklist.New(store, manifests, blocklist.Options{Cache: r.cache})
	budget := memory.NewForRequests(o.Memory/4*3, o.MemoryFlag, nil, nil)
	r.env = NewEnv(Pin(blocks, r.Manifest), budget, int64(o.Memory/8))
	r.env.Concurrency, r.env.MaxMemoryBytes = concurrency, o.Memory/2
	return r, nil
}

// Close releases the caches. It does not close the store.
func (r *Reader) Close() { r.cache.Close() }

// DeletedSince reports whether a deletion has been added since Open.
func (r *Reader) DeletedSince(ctx context.Context) (bool, error) {
	manifests, err := manifest.OpenReadOnly(r.store)
	if err != nil {
		return false, err
	}
	s, err := manifests.Read(ctx, r.Tenant, 0)
	return err == nil && s.LastTombstone > r.Manifest.LastTombstone, err
}

// LookUp calls yield for those of some traces that exist. It skips the blocks without spans in a time range. yield must
// not keep the trace.
func (r *Reader) LookUp(ctx context.Context, ids []trace.ID, within storage.TimeRange, yield func(*trace.Trace)) error {
	return r.run(ctx, func(ctx context.Context, s *view.Set) error {
		traces, err := s.LookUp(ctx, ids, within, memory.Of(ctx))
		if err := checked(s, err); err != nil {
			return err
		}
		for _, t := range traces {
			if t != nil {
				yield(t)
			}
		}
		return nil
	})
}

func (r *Reader) chooseTenant(ctx context.Context, manifests *manifest.Manifests, name string) (tenant.ID, error) {
	ids, err := manifests.Tenants(ctx)
	slices.Sort(ids)
	some := fmt.Sprint(ids[:min(len(ids), 20)])
	switch {
	case err != nil:
		return "", err
	case len(ids) == 0:
		return "", fmt.Errorf("%s has no blocks: check --config and --data-dir, or POST to /flush on port 3200 if the spans are new", r.store)
	case name == "" && len(ids) == 1:
		return ids[0], nil
	case name == "":
		return "", fmt.Errorf("the store has %d tenants: choose one with --tenant, such as one of %s", len(ids), some)
	case !slices.Contains(ids, tenant.ID(name)):
		return "", fmt.Errorf("--tenant: %.160q has no blocks; tenants with blocks include %s", name, some)
	}
	return tenant.ID(name), nil
}

// run calls do once with the views of the manifest.
func (r *Reader) run(ctx context.Context, do func(context.Context, *view.Set) error) error {
	_, err := view.Run(derived.NewContext(ctx, r.Rules), r.env, snapshot.Request{Tenant: r.Tenant, Kind: "export"}, do)
	return err
}

// checked returns err, or else an error if a source has failed. The views only record such a failure.
func checked(s *view.Set, err error) error {
	if err != nil || len(s.Completeness.Failed) == 0 {
		return err
	}
	f := s.Completeness.Failed[0]
	return fmt.Errorf("cannot read %s: %s\nif compaction has removed a block meanwhile, pin the manifest and try again (docs/sql.md)", f.Name, f.Reason)
}
