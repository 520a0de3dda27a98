package system

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"

	"github.com/clewtrace/clew/gateway"
	"github.com/clewtrace/clew/integration/harness"
	"github.com/clewtrace/clew/internal/cluster/rpc"
	"github.com/clewtrace/clew/storage/backend/s3test"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
)

// TestSmallestCluster runs three hosts as docs/cluster.md describes them. Each has a bridge for containers, and no default
// route. The first one has no ring.join.
func TestSmallestCluster(t *testing.T) {
	effort.Require(t, effort.Full)
	t.Parallel()
	bin, err := harness.Clew()
	if err != nil {
		t.Fatal(err)
	}
	n := newNetwork(t)
	bucket := s3test.Start(t).ProxyOn(t, n.gateway())
	await := func(h *host, when string, plain, write, read int) {
		t.Helper()
		testwait.NoError(t, when, func() error { return hasStatus("http://"+h.addr+":3200", plain, write, read) })
	}
	var hosts []*host
	var last *harness.Process
	for i := range 3 {
		h := n.host()
		n.tool([]string{"link add docker0 type bridge", "addr add 172.17.0.1/16 dev docker0", "link set docker0 up"}, "ip", "-n", h.name, "-batch", "-")
		args := append(harness.OnS3(&bucket.Server), "--data-dir", t.TempDir(), "--set", "listen_host=0.0.0.0", "--set", "self_tracing.enabled=false",
			"--set", "ring.enabled=true", "--set", fmt.Sprint("ring.name=host-", i), "--set", "ingester.log.min_free_bytes=0")
		if i > 0 {
			args = append(args, "--set", "ring.join=["+hosts[0].addr+":7946]")
		}
		if last, err = harness.LaunchLogging(t, h.command(bin, args...), io.Discard); err != nil {
			t.Fatalf("%v\n%s", err, last.Tail())
		}
		if hosts = append(hosts, h); i == 0 {
			await(h, "the first host is ready alone", 200, 503, 200)
		}
	}
	for _, h := range hosts {
		await(h, "all hosts are ready", 200, 200, 200)
	}

	bucket.Down()
	hosts[0].drops("ip saddr != "+n.gateway()+` iif "eth0"`, "ip daddr != "+n.gateway()+` oif "eth0"`)
	await(hosts[0], "the host that is cut off is not ready", 503, 503, 503)
	_, _ = harness.Get(t, "http://"+hosts[1].addr+":3200/api/search") // a request shows the outage sooner than a probe
	testwait.Until(t, "the others know of the outage", func() bool {
		_, ring := harness.Get(t, "http://"+hosts[1].addr+":3200/status/ring", "Accept", "application/json")
		return strings.Count(string(ring), `"the bucket`) >= 2
	})
	for _, h := range hosts[1:] {
		await(h, "the outage takes no host out", 200, 200, 200)
	}
	bucket.Up()
	await(hosts[0], "with the bucket, the host can at least answer in part", 200, 503, 503)

	moved := hosts[2]
	moved.addr = n.subnet + ".100"
	n.tool([]string{"addr flush dev eth0", "addr add " + moved.addr + "/24 dev eth0"}, "ip", "-n", moved.name, "-batch", "-")
	const said = "the address of this machine has changed"
	testwait.Until(t, "the host with a new address says so", func() bool {
		code, text := harness.Get(t, "http://"+moved.addr+":3200/ready")
		return code == http.StatusServiceUnavailable && strings.Contains(string(text), said) && strings.Contains(last.Log(), said)
	})
}

// TestSilentPeerIsGivenUp sends a request over each kind of open connection to a host that has begun to drop all packets.
func TestSilentPeerIsGivenUp(t *testing.T) {
	effort.Require(t, effort.Full)
	t.Parallel()
	bin, err := harness.Clew()
	if err != nil {
		t.Fatal(err)
	}
	n := newNetwork(t)
	h := n.host()
	args := append(harness.OnS3(&s3test.Start(t).ProxyOn(t, n.gateway()).Server), "--data-dir", t.TempDir(), "--set", "listen_host="+h.addr, "--set", "ring.enabled=true")
	if p, err := harness.LaunchLogging(t, h.command(bin, args...), io.Discard); err != nil {
		t.Fatalf("%v\n%s", err, p.Tail())
	}
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()

	// Each function reports whether the host has answered.
	overHTTP := func(proxy http.Handler) func() bool {
		return func() bool {
			w := httptest.NewRecorder()
			proxy.ServeHTTP(w, httptest.NewRequestWithContext(ctx, http.MethodPost, "http://"+h.addr+"/absent", strings.NewReader("{}")))
			return w.Code != http.StatusServiceUnavailable && ctx.Err() == nil
		}
	}
	overGRPC := func(conn *grpc.ClientConn, err error) func() bool {
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { conn.Close() })
		return func() bool {
			_, err := healthpb.NewHealthClient(conn).Check(ctx, &healthpb.HealthCheckRequest{})
			return status.Code(err) != codes.Unavailable && ctx.Err() == nil
		}
	}
	config := gateway.UpstreamsConfig{OTLPGRPC: h.addr + ":4317", OTLPHTTP: h.addr + ":4318", Tempo: h.addr + ":3200"}
	upstreams := config.Remote(nil, slog.New(slog.DiscardHandler))
	ways := map[string]func() bool{
		"between members": overGRPC(rpc.New(rpc.Options{MaxMessage: 1 << 20}).Dial(h.addr + ":9096")),
		"gateway, HTTP/1": overHTTP(upstreams.OTLPHTTP),
		"gateway, HTTP/2": overHTTP(upstreams.Tempo),
		"gateway, gRPC relay": overGRPC(grpc.NewClient("passthrough:///distributor", grpc.WithTransportCredentials(insecure.NewCredentials()),
			grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) { return config.DialOTLP(nil)(ctx) }))),
	}
	for name, answers := range ways {
		testwait.Until(t, name+" works", answers)
	}
	h.cut()
	began := time.Now()
	var requests sync.WaitGroup
	for name, answers := range ways {
		requests.Go(func() {
			if answers() || ctx.Err() != nil {
				t.Errorf("%s: the request does not fail", name)
			}
		})
	}
	requests.Wait()
	if took := time.Since(began); harness.Late(took, 20*time.Second) {
		testseed.TooSlow(t, "the last request fails after %v", took)
	}
}
