package integration

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"testing"
	"time"

	"github.com/clewtrace/clew/integration/harness"
)

// wantedNotices has the notices about requests that a service of a recording deserves. All other set-ups are right.
var wantedNotices = map[string][]string{
	// Dramatiq marks every run as successful.
	"dramatiq/worker":      {"hidden-failures"},
	"fastapi-python-m/api": {"one-trace"},
	// These take all jobs at one endpoint.
	"bullmq/web": {"one-operation"}, "bullmq-5/web": {"one-operation"}, "bullmq-appsignal/web": {"one-operation"},
	"river/web": {"one-operation"}, "river-links/web": {"one-operation"},
}

// programPages asks for the pages of one recording.
type programPages struct {
	*testing.T
	p       *harness.Process
	program string
	end     time.Time
}

// askProgram requests a route. params are pairs of a name and a value.
func askProgram[A any](pages programPages, route string, params ...string) (answer A) {
	pages.Helper()
	v := url.Values{"start": {fmt.Sprint(pages.end.Add(-time.Hour).UnixMicro())}, "end": {fmt.Sprint(pages.end.UnixMicro())}}
	for pair := range slices.Chunk(params, 2) {
		v.Set(pair[0], pair[1])
	}
	_, body := harness.Get(pages.T, "http://"+pages.p.Jaeger+"/api/clew/"+route+"?"+v.Encode(), "X-Scope-OrgID", pages.program)
	if err := json.Unmarshal(body, &answer); err != nil {
		pages.Fatalf("%v: %s", err, body)
	}
	return answer
}

// callTool is askProgram for an MCP tool.
func callTool[A any](pages programPages, name string, params ...string) (answer A) {
	pages.Helper()
	arguments := map[string]string{"start": pages.end.Add(-time.Hour).Format(time.RFC3339), "end": pages.end.Format(time.RFC3339)}
	for pair := range slices.Chunk(params, 2) {
		arguments[pair[0]] = pair[1]
	}
	call, _ := json.Marshal(map[string]any{"jsonrpc": "2.0", "id": 1, "method": "tools/call", "params": map[string]any{"name": name, "arguments": arguments}})
	req, _ := http.NewRequestWithContext(pages.Context(), http.MethodPost, "http://"+pages.p.Tempo+"/api/mcp", bytes.NewReader(call))
	req.Header.Set("Content-Type", "application/json")
	req.Header.Set("Accept", "application/json, text/event-stream")
	req.Header.Set("X-Scope-OrgID", pages.program)
	res, err := http.DefaultClient.Do(req)
	if err != nil {
		pages.Fatal(err)
	}
	defer res.Body.Close()
	var reply struct {
		Result struct{ Content [1]struct{ Text string } }
	}
	err = json.NewDecoder(res.Body).Decode(&reply)
	if err := errors.Join(err, json.Unmarshal([]byte(reply.Result.Content[0].Text), &answer)); err != nil {
		pages.Fatalf("%s: %v: %+v", name, err, reply)
	}
	return answer
}

// check compares the notices of each service with wantedNotices, and follows each of its counts to the spans.
func (pages programPages) check() {
	type row struct {
		Name        string
		Now, Probes struct{ Calls, Errors, Refused, Cancelled int }
	}
	nodes := callTool[struct{ Nodes []row }](pages, "get-service-graph").Nodes
	for _, s := range askProgram[struct{ Services []row }](pages, "services").Services {
		if !slices.Contains(nodes, s) {
			pages.Errorf("the MCP tool has %+v, and the list %+v", nodes, s)
		}
		for outcome, count := range map[string]int{"": s.Now.Calls, "failed": s.Now.Errors, "refused": s.Now.Refused, "cancelled": s.Now.Cancelled} {
			pages.follow(count, "service", s.Name, "role", "request", "outcome", outcome)
		}
		pages.follow(s.Probes.Calls, "service", s.Name, "role", "probe")
		var got []string
		for _, n := range callTool[struct{ Notices []struct{ Kind string } }](pages, "check-instrumentation", "service", s.Name).Notices {
			if n.Kind != "no-version" {
				got = append(got, n.Kind)
			}
		}
		if want := wantedNotices[pages.program+"/"+s.Name]; !slices.Equal(got, want) {
			pages.Errorf("%s has the notices %v, want %v", s.Name, got, want)
		}
	}
}

func (pages programPages) follow(count int, link ...string) {
	pages.Helper()
	if found := askProgram[struct{ StoredSpans int }](pages, "spans", link...).StoredSpans; found != count {
		pages.Errorf("%v: the count %d leads to %d spans", link, count, found)
	}
}
