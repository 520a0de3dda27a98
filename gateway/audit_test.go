package gateway

import (
	"bytes"
	"encoding/binary"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/jaegertracing/jaeger-idl/proto-gen/api_v2"
	"google.golang.org/grpc/encoding"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/clewtrace/clew/storage/tenant"
)

// framed is a message as it goes over gRPC.
func framed(t *testing.T, message []byte, compressor string) []byte {
	t.Helper()
	flag := byte(0)
	if compressor != "" {
		var b bytes.Buffer
		w, err := encoding.GetCompressor(compressor).Compress(&b)
		if err == nil {
			_, err = w.Write(message)
		}
		if err == nil {
			err = w.Close()
		}
		if err != nil {
			t.Fatal(err)
		}
		message, flag = b.Bytes(), 1
	}
	return append(binary.BigEndian.AppendUint32([]byte{flag}, uint32(len(message))), message...)
}

// TestAudit reads in the log who has asked for what, also over gRPC, whose messages come
// through as they are.
func TestAudit(t *testing.T) {
	var log strings.Builder
	var body []byte
	component := http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		var err error
		if body, err = io.ReadAll(r.Body); err != nil {
			t.Error(err)
		}
	})
	up := &Upstreams{component, component, component, component, component}
	g, err := New(write(t, t.TempDir(), twoTenants, roles), Options{Upstreams: up, Logger: slog.New(slog.NewTextHandler(&log, nil))})
	if err != nil {
		t.Fatal(err)
	}
	ask := func(r *http.Request) string {
		log.Reset()
		g.ServeHTTP(httptest.NewRecorder(), r)
		return log.String()
	}
	const form = "query=1%2B1&time=4"
	post := request("POST", "/api/traces/v1/a/prometheus/api/v1/query?limit=1", "ann")
	post.Body = io.NopCloser(strings.NewReader(form))
	if got := ask(post); !strings.Contains(got, `query="query=1+1&time=4&limit=1"`) || string(body) != form {
		t.Errorf("a form: %s\nthe component gets %q", got, body)
	}
	for path, want := range map[string]string{
		"/api/traces/v1/a/tempo/api/search?q=%7B+name+%3D+%22x%22+%7D": `outcome=allowed subject=ann by=token tenant=a permission=read path=/api/traces/v1/a/tempo/api/search query="q={ name = \"x\" }"`,
		"/api/traces/v1/a/api/traces/7":                                `path=/api/traces/v1/a/api/traces/7 query=""`,
		"/api/traces/v1/a/search":                                      "",
	} {
		if got := ask(request("GET", path, "ann")); !strings.Contains(got, want) || strings.Count(got, "msg=audit") != min(len(want), 1) {
			t.Errorf("%s: %s\nwant %s", path, got, want)
		}
	}
	if got := ask(request("POST", "/api/traces/v1/a/v1/traces", "some")); !strings.Contains(got, "outcome=denied subject=some by=token tenant=a permission=write") {
		t.Errorf("a write that is not allowed: %s", got)
	}

	model := `{"method":"tools/call","params":{"name":"get-trace"}}` + strings.Repeat(" ", 3000)
	r := request("POST", "/api/traces/v1/a/tempo/api/mcp", "ann")
	r.Body = io.NopCloser(strings.NewReader(model))
	if got := ask(r); !strings.Contains(got, `get-trace`) || len(got) > 2*maxQueryText || string(body) != model {
		t.Errorf("a language model: %s, the component gets %d bytes of %d", got, len(body), len(model))
	}

	search := protowire.AppendString(protowire.AppendTag(nil, 8, protowire.BytesType), "{ name =\n\t`x` }")
	find, err := (&api_v2.FindTracesRequest{Query: &api_v2.TraceQueryParameters{ServiceName: strings.Repeat("s", 32), StartTimeMin: time.Unix(7, 0)}}).Marshal()
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		method     string
		message    []byte
		compressor string
		want       string
	}{
		{"/tempopb.StreamingQuerier/Search", search, "", `query="8: { name =\n\t` + "`x`" + ` }"`},
		{"/tempopb.StreamingQuerier/Search", search, "gzip", `query="8: { name =\n\t` + "`x`" + ` }"`},
		{"/jaeger.api_v2.QueryService/FindTraces", find, "", "query=\"1: {1: " + strings.Repeat("s", 32) + ", 4: {1: 7}"},
		{"/jaeger.api_v2.QueryService/GetTrace", append([]byte("\x0a\x10"), bytes.Repeat([]byte{0xff}, 16)...), "", `query="1: ` + strings.Repeat("ff", 16)},
		{"/jaeger.api_v2.QueryService/GetServices", nil, "", `query=""`},
		{"/tempopb.StreamingQuerier/Search", append(search, strings.Repeat("\x42\x01x", 100_000)...), "", "…"},
	} {
		whole := framed(t, c.message, c.compressor)
		r := request("POST", c.method, "ann", "Content-Type", "application/grpc", "Grpc-Encoding", c.compressor)
		r.Header.Set(tenant.Header, "a")
		r.Body = io.NopCloser(bytes.NewReader(whole))
		if got := ask(r); !strings.Contains(got, c.want) || !strings.Contains(got, "subject=ann") || len(got) > 2*maxQueryText {
			t.Errorf("%s %s: %.300s\nwant %s", c.method, c.compressor, got, c.want)
		}
		if !bytes.Equal(body, whole) {
			t.Errorf("%s %s: the component gets %d bytes of %d", c.method, c.compressor, len(body), len(whole))
		}
	}
	for _, odd := range []string{"", "\x00\x00", "\x00\xff\xff\xff\xffx", "\x01\x00\x00\x00\x02ab"} {
		r := request("POST", "/tempopb.StreamingQuerier/Search", "ann", "Content-Type", "application/grpc")
		r.Header.Set(tenant.Header, "a")
		r.Body = io.NopCloser(strings.NewReader(odd))
		if got := ask(r); !strings.Contains(got, "subject=ann") || string(body) != odd {
			t.Errorf("%q: the component gets %q; %s", odd, body, got)
		}
	}
}

