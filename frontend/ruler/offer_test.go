package ruler

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/clewtrace/clew/frontend/notify"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/redact"
)

// webhook is a receiver in memory.
type webhook struct {
	mu   sync.Mutex
	away bool
	got  []string
}

func (h *webhook) RoundTrip(r *http.Request) (*http.Response, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.away {
		return nil, errors.New("away")
	}
	var m struct {
		Status                          string
		CommonLabels, CommonAnnotations map[string]string
	}
	err := json.NewDecoder(r.Body).Decode(&m)
	h.got = append(h.got, strings.TrimSpace(m.Status+" "+m.CommonLabels["alertname"]+" "+m.CommonAnnotations["outcome"]))
	return &http.Response{StatusCode: http.StatusOK, Body: http.NoBody}, err
}

func (h *webhook) setAway(away bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.away = away
}

// withWebhook runs a test in a lab whose alerts go to a webhook if they meet the conditions of a route.
func withWebhook(t *testing.T, conditions string, test func(*lab)) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t)
		l.webhook, l.cfg.ReceiversFile = &webhook{}, filepath.Join(t.TempDir(), "receivers.yaml")
		l.transport = l.webhook
		text := "receivers: [{name: a, webhook: {url: 'http://127.0.0.1:1'}}]\nroutes: [{receivers: [a], " + conditions + "}]"
		must(t, os.WriteFile(l.cfg.ReceiversFile, []byte(text), 0o600))
		test(l)
	})
}

// wantMessages lets time pass, and checks what the webhook has had since the last call.
func (l *lab) wantMessages(after time.Duration, want string) {
	l.Helper()
	time.Sleep(after)
	l.webhook.mu.Lock()
	defer l.webhook.mu.Unlock()
	if got := strings.Join(l.webhook.got, ", "); got != want {
		l.Errorf("after %s the webhook has had %q, want %q", time.Since(l.began), got, want)
	}
	l.webhook.got = nil
}

const alwaysRule = "groups: [{name: g, interval: 1h, rules: [{alert: Always, expr: vector(1)}]}]"

func TestRulesSayWhereTheyGo(t *testing.T) {
	const calls = "traces_spanmetrics_calls_total"
	withWebhook(t, "services: [shop], severities: [critical]", func(l *lab) {
		l.calls(tenant.Single, -5, 10, 1, good)
		rule := func(name, expr, labels string) string {
			return fmt.Sprintf("  - {alert: %s, expr: %q, labels: {%s}}\n", name, expr, labels)
		}
		l.write("a.yaml", "objectives: [{name: to-slo, service: shop, target: 0.9}, {name: none-slo, service: pay, target: 0.9}]\n"+
			"groups:\n- name: g\n  rules:\n"+
			rule("to-label", "vector(1)", "severity: critical, service: shop")+
			rule("to-selector", "sum("+calls+`{service="shop"})`, "severity: critical")+
			rule("to-traceql", `{ resource.service.name = "shop" } | rate()`, "severity: critical")+
			rule("none-severity", "sum by (service) ("+calls+")", "severity: warning")+
			rule("none-sum", "sum("+calls+")", "severity: critical")+
			rule("none-other", "vector(1)", "severity: critical, service: pay")+
			rule("maybe-series", "sum by (service) ("+calls+")", "severity: critical")+
			rule("maybe-traceql", "{} | rate() by (resource.service.name)", "severity: critical")+
			rule("maybe-template", "vector(1)", `severity: "{{ print \"critical\" }}", service: shop`))
		r, _ := l.start(nil)
		l.until(3)
		for _, e := range l.overview(l.Context(), r, tenant.Single).Rules {
			kind, _, _ := strings.Cut(e.Name, "-")
			if (len(e.Routing.To) > 0) != (kind == "to") || (len(e.Routing.Maybe) > 0) != (kind == "maybe") {
				t.Errorf("%s has %+v", e.Name, e.Routing)
			}
			// The webhook knows what was sent.
			wasSent := slices.Contains(l.webhook.got, "firing "+e.Name)
			if e.Objective == nil && (wasSent == (kind == "none") || slices.Equal(e.Alerts[0].Delivery.Sent, []string{"a"}) != wasSent) {
				t.Errorf("%s has %+v, and the webhook %q", e.Name, e.Alerts[0].Delivery, l.webhook.got)
			}
		}
		if seen := asJSON(r.WebAPI(l.spans).Rules(redact.NewContext(l.Context(), redact.Parse("some")), tenant.Single, "")); strings.Contains(seen, "routing") {
			t.Errorf("a namespace-restricted user gets %s", seen)
		}
	})
}

func TestAlertIsNotCalledSentBeforeItArrives(t *testing.T) {
	withWebhook(t, "", func(l *lab) {
		l.webhook.setAway(true)
		l.write("a.yaml", alwaysRule)
		r, _ := l.start(nil)
		for _, want := range []string{`{"waiting":["a"],"alertmanager":true}`, `{"sent":["a"],"alertmanager":true}`} {
			time.Sleep(10 * time.Minute)
			if got := asJSON(l.overview(l.Context(), r, tenant.Single).Rules[0].Alerts[0].Delivery, nil); !strings.HasPrefix(got, want) {
				t.Errorf("got %s, want %s", got, want)
			}
			l.webhook.setAway(false)
		}
	})
}

