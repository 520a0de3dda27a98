package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
	"uuid"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"

	"github.com/clewtrace/clew/cmd/internal/pages"
	"github.com/clewtrace/clew/frontend/deletions"
	"github.com/clewtrace/clew/integration/harness"
	"github.com/clewtrace/clew/internal/cluster/portion"
	"github.com/clewtrace/clew/internal/cluster/roster"
	"github.com/clewtrace/clew/storage/backend/s3"
	"github.com/clewtrace/clew/storage/backend/s3test"
	"github.com/clewtrace/clew/storage/deletion"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
)

// clewDelete runs clew delete with some input, and returns its standard output and its standard error.
func clewDelete(t *testing.T, input string, args ...string) (stdout, stderr string, err error) {
	var out, notices bytes.Buffer
	cmd := newRootCommand()
	cmd.SetArgs(append([]string{"delete"}, args...))
	cmd.SetIn(strings.NewReader(input))
	cmd.SetOut(&out)
	cmd.SetErr(&notices)
	err = cmd.ExecuteContext(t.Context())
	return out.String(), notices.String(), err
}

func TestDeleteFlags(t *testing.T) {
	for want, args := range map[string][]string{
		"exactly one of":         {"--yes"},
		"exactly one of --trace": {"--all", "--query", "{ .a = 1 }"},
		"--query is empty":       {"--all", "--query", ""},
		"--attribute is empty":   {"--all", "--attribute", " "},
		"--tenant is empty":      {"--all", "--tenant", ""},
		"--start is empty":       {"--query", "{ .a = 1 }", "--start", ""},
		"apply only to --query":  {"--all", "--end", "now-1d"},
		"--end \"tomorrow\"":     {"--query", "{ .a = 1 }", "--end", "tomorrow"},
		"no trace ID":            {"--trace-id", ""},
		"cannot also answer":     {"--trace-id-file", "-"},
		"- is empty":             {"--query-file", "-", "--yes"},
		"unknown command":        {"4bf92f35"},
	} {
		// A request would fail on this URL before it connects.
		if _, _, err := clewDelete(t, "", append(args, "--url", "ftp://none")...); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %q", args, err, want)
		}
	}
}

