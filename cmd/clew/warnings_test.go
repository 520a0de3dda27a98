package main

import (
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"

	"github.com/clewtrace/clew/cmd/internal/config"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
)

// loginConfig has the login of singleTenantConfig, as a start loads it, with quick reloads.
func loginConfig(t *testing.T, sets ...string) *config.Config {
	t.Helper()
	base := singleTenantConfig(t)
	args := []string{"--data-dir", base.DataDir}
	for _, set := range append(sets, "gateway.tenants_file="+base.Gateway.TenantsFile, "limits.reload=100ms", "self_tracing.enabled=false") {
		args = append(args, "--set", set)
	}
	c, err := loadWith(args...)
	if err != nil {
		t.Fatal(err)
	}
	c.Ports = base.Ports
	c.Ingester = base.Ingester
	return c
}

// awaitWarnings waits until /status has one warning for each part, and no others.
func awaitWarnings(t *testing.T, address string, parts ...string) {
	t.Helper()
	testwait.Until(t, fmt.Sprintf("/status warns of %q", parts), func() bool {
		var page struct{ Warnings []string }
		_, body := fetch(t, "http://"+address+"/status")
		return json.Unmarshal([]byte(body), &page) == nil && slices.EqualFunc(page.Warnings, parts, strings.Contains)
	})
}

// pushWork sends oneSpan of the service shop, with the current time.
func pushWork(t *testing.T, addr map[string]string, id byte) {
	t.Helper()
	request := oneSpan(id, "shop")
	span := request.Traces().ResourceSpans().At(0).ScopeSpans().At(0).Spans().At(0)
	span.SetStartTimestamp(pcommon.NewTimestampFromTime(time.Now().Add(-time.Minute)))
	span.SetEndTimestamp(span.StartTimestamp() + 1000)
	body, _ := request.MarshalJSON()
	if code, answer := send(t, "POST", "http://"+addr["ports.otlp_http"]+"/v1/traces", string(body), "Content-Type", "application/json"); code != 200 {
		t.Fatal(code, answer)
	}
}

func TestSettingsFollowTheNameOfTheLogin(t *testing.T) {
	c := loginConfig(t, "limits.file="+file(t, "b: {ingest: {drop_attributes: [span.secret]}}"))
	replace := func(path, old, next string) {
		text, _ := os.ReadFile(path)
		os.WriteFile(path+".new", []byte(strings.Replace(string(text), old, next, 1)), 0o600)
		os.Rename(path+".new", path)
	}
	log := runFor(t, c, func(addr map[string]string) {
		id := byte(0)
		storesSecret := func() bool {
			id++
			pushWork(t, addr, id)
			code, body := fetch(t, fmt.Sprintf("http://%s/api/traces/%x", addr["ports.jaeger"], id))
			return code != 200 || strings.Contains(body, "secret-of-shop")
		}
		if storesSecret() {
			t.Error("drop_attributes under the name does not apply")
		}
		awaitWarnings(t, addr["ports.tempo"])

		replace(c.Limits.File, "b:", "store:")
		awaitWarnings(t, addr["ports.tempo"], "limits.file: tenant store cannot exist")
		testwait.Until(t, "the entry no longer applies", storesSecret)

		replace(c.Gateway.TenantsFile, "name: b", "name: store")
		awaitWarnings(t, addr["ports.tempo"])
		testwait.Until(t, "the entry applies under the new name", func() bool { return !storesSecret() })
	})
	if n := strings.Count(log, `level=WARN msg="limits.file: tenant store`); n != 1 {
		t.Errorf("the warning is logged %d times:\n%s", n, log)
	}
}

func TestWarningOfRoleThatMatchesNoOperation(t *testing.T) {
	c := loginConfig(t, "limits.file="+file(t, "b: {metrics: {roles: ['shop | work => probe', 'shop | task => probe']}}"))
	log := runFor(t, c, func(addr map[string]string) {
		pushWork(t, addr, 1)
		awaitWarnings(t, addr["ports.tempo"], "'shop | task => probe' matches no operation")
		os.WriteFile(c.Limits.File, []byte("{}"), 0o600)
		awaitWarnings(t, addr["ports.tempo"])
	})
	if !strings.Contains(log, "task") {
		t.Errorf("the log has no warning:\n%s", log)
	}
}

func TestWarningOfOutcomeThatMatchesNoSpan(t *testing.T) {
	c := loginConfig(t, "limits.file="+file(t, "b: {metrics: {outcomes: ['shop | work | ok => refused', 'shop | task | ok => failed']}}"))
	runFor(t, c, func(addr map[string]string) {
		pushWork(t, addr, 1)
		awaitWarnings(t, addr["ports.tempo"], "'shop | task | ok => failed' matches no span")
	})
}

func TestWarningOfTenantThatNoLoginReaches(t *testing.T) {
	first := loginConfig(t)
	runFor(t, first, func(addr map[string]string) {
		pushWork(t, addr, 1)
	})
	const remedy = "no login reaches the stored data of tenant single-tenant: give id: single-tenant to"
	c := loginConfig(t, "multitenancy=true")
	c.DataDir = first.DataDir
	runFor(t, c, func(addr map[string]string) {
		awaitWarnings(t, addr["ports.tempo"], remedy)
		runFor(t, separateGateway(t, c, addr), func(far map[string]string) {
			awaitWarnings(t, far["ports.gateway_internal"], remedy)
		})
		tenants, _ := os.ReadFile(c.Gateway.TenantsFile)
		os.WriteFile(c.Gateway.TenantsFile, append(tenants, "  id: single-tenant\n"...), 0o600)
		awaitWarnings(t, addr["ports.tempo"])
	})
}
