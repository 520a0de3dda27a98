package main

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/clewtrace/clew/cmd/internal/config"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
)

// withRules gives tenant b of gatewayConfig a file of rules, in a folder with its name.
func withRules(t *testing.T, c *config.Config, text string) (file string) {
	t.Helper()
	c.Ruler.Path, c.Ruler.EvaluationInterval, c.Ruler.QueryOffset = t.TempDir(), time.Second, 0
	file = filepath.Join(c.Ruler.Path, "b", "rules.yaml")
	if err := errors.Join(os.Mkdir(filepath.Dir(file), 0o700), os.WriteFile(file, []byte(text), 0o600)); err != nil {
		t.Fatal(err)
	}
	return file
}

func TestRulesThroughGateway(t *testing.T) {
	const marker = "Quagga7b"
	c := gatewayConfig(t)
	withRules(t, c, `groups:
- name: g
  rules:
  - {alert: Texts, expr: '{ } | count_over_time() by (span.text) > 0', range: 1h}
  - {record: texts, expr: '{ } | count_over_time() by (span.text)'}
objectives:
- {service: service-`+marker+`, target: 99%}`)
	runFor(t, c, func(addr map[string]string) {
		base := "http://" + addr["ports.gateway"] + "/api/traces/v1/"
		body, err := marked(marker).MarshalProto()
		if err != nil {
			t.Fatal(err)
		}
		if code, answer := send(t, "POST", base+"b/v1/traces", string(body), "Content-Type", "application/x-protobuf", "Authorization", "Bearer writer-b"); code != 200 {
			t.Fatalf("push: %d %s", code, answer)
		}
		ask := func(who, path string) string {
			code, answer := send(t, "GET", base+who[len(who)-1:]+"/prometheus/api/v1/"+path, "", "Authorization", "Bearer "+who)
			if code != 200 {
				t.Fatalf("%s, %s: %d %s", who, path, code, answer)
			}
			return answer
		}
		for _, path := range []string{"alerts", "rules", "query?query=ALERTS", "query?query=sum_over_time(texts[10m])", "series?match[]=ALERTS", "label/span_text/values?match[]=ALERTS"} {
			testwait.Until(t, path+" tells a reader of everything", func() bool { return strings.Contains(ask("reader-b", path), marker+inner) })
			if answer := ask("guest-b", path); strings.Contains(answer, marker+inner) || strings.Contains(answer, "Texts") {
				t.Errorf("%s tells of another namespace: %s", path, answer)
			}
			if answer := ask("reader-a", path); strings.Contains(answer, marker) {
				t.Errorf("%s tells of another tenant: %s", path, answer)
			}
		}
		for _, path := range []string{"alerts", "rules"} {
			own := func(who string) string {
				_, answer := send(t, "GET", base+who[len(who)-1:]+"/api/clew/"+path, "", "Authorization", "Bearer "+who)
				return answer
			}
			if all, guest, other := own("reader-b"), own("guest-b"), own("reader-a"); !strings.Contains(all, marker+inner) || strings.Contains(guest, marker+inner) || strings.Contains(other, marker) {
				t.Errorf("%s: a reader of everything gets %s, a namespace-restricted user %s, and another tenant %s", path, all, guest, other)
			}
		}
		testwait.Until(t, "the objective is evaluated", func() bool { return strings.Contains(ask("guest-b", "objectives"), "/api/traces/v1/b/search?") })
		if all, limited := ask("reader-b", "objectives"), ask("reader-a", "objectives"); !strings.Contains(all, marker) || strings.Contains(limited, marker) {
			t.Errorf("objectives of b: %s, of a: %s", all, limited)
		}
	})
}

func TestRuleFilesAreVerified(t *testing.T) {
	c := gatewayConfig(t)
	file := withRules(t, c, "groups:\n- name: g\n  rules:\n  - {alert: A, expr: up}\n")
	var report strings.Builder
	if err := errors.Join(c.ValidateFiles(), c.Report(&report, config.MemoryLimit{})); err != nil || !strings.Contains(report.String(), "rules of id-of-b: files 1, rules 1, SLOs 0\nwarning: "+file+":4: ") {
		t.Errorf("%v\n%s", err, report.String())
	}
	file = withRules(t, c, "groups:\n- name: g\n  rules:\n  - {alert: A, expr: sum(}\n")
	if err := c.ValidateFiles(); err == nil || !strings.HasPrefix(err.Error(), file+":4: expr: PromQL: ") {
		t.Errorf("got %v", err)
	}
}
