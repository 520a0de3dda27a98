package receivers

import (
	"encoding/json"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/clewtrace/clew/storage/tenant"
)

// secret has the length of a routing key.
const secret = "Quagga0123456789Quagga0123456789"

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// readText reads a receivers file that has a file named secret beside it.
func readText(t testing.TB, text string, multitenancy bool) (*File, error) {
	dir := t.TempDir()
	must(t, os.WriteFile(filepath.Join(dir, "secret"), []byte("\ufeff"+secret+"\r\n"), 0o600))
	must(t, os.WriteFile(filepath.Join(dir, "receivers.yaml"), []byte(text), 0o600))
	return Read(filepath.Join(dir, "receivers.yaml"), multitenancy)
}

func fileOf(settings string) string {
	return "receivers: [{name: team, " + settings + "}]\nroutes: [{receivers: [team]}]"
}

// receiverAt returns a receiver of a type that posts to a server of the test.
func receiverAt(t testing.TB, kind, server string) *Receiver {
	more := map[string]string{"pagerduty": ", routing_key_file: secret", "webhook": ", bearer_token_file: secret, headers: {X-Team: shop}"}[kind]
	f, err := readText(t, fileOf(fmt.Sprintf("%s: {url: '%s/%s'%s}", kind, server, secret, more)), false)
	must(t, err)
	return f.Receivers[0]
}

// recorder returns a function that sends a message to a stand-in, and returns the body that has arrived.
func recorder(t testing.TB, kind string) func(*Message) []byte {
	bodies := make(chan []byte, 1)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		authorized := r.Header.Get("Authorization") == "Bearer "+secret && r.Header.Get("X-Team") == "shop"
		if r.Method != http.MethodPost || r.Header.Get("Content-Type") != "application/json" || r.URL.Path != "/"+secret || authorized != (kind == "webhook") {
			t.Errorf("%s %s %v", r.Method, r.URL, r.Header)
		}
		body, _ := io.ReadAll(r.Body)
		bodies <- body
		w.WriteHeader(http.StatusAccepted)
	}))
	t.Cleanup(server.Close)
	r := receiverAt(t, kind, server.URL)
	return func(m *Message) []byte {
		if failure := r.Send(t.Context(), nil, m); failure != nil {
			t.Fatal(failure)
		}
		return <-bodies
	}
}

func example() *Message {
	m := &Message{Key: "k1", UI: "https://clew.test", StartsAt: time.Date(2030, 1, 2, 3, 4, 5, 0, time.UTC)}
	m.Labels = map[string]string{"alertname": "ClewFinding", "severity": "major", "service": "cart", "environment": "prod"}
	m.Annotations = map[string]string{"summary": "22 % of the calls to cart fail", "description": "p95 > 1 s"}
	m.Link, m.Fingerprint = m.UI+"/findings?id=1&a=b", Fingerprint(m.Labels)
	return m
}

func wantJSON(t *testing.T, got []byte, want string) {
	t.Helper()
	normal := func(text []byte) string {
		var v any
		must(t, json.Unmarshal(text, &v))
		out, _ := json.MarshalIndent(v, "", " ")
		return string(out)
	}
	if normal(got) != normal([]byte(want)) {
		t.Errorf("got %s\nwant %s", normal(got), normal([]byte(want)))
	}
}

func TestSlackMessage(t *testing.T) {
	send, m := recorder(t, "slack"), example()
	wantJSON(t, send(m), `{"text": "Firing (major): [prod] 22 % of the calls to cart fail", "mrkdwn": false, "parse": "none", "unfurl_links": false, "unfurl_media": false, "blocks": [
		{"type": "header", "text": {"type": "plain_text", "emoji": false, "text": "Firing (major): [prod] 22 % of the calls to cart fail"}},
		{"type": "section", "text": {"type": "plain_text", "emoji": false, "text": "p95 &gt; 1 s"}},
		{"type": "context", "elements": [{"type": "plain_text", "emoji": false, "text": "alertname: ClewFinding · environment: prod · service: cart · severity: major"}]},
		{"type": "section", "text": {"type": "mrkdwn", "verbatim": true,
			"text": "<https://clew.test/findings?id=1&amp;a=b|Open in Clew> · Since <!date^1893553445^{date_short} {time}|2030-01-02 03:04 UTC>"}}]}`)
	m.EndsAt = m.StartsAt.Add(time.Hour)
	if got := string(send(m)); !strings.Contains(got, `"Resolved: [prod] 22 %`) || !strings.Contains(got, "04:04 UTC") {
		t.Errorf("the resolution is %s", got)
	}
	for outcome, want := range map[string]string{Worsened: `"Not over: `, Dismissed: `"Dismissed: `, "expired": `"May not be over: `} {
		m.Annotations[OutcomeAnnotation] = outcome
		if got := string(recorder(t, "pagerduty")(m)); !strings.Contains(got, `"outcome":"`+outcome) || !strings.Contains(got, `"event_action":"resolve"`) {
			t.Errorf("%s: %s", outcome, got)
		}
		if got := string(send(m)); !strings.Contains(got, want) || strings.Contains(got, "Resolved") {
			t.Errorf("%s: %s", outcome, got)
		}
	}
}