// TestDeleteCommand deletes in each way through the gateway, and looks for the traces and the secret everywhere.
func TestDeleteCommand(t *testing.T) {
	const secret = "Quagga7b"
	c := gatewayConfig(t)
	c.Deletion.Enabled, c.LogLevel, c.Frontend.SlowQuery = true, "debug", time.Nanosecond
	roles, err := os.ReadFile(c.Gateway.RBACFile)
	if err != nil {
		t.Fatal(err)
	}
	roles = bytes.Replace(roles, []byte("roleBindings:\n"), []byte(`- {name: delete, resources: [traces], tenants: [b], permissions: [delete]}
roleBindings:
- {name: delete, roles: [delete], subjects: [{kind: user, name: auditor}, {kind: user, name: guest-b}]}
`), 1)
	if err := os.WriteFile(c.Gateway.RBACFile, roles, 0o600); err != nil {
		t.Fatal(err)
	}
	query := `{ span.peer.service = "` + secret + inner + `" }`
	log := runFor(t, c, func(addr map[string]string) {
		at := func(tenant string) string { return "http://" + addr["ports.gateway"] + "/api/traces/v1/" + tenant }
		push := func(tenant, marker string) {
			body, err := marked(marker).MarshalProto()
			if err != nil {
				t.Fatal(err)
			}
			if code, answer := send(t, "POST", at(tenant)+"/v1/traces", string(body), "Content-Type", "application/x-protobuf", "Authorization", "Bearer writer-"+tenant); code != 200 {
				t.Fatalf("push: %d %s", code, answer)
			}
		}
		get := func(tenant, path string) string {
			_, text := send(t, "GET", at(tenant)+path, "", "Authorization", "Bearer auditor")
			return text
		}
		traces := func(tenant string) int {
			return strings.Count(get(tenant, "/tempo/api/search?limit=500&q=%7B%7D"), `"traceID"`)
		}
		as := func(user, input string, args ...string) (string, string, error) {
			return clewDelete(t, input, append(args, "--url", at("b"), "--header", "Authorization=Bearer "+user)...)
		}
		// answersWith returns the routes whose responses name the secret.
		answersWith := func() (paths []string) {
			for _, path := range []string{"/api/services", "/zipkin/api/v2/services", "/zipkin/api/v2/traces?limit=500", "/api/v3/services", "/tempo/api/search?limit=500", "/tempo/api/v2/search/tags", "/tempo/api/v2/search/tag/name/values",
				"/tempo/api/v2/search/tag/span.text/values", "/tempo/api/search/tag/service.name/values", "/tempo/api/metrics/query?since=1h&q=" + url.QueryEscape("{} | rate() by (name)"), "/api/clew/services", "/api/clew/graph",
				"/api/clew/usage", "/api/clew/findings", "/api/clew/incidents", "/api/clew/deployments", "/api/dependencies", "/api/clew/errors", "/api/clew/search?limit=500",
				"/api/clew/frequent-values", "/api/clew/names", "/api/clew/spans?limit=500", "/api/clew/spans?limit=500&group=", "/api/clew/spans?limit=500&llm=true", "/api/clew/span?trace=6201&span=2",
				"/prometheus/api/v1/series?match[]=traces_service_graph_request_total", "/api/clew/llm", "/prometheus/api/v1/label/service/values", "/prometheus/api/v1/label/span_name/values", "/api/traces/6201"} {
				if strings.Contains(get("b", path), secret) {
					paths = append(paths, path)
				}
			}
			return paths
		}
		// Each push has 20 traces of its own, and 20 that all pushes share.
		push("a", secret)
		push("b", secret)
		send(t, "POST", "http://"+addr["ports.tempo"]+"/flush", "")
		push("b", "Okapi3a")
		push("b", "Tapir5c")
		if named := answersWith(); len(named) < 14 || traces("b") != 80 {
			t.Fatalf("%d traces at first, and the secret is only in %v", traces("b"), named)
		}

		for _, user := range []string{"reader-b", "writer-b", "guest-b"} {
			if _, _, err := as(user, "", "--query", query, "--yes"); err == nil || !strings.Contains(err.Error(), "permissions read and delete") {
				t.Errorf("%s: %v", user, err)
			}
		}
		send(t, "POST", at("b")+deletions.Path+"?query="+url.QueryEscape(query), "", "Authorization", "Bearer auditor")
		for input, want := range map[string]string{"n\n": "nothing was deleted", "\n": "nothing was deleted", "": "add --yes"} {
			out, asked, err := as("auditor", input, "--query", query, "--start", "now-1h")
			if err == nil || !strings.Contains(err.Error(), want) || !strings.Contains(out, "matches 40 traces of tenant id-of-b") || !strings.Contains(out, "and 30 more") || !strings.Contains(out, ": span ") || !strings.Contains(asked, "Delete 40 traces") {
				t.Errorf("answer %q: %v\n%s%s", input, err, out, asked)
			}
		}
		if out, _, err := as("auditor", "y\n", "--all", "--dry-run", "--yes"); err != nil || !strings.Contains(out, "has 80 traces with 180 spans; 1 block") || traces("b") != 80 {
			t.Fatalf("dry run: %v, and %d traces are left\n%s", err, traces("b"), out)
		}

		out, _, err := as("auditor", "Yes\r\n", "--query", query, "--reason", "ticket 7")
		if err != nil || !strings.Contains(out, "Requested by  auditor") || !strings.Contains(out, "ticket 7") || !strings.Contains(out, "hmac-sha256:") {
			t.Fatalf("%v\n%s", err, out)
		}
		push("b", secret) // late spans
		if named := answersWith(); len(named) > 0 || traces("b") != 40 {
			t.Errorf("%d traces are left, and the secret is in %v", traces("b"), named)
		}

		windowsFile := file(t, "\xff\xfe"+strings.Join(strings.Split("6101\r\n6102\r\n", ""), "\x00")+"\x00")
		var r deletions.Receipt
		out, _, err = as("auditor", "", "--trace-id", "6103,FFFF", "--trace-id-file", windowsFile, "--yes", "--now", "--output", "json")
		if err != nil || json.Unmarshal([]byte(out), &r) != nil || r.Requested != 4 || !r.Now || r.State == deletion.Matching || traces("b") != 37 {
			t.Errorf("by ID: %v, and %d traces are left\n%s", err, traces("b"), out)
		}
		if out, _, err := as("auditor", "", "receipt", r.ID); err != nil || !strings.Contains(out, "4 traces by ID") {
			t.Errorf("receipt: %v\n%s", err, out)
		}
		if _, _, err := as("auditor", "", "cancel", r.ID); err == nil || !strings.Contains(err.Error(), "cannot be undone") {
			t.Errorf("cancel: %v", err)
		}

		conn, err := grpc.NewClient(addr["ports.gateway"], grpc.WithTransportCredentials(insecure.NewCredentials()))
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		redact := func(user, query string) string {
			return streamed(t, conn, "/tempopb.BackendScheduler/SubmitRedaction", []byte(message(3, message(1, query))), metadata.Pairs("x-scope-orgid", "b", "authorization", "Bearer "+user))
		}
		if answer := redact("writer-b", query); !strings.Contains(answer, "PermissionDenied") {
			t.Errorf("SubmitRedaction of a writer: %q", answer)
		}
		answer := redact("auditor", `{ name = "span Tapir5c" || name = "`+secret+`" }`)
		if _, _, err := as("auditor", "y\n", "--query", "{ false }"); err != nil || len(answer) < 28 {
			t.Fatalf("a query without matches: %v; SubmitRedaction: %q", err, answer)
		}
		if get("b", deletions.Path+"/"+answer[2:28]+"?wait=1m"); traces("b") != 17 {
			t.Errorf("SubmitRedaction: %q, and %d traces are left", answer, traces("b"))
		}

		if _, _, err := as("auditor", "y\n", "--all"); err != nil || traces("b") != 0 || traces("a") != 40 {
			t.Errorf("--all: %v; %d traces are left, and %d of the other tenant", err, traces("b"), traces("a"))
		}
		if push("b", "Zebu9d"); traces("b") != 20 {
			t.Errorf("%d of 20 new traces are found after --all", traces("b"))
		}
		out, _, err = as("auditor", "", "list")
		if err != nil || strings.Count(out, "auditor") != 4 || strings.Contains(out+get("b", deletions.Path), secret) {
			t.Errorf("list: %v\n%s", err, out)
		}
	})
	if i := strings.Index(log, secret); i >= 0 || !strings.Contains(log, "subject=auditor by=token tenant=b permission=delete") {
		t.Errorf("the log names the secret, or has no audit line: %s", log[max(0, i-300):min(len(log), i+300)])
	}
	records := 0
	err = filepath.WalkDir(filepath.Join(c.DataDir, "store", "id-of-b", "deletions"), func(name string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		}
		b, err := os.ReadFile(name)
		if records++; bytes.Contains(b, []byte(secret)) {
			t.Errorf("%s has the secret", name)
		}
		return err
	})
	if err != nil || records < 8 {
		t.Errorf("%d objects: %v", records, err)
	}
}

