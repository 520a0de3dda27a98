package main

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/clewtrace/clew/frontend/apispec"
	"github.com/clewtrace/clew/frontend/clewapi"
	"github.com/clewtrace/clew/storage/tenant"
)

// apiClient sends requests to Clew's API, and notes the routes that have succeeded. The function do validates each
// response against the document, as it does in all other tests.
type apiClient struct {
	t         *testing.T
	url       string
	succeeded map[string]bool
}

// ask returns the response, which may be an error.
func (c *apiClient) ask(method, path, body string, header ...string) (int, string) {
	c.t.Helper()
	code, answer := send(c.t, method, c.url+path, body, header...)
	if code/100 != 2 {
		return code, answer
	}
	route := theDocument().routeOf(httptest.NewRequest(method, path, nil))
	c.succeeded[route] = true
	if body != "" {
		if err := theDocument().validate(theDocument().operations[route].RequestBody, "application/json", []byte(body)); err != nil {
			c.t.Errorf("%s has accepted a body that the document does not: %v", route, err)
		}
	}
	return code, answer
}

// must sends a request of the tenant shop that must succeed, and returns the response.
func (c *apiClient) must(method, path, body string) string {
	c.t.Helper()
	code, answer := c.ask(method, clewapi.Prefix+path, body, tenant.Header, "shop")
	if code/100 != 2 {
		c.t.Fatalf("%s %s: %d %s", method, path, code, answer)
	}
	return answer
}

// textAt returns the text at a path of keys in JSON. Of a list it takes the first element.
func (c *apiClient) textAt(answer string, keys ...string) string {
	c.t.Helper()
	var value any
	if err := json.Unmarshal([]byte(answer), &value); err != nil {
		c.t.Fatal(err)
	}
	for _, key := range keys {
		members, _ := value.(map[string]any)
		value = members[key]
		if list, _ := value.([]any); len(list) > 0 {
			value = list[0]
		}
	}
	text, ok := value.(string)
	if !ok {
		c.t.Fatalf("no text at %v: %.500s", keys, answer)
	}
	return text
}

// TestAnswersMatchDocument gets a successful response from every route of the document.
func TestAnswersMatchDocument(t *testing.T) {
	c := testConfig(t)
	c.Multitenancy, c.SelfTracing.Enabled, c.Compactor.Retention, c.Deletion.Enabled = true, false, 0, true
	c.Ruler.Path, c.Ruler.EvaluationInterval = writeRecordedRules(t), time.Second
	c.Ruler.ReceiversFile = startStandIns(t).file(t, "tenants: [shop]")
	runFor(t, c, func(addr map[string]string) {
		loadRecordedData(t, addr)
		api := &apiClient{t, "http://" + addr["ports.jaeger"], map[string]bool{}}
		api.readEverything()
		api.readModels(addr["ports.otlp_grpc"])
		api.changeEverything()
		for route := range theDocument().operations {
			if !api.succeeded[route] {
				t.Errorf("%s has never succeeded: add a request to recordedRequests or changeEverything", route)
			}
		}
	})
}

// readEverything also asks as a tenant without spans and as a restricted user, for whom most lists are empty.
func (c *apiClient) readEverything() {
	users := [][]string{{tenant.Header, "shop"}, {tenant.Header, "empty"}, {tenant.Header, "shop", tenant.NamespacesHeader, "money"}}
	paths := []string{"/statements?", "/statements?name=paid&lines=true&", "/statements?name=bank.example.com&lines=true&", "/errors?echoes=true&", "/incidents?", "/incidents?examine=true&",
		fmt.Sprintf("/compare?a=%s&b=%[1]s&", orderTrace(100))}
	for i := range paths {
		paths[i] = clewapi.Prefix + paths[i] + recordedHour()
	}
	for _, r := range recordedRequests() {
		if strings.HasPrefix(r.route, "GET "+clewapi.Prefix) {
			paths = append(paths, r.path)
		}
	}
	for _, path := range paths {
		for _, user := range users {
			c.ask(http.MethodGet, path, "", user...)
		}
	}
	found := c.must("GET", "/search?service=payment&limit=1&"+recordedHour(), "")
	c.must("GET", "/span?trace="+c.textAt(found, "traces", "traceId")+"&span="+c.textAt(found, "traces", "match", "spanId")+"&"+recordedHour(), "")
}

func recordedHour() string {
	return fmt.Sprintf("start=%d&end=%d", recordedStart.Unix(), recordedStart.Add(time.Hour).Unix())
}

func (c *apiClient) readModels(otlp string) {
	_, err := clew(c.t, "load", "--assistant", "--replay", "--spans", "300", "--window", "10m", "--url", otlp, "--tenant", "shop", "--quiet", "--seed", "1")
	if err != nil {
		c.t.Fatal(err)
	}
	overview := c.must("GET", "/llm", "")
	c.must("GET", "/llm?exists=true", "")
	c.must("GET", "/llm?trace="+c.textAt(overview, "by", "conversation", "rows", "trace"), "")
}

