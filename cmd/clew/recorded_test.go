package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/klauspost/compress/zstd"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/jaegerapi"
	"github.com/clewtrace/clew/frontend/tempoapi"
	"github.com/clewtrace/clew/storage/storagetest/release"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
	"github.com/clewtrace/clew/storage/tenant"
)

const recordingFile = "testdata/answers/" + release.Commit + ".json.zst"

// recording has the answers of a release by the names of their requests. An answer has the members status,
// header and body.
type recording map[string]map[string]any

// TestRecordedAnswers compares the answers of this program with those that the previous release gave to the
// same requests on the same spans. Every difference must be listed in intendedDifferences.
func TestRecordedAnswers(t *testing.T) {
	c := testConfig(t)
	c.Multitenancy, c.Frontend.MCP, c.SelfTracing.Enabled, c.Compactor.Retention = true, true, false, 0
	c.Ruler.Path, c.Ruler.EvaluationInterval = writeRecordedRules(t), time.Second
	c.Deletion.Enabled = true
	c.Findings.HistoryInterval = time.Second
	recorded := readRecording(t)
	runFor(t, c, func(addr map[string]string) { loadOutage(t, addr) })
	runFor(t, c, func(addr map[string]string) {
		loadRecordedData(t, addr)
		used := map[*intendedDifference]bool{}
		for _, r := range recordedRequests() {
			is := r.answer(t, addr)
			if slices.Contains(unreleasedRoutes, r.route) {
				continue
			}
			was := recorded[r.name()]
			if was == nil {
				t.Errorf("%s has no recorded answer: record the release again (CONTRIBUTING.md)", r.name())
				continue
			}
			for _, d := range r.differences(was, is) {
				if intended := findIntended(r.name(), d); intended != nil {
					used[intended] = true
				} else {
					t.Errorf("%s: %s", r.name(), d)
				}
			}
		}
		if t.Failed() {
			t.Log("Programs rely on the answers of the release. Restore them, or add the difference and its reason to intendedDifferences.")
		}
		for i := range intendedDifferences {
			if d := &intendedDifferences[i]; !used[d] {
				t.Errorf("no answer differs as listed: remove %+v", *d)
			}
		}
	})
}

// TestEveryReadRouteIsRecorded looks for a successful recorded answer of each read route, gRPC method and
// MCP tool.
func TestEveryReadRouteIsRecorded(t *testing.T) {
	routes := []string{"POST /api/mcp", "POST /api/transform"}
	for route := range servedRoutes(t) {
		if strings.HasPrefix(route, "GET ") {
			routes = append(routes, route)
		}
	}
	c := frontend.DefaultConfig()
	c.MCP = true
	tempo := tempoapi.New(c, nil, nil, frontend.Options{})
	for _, s := range []*grpc.Server{jaegerapi.New(c, nil, frontend.Options{}).NewGRPCServer(), tempo.NewGRPCServer()} {
		for service, info := range s.GetServiceInfo() {
			for _, m := range info.Methods {
				if service != "grpc.health.v1.Health" {
					routes = append(routes, "gRPC "+service+"/"+m.Name)
				}
			}
		}
	}
	for _, tool := range listTools(t, tempo) {
		routes = append(routes, "MCP "+tool)
	}
	asked, recorded := map[string]bool{}, map[string]bool{}
	answers := readRecording(t)
	for _, r := range recordedRequests() {
		code := answers[r.name()]["status"]
		asked[r.route] = true
		recorded[r.route] = recorded[r.route] || code == "200" || code == "OK"
	}
	for _, route := range routes {
		switch unreleased := slices.Contains(unreleasedRoutes, route); {
		case !asked[route]:
			t.Errorf("add a request for %s to recordedRequests, and the route to unreleasedRoutes", route)
		case !recorded[route] && !unreleased:
			t.Errorf("the release has not answered %s: if the route is new, add it to unreleasedRoutes", route)
		case recorded[route] && unreleased:
			t.Errorf("%s is released: remove it from unreleasedRoutes", route)
		}
	}
}

func listTools(t *testing.T, api http.Handler) []string {
	t.Helper()
	r, w := httptest.NewRequest(http.MethodPost, "/api/mcp", strings.NewReader(`{"jsonrpc":"2.0","id":1,"method":"tools/list"}`)), httptest.NewRecorder()
	r.Header = http.Header{"Content-Type": {"application/json"}, "Accept": {"application/json, text/event-stream"}}
	api.ServeHTTP(w, r)
	tools := toolNames(w.Body.String())
	if len(tools) == 0 {
		t.Fatalf("no tools: %s", w.Body)
	}
	return tools
}

func writeRecordedRules(t *testing.T) (dir string) {
	t.Helper()
	dir = t.TempDir()
	if err := errors.Join(os.Mkdir(filepath.Join(dir, "shop"), 0o700), os.WriteFile(filepath.Join(dir, "shop", "rules.yaml"), []byte(recordedRules), 0o600)); err != nil {
		t.Fatal(err)
	}
	return dir
}

