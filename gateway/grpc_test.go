package gateway

import (
	"slices"
	"testing"

	"golang.org/x/net/http2/hpack"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/clewtrace/clew/gateway/relay"
)

// TestAuthorizeRelayedExport looks at what a distributor is told of who pushes, whatever the client says.
func TestAuthorizeRelayedExport(t *testing.T) {
	g, _ := newGateway(t, write(t, t.TempDir(), twoTenants, roles))
	push := func(method string, md ...string) ([]string, error) {
		c := &relay.Call{Fields: []hpack.HeaderField{{Name: ":path", Value: method}}}
		for i := 0; i < len(md); i += 2 {
			c.Fields = append(c.Fields, hpack.HeaderField{Name: md[i], Value: md[i+1]})
		}
		fields, err := g.AuthorizeRelayedExport(t.Context(), c)
		var got []string
		for _, f := range fields {
			got = append(got, f.Name+"="+f.Value)
		}
		slices.Sort(got)
		return got, err
	}
	got, err := push(exportMethod, "x-scope-orgid", "a", "authorization", "Bearer ann", "cookie", "c", "x-forwarded-access-token", "t", "clew-namespaces", "z",
		"x-tenant", "b", "user-agent", "exporter", "grpc-encoding", "zstd", "many", "1", "many", "2")
	want := []string{":path=" + exportMethod, "clew-several-tenants=true", "grpc-encoding=zstd", "many=1", "many=2", "user-agent=exporter", "x-scope-orgid=id-a"}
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