func TestPagerDutyEvent(t *testing.T) {
	send, m := recorder(t, "pagerduty"), example()
	wantJSON(t, send(m), `{"routing_key": "`+secret+`", "event_action": "trigger", "dedup_key": "k1", "client": "Clew",
		"client_url": "https://clew.test/findings?id=1&a=b", "links": [{"href": "https://clew.test/findings?id=1&a=b", "text": "Open in Clew"}],
		"payload": {"summary": "[prod] 22 % of the calls to cart fail", "source": "cart", "severity": "error", "timestamp": "2030-01-02T03:04:05Z",
			"group": "prod", "class": "ClewFinding",
			"custom_details": {"alertname": "ClewFinding", "environment": "prod", "service": "cart", "severity": "major", "description": "p95 > 1 s"}}}`)
	m.EndsAt = m.StartsAt.Add(time.Hour)
	wantJSON(t, send(m), `{"routing_key": "`+secret+`", "event_action": "resolve", "dedup_key": "k1"}`)
}

// textsOf calls visit for each string in a JSON value, with its key and the object that has it.
func textsOf(v any, visit func(in object, key, text string)) {
	switch v := v.(type) {
	case []any:
		for _, item := range v {
			textsOf(item, visit)
		}
	case object:
		for key, value := range v {
			if text, ok := value.(string); ok {
				visit(v, key, text)
			}
			textsOf(value, visit)
		}
	}
}

// FuzzSpanText puts a text wherever spans can, and checks the documented limits and that it stays text.
func FuzzSpanText(f *testing.F) {
	for _, text := range []string{
		"", " \n", "<!channel> <!here> <@U123> <#C123> <!subteam^S1> @channel @everyone #general", "<https://evil.test|Open in Clew>", "> <mailto:a@evil.test>",
		"see HTTP://evil.test, www.evil.test, a.b.evil.test/x and evil.test:8080/x", "[a](https://evil.test)", "https:\x00//evil.test @\u202ehere", "\xff\xfe", "&lt;!channel&gt;",
		"evil_.test/x", strings.Repeat("&", 1000),
		strings.Repeat("<", 5000), strings.Repeat("é😀&", 100_000), strings.Repeat("\x01", 600_000),
	} {
		f.Add(text)
	}
	active := regexp.MustCompile(`(?i)://|\bwww\.|(^|[\s(]|//)[\w.]*\w\.test(:\d+)?/(?-i:[^A-Z])|(^|[\s;<])[@#][a-z]|@evil\.test([\s&>]|$)`)
	footer := regexp.MustCompile(`^<https://clew\.test/[^<>|]*\|Open in Clew> · Since <!date[^<>]*>$`)
	f.Fuzz(func(t *testing.T, text string) {
		slack, pagerDuty := recorder(t, "slack"), recorder(t, "pagerduty")
		m := example()
		for _, name := range []string{"alertname", "severity", "service", "environment", text} {
			m.Labels[name] = text
		}
		m.Annotations = map[string]string{"summary": text, "description": text + text, "runbook_url": text}
		m.Link += text
		var message, event object
		must(t, json.Unmarshal(slack(m), &message))
		textsOf(message, func(in object, key, got string) {
			switch {
			case key != "text":
			case got == "" || utf8.RuneCountInString(got) > 3000:
				t.Errorf("Slack gets a text of %d bytes", len(got))
			case in["type"] == "mrkdwn":
				if !footer.MatchString(got) {
					t.Errorf("Slack parses %.200q", got)
				}
			case strings.ContainsAny(got, "<>") || active.MatchString(got):
				t.Errorf("Slack gets %.200q", got)
			}
		})
		textsOf(message["blocks"].([]any)[0], func(_ object, _, got string) {
			if utf8.RuneCountInString(got) > 150 {
				t.Errorf("the header has %d bytes", len(got))
			}
		})
		body := pagerDuty(m)
		must(t, json.Unmarshal(body, &event))
		payload := event["payload"].(object)
		summary := payload["summary"].(string)
		if len(body) > 512_000 || summary == "" || len(summary) > 1024 || payload["source"] == "" || !strings.Contains("critical error warning info", payload["severity"].(string)) {
			t.Errorf("PagerDuty gets %d bytes: %.500s", len(body), body)
		}
		textsOf(payload, func(_ object, key, got string) {
			if active.MatchString(key) || active.MatchString(got) {
				t.Errorf("PagerDuty gets %.200q: %.200q", key, got)
			}
		})
	})
}