// loadOutage stores the spans of an incident. Restart the process afterwards: a running one needs up to a minute to
// notice a new tenant.
func loadOutage(t *testing.T, addr map[string]string) {
	t.Helper()
	newOutage(time.Now()).pushTo(t, addr, "outage", true)
}

// loadRecordedData gives a process the spans, a saved query and an override, and waits for its rules.
func loadRecordedData(t *testing.T, addr map[string]string) {
	t.Helper()
	newShopTraffic(recordedStart, 60).pushTo(t, addr, "shop", true)
	newShopTraffic(time.Now().Add(-10*time.Minute), 2).pushTo(t, addr, "recent", false)
	tempo := "http://" + addr["ports.tempo"]
	if code, answer := send(t, "POST", tempo+"/api/overrides", `{"query":{"max_results":900}}`, tenant.Header, "shop", "If-Match", "0"); code != 200 {
		t.Fatalf("override: %d %s", code, answer)
	}
	send(t, "PUT", tempo+"/api/clew/queries", `{"name":"errors","query":"{ status = error }"}`, tenant.Header, "shop")
	// Their first evaluation fails if it comes during WAL replay.
	testwait.Until(t, "the rules are evaluated", func() bool {
		_, rules := send(t, "GET", tempo+"/prometheus/api/v1/rules", "", tenant.Header, "shop")
		_, objectives := send(t, "GET", tempo+"/prometheus/api/v1/objectives", "", tenant.Header, "shop")
		return strings.Contains(rules, `"firing"`) && !regexp.MustCompile(`"(unknown|err|incomplete)"`).MatchString(rules+objectives)
	})
}

func readRecording(t *testing.T) recording {
	t.Helper()
	z, err := zstd.NewReader(nil)
	if err != nil {
		t.Fatal(err)
	}
	defer z.Close()
	doc, err := z.DecodeAll([]byte(read(t, "cmd/clew/"+recordingFile)), nil)
	tree, ok := jsonTree(doc)
	if err != nil || !ok {
		t.Fatalf("%s is not compressed JSON: %v", recordingFile, err)
	}
	answers := recording{}
	for name, answer := range tree.(map[string]any) {
		answers[name] = answer.(map[string]any)
	}
	return answers
}

// differences compares two answers to r.
func (r *recordedRequest) differences(was, is map[string]any) []difference {
	if was["status"] != is["status"] {
		return []difference{{fmt.Sprintf("changed .status from %s to %s", was["status"], is["status"]), was["body"], is["body"]}}
	}
	return slices.DeleteFunc(differences("", was, is), func(d difference) bool { return r.outline && strings.HasPrefix(d.what, "added .body.") })
}

// answer sends the request, and returns the parts of the answer that are the same in every run.
func (r *recordedRequest) answer(t *testing.T, addr map[string]string) map[string]any {
	t.Helper()
	header := http.Header{}
	header.Set(tenant.Header, "shop")
	for i := 0; i < len(r.header); i += 2 {
		header.Set(r.header[i], r.header[i+1])
	}
	if before, after, found := strings.Cut(r.path, "$PREVIEW"); found {
		r.path = before + previewDeletion(t, addr[r.port]) + after
	}
	if before, after, found := strings.Cut(r.path, "%24INCIDENT"); found {
		r.path = before + awaitIncident(t, addr[r.port], header.Get(tenant.Header)) + after
	}
	roundTrip := r.overHTTP
	if strings.HasPrefix(r.route, "gRPC ") {
		roundTrip = r.overGRPC
	}
	code, header, body := roundTrip(t, addr[r.port], header)
	kept := map[string]any{}
	for name := range header {
		switch name = http.CanonicalHeaderKey(name); {
		case name == frontend.ReadsHeader, name == "Clew-Coverage", name == "Clew-Next": // costs, and a cursor
			kept[name] = typeName("")
		case name == "Clew-Ahead": // how far the spans of the outage lie in the future
			kept[name] = typeName("")
		case name == "Content-Type" && r.route == "GET /metrics": // the library adds parameters
			kept[name], _, _ = strings.Cut(header.Get(name), ";")
		case name == "Content-Type", strings.HasPrefix(name, "Clew-"):
			kept[name] = header.Get(name)
		}
	}
	return map[string]any{"status": code, "header": kept, "body": r.stableBody(body, code == "200" || code == "OK")}
}

// awaitIncident returns the ID of the one incident of a tenant, once it is stored.
func awaitIncident(t *testing.T, addr, id string) string {
	t.Helper()
	var history struct{ Incidents []struct{ ID string } }
	testwait.Until(t, "the incident is stored", func() bool {
		_, answer := send(t, "GET", "http://"+addr+"/api/clew/incidents", "", tenant.Header, id)
		return json.Unmarshal([]byte(answer), &history) == nil && len(history.Incidents) == 1
	})
	return history.Incidents[0].ID
}

