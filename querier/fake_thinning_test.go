package querier_test

import (
	"slices"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/querier/thin"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/backendtest"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/blocklist"
	"github.com/clewtrace/clew/storage/derived/derivedtest"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/retention"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// keepLargeTraces keeps the traces with more than four spans for a year, and the others for a day.
var keepLargeTraces = &retention.Policy{Default: 24 * time.Hour, Lists: []retention.Rules{{
	List: []retention.Rule{{Query: "{} | count() > 4", Retention: 365 * 24 * time.Hour, Share: retention.All}},
}}}

// thin flushes all spans, and applies keepLargeTraces to all blocks two days later, with the compactor's steps.
// It returns the number of removed traces. The fleet must not push, merge or delete afterwards.
func (f *fleet) thin() (removed int) {
	for len(f.inLive[0])+len(f.inLive[1]) > 0 {
		f.cut()
	}
	ctx, store := derivedtest.Context(f.t), new(backendtest.Memory)
	before, _ := f.blocks.View(ctx, tenant.Single, 0)
	if len(before.Blocks) == 0 {
		return 0
	}
	f.copyBlocks(store)
	judge := thin.New(blocklist.New(store, nil, blocklist.Options{}), nil, tenant.Single)
	selection, err := judge.Select(ctx, before, retention.Job{Policy: keepLargeTraces, Now: time.Unix(0, 0).Add(48 * time.Hour), Blocks: before.Blocks, LinkBytes: 64 << 20})
	if err != nil {
		f.t.Fatal(err)
	}
	if len(selection.Inputs) == 0 {
		return 0
	}
	var kept []*block.Meta
	for _, o := range selection.Outputs {
		kept = append(kept, f.rewrite(o.Inputs, block.MergeOptions{Hidden: o.Lacks, Thinning: &o.Thinning})...)
	}
	f.blocks.replace(selection.Inputs, kept...)
	f.copyBlocks(store)
	after, _ := f.blocks.View(ctx, tenant.Single, 0)
	loss, err := judge.LostEdges(ctx, before, after)
	if err != nil {
		f.t.Fatal(err)
	}
	counts := selection.Removed.Finish().WithEdges([rollups.Parts]rollups.Packed{loss.Edges})
	f.blocks.replace(nil, f.rewrite(nil, block.MergeOptions{Removed: counts, Thinning: &block.Thinning{Share: retention.All, Weight: 1}})...)
	for _, e := range selection.Inputs {
		f.blocks.objects(e.ID).gone.Store(true)
	}

	all := f.traces(nil)
	small := slices.DeleteFunc(all, func(t *trace.Trace) bool { return len(t.Spans) > 4 })
	for _, t := range small {
		f.deleted = append(f.deleted, t.ID) // no answer may show them
	}
	return len(small)
}

// copyBlocks puts the objects of all blocks where a blocklist.List finds them.
func (f *fleet) copyBlocks(store backend.Store) {
	for _, e := range f.blocks.list() {
		for name, data := range f.blocks.objects(e.ID).data {
			if err := store.Put(f.t.Context(), backend.BlockPrefix(tenant.Single, e.ID)+name, data.Bytes()); err != nil {
				f.t.Fatal(err)
			}
		}
	}
}

// rewrite merges some blocks, and leaves the manifest as it is.
func (f *fleet) rewrite(list []*manifest.Entry, o block.MergeOptions) []*block.Meta {
	var inputs []*block.Block
	for _, e := range list {
		b, err := f.blocks.Open(tenant.Single, e)
		if err != nil {
			f.t.Fatal(err)
		}
		inputs = append(inputs, b)
	}
	next := func() (ulid.ULID, block.Output, error) {
		id, objects := f.blocks.create(f.rng)
		return id, objects, nil
	}
	o.Tenant, o.ClusterID, o.Level = tenant.Single, "c", 1
	m, err := block.Merge(f.t.Context(), inputs, next, o)
	if err != nil {
		f.t.Fatal(err)
	}
	return m.Blocks
}