func TestDeletionIsRefused(t *testing.T) {
	runFor(t, testConfig(t), func(addr map[string]string) {
		const want = "set deletion.enabled"
		for _, port := range []string{"ports.jaeger", "ports.tempo"} {
			if _, _, err := clewDelete(t, "", "--all", "--yes", "--url", addr[port]); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%s: %v, want %q", port, err, want)
			}
		}
	})
}

// TestDeleteInCluster sends a request to a frontend without a querier. When the receipt says that the traces
// are hidden, neither of two frontends, which both use two queriers, may find them at the first attempt. The
// metrics and status pages of no process may have their names, not even those of a pure distributor.
// TestHiddenWithinTenSeconds bounds the time on a virtual clock.
func TestDeleteInCluster(t *testing.T) {
	store, urls := s3test.Start(t), map[string]string{}
	var gossip []string
	var otlp string
	var start func(members ...[2]string)
	start = func(members ...[2]string) {
		if len(members) == 0 {
			testDeleteInCluster(t, urls, otlp)
			testForgetAbsentIngester(t, store, urls["a"])
			return
		}
		name := members[0][0]
		c := ringConfig(t, store, name, name, gossip...)
		c.Target, c.Ring.ReplicationFactor, c.Deletion.Enabled, c.ShutdownDelay = members[0][1], 1, true, 0
		c.Frontend.Queriers.ShardSpans = 1
		c.Limits.Ingest.UsageAttribute, c.Limits.Ingest.UsageDimensions = "k8s.namespace.name", []string{"resource.service.name"}
		runFor(t, c, func(addr map[string]string) {
			urls[name], otlp = "http://"+addr["ports.tempo"], "http://"+addr["ports.otlp_http"]
			if gossip == nil {
				awaitReady(t, urls[name])
				gossip = []string{jsonAt[pages.RingStatus](t, urls[name]+"/status/ring").Address}
			}
			start(members[1:]...)
		})
	}
	start([2]string{"a", "ingester,querier,compactor"}, [2]string{"b", "querier,frontend"}, [2]string{"c", "frontend"}, [2]string{"d", "distributor"})
}

