package distributor

import (
	"context"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/apache/thrift/lib/go/thrift"
	"github.com/jaegertracing/jaeger-idl/model/v1"
	"github.com/jaegertracing/jaeger-idl/proto-gen/api_v2"
	"github.com/jaegertracing/jaeger-idl/thrift-gen/agent"
	"github.com/jaegertracing/jaeger-idl/thrift-gen/jaeger"
	"github.com/prometheus/client_golang/prometheus/testutil"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/clewtrace/clew/distributor/formats"
	"github.com/clewtrace/clew/internal/cluster/portion"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
	"github.com/clewtrace/clew/storage/tenant"
)

// jaegerThrift is a batch in which one of two spans has no ID.
func jaegerThrift(p func(thrift.TTransport) thrift.TProtocol, call bool) []byte {
	buf := thrift.NewTMemoryBuffer()
	b := &jaeger.Batch{Process: &jaeger.Process{ServiceName: "shop"}, Spans: []*jaeger.Span{
		{TraceIdLow: 1, SpanId: 1, OperationName: "good", StartTime: 5}, {TraceIdLow: 1, OperationName: "no ID", StartTime: 5}}}
	proto, ctx := p(buf), context.Background()
	var err error
	if call {
		err = agent.NewAgentClient(thrift.NewTStandardClient(proto, proto)).EmitBatch(ctx, b)
	} else {
		err = b.Write(ctx, proto)
	}
	if err != nil {
		panic(err)
	}
	return buf.Bytes()
}

func binaryProtocol(t thrift.TTransport) thrift.TProtocol {
	return thrift.NewTBinaryProtocolConf(t, nil)
}

func compactProtocol(t thrift.TTransport) thrift.TProtocol {
	return thrift.NewTCompactProtocolConf(t, nil)
}

// TestForeignHTTP posts requests as Jaeger and Zipkin clients do. The code that reads bodies is shared
// with OTLP, and tested there.
func TestForeignHTTP(t *testing.T) {
	const span = `{"traceId":"0000000000000001","id":"0000000000000001","name":"good","timestamp":5}`
	thriftBatch := string(jaegerThrift(binaryProtocol, false))
	for name, c := range map[string]struct {
		path, kind, body string
		method, tenant   string
		err              error
		code             int
		want, retry      string
		spans            int
	}{
		"Jaeger":                {path: "/api/traces?format=jaeger.thrift", kind: "application/x-thrift", body: thriftBatch, code: 202, spans: 1},
		"Jaeger, other name":    {path: "/api/traces", kind: "application/vnd.apache.thrift.binary; charset=utf-8", body: thriftBatch, code: 202, spans: 1},
		"Jaeger, no thrift":     {path: "/api/traces", kind: "application/x-thrift", body: "{}", code: 400, want: "read a Jaeger batch in thrift"},
		"Jaeger, JSON":          {path: "/api/traces", kind: "application/json", body: "{}", code: 415, want: "supported: [application/vnd.apache.thrift.binary, application/x-thrift]"},
		"Jaeger, GET":           {method: "GET", path: "/api/traces", code: 405, want: "POST"},
		"Zipkin":                {path: "/api/v2/spans", kind: "application/json", body: "[" + span + "]", code: 202, spans: 1},
		"Zipkin, no type":       {path: "/api/v2/spans", body: "[" + span + "]", code: 202, spans: 1},
		"Zipkin v1":             {path: "/api/v1/spans", body: "[" + span + "]", code: 202, spans: 1},
		"Zipkin v1 at v2":       {path: "/api/v2/spans", body: strings.Replace("["+span+"]", "}", `,"binaryAnnotations":[{"key":"k","value":"v"}]}`, 1), code: 202, spans: 1},
		"Zipkin, nothing":       {path: "/api/v2/spans", body: "[]", code: 202},
		"Zipkin, odd":           {path: "/api/v2/spans", body: `[{"traceId":"x"}]`, code: 400, want: "read Zipkin spans in JSON"},
		"Zipkin, no trace IDs":  {path: "/api/v2/spans", body: `[{"traceId":"0","id":"1","timestamp":5}]`, code: 400, want: "1 invalid_trace_id"},
		"Zipkin, other type":    {path: "/api/v2/spans", kind: "text/plain", body: "[]", code: 415, want: "supported: [application/json, application/x-protobuf]"},
		"no tenant":             {path: "/api/v2/spans", tenant: "-", body: "[" + span + "]", code: 401, want: "no org id"},
		"refused for now":       {path: "/api/v2/spans", body: "[" + span + "]", err: &portion.Refusal{Reason: "live_bytes", RetryAfter: 2 * time.Second}, code: 429, retry: "2", want: "live_bytes"},
		"another path":          {path: "/api/v3/spans", code: 404},
		"Zipkin, no decoding":   {path: "/api/v2/spans", kind: "application/x-protobuf", body: "\x0a\xff", code: 400, want: "read Zipkin spans in protobuf"},
		"Zipkin v1, bad thrift": {path: "/api/v1/spans", kind: "application/x-thrift", body: "\x0c\xff", code: 400, want: "thrift"},
	} {
		t.Run(name, func(t *testing.T) {
			r := &recorder{}
			if c.err != nil {
				r.err = []error{c.err}
			}
			d := newDistributor(t, r, true)
			mux := http.NewServeMux()
			mux.Handle("/api/traces", d.NewJaegerHandler())
			mux.Handle("/", d.NewZipkinHandler())
			method := c.method
			if method == "" {
				method = http.MethodPost
			}
			req := httptest.NewRequest(method, c.path, strings.NewReader(c.body))
			if c.kind != "" {
				req.Header.Set("Content-Type", c.kind)
			}
			if c.tenant == "" {
				req.Header.Set(tenant.Header, "acme")
			}
			w := httptest.NewRecorder()
			mux.ServeHTTP(w, req)
			if w.Code != c.code || !strings.Contains(w.Body.String(), c.want) || w.Header().Get("Retry-After") != c.retry {
				t.Errorf("%d, Retry-After %q, %q", w.Code, w.Header().Get("Retry-After"), w.Body)
			}
			if len(r.names) != c.spans || c.spans > 0 && (r.names[0] != "good" || r.tenant != "acme") {
				t.Errorf("arrived: %q of %q", r.names, r.tenant)
			}
		})
	}
}

