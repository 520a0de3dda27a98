package main

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"github.com/clewtrace/clew/distributor"
	"github.com/clewtrace/clew/gateway"
	"github.com/clewtrace/clew/internal/wait"
	"github.com/clewtrace/clew/storage/backend/stores"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/tenant"
)

// refuseHiddenTenants stops a process on the data of named tenants if the key multitenancy is not set, as after
// a start without --config. It would ignore X-Scope-OrgID: their traces would seem absent, and their new spans
// would mix in one tenant that all of them read. A store that is down must not keep a process from accepting
// spans, so its errors are left to the components.
func (p *process) refuseHiddenTenants(ctx context.Context) error {
	if p.c.Multitenancy || p.c.Origin("multitenancy") != "" || p.store == nil {
		return nil
	}
	if p.ingester != nil {
		p.background(p.refuseTenantsInWAL)
	}
	if p.stores == nil || p.stores.Down() { // the bucket may not answer, which must not delay the start
		p.background(p.refuseTenantsInStore)
		return nil
	}
	return p.refuseTenantsInStore(ctx)
}

// refuseTenantsInStore looks for blocks, because a folder alone may belong to another program.
func (p *process) refuseTenantsInStore(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, stores.StartTimeout)
	defer cancel()
	manifests, err := manifest.OpenReadOnly(p.store)
	if err != nil {
		return err
	}
	ids, _ := manifests.Tenants(ctx)
	for _, id := range ids {
		if !p.needsMultitenancy(id) {
			continue
		}
		state, err := manifests.Read(ctx, id, 0)
		if err == nil && len(state.Blocks) > 0 {
			return hiddenTenantError(id)
		}
	}
	return nil
}

// refuseTenantsInWAL covers the tenants that have no block yet, which are known only after the replay.
func (p *process) refuseTenantsInWAL(ctx context.Context) error {
	for p.ingester.Replaying() {
		if !wait.Sleep(ctx, 10*time.Millisecond) {
			return nil
		}
	}
	for _, t := range p.ingester.Stats().Tenants {
		if id := t.Tenant.Owner(); p.needsMultitenancy(id) {
			return hiddenTenantError(id)
		}
	}
	return nil
}

func (p *process) needsMultitenancy(id tenant.ID) bool {
	return id != tenant.Single && string(id) != p.c.SelfTracing.Tenant
}

func hiddenTenantError(id tenant.ID) error {
	return fmt.Errorf("multitenancy is not set, but tenant %s has stored spans, which would be hidden: "+
		"start with your --config, or with --set multitenancy=true. To serve only the tenant %s, set multitenancy to false", id, tenant.Single)
}

// guardTenants keeps the tenants of a separate gateway from sharing the spans of a process without multitenancy.
func (p *process) guardTenants(h http.Handler) http.Handler {
	if p.c.Multitenancy {
		return h
	}
	return gateway.RefuseSeveralTenants(h)
}

// guardExports is like guardTenants, for OTLP over gRPC.
func (p *process) guardExports() distributor.Authorize {
	if p.c.Multitenancy {
		return nil
	}
	return gateway.RefuseExportOfSeveralTenants
}
