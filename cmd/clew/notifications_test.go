package main

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/klauspost/compress/s2"

	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
	"github.com/clewtrace/clew/storage/tenant"
)

// receiverSecret is in every URL, key and token of standIns. It has the length of a routing key, and does not look
// like a token.
const receiverSecret = "hushhushhushhushhushhushhushhush"

// standIns is a server for a receiver of each type, and for one that fails and repeats the request in its response.
type standIns struct {
	url string

	mu     sync.Mutex
	bodies map[string][]string
}

func startStandIns(t *testing.T) *standIns {
	s := &standIns{bodies: map[string][]string{}}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		name := strings.Split(r.URL.Path, "/")[1]
		if name == "broken" {
			http.Error(w, fmt.Sprint(r.URL, r.Header), http.StatusForbidden)
			return
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		s.bodies[name] = append(s.bodies[name], string(body))
	}))
	t.Cleanup(server.Close)
	s.url = server.URL
	return s
}

// file returns a receivers file with one route.
func (s *standIns) file(t *testing.T, conditions string) string {
	return file(t, fmt.Sprintf(`
receivers:
  - {name: chat, slack: {url: "%[1]s/chat/%[2]s"}}
  - {name: pager, pagerduty: {url: "%[1]s/pager", routing_key: %[2]s}}
  - {name: hook, webhook: {url: "%[1]s/hook/%[2]s"}}
  - {name: broken, webhook: {url: "%[1]s/broken/%[2]s", bearer_token: %[2]s}}
routes: [{receivers: [chat, pager, hook, broken], %[3]s}]`, s.url, receiverSecret, conditions))
}

// await waits until each working receiver has had some messages, and returns the last ones.
func (s *standIns) await(t *testing.T, messages int) (last string) {
	t.Helper()
	for _, name := range []string{"chat", "pager", "hook"} {
		var got []string
		testwait.Until(t, fmt.Sprintf("%s has had %d messages", name, messages), func() bool {
			s.mu.Lock()
			defer s.mu.Unlock()
			got = s.bodies[name]
			return len(got) >= messages
		})
		if len(got) > messages {
			t.Errorf("%s has had %q", name, got)
		}
		last += got[messages-1]
	}
	return last
}

// TestNotificationsOverHTTP follows an alert across a restart, tries the API as each kind of user, and looks for
// the secrets wherever Clew writes text.
func TestNotificationsOverHTTP(t *testing.T) {
	s, c := startStandIns(t), testConfig(t)
	c.Multitenancy, c.Ruler.ReceiversFile = true, s.file(t, "tenants: [a]")
	var api, shown, ruleID string
	expect := func(code int, method, path, body string, header ...string) string {
		t.Helper()
		if len(header) == 0 || header[0] != tenant.Header {
			header = append(header, tenant.Header, "a")
		}
		got, answer := send(t, method, api+path, body, header...)
		if shown += answer; got != code {
			t.Errorf("%s %s %v: %d %s", method, path, header, got, answer)
		}
		return answer
	}
	idOf := func(answer string) string {
		var v struct{ ID string }
		json.Unmarshal([]byte(answer), &v)
		return v.ID
	}
	log := runFor(t, c, func(addr map[string]string) {
		api = "http://" + addr["ports.jaeger"] + "/api/clew/"
		expect(200, "POST", "rules", `{"name": "Okapi", "alert": {"query": "vector(1)", "op": ">", "threshold": 0}}`, tenant.Header, "b")
		ruleID = idOf(expect(200, "POST", "rules", `{"name": "Quagga", "alert": {"query": "vector(1)", "op": ">", "threshold": 0}}`))
		if got := s.await(t, 1); strings.Count(got, "Quagga") < 3 {
			t.Error(got)
		}
		testwait.Until(t, "the status has the failure", func() bool { return strings.Contains(expect(200, "GET", "notifications", ""), "403 Forbidden") })
		expect(502, "POST", "notifications/test", `{"receiver": "broken"}`)
		for _, page := range []string{"/status/config", "/status/config?format=json", "/status", "/metrics", "/debug/pprof/cmdline"} {
			_, body := fetch(t, "http://"+addr["ports.tempo"]+page)
			shown += body
		}
		if !strings.Contains(shown, `clew_notify_requests_total{receiver="broken",result="failed"} 2`) {
			t.Error("the failed requests are not counted")
		}
	})
	log += runFor(t, c, func(addr map[string]string) {
		api = "http://" + addr["ports.jaeger"] + "/api/clew/"
		const mute = `{"for": "1h", "comment": "Quagga moves"}`
		muteID := idOf(expect(200, "POST", "notifications/mutes", mute))
		for code, header := range map[int][]string{403: {tenant.NamespacesHeader, "x"}, 409: {tenant.Header, "b"}, 400: {tenant.Header, "a|b"}} {
			expect(code, "POST", "notifications/mutes", mute, header...)
			expect(code, "DELETE", "notifications/mutes/"+muteID, "", header...)
			expect(code, "POST", "notifications/test", `{"receiver": "chat"}`, header...)
			if code != 400 && !strings.Contains(expect(200, "GET", "notifications", "", header...), `{"receivers":[],"mutes":[],"mayEdit":false`) {
				t.Errorf("%v may see receivers or mutes", header)
			}
		}
		expect(403, "POST", "notifications/mutes", mute, "Sec-Fetch-Site", "cross-site")
		expect(403, "DELETE", "notifications/mutes/"+muteID, "", "Sec-Fetch-Site", "cross-site")
		expect(400, "POST", "notifications/mutes?service=cart", mute)
		expect(200, "DELETE", "rules/"+ruleID, "")
		if got := s.await(t, 2); !strings.Contains(got, "May not be over: Quagga. Its rule was deleted") || !strings.Contains(got, `"resolve"`) || !strings.Contains(got, `"resolved"`) {
			t.Error(got)
		}
		expect(200, "DELETE", "notifications/mutes/"+muteID, "")
	})
	for _, command := range []string{"config", "run --verify-config"} {
		out, err := clew(t, append(strings.Fields(command), "--set", "multitenancy=true", "--set", "ruler.receivers_file="+c.Ruler.ReceiversFile)...)
		shown += fmt.Sprint(out, err)
	}
	shown += log + storedOutbox(t, c.DataDir)
	if !strings.Contains(shown, "receivers 4, routes 1") || !strings.Contains(log, "a receiver does not accept notifications") {
		t.Errorf("the check or the log does not mention the receivers:\n%s", log)
	}
	if at := strings.Index(shown, "hush"); at >= 0 {
		t.Errorf("a secret is shown: %s", shown[max(0, at-200):at+4])
	}
}

