package main

import (
	"os"
	"strings"
	"testing"

	"go.opentelemetry.io/collector/pdata/ptrace/ptraceotlp"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"

	"github.com/clewtrace/clew/cmd/internal/config"
	"github.com/clewtrace/clew/gateway"
)

// singleTenantConfig is gatewayConfig without multitenancy, and with only the tenant b.
func singleTenantConfig(t *testing.T) *config.Config {
	t.Helper()
	c := gatewayConfig(t)
	c.Multitenancy = false
	both, err := os.ReadFile(c.Gateway.TenantsFile)
	if err != nil {
		t.Fatal(err)
	}
	_, tokens, _ := strings.Cut(string(both), "id: id-of-b\n")
	c.Gateway.TenantsFile = file(t, "tenants:\n- name: b\n"+tokens)
	if err := c.Validate(); err != nil {
		t.Fatal(err)
	}
	return c
}

// inBothModes runs a test of the gateway with and without multitenancy.
func inBothModes(t *testing.T, test func(t *testing.T, newConfig func(*testing.T) *config.Config)) {
	t.Run("multitenancy", func(t *testing.T) { test(t, gatewayConfig) })
	t.Run("single tenant", func(t *testing.T) { test(t, singleTenantConfig) })
}

// separateGateway has the gateway of c, in front of the process at addr.
func separateGateway(t *testing.T, c *config.Config, addr map[string]string) *config.Config {
	t.Helper()
	apart := testConfig(t)
	apart.Target = "gateway"
	apart.Gateway = *c.GatewayConfig()
	apart.Gateway.Upstreams = gateway.UpstreamsConfig{OTLPGRPC: addr["ports.otlp_grpc"], OTLPHTTP: addr["ports.otlp_http"], Jaeger: addr["ports.jaeger"], Tempo: addr["ports.tempo"]}
	return apart
}

func TestLoginWithoutTenants(t *testing.T) {
	dial := func(address string) *grpc.ClientConn {
		conn, err := grpc.NewClient(address, grpc.WithTransportCredentials(insecure.NewCredentials()))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { conn.Close() })
		return conn
	}
	export := func(address string, id byte, md ...string) error {
		_, err := ptraceotlp.NewGRPCClient(dial(address)).Export(metadata.AppendToOutgoingContext(t.Context(), md...), oneSpan(id, "shop"))
		return err
	}
	expect := func(at map[string]string, method, path, token string, want int, says string) {
		t.Helper()
		code, body := send(t, method, "http://"+at["ports.gateway"]+path, "", "Authorization", "Bearer "+token)
		if code != want || !strings.Contains(body, says) {
			t.Errorf("%s %s as %s: %d %.300s, want %d with %q", method, path, token, code, body, want, says)
		}
	}
	const b = "/api/traces/v1/b"
	c := singleTenantConfig(t)
	c.Deletion.Enabled = true
	roles, err := os.ReadFile(c.Gateway.RBACFile)
	if err != nil {
		t.Fatal(err)
	}
	c.Gateway.RBACFile = file(t, strings.ReplaceAll(string(roles), "[read]}", "[read, delete]}"))
	runFor(t, c, func(addr map[string]string) {
		if err := export(addr["ports.otlp_grpc"], 1); err != nil {
			t.Fatal("a sender without a header:", err)
		}
		runFor(t, separateGateway(t, c, addr), func(far map[string]string) {
			for _, at := range []map[string]string{addr, far} {
				expect(at, "GET", "/trace/1", "reader-b", 200, "reader-b")
				expect(at, "GET", b+"/api/traces/1", "reader-b", 200, "secret-of-shop")
				expect(at, "GET", b+"/api/traces/1", "writer-b", 403, "no role")
				if err := export(at["ports.gateway_grpc"], 2, "authorization", "Bearer writer-b"); err != nil {
					t.Error("a sender with only a token:", err)
				}
			}
		})

		const byQueryInB = "\x0a\x01b\x1a\x0c\x0a\x0a{ .a = 1 }"
		streamed(t, dial(addr["ports.gateway"]), "/tempopb.BackendScheduler/SubmitRedaction", []byte(byQueryInB), metadata.Pairs("x-scope-orgid", "b", "authorization", "Bearer reader-b"))
		expect(addr, "GET", b+"/api/clew/deletions", "reader-b", 200, `"reader-b"`)

		// Nothing tells this gateway of two tenants that multitenancy is off.
		runFor(t, separateGateway(t, gatewayConfig(t), addr), func(far map[string]string) {
			const refused = "would share all spans"
			expect(far, "GET", b+"/api/traces/1", "reader-b", 503, refused)
			expect(far, "GET", b+"/tempo/api/traces/1", "reader-b", 503, refused)
			expect(far, "POST", b+"/v1/traces", "writer-b", 503, refused)
			for _, port := range []string{"ports.gateway", "ports.gateway_grpc"} {
				err := export(far[port], 3, "x-scope-orgid", "b", "authorization", "Bearer writer-b")
				if err == nil || !strings.Contains(err.Error(), refused) {
					t.Errorf("an export to %s: %v", port, err)
				}
			}
		})
	})
}
