package main

import (
	"crypto/tls"
	"crypto/x509"
	"io"
	"net"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/clewtrace/clew/cmd/internal/config"
	"github.com/clewtrace/clew/internal/cluster/certs/certstest"
	"github.com/clewtrace/clew/internal/setting"
	"github.com/clewtrace/clew/storage/backend/s3test"
)

// componentCerts writes the certificate of a component, and of its authority.
func componentCerts(t *testing.T) config.TLS {
	t.Helper()
	by := certstest.New(t)
	cert, key, ca := by.Write(t, t.TempDir(), by.Issue(t, x509.Certificate{DNSNames: []string{"clew.internal"}, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth}}))
	return config.TLS{CertFile: cert, KeyFile: key, CAFile: ca, ServerName: "clew.internal"}
}

// greeted reports whether a server answers HTTP/2, which all ports speak, on a connection. One
// that wants TLS sends an alert at most.
func greeted(conn net.Conn) bool {
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(time.Minute))
	_, _ = io.WriteString(conn, "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\x00\x00\x00\x04\x00\x00\x00\x00\x00")
	head := make([]byte, 4)
	_, err := io.ReadFull(conn, head)
	return err == nil && head[0] == 0 && head[3] == 4 // SETTINGS, of less than 64 KiB
}

// speaksPlain reports whether a port answers without TLS.
func speaksPlain(t *testing.T, key, at string) bool {
	t.Helper()
	conn, err := net.Dial("tcp", at)
	if err != nil {
		t.Errorf("%s: %v", key, err)
		return false
	}
	return greeted(conn)
}

// speaksToAnybody reports whether a port answers over TLS those who have no certificate.
func speaksToAnybody(at string) bool {
	conn, err := tls.Dial("tcp", at, &tls.Config{InsecureSkipVerify: true, NextProtos: []string{"h2"}})
	return err == nil && greeted(conn)
}

// nothingPlain tries each port of a process that other machines reach without TLS, and those
// of gRPC without a certificate. It returns where the ports are on this machine.
func nothingPlain(t *testing.T, addr map[string]string) map[string]string {
	t.Helper()
	local := map[string]string{}
	for key, at := range addr {
		_, port, err := net.SplitHostPort(at)
		if err != nil {
			t.Fatal(err)
		}
		local[key] = net.JoinHostPort("127.0.0.1", port)
		if speaksPlain(t, key, local[key]) {
			t.Errorf("%s answers without TLS", key)
		}
		if web := slices.Contains([]string{"ports.otlp_http", "ports.jaeger_http", "ports.zipkin", "ports.sampling_http", "ports.jaeger", "ports.jaeger_storage", "ports.tempo"}, key); speaksToAnybody(local[key]) != web {
			t.Errorf("%s answers without a certificate: %t, want %t", key, !web, web) // over HTTP the answer is 403
		}
	}
	return local
}

// TestNothingWithoutTLSInRing covers the internal port of a cluster member.
func TestNothingWithoutTLSInRing(t *testing.T) {
	c := ringConfig(t, s3test.Start(t), "a", "1")
	c.ListenHost, c.TLS, c.Ring.Keys = "0.0.0.0", componentCerts(t), []setting.Secret{"AAECAwQFBgcICQoLDA0ODw=="}
	if err := c.Validate(); err != nil {
		t.Fatal(err)
	}
	runFor(t, c, func(addr map[string]string) {
		if nothingPlain(t, addr)["ports.internal"] == "" {
			t.Error("there is no port for other processes")
		}
	})
}

// TestNothingWithoutTLS tries every port of an exposed process without TLS and without a client
// certificate. It then connects through a separate gateway that has a certificate.
func TestNothingWithoutTLS(t *testing.T) {
	c := testConfig(t)
	c.ListenHost, c.TLS, c.Multitenancy, c.Frontend.MultiTenantQueries = "0.0.0.0", componentCerts(t), true, true
	c.Frontend.MCP = true
	c.Distributor.PacketTenant = "a"
	if err := c.Validate(); err != nil {
		t.Fatal(err)
	}
	runFor(t, c, func(addr map[string]string) {
		local := nothingPlain(t, addr) // packets have no TLS: if their ports were open it would fail there
		stranger := &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}}
		for path, want := range map[string]int{"/ready": 200, "/metrics": 200, "/status": 403, "/api/search": 403} {
			resp, err := stranger.Get("https://" + local["ports.tempo"] + path)
			if err != nil {
				t.Fatal(err)
			}
			resp.Body.Close()
			if resp.StatusCode != want {
				t.Errorf("%s without a certificate: %s, want %d", path, resp.Status, want)
			}
		}

		g := gatewayConfig(t)
		g.Target, g.TLS = "gateway", c.TLS
		g.Gateway.Upstreams.Jaeger, g.Gateway.Upstreams.Tempo = local["ports.jaeger"], local["ports.tempo"]
		g.Gateway.Upstreams.OTLPHTTP, g.Gateway.Upstreams.OTLPGRPC = local["ports.otlp_http"], local["ports.otlp_grpc"]
		if err := g.Validate(); err != nil {
			t.Fatal(err)
		}
		runFor(t, g, func(addr map[string]string) {
			if !speaksPlain(t, "the gateway on loopback", addr["ports.gateway"]) {
				t.Error("nobody would notice a port without TLS")
			}
			throughGateway(t, addr)
		})
	})
}