// The alert lapses during the long outage, and Alertmanager lets it expire.
func TestReceiversHearNothingOfRestarts(t *testing.T) {
	withWebhook(t, "", func(l *lab) {
		l.write("a.yaml", alwaysRule)
		_, stop := l.start(nil)
		l.wantMessages(time.Minute, "firing Always")
		for _, outage := range []time.Duration{time.Second, 2 * time.Hour} {
			stop()
			time.Sleep(outage)
			l.cfg.ExternalLabels = map[string]string{"outage": outage.String()}
			_, stop = l.start(nil)
			l.wantMessages(10*time.Minute, "")
		}
	})
}

func TestRuleFiresTwiceAtOneEvaluationTime(t *testing.T) {
	withWebhook(t, "", func(l *lab) {
		l.until(1)
		l.write("a.yaml", alwaysRule)
		l.start(nil)
		l.wantMessages(time.Minute, "firing Always")
		l.write("a.yaml", "groups: []")
		l.wantMessages(time.Minute, "resolved Always removed")
		l.write("a.yaml", alwaysRule)
		l.wantMessages(time.Minute, "firing Always")
	})
}

func TestLastRuleIsRemovedWhileClewAndTheReceiverAreDown(t *testing.T) {
	withWebhook(t, "", func(l *lab) {
		l.write("a.yaml", alwaysRule)
		_, stop := l.start(nil)
		l.wantMessages(time.Minute, "firing Always")
		stop()
		must(l, os.Remove(filepath.Join(l.cfg.Path, "a.yaml")))
		l.webhook.setAway(true)
		l.start(nil)
		l.wantMessages(time.Hour, "")
		l.webhook.setAway(false)
		l.wantMessages(2*time.Minute, "resolved Always removed")
	})
}

func TestAlertHasTheServiceNamespaceOfItsQuery(t *testing.T) {
	s := search{service: "api", tags: map[string]string{"service.namespace": "shop"}}
	w := &worker{Ruler: &Ruler{}}
	if got := w.offered(&alert{Link: s.link("https://clew.test", time.Now())}); got.Service != "api" || got.ServiceNamespace != "shop" {
		t.Errorf("the alert is %+v", got)
	}
}

func TestRoutesKnowTheServiceOfRulesAndObjectives(t *testing.T) {
	withWebhook(t, "services: [shop], severities: [critical]", func(l *lab) {
		l.write("a.yaml", `
objectives: [{service: shop, target: 99%}]
groups:
  - name: g
    rules:
      - {alert: Sum, expr: 'sum(rate(traces_spanmetrics_calls_total{service="shop"}[5m])) > 0', labels: {severity: critical}}
      - {alert: Other, expr: 'vector(1)', labels: {severity: critical}}`)
		l.calls(tenant.Single, 0, 10, 100, failed)
		l.start(nil)
		time.Sleep(10 * time.Minute)
		l.webhook.mu.Lock()
		defer l.webhook.mu.Unlock()
		got := strings.Join(l.webhook.got, ", ")
		if len(l.webhook.got) != 2 || !strings.Contains(got, "firing Sum") || !strings.Contains(got, "Fast") {
			l.Errorf("the webhook has had %q, want the sum and the fast burn", got)
		}
	})
}

func TestAlertsAndRulesListTheirMutes(t *testing.T) {
	withWebhook(t, "", func(l *lab) {
		l.cfg.ExternalLabels = map[string]string{"severity": "page"}
		l.write("a.yaml", `groups: [{name: g, rules: [{alert: Never, expr: vector(1) > 2},
			{alert: Both, expr: 'label_replace(vector(1), "service", "cart", "", "") or label_replace(vector(1), "service", "pay", "", "")'}]}]`)
		r, _ := l.start(nil)
		l.until(2)
		names := map[string]string{}
		for name, condition := range map[string]string{"cart": `"service": "c*"`, "never": `"name": "Never"`, "pages": `"severity": "page"`} {
			mute, err := r.o.Notifier.Mute(l.Context(), tenant.Single, "ann", []byte(`{"for": "1h", `+condition+`}`))
			must(t, err)
			names[mute.(notify.Mute).ID] = name
		}
		got := map[string]string{}
		note := func(of string, ids []string) {
			var found []string
			for _, id := range ids {
				found = append(found, names[id])
			}
			slices.Sort(found)
			got[of] = strings.Join(found, " ")
		}
		rules, err := r.WebAPI(nil).Rules(l.Context(), tenant.Single, "")
		must(t, err)
		for _, e := range rules.(overviewJSON).Rules {
			note(e.Name, e.Mutes)
		}
		firing, err := r.WebAPI(nil).Firing(l.Context(), tenant.Single, "", "")
		must(t, err)
		for _, a := range firing.(firingAlertsJSON).Alerts {
			note(a.Labels["service"], a.Mutes)
		}
		if want := map[string]string{"Never": "never pages", "Both": "pages", "cart": "cart pages", "pay": "pages"}; !maps.Equal(got, want) {
			t.Errorf("the mutes are %q", got)
		}
	})
}

func TestAlertSaysWhatItMeasures(t *testing.T) {
	for i, c := range []struct {
		hints spanHints
		want  string
	}{
		{spanHints{failed: true}, "errors"},
		{spanHints{failed: true, requests: true}, "errors"},
		{spanHints{latency: true}, "duration"},
		{spanHints{minDuration: time.Second}, "duration"},
		{spanHints{equal: conditions{"level": "error"}, tagOf: map[string]string{"level": "level"}}, ""},
	} {
		s := c.hints.search(labels.FromStrings("service", "api"))
		a := alert{Link: s.link("https://clew.test", time.Now())}
		if got := a.episode("rule").Measure; got != c.want {
			t.Errorf("case %d measures %q, want %q", i, got, c.want)
		}
	}
}
