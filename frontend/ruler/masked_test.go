package ruler

import (
	"fmt"
	"strings"
	"testing"

	"github.com/clewtrace/clew/frontend/notify"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
	"github.com/clewtrace/clew/storage/tenant"
)

const rulesOnNames = `
groups:
- name: g
  rules:
  - alert: Asked
    expr: sum by (span_name) (rate(traces_spanmetrics_calls_total[5m])) > 0
    labels: {owner: team@example.com}
    annotations: {summary: '{{ $labels.span_name }}: call +44 20 7946 0958, see https://wiki.test/a?b=c'}
  - alert: Unasked
    expr: rate(traces_spanmetrics_calls_total[5m]) > 0
    labels: {owner: team@example.com}
    annotations: {summary: '{{ $labels.span_name }}: call +44 20 7946 0958, see https://wiki.test/a?b=c'}
`

func TestOnlyUnaskedLabelsAreMasked(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) {
		l := newLab(t)
		l.write("a.yaml", rulesOnNames)
		for _, name := range []string{"mail ann@example.com", "mail bob@example.com"} {
			l.calls(tenant.Single, 0, 10, 5, span{service: "shop", name: name})
		}
		l.start(nil)
		for _, a := range l.wantFiring(5, "Asked Asked Unasked Unasked") {
			name := a.Labels["span_name"]
			isAsked := a.Labels["alertname"] == "Asked"
			if a.Labels["owner"] != "team@example.com" || a.Annotations["summary"] != name+": call +44 20 7946 0958, see https://wiki.test/a?b=c" {
				t.Errorf("the operator's text has changed: %v", a)
			}
			if strings.Contains(a.GeneratorURL, "%40example.com") != isAsked || (name == "mail <hidden>") == isAsked || a.Annotations["traces"] != a.GeneratorURL {
				t.Errorf("want the name only if the rule asks for it: %v", a)
			}
		}
	})
}

// An alert that release 0.6.0 has stored is offered before its rule is evaluated again.
func TestStoredAlertIsMasked(t *testing.T) {
	for name, want := range map[string]string{"pay": "{[owner span_name] [summary] true}", "mail ann@example.com": "{[clew_series owner] [] false}"} {
		a := alert{Labels: map[string]string{"span_name": name, "owner": "team@example.com"}, Annotations: map[string]string{"summary": name}}
		out := notify.Alert{Labels: a.Labels}
		a.markVerbatim(&out)
		if got := fmt.Sprint(out.Verbatim); got != want {
			t.Errorf("%s: %s is verbatim, want %s", name, got, want)
		}
	}
}
