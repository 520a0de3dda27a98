package main

import (
	"context"
	"time"

	"github.com/clewtrace/clew/compactor/retentionfile"
	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/frontend/remotewrite"
	"github.com/clewtrace/clew/storage/deletion"
	"github.com/clewtrace/clew/storage/retention"
	"github.com/clewtrace/clew/storage/tenant"
)

// shortestRetention returns a function for the age before which no span of a tenant is removed.
func (p *process) shortestRetention(component string) (func(tenant.ID) time.Duration, error) {
	rules, err := retentionfile.Open(p.c.Compactor.RetentionRulesFile, p.component(component))
	if err != nil {
		return nil, err
	}
	return func(id tenant.ID) time.Duration {
		policy := retention.Policy{Default: retention.OrForever(p.c.Compactor.RetentionOf(id)), Lists: []retention.Rules{{List: p.c.Compactor.RulesOf(rules.File(), id)}}}
		return policy.Shortest()
	}, nil
}

// buildRemoteWrite sends span metrics to the remote write targets.
func (p *process) buildRemoteWrite(context.Context) error {
	shortest, err := p.shortestRetention("remote_write")
	if err != nil {
		return err
	}
	q := p.backgroundQuerier()
	counted := traffic.WithFailedConnections{Calls: q, Stored: q, Limits: p.limits}
	w, err := remotewrite.New(p.c.RemoteWrite, remotewrite.Options{
		Source: counted, Duties: p.duties.Runner, Limits: p.limits.Of, Multitenancy: p.c.Multitenancy, Version: version,
		// Series with attributes are recounted from spans, so lateness must end before any are removed.
		Retention: shortest,
		ReadManifest: func(ctx context.Context, id tenant.ID) (err error) {
			if p.manifests != nil && p.store.Local() {
				_, err = p.manifests.Read(ctx, id, time.Hour)
			}
			return err
		},
		Logger: p.component("remote_write"), Registerer: p.reg,
	})
	if err == nil && p.store != nil { // also without targets, because their states may remain
		p.places.Erase.Add("remote write", func(ctx context.Context, id tenant.ID, r *deletion.Record) (bool, string, error) {
			return doneUnless(w.Purge(ctx, id, r.Purge.Round, r.Attribute != ""))
		})
	}
	if err != nil || p.c.RemoteWrite.File == "" {
		return err
	}
	p.remoteWrite = w
	return p.runDuty("remote_write.file", w.Run)
}