func (c *apiClient) changeEverything() {
	const alert = `{"name": "Slow", "alert": {"query": "vector(1)", "op": ">", "threshold": 0}}`
	const objective = `{"name": "Works", "objective": {"service": "web", "target": 0.99}}`
	for _, rule := range []string{alert, objective} {
		c.must("POST", "/rules/preview", rule)
		c.must("POST", "/rules/proposal", `{"rule": `+rule+`}`)
		c.must("POST", "/rules/routing", rule)
		saved := c.must("POST", "/rules", rule)
		c.must("GET", "/rules", "")
		c.must("GET", "/rules/chart?name="+c.textAt(saved, "name"), "")
		c.must("PUT", "/rules/"+c.textAt(saved, "id"), saved)
		c.must("DELETE", "/rules/"+c.textAt(saved, "id"), "")
	}

	c.must("POST", "/notifications/test", `{"receiver": "hook"}`)
	mute := c.must("POST", "/notifications/mutes", `{"for": "2h", "service": "web"}`)
	c.must("GET", "/notifications", "")
	c.must("DELETE", "/notifications/mutes/"+c.textAt(mute, "id"), "")

	queries := c.must("PUT", "/queries", `{"name": "errors", "query": "{}", "replace": true}`)
	c.must("DELETE", "/queries/"+c.textAt(queries, "queries", "id"), "")

	archived := "/archive/" + orderTrace(330).String()
	c.must("PUT", archived, `{"reason": "an example", "by": "a test"}`)
	c.must("DELETE", archived, "")

	incident := c.textAt(c.must("GET", "/incidents?examine=true&"+recordedHour(), ""), "incidents", "id")
	c.must("GET", "/customers?incident="+incident, "")
	c.must("GET", "/customers?service=payment&attribute=card.brand&"+recordedHour(), "")
	review := "/incidents/" + incident + "/review"
	c.must("PUT", review, `{"status": "acknowledged"}`)
	c.must("GET", "/findings?"+recordedHour(), "")
	c.must("DELETE", review, "")

	code, answer := c.ask("POST", clewapi.Prefix+"/check", `{"name": "payment"}`, tenant.Header, "shop")
	c.succeeded["POST /api/clew/check"] = code == http.StatusTooEarly && c.textAt(answer, "verdict") == "unknown"

	deletion := "/deletions/" + c.textAt(c.must("POST", "/deletions", fmt.Sprintf(`{"traceIds": [%q]}`, orderTrace(100))), "id")
	c.must("GET", deletion, "")
	c.must("GET", "/deletions", "")
	c.must("GET", "/usage", "")
	c.must("POST", deletion+"/now", "")
	// A deletion can be canceled only while it is matching, which here ends at any moment. Both responses are validated.
	deletion = "/deletions/" + c.textAt(c.must("POST", "/deletions?wait=0s", `{"query": "{ name = \"none\" }"}`), "id")
	code, _ = c.ask("POST", clewapi.Prefix+deletion+"/cancel", "", tenant.Header, "shop")
	c.succeeded["POST /api/clew/deletions/{id}/cancel"] = code == http.StatusOK || code == http.StatusConflict
}

// TestDocumentFindsDifferences shows that the validation can fail.
func TestDocumentFindsDifferences(t *testing.T) {
	for body, valid := range map[string]bool{
		`{"operations": [{"name": "a", "kind": "server"}], "more": true}`: true,
		`{"operations": []}`:              true,
		`{"operations": null}`:            false,
		`{}`:                              false,
		`{"operations": [{"name": "a"}]}`: false,
		`{"operations": [], "more": 1}`:   false,
		`{"operations": [], "new": true}`: false,
	} {
		resp := &http.Response{StatusCode: http.StatusOK, Header: http.Header{"Content-Type": {"application/json"}},
			Request: httptest.NewRequest(http.MethodGet, "/prefix/api/clew/operations", nil)}
		err := theDocument().check(resp, []byte(body))
		if valid != (err == nil) {
			t.Errorf("%s: %v", body, err)
		}
	}
}

// TestDocumentIsServed follows the document's server to a route, as a generated client does.
func TestDocumentIsServed(t *testing.T) {
	c := gatewayConfig(t)
	c.UI.BasePath, c.Frontend.TempoPrefix = "/tracing", "/other"
	runFor(t, c, func(addr map[string]string) {
		const path = "/api/clew/openapi.json"
		gateway := "http://" + addr["ports.gateway"] + "/api/traces/v1/a"
		ui, tempo := "http://"+addr["ports.jaeger"], "http://"+addr["ports.tempo"]
		for _, base := range []string{ui + "/tracing", tempo, tempo + "/other", gateway} {
			code, body := send(t, "GET", base+path, "", "Authorization", "Bearer reader-a")
			if code != http.StatusOK || body != string(apispec.Document) {
				t.Fatalf("%s: %d %.200s", base, code, body)
			}
			var doc struct{ Servers []struct{ URL string } }
			if err := json.Unmarshal([]byte(body), &doc); err != nil {
				t.Fatal(err)
			}
			at, _ := url.Parse(base + path)
			server, _ := at.Parse(doc.Servers[0].URL)
			code, body = send(t, "GET", server.String()+"/totals", "", "Authorization", "Bearer reader-a", tenant.Header, "a")
			if server.String() != base+clewapi.Prefix || code != http.StatusOK {
				t.Errorf("%s: %d %s", server, code, body)
			}
		}
		for token, want := range map[string]int{"writer-a": http.StatusForbidden, "unknown": http.StatusUnauthorized} {
			code, _ := send(t, "GET", gateway+path, "", "Authorization", "Bearer "+token)
			if code != want {
				t.Errorf("as %s: status %d, want %d", token, code, want)
			}
		}
	})
}
