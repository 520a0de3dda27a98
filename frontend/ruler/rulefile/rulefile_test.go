package rulefile

import (
	"encoding/binary"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
	"unicode/utf16"
)

func parse(text string) (*Set, error) {
	return Parse([]File{{"f.yaml", text}}, Defaults{time.Minute, 30 * time.Second})
}

const sample = `groups:
  - name: shop
    interval: 30s
    query_offset: 0s
    labels: {team: web, severity: low}
    rules:
      - &base
        alert: Errors
        expr: |
          # failed calls
          sum(rate(traces_spanmetrics_calls_total{service=~"a|b"}[5m])) > 0
        for: 1h30m
        labels: {severity: page, level: 1}
      - <<: *base
        expr: '{ status = error } | rate() > 1'
---
objectives:
  - {service: größe, target: 99.9%, faster_than: 0.3s}
  - {service: a, operation: GET /, target: 0.999, window: 4w, kind: [SERVER, span_kind_client]}
  - {service: b, target: 99.9, alerts: no}
`

func describe(s *Set) (out string) {
	for _, g := range s.Groups {
		for _, r := range g.Rules {
			out += fmt.Sprintln(r.Place, g.Interval, g.Offset, r.Name, r.PromQL != nil, r.Range, r.For, r.Labels, r.Key[len(r.Key)-1:])
		}
	}
	for _, o := range s.Objectives {
		out += fmt.Sprintln(o.Place, o.Name, o.Kinds.Names(), o.Target, o.FasterThan, o.Window, o.Alerts)
	}
	return out
}

func TestFilesAsPeopleSaveThem(t *testing.T) {
	const want = `f.yaml:7 30s 0s Errors true 0s 1h30m0s {level="1", severity="page", team="web"} 0
f.yaml:14 30s 0s Errors false 30s 1h30m0s {level="1", severity="page", team="web"} 1
f.yaml:18 größe [server consumer] 0.999 300ms 720h0m0s true
f.yaml:19 a GET / [server client] 0.999 0s 672h0m0s true
f.yaml:20 b [server consumer] 0.999 0s 720h0m0s false
`
	windows := "\ufeff" + strings.ReplaceAll(sample, "\n", "\r\n")
	wide, _ := binary.Append(nil, binary.LittleEndian, utf16.Encode([]rune(windows)))
	for _, text := range []string{sample, windows, string(wide), strings.TrimSpace(sample)} {
		s, err := parse(text)
		if err != nil {
			t.Fatal(err)
		}
		if got := describe(s); got != want {
			t.Errorf("got\n%s", got)
		}
	}
}

