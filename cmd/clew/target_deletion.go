package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"time"

	"github.com/clewtrace/clew/compactor/retentionfile"
	"github.com/clewtrace/clew/frontend/archived"
	"github.com/clewtrace/clew/frontend/deletions"
	"github.com/clewtrace/clew/frontend/incidents"
	"github.com/clewtrace/clew/frontend/notify"
	"github.com/clewtrace/clew/frontend/savedqueries"
	"github.com/clewtrace/clew/internal/cluster/ring"
	"github.com/clewtrace/clew/querier/deleter"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/stores"
	"github.com/clewtrace/clew/storage/deletion"
	"github.com/clewtrace/clew/storage/retention"
	"github.com/clewtrace/clew/storage/tenant"
)

// buildDeleter builds the part of a querier that finds the traces of deletion requests.
func (p *process) buildDeleter(context.Context) error {
	o := deleter.Options{Store: p.store, Clock: p.clock, Manifests: p.manifests, Querier: p.querier, Limits: p.limits, Logger: p.component("deletion"), Registerer: p.reg}
	o.BeforeHide = p.eraseStoredRules
	o.Search = p.querier.SearchTraceQL
	o.Announce = func(ctx context.Context, r *deletion.Record) []string {
		return p.askPlaces(ctx, deletion.Hiding, r.Tenant, []*deletion.Record{r})
	}
	kept, queries := archived.New(p.querier, archived.Options{Store: p.archive, Limits: p.limits}), savedqueries.New(p.store)
	o.Also, o.Archived, o.Retention = kept.Match, kept.IDs, p.retentionPolicy
	o.DeleteDocuments = func(ctx context.Context, r *deletion.Record) error {
		return errors.Join(queries.DeleteAll(ctx, r.Tenant), p.eraseStoredRules(ctx, r), incidents.DeleteReviews(ctx, p.store, r.Tenant))
	}
	inStore := func(place string, notes func(context.Context, backend.Store, *deletion.Record) ([]string, error)) deletion.Preview {
		return deletion.Preview{Place: place, Notes: func(ctx context.Context, r *deletion.Record) ([]string, error) { return notes(ctx, p.store, r) }}
	}
	previewIncidents := func(ctx context.Context, r *deletion.Record) ([]string, error) {
		return incidents.PreviewDeletion(ctx, p.store, p.querier, r)
	}
	o.Previews = []deletion.Preview{inStore("the archive", kept.Preview), {Place: "saved queries", Notes: queries.Preview},
		{Place: "rules and alerts", Notes: p.previewRulesDeletion}, {Place: "findings", Notes: previewIncidents},
		inStore("notifications", notify.PreviewDeletion)}
	if p.cluster != nil {
		o.Owns = func(id tenant.ID) bool { return p.cluster.owns(ring.Querier, string(id)) }
		o.Propagation = deleter.ClusterPropagation
	}
	p.deleter = deleter.New(p.c.Deletion, o)
	return p.runDuty("deletion.enabled", p.deleter.Run)
}

// followDeletions applies to log records what an earlier release has deleted. The compactor would do so too, but
// only after the first queries.
func (p *process) followDeletions(ctx context.Context) error {
	ids, err := p.manifests.TenantsAndCompanions(ctx)
	for _, id := range ids {
		if id.IsLogs() {
			err = errors.Join(err, deletion.FollowAll(ctx, p.store, p.manifests, id.Owner(), time.Minute))
		}
	}
	return err
}

// retentionPolicy returns the rules that the compactor has recorded for a tenant, and those in the file of this
// process. The compactor records none before the tenant has a block.
func (p *process) retentionPolicy(ctx context.Context, id tenant.ID) (*retention.Policy, error) {
	recorded, err := retention.Read(ctx, p.store, id)
	if err != nil {
		return nil, err
	}
	policy := recorded.Policy(retention.OrForever(p.c.Compactor.RetentionOf(id)))
	if p.c.Compactor.RetentionRulesFile == "" {
		return policy, nil
	}
	file, err := retentionfile.Read(p.c.Compactor.RetentionRulesFile)
	if errors.Is(err, fs.ErrNotExist) { // only compactors need the file
		err = nil
	}
	policy.Lists = append(policy.Lists, retention.Rules{List: p.c.Compactor.RulesOf(file, id)})
	return policy, err
}

// deletionAPI returns the API that accepts deletion requests.
func (p *process) deletionAPI() *deletions.API {
	notifyOthers := p.notifier(ring.DeletionRequested)
	return deletions.New(p.c.Deletion, deletions.Options{Store: p.deletionStore, Clock: p.clock, Unreachable: p.leftBehind, Multitenancy: p.c.Multitenancy, Logger: p.component("deletion"), Registerer: p.reg,
		Notify: func(id tenant.ID) {
			if p.deleter != nil {
				p.deleter.Notify(id)
			}
			if notifyOthers != nil {
				notifyOthers(id)
			}
		}})
}

func (p *process) deletionStore() (backend.Store, error) {
	if p.store == nil {
		return nil, fmt.Errorf("deletions are stored in the cluster's bucket, which is not configured on this frontend: set %s", stores.BucketSettings())
	}
	if p.stores != nil {
		select {
		case <-p.bucketIsOwn:
		default:
			return nil, errors.New("deletions are stored in the bucket, which has been unreachable since startup: try again later")
		}
	}
	return p.store, nil
}
