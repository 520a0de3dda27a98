package forward

import (
	"context"
	"encoding/pem"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/klauspost/compress/gzip"
	"github.com/prometheus/client_golang/prometheus/testutil"
	"go.opentelemetry.io/collector/pdata/ptrace"
	"go.opentelemetry.io/collector/pdata/ptrace/ptraceotlp"
	"google.golang.org/grpc"
	_ "google.golang.org/grpc/encoding/gzip" // registers gzip
	"google.golang.org/grpc/metadata"

	"github.com/clewtrace/clew/internal/cluster/rpc/porttest"
	"github.com/clewtrace/clew/internal/setting"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
	"github.com/clewtrace/clew/storage/tenant"
)

// backend receives the forwarded spans. It records the name of each span, with its tenant and token.
type backend struct {
	ptraceotlp.UnimplementedGRPCServer
	mu   sync.Mutex
	got  []string
	busy int // answers of 503 to give first
}

func (b *backend) take(org, token string, req ptraceotlp.ExportRequest) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, rs := range req.Traces().ResourceSpans().All() {
		for _, s := range rs.ScopeSpans().At(0).Spans().All() {
			b.got = append(b.got, strings.Join([]string{s.Name(), org, token}, " "))
		}
	}
}

func (b *backend) wait(t *testing.T, want string) {
	t.Helper()
	testwait.NoError(t, "the backend has all copies", func() error {
		b.mu.Lock()
		defer b.mu.Unlock()
		if got := strings.Join(b.got, ", "); got != want {
			return fmt.Errorf("got %q, want %q", got, want)
		}
		return nil
	})
}

func (b *backend) Export(ctx context.Context, req ptraceotlp.ExportRequest) (ptraceotlp.ExportResponse, error) {
	md, _ := metadata.FromIncomingContext(ctx)
	b.take(strings.Join(md.Get(tenant.MetadataKey), ","), strings.Join(md.Get("authorization"), ","), req)
	return ptraceotlp.NewExportResponse(), nil
}

func (b *backend) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	b.mu.Lock()
	busy := b.busy > 0
	b.busy--
	b.mu.Unlock()
	if busy {
		w.Header().Set("Retry-After", "0")
		http.Error(w, "busy", http.StatusServiceUnavailable)
		return
	}
	z, err := gzip.NewReader(r.Body)
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	body, err := io.ReadAll(z)
	req := ptraceotlp.NewExportRequest()
	if err != nil || req.UnmarshalProto(body) != nil || r.URL.Path != "/v1/traces" {
		http.Error(w, "no spans", http.StatusBadRequest)
		return
	}
	b.take(r.Header.Get(tenant.Header), r.Header.Get("Authorization"), req)
}

func spanNamed(t *testing.T, name string) []byte {
	t.Helper()
	td := ptrace.NewTraces()
	s := td.ResourceSpans().AppendEmpty().ScopeSpans().AppendEmpty().Spans().AppendEmpty()
	s.SetTraceID([16]byte{1})
	s.SetSpanID([8]byte{1})
	s.SetName(name)
	b, err := ptraceotlp.NewExportRequestFromTraces(td).MarshalProto()
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func newForwarder(t *testing.T, o Options, targets ...Target) *Forwarder {
	t.Helper()
	o.Logger = slog.New(slog.DiscardHandler)
	if o.QueueBytes == 0 {
		o.QueueBytes = 1 << 20
	}
	f, err := New(targets, o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { f.Close(0) })
	return f
}

// TestForward sends over both transports, with and without TLS.
func TestForward(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	overGRPC, overHTTP, overTLS := &backend{}, &backend{busy: 1}, &backend{}
	g := grpc.NewServer()
	ptraceotlp.RegisterGRPCServer(g, overGRPC)
	go g.Serve(l)
	defer g.Stop()
	plain, secure := httptest.NewServer(overHTTP), httptest.NewTLSServer(overTLS)
	defer plain.Close()
	defer secure.Close()
	ca := filepath.Join(t.TempDir(), "ca.pem")
	if err := os.WriteFile(ca, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: secure.Certificate().Raw}), 0o600); err != nil {
		t.Fatal(err)
	}
	f := newForwarder(t, Options{Multitenancy: true},
		Target{Name: "grpc", Endpoint: "grpc://" + l.Addr().String(), Tenants: []tenant.ID{"acme"}, Headers: map[string]setting.Secret{"Authorization": "Bearer x"}},
		Target{Name: "http", Endpoint: plain.URL + "/v1/traces", Tenants: []tenant.ID{"acme", "umbrella"}, Headers: map[string]setting.Secret{"X-Scope-OrgID": "old"}},
		Target{Name: "tls", Endpoint: secure.URL + "/v1/traces", Tenants: []tenant.ID{"umbrella"}, TLS: TLS{CAFile: ca}})
	f.Forward("acme", spanNamed(t, "a"), 1)
	overGRPC.wait(t, "a acme Bearer x")
	overHTTP.wait(t, "a old ")
	f.Forward("umbrella", spanNamed(t, "u"), 1)
	f.Forward("nobody", spanNamed(t, "n"), 1)
	f.Close(time.Minute)
	overTLS.wait(t, "u umbrella ")
	overHTTP.wait(t, "a old , u old ")
	overGRPC.wait(t, "a acme Bearer x")
	if n := testutil.ToFloat64(f.m.sent.WithLabelValues("http", "umbrella")); n != 1 {
		t.Errorf("%v counted", n)
	}
	if n := testutil.ToFloat64(f.m.waiting.WithLabelValues("http", "umbrella")); n != 0 {
		t.Errorf("%v bytes wait", n)
	}
}

