package gateway

import (
	"slices"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
)

// TestAuthorizeRelayedExport looks at what a distributor is told of who pushes, whatever the client says.
func TestAuthorizeRelayedExport(t *testing.T) {
	g, _ := newGateway(t, write(t, t.TempDir(), twoTenants, roles))
	push := func(method string, md ...string) ([]string, error) {
		forwarded, err := g.AuthorizeRelayedExport(t.Context(), method, metadata.Pairs(md...))
		var got []string
		for name, values := range forwarded {
			for _, value := range values {
				got = append(got, name+"="+value)
			}
		}
		slices.Sort(got)
		return got, err
	}
	got, err := push(exportMethod, "x-scope-orgid", "a", "authorization", "Bearer ann", "cookie", "c", "x-forwarded-access-token", "t", "clew-namespaces", "z",
		"x-tenant", "b", "cf-ipcity", "São Paulo")
	want := []string{"clew-several-tenants=true", "x-scope-orgid=id-a"}
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("the distributor gets %q, %v, want %q", got, err, want)
	}
	for _, c := range []struct {
		method string
		md     []string
		want   codes.Code
	}{
		{"/grpc.health.v1.Health/Check", []string{"x-scope-orgid", "a", "authorization", "Bearer ann"}, codes.Unimplemented},
		{exportMethod, []string{"x-scope-orgid", "a", "x-scope-orgid", "b", "authorization", "Bearer ann"}, codes.InvalidArgument},
		{exportMethod, []string{"x-scope-orgid", "b", "authorization", "Bearer ann"}, codes.Unauthenticated},
		{exportMethod, []string{"x-scope-orgid", "a", "authorization", "Bearer some"}, codes.PermissionDenied},
		{exportLogsMethod, []string{"x-scope-orgid", "a", "authorization", "Bearer ann"}, codes.OK},
		{exportLogsMethod, []string{"x-scope-orgid", "a", "authorization", "Bearer some"}, codes.PermissionDenied},
		{exportLogsMethod, []string{"x-scope-orgid", "a"}, codes.Unauthenticated},
		{"/opentelemetry.proto.collector.metrics.v1.MetricsService/Export", []string{"x-scope-orgid", "a", "authorization", "Bearer ann"}, codes.Unimplemented},
	} {
		if _, err := push(c.method, c.md...); status.Code(err) != c.want {
			t.Errorf("%s with %v: %v, want %s", c.method, c.md, err, c.want)
		}
	}
}
