package main

import (
	"context"

	"github.com/clewtrace/clew/compactor"
	"github.com/clewtrace/clew/frontend/savedqueries"
	"github.com/clewtrace/clew/internal/cluster/purge"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/deletion"
	"github.com/clewtrace/clew/storage/tenant"
)

// places lists where a deletion must remove its data besides the blocks. Components add theirs when they are
// built.
type places struct {
	// Process has the places that belong to this process. Every process is asked for them.
	purge.Process
	// inStore has the places that need only the store. The tenant's compactor erases them, so add them in
	// processes with that role.
	inStore deletion.Places
}

// purgeOptions connects the compactor to the places. Its functions are called only after startup.
func (p *process) purgeOptions() *compactor.PurgeOptions {
	p.places.inStore.Add("saved queries", savedqueries.New(p.stores.Store).Purge)
	p.places.inStore.AddWithRecords("archive", p.archive.Purge)
	return &compactor.PurgeOptions{
		Places: &p.places.inStore, QueryTimeout: p.c.Frontend.QueryTimeout, Unreachable: p.unreachable, Expected: p.c.Deletion.Enabled,
		Ask: p.askPlaces,
	}
}

// askPlaces runs a step of a deletion in every process.
func (p *process) askPlaces(ctx context.Context, step deletion.Step, id tenant.ID, records []*deletion.Record) (waitingFor []string) {
	if p.cluster == nil {
		return p.places.Ask(ctx, step, id, records)
	}
	return p.cluster.purge().Ask(ctx, step, id, records)
}

func (c *cluster) purge() *purge.Cluster {
	return &purge.Cluster{Ring: c.ring, Roster: c.roster, Net: c.net}
}

// unreachable names the copies of deleted data that Clew cannot remove. The compactor does not know the
// settings of other processes, so in a cluster it names all that may apply.
func (p *process) unreachable(id tenant.ID) []string {
	copies := p.leftBehind(context.Background(), id)
	if !p.stores.Store.Local() {
		copies = append(copies, "Earlier versions of objects, if the bucket has versioning, soft delete or replication.")
	}
	if p.cluster != nil {
		copies = append(copies, p.cluster.purge().Departed())
	}
	if p.cluster != nil || p.c.Distributor.ForwardFile != "" {
		copies = append(copies, "Spans that were forwarded to other backends (distributor.forward_file).")
	}
	if p.cluster != nil || p.c.RemoteWrite.File != "" {
		copies = append(copies, "Labels and exemplars that remote write has sent (remote_write.file).")
	}
	return append(copies, "Backups, disk snapshots, and the free space of file systems.", "Notifications that were sent, and queries that users have saved.")
}

// leftBehind names the data directories of the bucket's earlier owners, and the stores that clew store copy has
// left behind with a tenant's data.
func (p *process) leftBehind(ctx context.Context, id tenant.ID) []string {
	places := p.earlierOwners(ctx)
	if p.stores == nil {
		return places
	}
	return append(places, p.stores.LeftBehind(ctx, id)...)
}

// buildPurge adds the places of the distributor, the ingester, the compactor and the disk cache, and serves all
// places to the cluster.
func (p *process) buildPurge(context.Context) error {
	if p.distributor != nil {
		p.places.Hide.Add("usage metrics", p.distributor.PurgeUsage)
		p.places.Erase.Add("usage metrics", p.distributor.PurgeUsage)
	}
	if p.ingester != nil {
		p.places.Flush.AddWithRecords("ingester", func(ctx context.Context, id tenant.ID, r *deletion.Record) (bool, string, error) {
			return doneUnless(p.ingester.FlushTenant(ctx, id, r.Purge.Round), nil)
		})
		p.places.Erase.AddWithRecords("ingester", func(ctx context.Context, id tenant.ID, r *deletion.Record) (bool, string, error) {
			return doneUnless(p.ingester.EraseTenant(ctx, id, r.Purge.Round))
		})
	}
	if p.compactor != nil {
		p.places.Flush.AddWithRecords("compactor", p.compactor.AwaitMerge)
		p.places.Erase.AddWithRecords("compactor", p.compactor.AwaitMerge)
	}
	if p.stores != nil && p.stores.DiskCache != nil {
		p.places.Erase.AddWithRecords("disk cache", p.purgeDiskCache)
	}
	if p.cluster == nil {
		return nil
	}
	name, err := p.c.Ring.MemberName()
	if err == nil {
		p.places.Register(p.cluster.server, name)
	}
	return err
}

func doneUnless(waitingFor string, err error) (bool, string, error) {
	return waitingFor == "" && err == nil, waitingFor, err
}

// purgeDiskCache is a deletion.Place. It keeps only the blocks that are in the manifest.
func (p *process) purgeDiskCache(ctx context.Context, id tenant.ID, _ *deletion.Record) (bool, string, error) {
	s, err := p.manifests.Read(ctx, id, 0)
	if err != nil {
		return false, "", err
	}
	live := make(map[string]bool, len(s.Blocks))
	for _, e := range s.Blocks {
		live[backend.BlockPrefix(id, e.ID)] = true
	}
	return doneUnless("", p.stores.DiskCache.Purge(ctx, id, func(block string) bool { return live[block] }))
}