// gate is a listener that hangs up on everybody until it is open. Its port stays its own: one
// that is closed for a while may become another program's.
type gate struct {
	net.Listener
	open atomic.Bool
}

// Accept implements net.Listener.
func (g *gate) Accept() (net.Conn, error) {
	for {
		c, err := g.Listener.Accept()
		if err != nil || g.open.Load() {
			return c, err
		}
		c.Close()
	}
}

// TestAway has a backend that nobody can reach for a while: nothing waits for it, what
// does not fit is dropped, and the rest arrives later.
func TestAway(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	back, away := &backend{}, &gate{Listener: l}
	s := &httptest.Server{Listener: away, Config: &http.Server{Handler: back}}
	s.Start()
	defer s.Close()
	req := spanNamed(t, "a")
	f := newForwarder(t, Options{QueueBytes: int64(10 * len(req))}, Target{Name: "old", Endpoint: "http://" + l.Addr().String() + "/v1/traces", Tenants: []tenant.ID{tenant.Single}})
	for range 1000 {
		f.Forward(tenant.Single, req, 1)
	}
	if n := testutil.ToFloat64(f.m.dropped.WithLabelValues("old", string(tenant.Single), "queue_full")); n != 990 {
		t.Errorf("%v dropped", n)
	}
	away.open.Store(true)
	back.wait(t, strings.TrimSuffix(strings.Repeat("a  , ", 10), ", "))
}

// TestEndWhileAway stops with copies that cannot be sent: they are counted.
func TestEndWhileAway(t *testing.T) {
	nobody, _ := porttest.Closed(t)
	f := newForwarder(t, Options{}, Target{Name: "old", Endpoint: "grpc://" + nobody, Tenants: []tenant.ID{tenant.Single}})
	for range 10 {
		f.Forward(tenant.Single, spanNamed(t, "a"), 1)
	}
	f.Close(time.Millisecond)
	if n := testutil.ToFloat64(f.m.dropped.WithLabelValues("old", string(tenant.Single), "stopping")); n != 10 {
		t.Errorf("%v counted", n)
	}
}

func TestRead(t *testing.T) {
	for text, want := range map[string]string{
		"targets:\n- {name: a, endpoint: 'grpcs://h:4317', tenants: [x], headers: {Authorization: y}}":               "",
		"targets:\n- {name: a, endpoint: 'ftp://h'}":                                                                 "begins with grpc://",
		"targets:\n- {name: a, endpoint: 'grpc://h'}":                                                                "want grpc://host:port",
		"targets:\n- {name: a, endpoint: 'http:///x', tenants: [x]}":                                                 "has no host",
		"targets:\n- {name: a, endpoint: 'http://h'}":                                                                "has no tenants",
		"targets:\n- {name: a, endpoint: 'http://h', tenants: [a/b]}":                                                `tenant "a/b"`,
		"targets:\n- {endpoint: 'http://h', tenants: [a]}":                                                           "has no name",
		"targets:\n- {name: a, endpoint: 'http://h', tenants: [a], tls: {ca_file: /none}}":                           "tls.ca_file",
		"targets:\n- {name: a, endpoint: 'http://h', tenants: [a], tls: {cert_file: /none}}":                         "tls.cert_file",
		"targets:\n- {name: a, endpoint: 'http://h', tenant: a}":                                                     "unknown key targets[0].tenant",
		"targets:\n- {name: a, endpoint: 'http://h', tenants: [a]}\n- {name: a, endpoint: 'http://h', tenants: [a]}": "twice",
	} {
		file := filepath.Join(t.TempDir(), "forward.yaml")
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := Read(file, false); strings.Contains(text, "tenants: [x], headers") && (err == nil || !strings.Contains(err.Error(), "multitenancy is off")) {
			t.Errorf("tenants without multitenancy: %v", err)
		}
		if _, err := Read(file, true); want == "" && err != nil || want != "" && (err == nil || !strings.Contains(err.Error(), want)) {
			t.Errorf("%s\n%v, want %q", text, err, want)
		}
	}
}