func TestMistakes(t *testing.T) {
	const rules, objective = "groups:\n- name: g\n  rules:\n", "objectives:\n- service: a\n"
	chain := rules + "  - {record: r0, expr: '1'}\n"
	for i := range maxDepth + 1 {
		chain += fmt.Sprintf("  - {record: r%d, expr: r%d}\n", i+1, i)
	}
	bomb := "namespace: [&a0 {limit: 1}"
	for i := range 12 {
		bomb += fmt.Sprintf(", &a%d {<<: [%s]}", i+1, strings.Repeat(fmt.Sprintf("*a%d, ", i), 9))
	}
	for _, c := range [][2]string{
		{"group: []", `1: a file of rules: unknown key group; did you mean groups?`},
		{"apiVersion: monitoring.coreos.com/v1\nkind: PrometheusRule", "1: this is a Kubernetes object"},
		{"groups:\n\t- name: g", "2: found a tab; indent with spaces"},
		{"groups:\n- name:\u00a0g\n  rules: []", "2: found a no-break space"},
		{"groups:\n- name: gr\xf6\xdfe\n", "2: the text is not UTF-8"},
		{"groups:\n  name: g", "1: groups: want a list"},
		{"groups:\n- name: g\n- name: g", `3: there is a group "g" in line 2`},
		{"groups:\n- name: g\n  interval: 60", `3: interval: "60": want a duration`},
		{"groups:\n- name: g\n  interval: 10ms", "3: interval: 10ms: want whole seconds"},
		{rules + "  - alert: A\n    expr: { status = error } | rate()\n", "need quotes"},
		{rules + "  - alert: A\n    expr: '1'\n    alert: B", "6: alert appears twice"},
		{rules + "  - alert: A\n    expr: |\n      sum(\n        rate(x[5m]) by\n      )\n", "7: expr: PromQL: 2:15: parse error"},
		{rules + "  - alert: A\n    expr: |\n      { name = \"x\" }\n      | rat()\n", "7: expr: TraceQL:"},
		{rules + "  - alert: A\n    expr: '{ status = error }'", "5: expr: this TraceQL finds traces"},
		{rules + "  - alert: A\n    expr: '{ } | compare({ status = error })'", "5: expr: compare() is not for rules"},
		{rules + "  - alert: A\n    expr: x[5m]", "5: expr: gives a range vector"},
		{rules + "  - alert: A\n    expr: x\n    For: 5m", `6: a rule: unknown key For; did you mean for?`},
		{rules + "  - alert: A\n    expr: x\n    annotations:\n      a: '{{ $lables.x }}'", `7: annotations: a: template: text:1: undefined variable "$lables"`},
		{rules + "  - alert: A\n    expr: x\n    annotations:\n      a: {{ $value }}", "7: a: want a string; one that begins with { or [ needs quotes"},
		{rules + "  - {alert: A}", `4: rule "A" has no expr`},
		{rules + "  - {alert: A, record: a, expr: x}", "4: a rule has either alert or record"},
		{rules + "  - {alert: A, expr: x, range: 5m}", "4: rule \"A\": range is for TraceQL"},
		{rules + "  - {record: a, expr: x, for: 5m}", "4: rule \"a\" records"},
		{rules + "  - {record: traces_spanmetrics_calls_total, expr: x}", "4: record: Clew has series named"},
		{rules + "  - {record: a, expr: b}\n  - {record: b, expr: a offset 1m}", `4: rule "a" uses itself (a uses b uses a)`},
		{chain, `13: rule "r9" ends a chain`},
		{rules + strings.Repeat("  - {record: a, expr: x}\n", MaxRules+1), "2004: a tenant has at most 2000 rules"},
		{bomb + "]\ngroups: [*a12]", "1: with its aliases written out"},
		{objective, `2: SLO "a" has no target`},
		{objective + "  target: 100%", `3: target: "100%": want a share`},
		{objective + "  target: 99,9 %", `3: target: "99,9 %": want a share`},
		{objective + "  target: 99%\n  operation: a\n  span_name: a", "5: span_name and operation both"},
		{objective + "  target: 99%\n  operation: a\n  normalized_operation: a", "has both a span name and a normalized_operation"},
		{objective + "  target: 99%\n  normalized_operation: <other>", "is not an operation"},
		{objective + "  target: NaN", `3: target: "NaN"`},
		{objective + "  target: 99%\n  faster_than: 300", `4: faster_than: "300": want a duration`},
		{objective + "  target: 99%\n  window: 1y", "4: window: 1y: want whole hours, from 1h to 92d"},
		{objective + "  target: 99%\n  kind: sever", `4: kind: "sever": want one of`},
		{objective + "  target: 99%\n  ignore_errors: true", "2: SLO \"a\" ignores errors"},
		{objective + "  target: 99%\n- {service: a, target: 90%}", `4: there is an SLO "a" at f.yaml:2`},
	} {
		if _, err := parse(c[0]); err == nil || !strings.HasPrefix(err.Error(), "f.yaml:") || !strings.Contains(err.Error(), c[1]) {
			t.Errorf("%.200s\n got %v\nwant %s", c[0], err, c[1])
		}
	}
}

func TestUses(t *testing.T) {
	s, err := parse(`groups: [{name: g, rules: [{record: a, expr: up, labels: {w: 5m}}, {record: a, expr: 'avg_over_time(a{w="5m"}[1h])', labels: {w: 1h}}]}]`)
	if err != nil {
		t.Fatal(err)
	}
	if rules := s.Groups[0].Rules; len(s.Uses(rules[0])) != 0 || len(s.Uses(rules[1])) != 1 || s.Uses(rules[1])[0] != rules[0] {
		t.Errorf("the rules use %v and %v", s.Uses(rules[0]), s.Uses(rules[1]))
	}
}

// TestRead has the links that Kubernetes makes of a ConfigMap.
func TestRead(t *testing.T) {
	dir := t.TempDir()
	at := func(name string) string { return filepath.Join(dir, name) }
	for _, err := range []error{
		os.MkdirAll(at("..2026/acme"), 0o700), os.WriteFile(at("..2026/acme/a.YAML"), []byte("a"), 0o600), os.WriteFile(at("..2026/acme/a.yaml~"), nil, 0o600),
		os.Symlink("..2026", at("..data")), os.Symlink("..data/acme", at("acme")),
	} {
		if err != nil {
			t.Fatal(err)
		}
	}
	for _, c := range []struct {
		path string
		many bool
		want string
	}{
		{"", true, "map[acme:{[{/acme/a.YAML a}] <nil>}]"},
		{"acme", false, "map[single-tenant:{[{/acme/a.YAML a}] <nil>}]"},
		{"acme/a.YAML", false, "map[single-tenant:{[{/acme/a.YAML a}] <nil>}]"},
		{"", false, "/acme is a folder, and would not be read"},
		{"acme", true, "/acme/a.YAML belongs to no tenant"},
		{"acme/a.YAML", true, "with multitenancy it has to be a folder"},
	} {
		if got := strings.ReplaceAll(fmt.Sprint(Read(at(c.path), c.many)), dir, ""); !strings.Contains(got, c.want) {
			t.Errorf("%q, multitenancy %t: got %s, want %s", c.path, c.many, got, c.want)
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add(sample)
	f.Fuzz(func(t *testing.T, text string) {
		if _, err := parse(text); err != nil && !strings.HasPrefix(err.Error(), "f.yaml:") {
			t.Error(err)
		}
	})
}