// previewDeletion returns the ID of a finished dry run.
func previewDeletion(t *testing.T, addr string) string {
	t.Helper()
	url := "http://" + addr + "/api/clew/deletions"
	code, answer := send(t, "POST", url, fmt.Sprintf(`{"traceIds":[%q],"dryRun":true}`, orderTrace(330)), tenant.Header, "shop", "Content-Type", "application/json")
	var receipt struct {
		ID       string
		Finished int64
	}
	testwait.Until(t, "the dry run has finished", func() bool {
		if err := json.Unmarshal([]byte(answer), &receipt); err != nil || receipt.ID == "" {
			t.Fatalf("dry run: %d %s", code, answer)
		}
		code, answer = send(t, "GET", url+"/"+receipt.ID, "", tenant.Header, "shop")
		return receipt.Finished != 0
	})
	return receipt.ID
}

// stableBody masks what differs from run to run, and the texts for people, which may change.
func (r *recordedRequest) stableBody(body any, succeeded bool) any {
	members, isObject := body.(map[string]any)
	if r.outline || !succeeded {
		if !isObject {
			return typeName(body)
		}
		if r.outline {
			maskMembers(body, slices.Collect(maps.Keys(members))...)
		}
		maskMembers(body, "msg", "message", "error")
		return body
	}
	if strings.HasPrefix(r.route, "MCP ") && members["result"] != nil {
		result := members["result"].(map[string]any)
		content := result["content"].([]any)[0].(map[string]any)
		if result["isError"] == true {
			content["text"] = typeName("")
		} else if tree, ok := jsonTree([]byte(content["text"].(string))); ok {
			content["text"] = tree
		}
	}
	maskMembers(body, "help", "description", "next")
	replaceMembers(body, shapeOf, "exemplars") // which spans are chosen is not promised
	switch {
	case strings.Contains(r.route, "/prometheus/"):
		maskMembers(body, "lastEvaluation", "evaluationTime", "activeAt", "file", "traces", "failedTraces", "from", "until")
	case r.route == "GET /api/clew/rules":
		maskMembers(body, "since", "search", "traces", "failedTraces", "from", "until")
	case r.route == "GET /api/clew/rules/chart": // it ends now
		maskMembers(body, "start")
		replaceMembers(body, shapeOf, "values")
	case r.route == "GET /api/clew/deletions/{id}":
		maskMembers(body, "id", "created", "finished", "bytes", "notes")
	case r.route == "GET /api/clew/usage":
		maskMembers(body, "start", "step", "points") // by the time at which spans were stored
	case r.route == "GET /api/clew/customers": // its spans end now
		maskMembers(body, "start", "end")
	case r.route == "GET /api/clew/queries":
		maskMembers(body, "at")
	case r.port == "ports.tempo" || r.port == "ports.tempo_grpc": // the cost of the query
		maskMembers(body, "metrics", "completeness")
		if members["2"] != nil {
			members["2"] = typeName(members["2"])
		}
	}
	return body
}

func (r *recordedRequest) overHTTP(t *testing.T, addr string, header http.Header) (code string, _ http.Header, body any) {
	t.Helper()
	method := http.MethodGet
	if r.body != "" {
		method = http.MethodPost
	}
	req, err := http.NewRequestWithContext(t.Context(), method, "http://"+addr+r.path, strings.NewReader(r.body))
	if err != nil {
		t.Fatal(err)
	}
	req.Header = header
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	body, ok := jsonTree(b)
	if strings.Contains(resp.Header.Get("Content-Type"), "protobuf") {
		body, ok = protoTree(b)
	}
	if !ok {
		body = string(b)
	}
	return fmt.Sprint(resp.StatusCode), resp.Header, body
}

// overGRPC merges the messages of an answer. Of Tempo's streams it takes the last, which has the whole
// answer: how many come before it depends on timing.
func (r *recordedRequest) overGRPC(t *testing.T, addr string, header http.Header) (code string, _ http.Header, body any) {
	t.Helper()
	conn, err := grpc.NewClient(addr, grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	ctx := t.Context()
	for name := range header {
		ctx = metadata.AppendToOutgoingContext(ctx, name, header.Get(name))
	}
	s, err := conn.NewStream(ctx, &grpc.StreamDesc{ServerStreams: true}, r.path)
	if err != nil {
		t.Fatal(err)
	}
	var m emptypb.Empty
	m.ProtoReflect().SetUnknown([]byte(r.body))
	if err := errors.Join(s.SendMsg(&m), s.CloseSend()); err != nil {
		t.Fatal(err)
	}
	var merged []byte
	for err = s.RecvMsg(&m); err == nil; err = s.RecvMsg(&m) {
		if strings.Contains(r.path, tempoapi.StreamingService) {
			merged = nil
		}
		merged = append(merged, m.ProtoReflect().GetUnknown()...)
	}
	if errors.Is(err, io.EOF) {
		err = nil
	}
	md, _ := s.Header() // an error is that of the call
	header = http.Header{}
	for name, values := range md {
		header.Set(name, values[0])
	}
	body, ok := protoTree(merged)
	if !ok {
		t.Fatalf("%s: not protobuf: %x", r.name(), merged)
	}
	return status.Code(err).String(), header, body
}
