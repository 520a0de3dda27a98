package ruler

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/clewtrace/clew/frontend/ruler/stored"
	"github.com/clewtrace/clew/storage/tenant"
)

// apps stands in for Slack and PagerDuty, and keeps the requests by their paths.
type apps struct {
	mu   sync.Mutex
	away bool
	got  map[string][]string
}

func (a *apps) RoundTrip(r *http.Request) (*http.Response, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.away {
		return &http.Response{StatusCode: http.StatusBadGateway, Body: http.NoBody}, nil
	}
	body, err := io.ReadAll(r.Body)
	text := strings.NewReplacer(`\u003c`, "<", `\u003e`, ">", `\u0026`, "&").Replace(string(body))
	a.got[r.URL.Path] = append(a.got[r.URL.Path], text)
	return &http.Response{StatusCode: http.StatusOK, Body: http.NoBody}, err
}

func (a *apps) setAway(away bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.away = away
}

var linkPatterns = map[string]*regexp.Regexp{
	"/slack":     regexp.MustCompile(`<(https?://[^|>]*)`),
	"/pagerduty": regexp.MustCompile(`"href":"([^"]*)`),
}

// wantLinks checks the links, apart from that to the traces, in the first message to each app that has a word.
func (a *apps) wantLinks(t *testing.T, word, want string) {
	t.Helper()
	a.mu.Lock()
	defer a.mu.Unlock()
	for path, pattern := range linkPatterns {
		at := slices.IndexFunc(a.got[path], func(body string) bool { return strings.Contains(body, word) })
		if at < 0 {
			t.Errorf("%s has had nothing of %s", path, word)
			continue
		}
		body := a.got[path][at]
		var links []string
		for _, found := range pattern.FindAllStringSubmatch(body, -1) {
			if !strings.HasPrefix(found[1], "http://ui/search?") {
				links = append(links, strings.ReplaceAll(found[1], "&amp;", "&"))
			}
		}
		slices.Sort(links)
		if got := strings.Join(links, " "); got != want || strings.Contains(body, "://evil") {
			t.Errorf("%s has the links %q for %s, want %q: %s", path, got, word, want, body)
		}
	}
}

func withApps(t *testing.T, test func(*lab, *apps)) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t)
		a := &apps{got: map[string][]string{}}
		l.transport = a
		l.cfg.ExternalURL = "http://ui"
		l.cfg.ReceiversFile = filepath.Join(t.TempDir(), "receivers.yaml")
		must(t, os.WriteFile(l.cfg.ReceiversFile, []byte(`
receivers:
  - {name: chat, slack: {url: "http://127.0.0.1:1/slack"}}
  - {name: pager, pagerduty: {url: "http://127.0.0.1:1/pagerduty", routing_key: abcdefghabcdefghabcdefghabcdefgh}}
routes: [{receivers: [chat, pager]}]`), 0o600))
		test(l, a)
	})
}