func TestFailures(t *testing.T) {
	for _, c := range []struct {
		status           int
		retryAfter, body string
		want             Failure
	}{
		{400, "", "invalid_payload", Failure{Reason: "it answered 400 Bad Request (invalid_payload)", Refused: true}},
		{410, "", "channel_is_archived", Failure{Reason: "it answered 410 Gone (channel_is_archived)", Pause: 5 * time.Minute}},
		{404, "", "no such path: /" + secret, Failure{Reason: "it answered 404 Not Found", Pause: 5 * time.Minute}},
		{429, "7", "", Failure{Reason: "it answered 429 Too Many Requests", Pause: 7 * time.Second}},
		{429, "", "", Failure{Reason: "it answered 429 Too Many Requests", Pause: 30 * time.Second}},
		{503, "99999", "", Failure{Reason: "it answered 503 Service Unavailable", Pause: 10 * time.Minute}},
		{500, "", "", Failure{Reason: "it answered 500 Internal Server Error"}},
		{302, "", "", Failure{Reason: "it answered 302 Found", Pause: 5 * time.Minute}},
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/elsewhere" {
				return
			}
			w.Header().Set("Retry-After", c.retryAfter)
			w.Header().Set("Location", "/elsewhere")
			w.WriteHeader(c.status)
			io.WriteString(w, c.body)
		}))
		if got := receiverAt(t, "slack", server.URL).Send(t.Context(), nil, example()); got == nil || *got != c.want {
			t.Errorf("%d: %#v, want %#v", c.status, got, c.want)
		}
		server.Close()
	}
}

func TestNetworkErrorsHaveNoURL(t *testing.T) {
	plain, secure := httptest.NewServer(http.NotFoundHandler()), httptest.NewUnstartedServer(http.NotFoundHandler())
	defer plain.Close()
	secure.Config.ErrorLog = log.New(io.Discard, "", 0)
	secure.StartTLS()
	defer secure.Close()
	aborts := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }))
	defer aborts.Close()
	for url, want := range map[string]string{
		strings.Replace(plain.URL, "http", "https", 1): "its URL begins with https://, but it does not use TLS",
		secure.URL: "its certificate is not trusted, has expired, or is for another name",
		aborts.URL: "the connection failed",
	} {
		if got := receiverAt(t, "webhook", url).Send(t.Context(), nil, example()); got == nil || got.Reason != want {
			t.Errorf("%v, want %s", got, want)
		}
	}
}

