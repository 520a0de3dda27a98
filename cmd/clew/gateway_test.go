package main

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"go.opentelemetry.io/collector/pdata/plog"
	"go.opentelemetry.io/collector/pdata/plog/plogotlp"
	"go.opentelemetry.io/collector/pdata/ptrace"
	"go.opentelemetry.io/collector/pdata/ptrace/ptraceotlp"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/clewtrace/clew/cmd/internal/config"
)

// gatewayConfig is a process with two tenants, whose users have the tokens reader-a,
// writer-a and so on.
func gatewayConfig(t *testing.T) *config.Config {
	t.Helper()
	c := testConfig(t)
	c.Multitenancy = true
	list, roles := "tenants:\n", "roles:\n"
	bindings := "roleBindings:\n"
	for _, name := range []string{"a", "b"} {
		list += fmt.Sprintf("- name: %s\n  id: id-of-%s\n  tokens:\n", name, name)
		for _, subject := range []string{"auditor", "visitor"} {
			list += fmt.Sprintf("  - {subject: %s, sha256: %x}\n", subject, sha256.Sum256([]byte(subject)))
		}
		for _, what := range []string{"read", "write"} {
			subject := strings.TrimSuffix(what, "e") + "er-" + name
			list += fmt.Sprintf("  - {subject: %s, sha256: %x}\n", subject, sha256.Sum256([]byte(subject)))
			roles += fmt.Sprintf("- {name: %s-%s, resources: [traces], tenants: [%s], permissions: [%s]}\n", what, name, name, what)
			bindings += fmt.Sprintf("- {name: %s, roles: [%s-%s], subjects: [{kind: user, name: %s}]}\n", subject, what, name, subject)
		}
	}
	list += fmt.Sprintf("  - {subject: guest-b, sha256: %x}\n", sha256.Sum256([]byte("guest-b")))
	list += fmt.Sprintf("  - {subject: writer-b, sha256: %x}\n", sha256.Sum256([]byte(longToken)))
	roles += "- {name: guest-b, resources: [traces], tenants: [b], permissions: [read], namespaces: [bank]}\n"
	bindings += "- {name: guest-b, roles: [guest-b], subjects: [{kind: user, name: guest-b}]}\n"
	bindings += "- {name: both, roles: [read-a, read-b], subjects: [{kind: user, name: auditor}]}\n"
	bindings += "- {name: visitor, roles: [read-a, guest-b], subjects: [{kind: user, name: visitor}]}\n"
	c.Frontend.MultiTenantQueries, c.Frontend.MCP = true, true
	dir := t.TempDir()
	c.Gateway.TenantsFile, c.Gateway.RBACFile = filepath.Join(dir, "tenants.yaml"), filepath.Join(dir, "rbac.yaml")
	for file, text := range map[string]string{c.Gateway.TenantsFile: list, c.Gateway.RBACFile: roles + bindings} {
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if err := c.Validate(); err != nil {
		t.Fatal(err)
	}
	return c
}

// longToken is a second one of writer-b, as long as one with hundreds of groups may be.
var longToken = strings.Repeat("x", 48<<10)

func oneSpan(id byte, service string) ptraceotlp.ExportRequest {
	td := ptrace.NewTraces()
	rs := td.ResourceSpans().AppendEmpty()
	rs.Resource().Attributes().PutStr("service.name", service)
	s := rs.ScopeSpans().AppendEmpty().Spans().AppendEmpty()
	s.SetTraceID([16]byte{15: id})
	s.SetSpanID([8]byte{7: id})
	s.SetName("work")
	s.Attributes().PutStr("secret", "secret-of-"+service)
	s.SetStartTimestamp(1_700_000_000_000_000_000)
	s.SetEndTimestamp(1_700_000_000_001_000_000)
	return ptraceotlp.NewExportRequestFromTraces(td)
}

// oneRecord returns a warning in the trace of oneSpan, and a record that is filtered out.
func oneRecord(id byte, text string) plogotlp.ExportRequest {
	logs := plog.NewLogs()
	r := logs.ResourceLogs().AppendEmpty().ScopeLogs().AppendEmpty().LogRecords().AppendEmpty()
	r.SetTraceID([16]byte{15: id})
	r.SetTimestamp(1e18)
	r.SetSeverityNumber(plog.SeverityNumberWarn)
	r.Body().SetStr(text)
	logs.ResourceLogs().AppendEmpty().ScopeLogs().AppendEmpty().LogRecords().AppendEmpty()
	return plogotlp.NewExportRequestFromLogs(logs)
}

// TestGateway pushes and asks through the gateway of one process, and tries what is not
// allowed.
func TestGateway(t *testing.T) {
	runFor(t, gatewayConfig(t), func(addr map[string]string) { throughGateway(t, addr) })
}

// throughGateway does that with a gateway that has the tenants of gatewayConfig.
func throughGateway(t *testing.T, addr map[string]string) {
	base := "http://" + addr["ports.gateway"] + "/api/traces/v1/"
	do := func(method, path, token string, body []byte) (int, string) {
		t.Helper()
		r, err := http.NewRequestWithContext(t.Context(), method, base+path, bytes.NewReader(body))
		if err != nil {
			t.Fatal(err)
		}
		r.Header.Set("Content-Type", "application/x-protobuf")
		r.Header.Set("X-Scope-OrgID", "id-of-b") // nobody believes it
		if token != "" {
			r.Header.Set("Authorization", "Bearer "+token)
		}
		resp, err := http.DefaultTransport.RoundTrip(r)
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		var b bytes.Buffer
		if _, err := b.ReadFrom(resp.Body); err != nil {
			t.Fatal(err)
		}
		return resp.StatusCode, b.String()
	}
	push, err := oneSpan(1, "shop-of-a").MarshalProto()
	if err != nil {
		t.Fatal(err)
	}
	logs, err := oneRecord(1, "logged by a").MarshalProto()
	if err != nil {
		t.Fatal(err)
	}
	conn, err := grpc.NewClient(addr["ports.gateway_grpc"], grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	export := func(tenant, token string) codes.Code {
		ctx := metadata.AppendToOutgoingContext(t.Context(), "x-scope-orgid", tenant, "authorization", "Bearer "+token)
		_, err := ptraceotlp.NewGRPCClient(conn).Export(ctx, oneSpan(2, "bank-of-b"))
		answer, ofLogs := plogotlp.NewGRPCClient(conn).Export(ctx, oneRecord(2, "logged by b"))
		if status.Code(ofLogs) != status.Code(err) || ofLogs == nil && answer.PartialSuccess().RejectedLogRecords() > 0 {
			t.Errorf("export to %s as %.20s: of spans %v, of log records %v", tenant, token, err, ofLogs)
		}
		return status.Code(err)
	}
	for _, c := range []struct {
		method, path, token string
		body                []byte
		want                int
		says                string
	}{
		{"POST", "a/v1/traces", "", push, 401, "log in first"},
		{"POST", "a/v1/traces", "writer-b", push, 401, "credentials"},
		{"POST", "a/v1/traces", "reader-a", push, 403, "write"},
		{"POST", "a/v1/traces", "writer-a", push, 200, ""},
		{"POST", "a/v1/logs", "", logs, 401, "log in first"},
		{"POST", "a/v1/logs", "reader-a", logs, 403, "write"},
		{"POST", "a/v1/logs", "writer-a", logs, 200, ""},
		{"GET", "a/tempo/api/traces/1", "reader-a", nil, 200, "logged by a"},
		{"POST", "b/v1/traces", longToken, push[:0], 200, ""},
		{"POST", "b/v1/traces", longToken + "x", push, 401, "49153 bytes"},
		{"GET", "a/api/services", "reader-a", nil, 200, "shop-of-a"},
		{"GET", "a/tempo/api/traces/1", "reader-a", nil, 200, "work"},
		{"GET", "a/search", "reader-a", nil, 200, "<html"},
		{"GET", "b/tempo/api/traces/1", "reader-b", nil, 404, ""},
		{"GET", "a/tempo/api/traces/1", "writer-a", nil, 403, "read"},
		{"GET", "a/tempo/metrics", "reader-a", nil, 404, ""},
		{"GET", "a/tempo/api/%2e%2e/metrics", "reader-a", nil, 400, ""},
		{"GET", "c/api/services", "reader-a", nil, 404, "unknown tenant"},
		{"GET", "", "reader-a", nil, 400, ""},
	} {
		if code, body := do(c.method, c.path, c.token, c.body); code != c.want || !strings.Contains(body, c.says) {
			t.Errorf("%s %s as %.20q: %d %.200s, want %d with %q", c.method, c.path, c.token, code, body, c.want, c.says)
		}
	}
	for _, c := range []struct {
		tenant, token string
		want          codes.Code
	}{
		{"b", "writer-b", codes.OK}, {"b", longToken, codes.OK}, {"b", longToken + "x", codes.Unauthenticated}, {"b", "reader-b", codes.PermissionDenied}, {"b", "writer-a", codes.Unauthenticated}, {"id-of-b", "writer-b", codes.InvalidArgument},
		{"B", "writer-b", codes.InvalidArgument}, {"a|b", "writer-b", codes.InvalidArgument}, {"", "writer-b", codes.InvalidArgument},
		{"b", "", codes.Unauthenticated}, {"c", "writer-b", codes.InvalidArgument},
	} {
		if got := export(c.tenant, c.token); got != c.want {
			t.Errorf("export to %s as %.20s: %s, want %s", c.tenant, c.token, got, c.want)
		}
	}
	if code, body := do("GET", "b/tempo/api/traces/2", "reader-b", nil); strings.Count(body, "logged by b") != 1 {
		t.Errorf("a log record that was exported twice: %d %.500s", code, body)
	}
	twice := metadata.AppendToOutgoingContext(t.Context(), "x-scope-orgid", "b", "x-scope-orgid", "a", "authorization", "Bearer writer-b")
	if _, err := ptraceotlp.NewGRPCClient(conn).Export(twice, oneSpan(3, "bank-of-b")); status.Code(err) != codes.InvalidArgument {
		t.Errorf("export to two tenants: %v", err)
	}
	if answer := streamed(t, conn, "/tempopb.StreamingQuerier/SearchTags", nil, metadata.Pairs("x-scope-orgid", "b", "authorization", "Bearer reader-b")); !strings.Contains(answer, "Unimplemented") {
		t.Errorf("the port for spans answers a query: %q", answer)
	}
	// The span is in no namespace.
	for _, path := range []string{"b/api/traces/2", "b/tempo/api/traces/2", "b/tempo/api/search/tag/secret/values", "b/zipkin/api/v2/trace/2", "b/zipkin/api/v2/traces?endTs=1700000001000"} {
		_, whole := do("GET", path, "reader-b", nil)
		code, less := do("GET", path, "guest-b", nil)
		if !strings.Contains(whole, "secret-of-") || code != 200 || strings.Contains(less, "secret") {
			t.Errorf("%s: a reader sees %s, a limited one %d %s", path, whole, code, less)
		}
	}
	model := func(token string) string { // asks as a language model does
		_, answer := send(t, "POST", base+"b/tempo/api/mcp", `{"jsonrpc":"2.0","id":1,"method":"tools/call","params":{"name":"get-trace","arguments":{"trace_id":"2"}}}`,
			"Authorization", "Bearer "+token, "Content-Type", "application/json", "Accept", "application/json, text/event-stream")
		return answer
	}
	if whole, less := model("reader-b"), model("guest-b"); !strings.Contains(whole, "secret-of-") || !strings.Contains(less, "bank-of-b") || strings.Contains(less, "secret") {
		t.Errorf("a model sees %s, a limited one %s", whole, less)
	}
	queries, err := grpc.NewClient(addr["ports.gateway"], grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	defer queries.Close()
	for method, msg := range map[string]string{
		"tempopb.StreamingQuerier/SearchTagValues": "\x0a\x06secret",
		"jaeger.api_v2.QueryService/GetTrace":      "\x0a\x10" + strings.Repeat("\x00", 15) + "\x02",
		"jaeger.api_v3.QueryService/GetTrace":      "\x0a\x012",
		"jaeger.api_v3.QueryService/GetTraces":     "\x0a\x03\x0a\x012",
	} {
		as := func(token, tenant string) string {
			return streamed(t, queries, "/"+method, []byte(msg), metadata.Pairs("x-scope-orgid", tenant, "authorization", "Bearer "+token))
		}
		if whole, less := as("reader-b", "b"), as("guest-b", "b"); !strings.Contains(whole, "secret-of-") || strings.Contains(less, "secret") || !strings.Contains(less, "EOF") {
			t.Errorf("%s: a reader sees %q, a limited one %q", method, whole, less)
		}
		if answer := as("reader-a", "b"); !strings.Contains(answer, "Unauthenticated") {
			t.Errorf("%s as a reader of another tenant: %q", method, answer)
		}
		if answer := as("writer-b", "b"); !strings.Contains(answer, "PermissionDenied") {
			t.Errorf("%s as a writer: %q", method, answer)
		}
	}
	for _, c := range []struct {
		method, path, token string
		want                int
	}{
		{"GET", "a%7Cb/api/services", "visitor", 403}, // who sees all of one, and some of the other
		{"GET", "a%7Cb/api/services", "auditor", 200}, {"GET", "b|a/tempo/api/traces/2", "auditor", 200}, {"GET", "a%7Cb/api/services", "reader-a", 401},
		{"GET", "a%7cb/tempo/api/v2/search/tag/resource.service%2Ename/values", "auditor", 200}, {"GET", "a|%62/tempo/api/traces/%32", "auditor", 200},
		{"POST", "a%7Cb/v1/traces", "auditor", 400}, {"GET", "a%7C/api/services", "auditor", 400}, {"GET", "a%7Cc/api/services", "auditor", 404},
	} {
		code, body := do(c.method, c.path, c.token, push)
		if code != c.want || code == 200 && !strings.Contains(body, "bank-of-b") {
			t.Errorf("%s %s as %s: %d %.200s, want %d", c.method, c.path, c.token, code, body, c.want)
		}
	}
	if _, body := do("GET", "b/api/services", "reader-b", nil); !strings.Contains(body, "bank-of-b") || strings.Contains(body, "shop-of-a") {
		t.Errorf("services of b: %s", body)
	}
}