func TestOnlyTheOperatorsURLsAreLinks(t *testing.T) {
	cases := []struct{ annotation, template, value, want string }{
		{"runbook_url", "https://wiki.test/pay?a=1&b=2#steps", "", "https://wiki.test/pay?a=1&b=2#steps"},
		{"runbook_url", "http://wiki:8080/{{ $labels.v }}#steps", "GET /50% https://evil.test", "http://wiki:8080/GET%20/50%25%20https%3A//evil.test#steps"},
		{"runbook_url", "{{ $labels.v }}", "https://evil.test/", ""},
		{"runbook_url", "https://{{ $labels.v }}.wiki.test/", "evil.test/", ""},
		{"runbook_url", "https://wiki.test{{ $labels.v }}", "/pay", "https://wiki.test/pay"},
		{"runbook_url", "https://wiki.test{{ $labels.v }}", ".evil.test/", ""},
		{"runbook_url", "https://wiki.test{{ $labels.v }}", ":1@evil.test/", ""},
		{"runbook_url", "https://wiki.test{{ $labels.v }}", " @evil.test/", "https://wiki.test"},
		{"runbook_url", `{{ printf "https://wiki.test/%s" $labels.v }}`, "pay", "https://wiki.test/pay"},
		{"runbook_url", `{{ reReplaceAll "HOST" $labels.v "https://HOST/pay" }}`, "evil.test", ""},
		{"runbook_url", `{{ if eq $labels.v "b" }}https://b.test{{ else }}https://a.test{{ end }}`, "b", "https://b.test"},
		{"runbook_url", "https://{{ $externalLabels.region }}.wiki.test/pay", "", "https://eu.wiki.test/pay"},
		{"runbook_url", "javascript:alert(1)", "", ""},
		{"summary", "See https://wiki.test/pay.", "", "https://wiki.test/pay"},
		{"description", "Graphs (https://a.test/d_(1)), or {{ $externalURL }}/alerts!", "", "http://ui/alerts https://a.test/d_(1)"},
		{"description", "{{ $labels.v }}: https://wiki.test/{{ 1 }}", "https://wiki.test/logout https://evil.test", "https://wiki.test/1"},
		{"description", "{{ $labels.v }}https://wiki.test/pay", "https://evil.test/", "https://wiki.test/pay"},
		{"description", "https://wiki.test/{{ $labels.v }}", "a,www.evil.test|b", "https://wiki.test/a%2Cwww.evil.test"},
		{"description", `{{ with query "label_replace(vector(1), 'u', 'https:', '', '')" }}{{ . | first | label "u" }}//evil.test{{ end }}`, "", ""},
	}
	withApps(t, func(l *lab, a *apps) {
		rules := "groups:\n- name: g\n  rules:\n"
		for i, c := range cases {
			expr := fmt.Sprintf(`label_replace(vector(1), "v", %q, "", "")`, c.value)
			rules += fmt.Sprintf("  - {alert: Case%02d, expr: %q, annotations: {%s: %q}}\n", i, expr, c.annotation, c.template)
		}
		l.write("a.yaml", rules+"  - {alert: Labelled, expr: vector(1), labels: {graphs: 'https://a.test/d'}}")
		l.cfg.ExternalLabels = map[string]string{"region": "eu"}
		l.start(nil)
		l.until(2)
		for i, c := range cases {
			a.wantLinks(t, fmt.Sprintf("Case%02d", i), c.want)
		}
		a.wantLinks(t, "Labelled", "https://a.test/d")
	})
}

func TestObjectivesAndStoredRulesHaveLinks(t *testing.T) {
	withApps(t, func(l *lab, a *apps) {
		l.write("a.yaml", "objectives: [{service: shop, target: 99%, annotations: {runbook_url: 'https://wiki.test/shop'}}]")
		rule := &stored.Rule{ID: "1", Name: "Stored", Alert: &stored.Alert{Query: "vector(1)", Op: ">", Threshold: new(0.0)},
			Annotations: map[string]string{"runbook_url": "https://wiki.test/stored", "summary": `{{ "no template" }} https://a.test/d`}}
		_, err := stored.Change(l.Context(), l.store, tenant.Single, func([]*stored.Rule) ([]*stored.Rule, error) { return []*stored.Rule{rule}, nil })
		must(l, err)
		l.calls(tenant.Single, 0, 10, 100, failed)
		l.start(nil)
		l.until(10)
		a.wantLinks(t, "BurningFast", "https://wiki.test/shop")
		a.wantLinks(t, "Stored", "https://a.test/d https://wiki.test/stored")
	})
}

// The ruler has forgotten the alert by the time that the receivers are back.
func TestTheOutboxKeepsLinks(t *testing.T) {
	withApps(t, func(l *lab, a *apps) {
		a.setAway(true)
		l.write("a.yaml", "groups: [{name: g, rules: [{alert: Short, expr: vector(1), annotations: {runbook_url: 'https://wiki.test/short'}}]}]")
		_, stop := l.start(nil)
		l.until(1)
		l.write("a.yaml", alwaysRule)
		l.until(3)
		stop()
		time.Sleep(2 * validity)
		l.start(nil)
		time.Sleep(5 * time.Minute)
		a.setAway(false)
		time.Sleep(5 * time.Minute)
		a.wantLinks(t, "Short", "https://wiki.test/short")
	})
}
