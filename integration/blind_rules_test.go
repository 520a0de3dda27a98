package integration

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/integration/harness"
	"github.com/clewtrace/clew/storage/storagetest/spans"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
)

// TestBlindRules has workers whose library reports a failed run only in an event.
func TestBlindRules(t *testing.T) {
	t.Parallel()
	p := harness.Start(t, t.TempDir(), "--set", "limits.metrics.dismissed_notices=['careful | * => hidden-failures']")
	post := func(address, contentType string, body []byte) string {
		res, err := http.Post("http://"+address, contentType, bytes.NewReader(body))
		if err != nil {
			t.Fatal(err)
		}
		defer res.Body.Close()
		said, _ := io.ReadAll(res.Body)
		if res.StatusCode != http.StatusOK {
			t.Fatalf("%s: %s: %s", address, res.Status, said)
		}
		return string(said)
	}
	batch := spans.New()
	for n := range uint64(120) {
		run := batch.Join(spans.Span{
			Trace: spans.TraceID(n + 1), ID: spans.ID(n + 1), Service: []string{"mailer", "careful"}[n%2], Name: []string{"send", "print", "file"}[n%3],
			Kind: ptrace.SpanKindConsumer, Start: time.Now().Add(-10*time.Minute + time.Duration(n)*time.Second), Duration: time.Millisecond,
		})
		if run.Name() == "send" {
			run.Events().AppendEmpty().SetName("job failed")
		}
	}
	post(p.OTLPHTTP+"/v1/traces", "application/x-protobuf", batch.OTLP())

	alert := func(query string) string {
		return fmt.Sprintf(`"alert": {"query": %q, "op": ">", "threshold": 1}`, query)
	}
	const calls = `sum(rate(traces_spanmetrics_calls_total{service="mailer"%s}[5m]))`
	want := map[string]bool{}
	for i, rule := range []struct {
		body    string
		isBlind bool
	}{
		{`"objective": {"service": "mailer", "target": 0.99}`, true},
		{`"objective": {"service": "mailer", "normalizedOperation": "send", "target": 0.99}`, true},
		{`"objective": {"service": "mailer", "spanName": "send", "target": 0.99}`, true},
		{`"objective": {"service": "mailer", "normalizedOperation": "print", "target": 0.99}`, false},
		{`"objective": {"service": "mailer", "target": 0.99, "fasterThan": "1s", "ignoreErrors": true}`, false},
		{`"objective": {"service": "careful", "target": 0.99}`, false},
		{alert(fmt.Sprintf(calls+" / "+calls, `, status_code="STATUS_CODE_ERROR"`, "")), true},
		{alert(`{ resource.service.name = "mailer" && span:outcome = "failed" } | rate()`), true},
		{alert(`{ resource.service.name = "mailer" && kind = client && status = error } | rate()`), false},
		{alert(fmt.Sprintf(calls, "")), false},
	} {
		name := fmt.Sprint("rule ", i)
		isTraceQL := strings.Contains(rule.body, "| rate()")
		body := fmt.Appendf(nil, `{"name": %q, "requests": %t, %s}`, name, !isTraceQL, rule.body)
		if preview := post(p.Jaeger+"/api/clew/rules/preview", "application/json", body); strings.Contains(preview, "cannot see failures") != rule.isBlind {
			t.Errorf("the preview of %s: %s", body, preview)
		}
		post(p.Jaeger+"/api/clew/rules", "application/json", body)
		want[name] = rule.isBlind
	}
	testwait.NoError(t, "the saved rules have their warnings", func() error {
		var answer struct {
			Rules []struct {
				Name     string
				Warnings []string
			}
		}
		_, body := harness.Get(t, "http://"+p.Jaeger+"/api/clew/rules")
		if err := json.Unmarshal(body, &answer); err != nil {
			return err
		}
		got := map[string]bool{}
		for _, r := range answer.Rules {
			got[r.Name] = strings.Contains(fmt.Sprint(r.Warnings), "cannot see failures")
		}
		if !maps.Equal(got, want) {
			return fmt.Errorf("got %v, want %v", got, want)
		}
		return nil
	})
}
