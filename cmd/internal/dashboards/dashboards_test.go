package main

import (
	"bytes"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"
)

const root = "../../.."

func read(t *testing.T, name string) string {
	t.Helper()
	b, err := os.ReadFile(filepath.Join(root, filepath.FromSlash(name)))
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

// TestFiles checks that the chart's dashboard files match the code.
func TestFiles(t *testing.T) {
	want := files()
	got, err := filepath.Glob(filepath.Join(root, "deploy/helm/clew/dashboards/*.json"))
	if err != nil || len(got) != len(want) {
		t.Errorf("%d files, want %d: %v %v", len(got), len(want), got, err)
	}
	for name, text := range want {
		if !bytes.Equal([]byte(read(t, "deploy/helm/clew/dashboards/"+name)), text) {
			t.Errorf("%s is out of date: run make docs", name)
		}
	}
}

var (
	metricName = regexp.MustCompile(`\bclew_\w+`)
	part       = regexp.MustCompile(`_(bucket|sum|count)$`)
)

// known reports whether docs/metrics.md lists a metric. Another test keeps that page in sync with the
// code.
func known(reference, name string) bool {
	has := func(name string) bool { return strings.Contains(reference, "| `"+name+"` |") }
	return has(name) || has(part.ReplaceAllString(name, ""))
}

// TestPanels looks for metrics that do not exist, and for panels that Grafana would show
// badly.
func TestPanels(t *testing.T) {
	reference := read(t, "docs/metrics.md")
	for _, b := range boards() {
		titles := map[string]bool{}
		for _, r := range b.rows {
			for _, g := range r.graphs {
				name := b.title + ", " + r.title + ", " + g.title
				if g.title == "" || g.unit == "" || len(g.lines) == 0 || titles[r.title+g.title] {
					t.Errorf("%s: wants a title of its own, a unit and lines", name)
				}
				titles[r.title+g.title] = true
				for _, l := range g.lines {
					if l.legend == "" || !strings.Contains(l.expr, "@}") && !strings.Contains(l.expr, "{@") {
						t.Errorf("%s: %s wants a legend, and an @ for what is chosen", name, l.expr)
					}
					for _, m := range metricName.FindAllString(l.expr, -1) {
						if !known(reference, m) {
							t.Errorf("%s: there is no metric %s", name, m)
						}
					}
				}
			}
		}
	}
}

// rules are the parts of a rule file that matter here.
type rules struct {
	Groups []struct {
		Rules []struct {
			Record, Alert, Expr string
			Labels, Annotations map[string]string
		}
	}
}

var runbook = regexp.MustCompile(`(?m)^### (Clew\w+)\n\n\*\*Meaning\*\*: .+\n\n\*\*Diagnosis\*\*: .+\n\n\*\*Remedy\*\*: .+$`)

// TestAlerts checks that each alert has a runbook, a test and metrics that exist, and that
// there is no runbook without an alert.
func TestAlerts(t *testing.T) {
	var all rules
	if err := yaml.Unmarshal([]byte(read(t, "deploy/helm/clew/rules/clew.yaml")), &all); err != nil {
		t.Fatal(err)
	}
	reference, tests := read(t, "docs/metrics.md"), read(t, "deploy/alerts/clew_test.yaml")
	var written, alerts []string
	for _, m := range runbook.FindAllStringSubmatch(read(t, "docs/runbooks.md"), -1) {
		written = append(written, m[1])
	}
	if n := strings.Count(read(t, "docs/runbooks.md"), "\n### "); n != len(written) {
		t.Errorf("%d of %d runbooks say what the alert means, how to see more, and what to do", len(written), n)
	}
	for _, g := range all.Groups {
		for _, r := range g.Rules {
			for _, m := range metricName.FindAllString(r.Expr, -1) {
				if !known(reference, m) {
					t.Errorf("%s%s: there is no metric %s", r.Alert, r.Record, m)
				}
			}
			if r.Alert == "" {
				continue
			}
			alerts = append(alerts, r.Alert)
			if want := "https://github.com/clewtrace/clew/blob/main/docs/runbooks.md#" + strings.ToLower(r.Alert); r.Annotations["runbook_url"] != want {
				t.Errorf("%s: runbook %s, want %s", r.Alert, r.Annotations["runbook_url"], want)
			}
			if s := r.Labels["severity"]; s != "critical" && s != "warning" || r.Annotations["summary"] == "" {
				t.Errorf("%s: wants a severity and a summary", r.Alert)
			}
			if !strings.Contains(tests, `alertname="`+r.Alert+`"`) {
				t.Errorf("%s: no test in deploy/alerts has it fire", r.Alert)
			}
		}
	}
	slices.Sort(written)
	slices.Sort(alerts)
	if len(alerts) == 0 || !slices.Equal(written, alerts) {
		t.Errorf("alerts and runbooks differ:\n%v\n%v", alerts, written)
	}
}
