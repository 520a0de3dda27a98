package main

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/clewtrace/clew/cmd/internal/config"
)

// operatorFiles has a file for each key that names one of the operator's. Each has a merge key and a variable.
var operatorFiles = map[string]string{
	"gateway.tenants_file":           `tenants: [{<<: {name: shop}, cookieSecret: "${SECRET}", tokens: [{subject: ann, sha256: ` + strings.Repeat("a", 64) + `}]}]`,
	"gateway.rbac_file":              `roles: [{<<: {name: "${WORD}"}, resources: [traces], tenants: [shop], permissions: [read]}]`,
	"limits.file":                    `shop: {<<: {query: {max_results: "${NUMBER}"}}}`,
	"limits.prices_file":             `models: [{<<: {model: m}, input: "${NUMBER}", output: 1}]`,
	"compactor.retention_rules_file": `rules: [{<<: {query: '{ name = "${NOT_A_VARIABLE}" }'}, retention: "${NUMBER}d"}]`,
	"distributor.forward_file":       `targets: [{<<: {name: a, tenants: [shop]}, endpoint: "http://u:${SECRET}@127.0.0.1:1/", headers: {key: "${SECRET}"}}]`,
	"remote_write.file":              `targets: [{<<: {name: a, tenants: [shop]}, endpoint: "http://127.0.0.1:1/?key=${SECRET}", basic_auth: {username: u, password: "${SECRET}"}}]`,
	"ruler.receivers_file":           `{receivers: [{<<: {name: a}, slack: {url: "http://127.0.0.1:1/${SECRET}"}}], routes: [{receivers: [a], tenants: [shop]}]}`,
}

func operatorArgs(t *testing.T) []string {
	args := []string{"--config", file(t, `{<<: {multitenancy: true}, limits: {hash_key: "${SECRET}"}}`)}
	for key, text := range operatorFiles {
		args = append(args, "--set", key+"="+file(t, text))
	}
	return args
}

func TestUnsetVariableIsAnErrorInEveryFile(t *testing.T) {
	for key, text := range operatorFiles {
		args := []string{"run", "--verify-config", "--set", "multitenancy=true", "--set", key + "=" + file(t, text)}
		if key == "gateway.rbac_file" {
			args = append(args, "--set", "gateway.tenants_file="+file(t, strings.ReplaceAll(operatorFiles["gateway.tenants_file"], "${SECRET}", "")))
		}
		_, err := clew(t, args...)
		if got := fmt.Sprint(err); !strings.Contains(got, "line 1: ") || !strings.Contains(got, "is not set") || strings.Contains(got, "NOT_A_VARIABLE") {
			t.Errorf("%s: %v", key, err)
		}
	}
}

func TestNobodyReadsTheServersVariables(t *testing.T) {
	const secret = "hunter2hunter2hunter2hunter2hunter2"
	t.Setenv("SECRET", secret)
	t.Setenv("NUMBER", "37")
	t.Setenv("WORD", "reader")
	check := func(what, text, want string) {
		t.Helper()
		if strings.Contains(text, secret) || !strings.Contains(text, want) {
			t.Errorf("%s: want %q and no secret in %.3000s", what, want, text)
		}
	}
	args := operatorArgs(t)
	for _, command := range []string{"config", "config --output json", "run --verify-config"} {
		out, err := clew(t, append(strings.Fields(command), args...)...)
		check(command, fmt.Sprint(out, err), "hash_key")
	}
	converted, notes, err := runFromTempo(t, `overrides: {shop: {ingestion: {rate_limit_bytes: "${SECRET}"}}}`, "--tenants", "-")
	check("Tempo's overrides", fmt.Sprint(converted, notes, err), "shop")

	c, err := loadWith(args...)
	if err != nil {
		t.Fatal(err)
	}
	c.DataDir = t.TempDir()
	c.Ports = config.Ports{}
	c.Ingester.Log.MinFreeBytes = 0
	const rule = `{"name":"${SECRET}","annotations":{"a":"${SECRET} ${UNSET}"},"alert":{"query":"{ name = \"${SECRET}\" } | rate()","op":">","threshold":1}}`
	log := runFor(t, c, func(addr map[string]string) {
		for _, r := range []struct{ method, port, path, body, want string }{
			{http.MethodPatch, "tempo", "/api/overrides", `{"ingest":{"usage_attribute":"${SECRET}"}}`, "${SECRET}"},
			{http.MethodPatch, "tempo", "/api/overrides", `{"logs":{"mode":"${SECRET}"}}`, "${SECRET}"},
			{http.MethodGet, "tempo", "/api/overrides?scope=merged", "", `"max_results":37`},
			{http.MethodPost, "jaeger", "/api/clew/rules/preview", rule, ""},
			{http.MethodPost, "jaeger", "/api/clew/rules", rule, "${SECRET}"},
			{http.MethodGet, "jaeger", "/api/clew/rules/export", "", "${SECRET} ${UNSET}"},
			{http.MethodGet, "jaeger", "/api/clew/notifications", "", ""},
			{http.MethodGet, "tempo", "/status", "", ""},
			{http.MethodGet, "tempo", "/status/config", "", "hash_key"},
			{http.MethodGet, "tempo", "/status/tenants", "", ""},
		} {
			_, body := send(t, r.method, "http://"+addr["ports."+r.port]+r.path, r.body, "X-Scope-OrgID", "shop", "Content-Type", "application/json")
			check(r.method+" "+r.path, body, r.want)
		}
	})
	check("the log", log, "")
}