func testDeleteInCluster(t *testing.T, urls map[string]string, otlp string) {
	for _, at := range urls {
		testwait.Until(t, "all know each other", func() bool { return len(jsonAt[pages.RingStatus](t, at+"/status/ring").Members) == len(urls) })
		awaitReady(t, at)
	}
	for _, marker := range []string{"Quagga7b", "Okapi3a", "Quagga7c"} {
		body, err := marked(marker).MarshalProto()
		if code, answer := send(t, "POST", otlp+"/v1/traces", string(body), "Content-Type", "application/x-protobuf"); err != nil || code != 200 {
			t.Fatalf("push: %v, %d %s", err, code, answer)
		}
		if marker == "Okapi3a" {
			send(t, "POST", urls["a"]+"/flush", "")
		}
	}
	// found counts the traces with a query that a frontend divides between the queriers.
	found := func(frontend string) int {
		_, answer := fetch(t, urls[frontend]+"/api/search?limit=500&q="+url.QueryEscape(`{ .text != nil }`))
		return strings.Count(answer, `"traceID"`)
	}
	showing := func() (pages []string) {
		for name, at := range urls {
			paths := []string{"/metrics", "/usage_metrics", "/api/v2/search/tag/resource.service.name/values", "/api/v2/search/tag/name/values"}
			for _, path := range append(paths, jsonAt[struct{ Pages []string }](t, at+"/status").Pages...) {
				if _, body := fetch(t, at+path); strings.Contains(body, "Quagga") {
					pages = append(pages, name+path)
				}
			}
		}
		return pages
	}
	testwait.NoError(t, "both queriers find the traces", func() error {
		if b, c := found("b"), found("c"); b != 80 || c != 80 {
			return fmt.Errorf("%d and %d traces", b, c)
		}
		for _, querier := range []string{"a", "b"} {
			if _, metrics := fetch(t, urls[querier]+"/metrics"); !strings.Contains(metrics, `clew_querier_read_bytes_count{query="traceql"}`) {
				return errors.New("a querier has had no query")
			}
		}
		return nil
	})
	if pages := showing(); len(pages) != 6 || !slices.Contains(pages, "d/metrics") || !slices.Contains(pages, "d/usage_metrics") {
		t.Fatalf("before the deletion, the names are in %q", pages)
	}
	out, progress, err := clewDelete(t, "", "--query", `{ name =~ "span Quagga.*" }`, "--yes", "--output", "json", "--url", urls["c"])
	var r deletions.Receipt
	if b, c := found("b"), found("c"); err != nil || json.Unmarshal([]byte(out), &r) != nil || b != 20 || c != 20 || !strings.Contains(progress, "Matching: ") {
		t.Fatalf("%v; %d and %d traces are left\n%s%s", err, b, c, progress, out)
	}
	testwait.NoError(t, "no page has the names", func() error { // a distributor that is slow for 2 s is asked again later
		if pages := showing(); len(pages) > 0 {
			return fmt.Errorf("%q", pages)
		}
		return nil
	})
	if took := time.Since(time.UnixMilli(r.Created)); r.Hidden == 0 || harness.Late(took, 10*time.Second) {
		t.Errorf("the data was in no answer only after %v: %s", took, out)
	}
}

// testForgetAbsentIngester has an operator forget an ingester that the ring has already forgotten after a timeout.
func testForgetAbsentIngester(t *testing.T, server *s3test.Server, at string) {
	bucket, err := s3.Open(server.Config(), "", nil)
	if err != nil {
		t.Fatal(err)
	}
	defer bucket.Close()
	list, id := roster.New(bucket, slog.New(slog.DiscardHandler)), portion.Identity{Name: "gone", Incarnation: uuid.New()}
	if _, err = list.Join(t.Context(), id, ""); err == nil {
		_, err = list.MarkLost(t.Context(), id)
	}
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []int{200, 404} {
		if code, body := send(t, "POST", at+"/ring/forget?name=gone", ""); code != want {
			t.Errorf("%d %s, want %d", code, body, want)
		}
	}
	if l, err := list.Read(t.Context(), 0); err != nil || len(l.Absent) > 0 {
		t.Errorf("deletions still wait for %q: %v", l.Absent, err)
	}
}

// TestDeleteFromRollups deletes a service of which retention rules have removed most spans.
func TestDeleteFromRollups(t *testing.T) {
	c := testConfig(t)
	c.Multitenancy, c.SelfTracing.Enabled, c.Compactor.Retention, c.Deletion.Enabled = true, false, 0, true
	at := thinnedStore(t, c.DataDir)
	runFor(t, c, func(addr map[string]string) {
		run := func(input string, args ...string) string {
			out, notices, err := clewDelete(t, input, append(args, "--tenant", "thinned", "--url", addr["ports.tempo"])...)
			if err != nil {
				t.Fatal(err, notices)
			}
			return out + notices
		}
		hasService := func() bool {
			_, graph := send(t, "GET", fmt.Sprintf("http://%s/api/dependencies?endTs=%d000&lookback=18000000", addr["ports.jaeger"], at.Unix()+4*3600), "", "X-Scope-OrgID", "thinned")
			return strings.Contains(graph, `:"a"`)
		}
		if text := run("", "--query", `{ span.code = 200 }`, "--dry-run"); !strings.Contains(text, "Out of reach: Names and counts in the rollups") || !hasService() {
			t.Errorf("the preview of a query on an attribute is\n%s", text)
		}
		text := run("y\n", "--query", `{ resource.service.name = "a" }`)
		if strings.Count(text, "and the rollups of") != 3 || strings.Contains(text, "Out of reach: Names") || hasService() {
			t.Errorf("the graph has the service: %t\n%s", hasService(), text)
		}
		t.Log(text)
	})
}