// TestRefusalsAreLogged has clients come again and again with what is wrong.
func TestRefusalsAreLogged(t *testing.T) {
	var log strings.Builder
	s := &seen{}
	g, err := New(write(t, t.TempDir(), twoTenants, roles), Options{Upstreams: &Upstreams{s, s, s, s, s}, Logger: slog.New(slog.NewTextHandler(&log, nil))})
	if err != nil {
		t.Fatal(err)
	}
	for range 10 {
		g.ServeHTTP(httptest.NewRecorder(), request("GET", "/api/traces/v1/b/api/services", "bob"))
	}
	if n := strings.Count(log.String(), "reason=rate"); n != 1 {
		t.Errorf("%d lines say that there are too many requests\n%s", n, log.String())
	}
}

// FuzzGRPCMessageText has calls with any message: the component gets it as it came.
func FuzzGRPCMessageText(f *testing.F) {
	f.Add([]byte("\x00\x00\x00\x00\x04\x42\x02{}"), "")
	f.Add([]byte("\x01\x00\x00\x00\x02\x1f\x8b"), "gzip")
	f.Add([]byte("\x00\x00\x00\x00\x08\x0a\x06\x0a\x04\x0a\x02\x08\x07"), "")
	f.Fuzz(func(t *testing.T, body []byte, compressor string) {
		r := httptest.NewRequest(http.MethodPost, "/", bytes.NewReader(body))
		r.Header.Set("Grpc-Encoding", compressor)
		text := grpcMessageText(r)
		if got, err := io.ReadAll(r.Body); err != nil || !bytes.Equal(got, body) {
			t.Errorf("%q becomes %q, %v", body, got, err)
		}
		if len(text) > maxQueryText+len("…") {
			t.Errorf("%d bytes of text", len(text))
		}
	})
}
