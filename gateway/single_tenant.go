package gateway

import (
	"context"
	"net/http"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/clewtrace/clew/gateway/authz"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/grpctenant"
)

// severalTenantsHeader marks the requests of a gateway with more than one tenant. A separate gateway cannot know
// whether the components keep tenants apart, so those that do not must refuse. Their status makes senders retry.
const severalTenantsHeader = "clew-several-tenants"

const severalTenantsProblem = "the gateway has several tenants, which would share all spans: keep one tenant, or on all processes " + tenant.AdviseMultitenancy

// RefuseSeveralTenants guards an HTTP port of a component without multitenancy.
func RefuseSeveralTenants(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get(severalTenantsHeader) != "" {
			writeError(w, r, http.StatusServiceUnavailable, severalTenantsProblem)
			return
		}
		h.ServeHTTP(w, r)
	})
}

// RefuseExportOfSeveralTenants is like RefuseSeveralTenants, for pushes over gRPC.
func RefuseExportOfSeveralTenants(ctx context.Context) (context.Context, error) {
	if len(metadata.ValueFromIncomingContext(ctx, severalTenantsHeader)) > 0 {
		return nil, status.Error(codes.Unavailable, severalTenantsProblem)
	}
	return ctx, nil
}

// grpcTenants returns the tenants that the metadata of a call names. Without multitenancy, only a deletion has to
// name the tenant: its message may be meant for another one.
func (g *Gateway) grpcTenants(values func(string) []string, p authz.Permission) []string {
	names := grpctenant.Names(values)
	if len(names) == 0 && g.cfg.SingleTenant && p != authz.Delete {
		return []string{g.access.OnlyTenant()}
	}
	return names
}