// storedOutbox returns the JSON of the only outbox in a data directory.
func storedOutbox(t *testing.T, dir string) string {
	names, _ := filepath.Glob(filepath.Join(dir, "*/*/state/notifications"))
	if len(names) != 1 {
		t.Fatalf("the outboxes are %q", names)
	}
	raw, err := os.ReadFile(names[0])
	if err == nil {
		const header, checksum = 29, 4
		raw, err = s2.Decode(nil, raw[header:len(raw)-checksum])
	}
	if err != nil {
		t.Fatal(err)
	}
	return string(raw)
}

// TestFindingsReachReceivers has no Alertmanager. The broken receiver keeps the text in the outbox until a deletion.
func TestFindingsReachReceivers(t *testing.T) {
	effort.Require(t, effort.Full)
	const service = "Quagga7b"
	s, c := startStandIns(t), testConfig(t)
	c.Ruler.ReceiversFile, c.Ruler.QueryOffset = s.file(t, "services: ["+service+"], severities: [major, critical]"), 0
	c.Deletion.Enabled, c.Limits.Findings.Notify, c.Findings.Interval = true, true, time.Second
	var spans []string
	for now, ago := time.Now(), 40*time.Minute; ago > -5*time.Minute; ago -= time.Second {
		status, start := 0, now.Add(-ago).UnixNano()
		if ago < 10*time.Minute {
			status = 2
		}
		spans = append(spans, fmt.Sprintf(`{"traceId": "%032x", "spanId": "00000000000000a1", "name": "charge", "kind": 2, "status": {"code": %d},
			"startTimeUnixNano": "%d", "endTimeUnixNano": "%d"}`, len(spans)+1, status, start, start+20e6))
	}
	runFor(t, c, func(addr map[string]string) {
		post := func(url, body string) {
			if code, answer := send(t, "POST", url, body, "Content-Type", "application/json"); code >= 300 {
				t.Fatalf("%s: %d %s", url, code, answer)
			}
		}
		post("http://"+addr["ports.otlp_http"]+"/v1/traces", fmt.Sprintf(`{"resourceSpans": [{"resource": {"attributes": [{"key": "service.name", "value": {"stringValue": %q}}]},
			"scopeSpans": [{"spans": [%s]}]}]}`, service, strings.Join(spans, ",")))
		if got := s.await(t, 1); !strings.Contains(got, "ClewFinding") || !strings.Contains(storedOutbox(t, c.DataDir), service) {
			t.Error(got)
		}
		api := "http://" + addr["ports.jaeger"] + "/api/clew/"
		post(api+"notifications/mutes", `{"for": "1h", "service": "`+service+`"}`)
		post(api+"deletions", `{"all": true, "now": true}`)
		if got := s.await(t, 2); !strings.Contains(got, `"resolve"`) {
			t.Error(got)
		}
		testwait.Until(t, "the outbox has lost the name", func() bool { return !strings.Contains(storedOutbox(t, c.DataDir), service) })
	})
}