func TestJaegerGRPC(t *testing.T) {
	post := api_v2.PostSpansRequest{Batch: model.Batch{Process: model.NewProcess("shop", nil), Spans: []*model.Span{{TraceID: model.TraceID{Low: 1}, SpanID: 1, OperationName: "good"}}}}
	good, err := post.Marshal()
	if err != nil {
		t.Fatal(err)
	}
	r := &recorder{}
	conn := dialWire(t, newDistributor(t, r, true))
	for name, c := range map[string]struct {
		req  []byte
		org  string
		want codes.Code
	}{"good": {good, "acme", codes.OK}, "no tenant": {good, "", codes.Unauthenticated}, "malformed": {[]byte{0x0a, 0xff}, "acme", codes.InvalidArgument}} {
		ctx := t.Context()
		if c.org != "" {
			ctx = metadata.AppendToOutgoingContext(ctx, tenant.MetadataKey, c.org)
		}
		if err := conn.Invoke(ctx, "/jaeger.api_v2.CollectorService/PostSpans", c.req, new(emptypb.Empty)); status.Code(err) != c.want {
			t.Errorf("%s: %v, want %s", name, err, c.want)
		}
	}
	if len(r.names) != 1 || r.names[0] != "good" || r.tenant != "acme" {
		t.Errorf("arrived: %q of %q", r.names, r.tenant)
	}
}

// servePackets serves a door for packets until the returned function is called.
func servePackets(t *testing.T, open func(*net.UDPConn, tenant.ID) *UDPReceiver) (net.Conn, func()) {
	t.Helper()
	conn, err := net.ListenUDP("udp", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	done := make(chan error)
	go func() { done <- open(conn, "acme").Serve() }()
	client, err := net.Dial("udp", conn.LocalAddr().String())
	if err != nil {
		t.Fatal(err)
	}
	return client, func() {
		client.Close()
		conn.Close()
		if err := <-done; err != nil {
			t.Error(err)
		}
	}
}

func TestPackets(t *testing.T) {
	r := &recorder{}
	d := newDistributor(t, r, true)
	count := func(c func() float64, want float64) {
		t.Helper()
		testwait.Until(t, "all packets are counted", func() bool { return c() == want })
	}
	for _, c := range []struct {
		door string
		open func(*net.UDPConn, tenant.ID) *UDPReceiver
		good []byte
	}{
		{"jaeger_compact", d.NewJaegerCompactUDP, jaegerThrift(compactProtocol, true)},
		{"jaeger_binary", d.NewJaegerBinaryUDP, jaegerThrift(binaryProtocol, true)},
	} {
		r.names = nil
		client, stop := servePackets(t, c.open)
		for _, packet := range [][]byte{c.good, []byte("nonsense"), c.good} {
			if _, err := client.Write(packet); err != nil {
				t.Fatal(err)
			}
		}
		count(func() float64 { return testutil.ToFloat64(d.m.requests.WithLabelValues(c.door, "OK")) }, 2)
		count(func() float64 { return testutil.ToFloat64(d.m.packets.WithLabelValues(c.door, "malformed")) }, 1)
		r.mu.Lock()
		r.err = []error{&portion.Refusal{Reason: "live_bytes"}}
		r.mu.Unlock()
		if _, err := client.Write(c.good); err != nil {
			t.Fatal(err)
		}
		count(func() float64 { return testutil.ToFloat64(d.m.packets.WithLabelValues(c.door, "refused")) }, 1)
		stop()
		if len(r.names) != 2 || r.names[0] != "good" || r.tenant != "acme" {
			t.Errorf("%s: arrived %q of %q", c.door, r.names, r.tenant)
		}
	}
}

// TestPacketsWaitInBounds sends packets while nothing pushes them. The queue fills up, and further packets
// are dropped.
func TestPacketsWaitInBounds(t *testing.T) {
	d := newDistributor(t, nullPusher{}, false)
	p := d.newUDPReceiver(nil, "test", formats.JaegerBinary, tenant.Single)
	large := append(jaegerThrift(binaryProtocol, true), make([]byte, 60_000)...)
	const n = 2 * maxWaiting / 60_000
	for range n {
		p.enqueue(large)
	}
	lost := testutil.ToFloat64(d.m.packets.WithLabelValues("test", "queue_full"))
	if p.bytes > maxWaiting || lost < n/2-2 || int(lost)+len(p.waiting) != n {
		t.Errorf("%d bytes wait in %d packets, %v of %d lost", p.bytes, len(p.waiting), lost, n)
	}
	for taken := 0; taken < n-int(lost); {
		batch := p.next()
		if taken += len(batch); len(batch) == 0 {
			t.Fatal("an empty batch")
		}
	}
	if p.bytes != 0 || len(p.waiting) != 0 {
		t.Errorf("%d bytes are left in %d packets", p.bytes, len(p.waiting))
	}
}