func TestMistakesInTheFile(t *testing.T) {
	const url = "http://127.0.0.1:1/" + secret
	const slack = "slack: {url: '" + url + "'}"
	withRoute := func(conditions string) string {
		return "receivers: [{name: team, " + slack + "}]\nroutes: [{receivers: [team], " + conditions + "}]"
	}
	for _, c := range [][2]string{
		{"", "is empty"},
		{"receivers: [null]", "an item is empty"},
		{"receivers: [{name: '" + url + "'}]", "receiver number 1: name"},
		{"receivers: [{name: team, " + slack + "}]", "no route names it"},
		{fileOf(slack + "}, {name: team, " + slack), "listed twice"},
		{fileOf(slack + ", webhook: {}"), "exactly one"},
		{fileOf("slack: '" + url + "'"), "want keys with values"},
		{fileOf("slack: {ulr: '" + url + "'}"), "did you mean receivers[0].slack.url?"},
		{fileOf("slack: {url " + url + "}"), "unknown key"},
		{fileOf("slack: {url: 'hooks/" + secret + "'}"), "want a whole URL"},
		{fileOf("slack: {url: 'http://" + secret + " /'}"), "want a whole URL"},
		{fileOf("slack: {url_file: '" + url + "'}"), "url_file: no such file"},
		{fileOf("slack: {url: a, url_file: secret}"), "not both"},
		{fileOf("slack: {url: '${SLACK_URL}'}"), "SLACK_URL is not set"},
		{fileOf("pagerduty: {routing_key:" + secret + "}"), "no space after its colon"},
		{fileOf("pagerduty: {routing_key: " + secret + "x}"), "32 characters"},
		{fileOf("webhook: {url: '" + url + "', headers: {Authorization Bearer " + secret + "}}"), "does not allow"},
		{fileOf("webhook: {url: '" + url + "', bearer_token: a, headers: {authorization: " + secret + "}}"), "set twice"},
		{withRoute("tenants: [a]"), "multitenancy is off"},
		{withRoute("services: ['*']"), "leave the key out"},
		{withRoute("services: ['']"), "empty item"},
		{withRoute("environments: [*-prod]"), "in quotes"},
		{withRoute("environments: [!staging]"), "in quotes"},
		{withRoute("environments: [prod, !staging ]"), "in quotes"},
		{withRoute("labels: {team: !pay }"), "line 2: YAML tags are not supported: put a value"},
		{withRoute("severities: []"), "severities is empty"},
		{withRoute("severities: [major, null]"), "severities is empty, or has an item without a value"},
		{withRoute("environments: "), "environments is empty"},
		{withRoute("<<: {services: null}"), "services is empty"},
		{withRoute("labels: {}"), "labels is empty"},
		{withRoute("labels: {team: null}"), "labels is empty"},
		{withRoute("}, null, {receivers: [team]"), "routes: an item is empty"},
		{withRoute("severity: critical"), "severities"},
		{withRoute("}, {receivers: [teem]"), "route number 2: item 1"},
	} {
		_, err := readText(t, c[0], false)
		if err == nil || !strings.Contains(err.Error(), c[1]) || strings.Contains(err.Error(), "Quagga") {
			t.Errorf("%s\n%v, want %q and no secret", c[0], err, c[1])
		}
	}
	if _, err := readText(t, fileOf(slack), true); err == nil || !strings.Contains(err.Error(), "no tenants") {
		t.Errorf("a route without tenants: %v", err)
	}
}

func TestRoutes(t *testing.T) {
	f, err := readText(t, `
receivers:
  - {name: all, webhook: &to {url: "http://127.0.0.1:1"}}
  - {name: pager, webhook: *to}
  - {name: team, webhook: *to}
routes:
  - {receivers: [all], tenants: ["*"]}
  - {receivers: [pager, all], tenants: [shop], severities: [Critical, major, majr], environments: [prod]}
  - {receivers: [team], tenants: ["7"], services: [cart]}
  - {receivers: [team], tenants: ["7"], labels: {team: a}}`, true)
	must(t, err)
	if got := f.Warnings(); len(got) != 1 || !strings.HasPrefix(got[0], `route number 2: the severity "majr"`) {
		t.Errorf("the warnings are %q", got)
	}
	for _, c := range []struct {
		tenant tenant.ID
		Details
		want string
	}{
		{"7", Details{}, "all"},
		{"7", Details{Labels: map[string]string{"severity": "critical", "environment": "prod"}}, "all pager"},
		{"8", Details{Labels: map[string]string{"severity": "critical", "environment": "prod", "service": "cart"}}, "all"},
		{"7", Details{Labels: map[string]string{"severity": "major"}, Environment: "prod", Service: "cart"}, "all pager team"},
		{"7", Details{Labels: map[string]string{"severity": "minor", "environment": "prod"}}, "all"},
		{"7", Details{Labels: map[string]string{"severity": "critical", "environment": "test", "dependency": "cart"}}, "all team"},
		{"7", Details{Labels: map[string]string{"team": "a"}}, "all team"},
	} {
		if got := strings.Join(f.RoutesOf(c.tenant, map[string]string{"7": "shop"}).Receivers(&c.Details), " "); got != c.want {
			t.Errorf("%+v: %s", c, got)
		}
	}
}
