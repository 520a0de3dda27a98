package main

import (
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"
	"golang.org/x/crypto/bcrypt"

	"github.com/clewtrace/clew/cmd/internal/commands/requests"
	"github.com/clewtrace/clew/storage/storagetest/spans"
)

// pushVersions sends ten minutes of a service whose versions run side by side. The version bad fails, and rare has
// few calls.
func pushVersions(t *testing.T, base, service, namespace string) {
	t.Helper()
	batch, now := spans.New(), time.Now()
	for version, calls := range map[string]int{"old": 600, "good": 400, "bad": 400, "rare": 20} {
		for n := range calls {
			s := spans.Span{Trace: spans.TraceID(uint64(len(service)<<20 + batch.SpanCount())), ID: spans.ID(1), Service: service, Namespace: namespace, Version: version,
				Name: "GET /cart", Kind: ptrace.SpanKindServer, Start: now.Add(-10 * time.Minute * time.Duration(n+1) / time.Duration(calls)), Duration: 20 * time.Millisecond}
			if version == "bad" && n%4 == 0 {
				s.Status, s.Message = ptrace.StatusCodeError, "secret \x1b[2J of "+service
			}
			batch.Join(s)
		}
	}
	if code, body := send(t, "POST", base+"/v1/traces", string(batch.OTLP()), "Content-Type", "application/x-protobuf", "Authorization", "Bearer writer-b"); code != 200 {
		t.Fatalf("push: %d %s", code, body)
	}
}

func TestCheckCommand(t *testing.T) {
	runFor(t, gatewayConfig(t), func(addr map[string]string) {
		gateway := "http://" + addr["ports.gateway"] + "/api/traces/v1/"
		pushVersions(t, gateway+"b", "cart", "shop")
		pushVersions(t, gateway+"b", "ledger", "bank")
		for _, c := range []struct {
			who, args, want string
			status          int
		}{
			{"reader-b", "--service cart --version good --start now-1h", "pass: good (", 0},
			{"reader-b", "--service cart --version bad --wait", "of the calls fail, against 0 %", 1},
			{"reader-b", "--service cart --version bad --output json", `"examples":["`, 1},
			{"reader-b", "--service cart --version rare --wait 40ms", "More calls are needed", 2},
			{"reader-b", "--service cart --version good --environment staging", "has no spans", 2},
			{"guest-b", "--service ledger --version good", "pass: good (", 0},
			{"guest-b", "--service ledger --version bad", "of ledger", 1},
			{"guest-b", "--service cart --version bad", "has no spans", 2},
			{"reader-a", "--service cart --version good --wait 1h", "", 2},
			{"reader-b", "--service cart", "give --service and --version", 2},
			{"reader-b", "--service cart --version=", "--version is empty", 2},
			{"reader-b", "--service cart --version good --warmup soon", "warmup", 2},
			{"reader-b", "--service cart --version good --wait soon", "is not a flag", 2},
			{"reader-b", "--service cart --variant good", "unknown flag", 2},
		} {
			out, err := clew(t, append([]string{"check", "--url", gateway + "b", "--header", "Authorization=Bearer " + c.who}, strings.Fields(c.args)...)...)
			if err != nil {
				out += err.Error()
			}
			if exitStatus(err) != c.status || !strings.Contains(out, c.want) || strings.Contains(out, "\x1b") {
				t.Errorf("%s, %s: status %d, want %d and %q:\n%s", c.who, c.args, exitStatus(err), c.status, c.want, out)
			}
		}

		// A parameter cannot lead to another tenant than the one that the gateway has authorized.
		const payload = `{"name":"cart","metadata":{"version":"bad"}}`
		for name, want := range map[string]int{"a": http.StatusTooEarly, "b": http.StatusPreconditionFailed} {
			if code, body := send(t, "POST", gateway+name+"/api/clew/check?tenant=id-of-b", payload, "Authorization", "Bearer reader-"+name); code != want {
				t.Errorf("tenant %s: %d %s, want %d", name, code, body, want)
			}
		}
	})
}

// Flagger can authenticate only with a password in the URL.
func TestCheckWebhookWithPassword(t *testing.T) {
	c := gatewayConfig(t)
	c.Gateway.TenantsFile = file(t, "tenants:\n- name: a\n  id: id-of-a\n  users:\n  - {name: reader-a, bcrypt: '"+bcryptOf(t, "secret")+"'}\n")
	runFor(t, c, func(addr map[string]string) {
		for password, want := range map[string]int{"secret": http.StatusTooEarly, "wrong": http.StatusUnauthorized} {
			target := "http://reader-a:" + password + "@" + addr["ports.gateway"] + "/api/traces/v1/a/api/clew/check"
			resp, err := http.Post(target, "application/json", strings.NewReader(`{"name":"cart"}`))
			if err != nil {
				t.Fatal(err)
			}
			resp.Body.Close()
			if resp.StatusCode != want {
				t.Errorf("password %s: %s, want %d", password, resp.Status, want)
			}
		}
	})
}

func bcryptOf(t *testing.T, password string) string {
	hash, err := bcrypt.GenerateFromPassword([]byte(password), bcrypt.DefaultCost)
	if err != nil {
		t.Fatal(err)
	}
	return string(hash)
}

func TestCheckWaitsThroughAnOutage(t *testing.T) {
	var asked atomic.Int32
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		verdict := map[int32]string{1: "unknown", 3: "pass"}[asked.Add(1)]
		if verdict == "" {
			http.Error(w, "restarting", http.StatusBadGateway)
			return
		}
		json.NewEncoder(w).Encode(map[string]any{"verdict": verdict, "reasons": []any{map[string]string{"verdict": verdict}}})
	}))
	defer server.Close()
	args := []string{"check", "--url", server.URL, "--service", "cart", "--version", "2", "--wait=8s"}
	if out, err := clew(t, args...); err != nil || asked.Load() != 3 || !strings.Contains(out, "waiting: 502") {
		t.Errorf("%v after %d requests:\n%s", err, asked.Load(), out)
	}
	if _, err := clew(t, args...); !errors.Is(err, requests.ErrNoVerdict) || asked.Load() != 4 {
		t.Errorf("an error at the start: %v after %d requests", err, asked.Load())
	}
}
