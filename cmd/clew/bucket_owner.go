package main

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/clewtrace/clew/cluster/roster"
	"github.com/clewtrace/clew/storage/backend/stores"
)

// rosterRetry is the delay before a failed read of the roster is retried.
const rosterRetry = 5 * time.Second

// refuseClusterBucket stops a standalone process whose bucket belongs to a cluster. Its queries would miss
// the cluster's live spans, and the cluster would miss its live spans. If the bucket is unreachable at
// startup, the check is retried in the background.
func (p *process) refuseClusterBucket(ctx context.Context) error {
	if p.c.Ring.Enabled || !p.c.Storage.Shared() {
		close(p.bucketIsOwn)
		return nil
	}
	r := roster.New(p.stores.Store, p.component("roster"))
	look := func(ctx context.Context) (known bool, err error) {
		ctx, cancel := context.WithTimeout(ctx, stores.StartTimeout)
		defer cancel()
		list, err := r.Read(ctx, 0)
		if err != nil {
			return false, nil
		}
		var there []string
		for _, e := range list.Entries {
			if e.State != roster.Lost {
				there = append(there, e.Name)
			}
		}
		if len(there) == 0 {
			close(p.bucketIsOwn)
			return true, nil
		}
		return true, fmt.Errorf("ring.enabled: the bucket belongs to a cluster with the ingesters %s, but this process has no ring, so neither could query the other's live spans. Set ring.enabled=true and ring.join, or another storage.prefix. If that cluster no longer exists, delete %s from the bucket",
			strings.Join(there, ", "), roster.Key)
	}
	if known, err := look(ctx); known {
		return err
	}
	p.background(func(ctx context.Context) error {
		for {
			select {
			case <-ctx.Done():
				return nil
			case <-time.After(rosterRetry):
			}
			if known, err := look(ctx); known {
				return err
			}
		}
	})
	return nil
}
