package main

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/clewtrace/clew/frontend/incidents/findings"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
)

// runDemo runs clew demo until fn returns. fn gets the address to open, and the output.
func runDemo(t *testing.T, fn func(ui, out string), args ...string) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	var out lockedBuffer
	cmd := newRootCommand()
	cmd.SetArgs(append([]string{"demo", "--free-ports"}, args...))
	cmd.SetOut(&out)
	cmd.SetErr(&out)
	var err error
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		err = cmd.ExecuteContext(ctx)
	}()
	defer func() {
		cancel()
		<-ended
		if err != nil {
			t.Errorf("clew demo ended with %v", err)
		}
	}()
	directions := regexp.MustCompile(`\nOpen +(\S+)\nSend OTLP to .*\n`)
	for !directions.MatchString(out.String()) {
		select {
		case <-ended:
			t.Fatalf("no directions in\n%s", out.String())
		case <-time.After(50 * time.Millisecond):
		}
	}
	fn(directions.FindStringSubmatch(out.String())[1], out.String())
}

func TestDemo(t *testing.T) {
	realData, temp := t.TempDir(), t.TempDir()
	t.Setenv("CLEW_DATA_DIR", realData)
	t.Setenv("TMPDIR", temp)
	t.Chdir(realData)
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	port := fmt.Sprint(taken.Addr().(*net.TCPAddr).Port)

	runDemo(t, func(ui, out string) {
		if strings.HasSuffix(ui, ":"+port) || !strings.Contains(out, "which are in use: "+port) {
			t.Errorf("port %s is in use:\n%s", port, out)
		}
		checkDemoIncidents(t, ui)
		checkDemoReleases(t, ui)
		checkDemoCustomer(t, ui)
		for path, want := range map[string][]string{
			"/api/clew/environments": {`"production"`, `"staging"`},
			"/api/clew/graph":        {`"database"`, `"queue"`, `"assistant"`},
			"/api/clew/rules":        {"catalog is slow", "storefront works"},
		} {
			_, body := fetch(t, ui+path)
			if slices.ContainsFunc(want, func(text string) bool { return !strings.Contains(body, text) }) || strings.Contains(body, "none\\u003e") {
				t.Errorf("%s: want %q, and no spans without an environment, in %.2000s", path, want, body)
			}
		}
		since := time.Now().Unix()
		testwait.Until(t, "traffic flows", func() bool {
			return len(demoTraces(t, ui, `{ resource.service.name = "edge" }`, since)) > 0
		})
	}, "--set", "ports.jaeger="+port)

	for _, dir := range []string{realData, temp} {
		left, err := os.ReadDir(dir)
		if err != nil || len(left) > 0 {
			t.Errorf("%s has %v, %v", dir, left, err)
		}
	}
}

func askDemo(t *testing.T, url string, answer any) {
	t.Helper()
	_, body := fetch(t, url)
	err := json.Unmarshal([]byte(body), answer)
	if err != nil {
		t.Fatalf("%s: %v in %.500s", url, err, body)
	}
}

// checkDemoIncidents wants the faults of the story on record, and nothing else that would notify.
func checkDemoIncidents(t *testing.T, ui string) {
	var record struct {
		Incidents []struct{ Finding findings.Finding }
	}
	askDemo(t, ui+"/api/clew/incidents", &record)
	var got []string
	for _, incident := range record.Incidents {
		f := incident.Finding
		if f.Severity != "minor" {
			got = append(got, fmt.Sprintf("%s %s %s ended=%v", f.Environment, f.Kind, f.Service, f.Until != 0))
		}
	}
	slices.Sort(got)
	want := []string{"production errors cart ended=false", "production errors reviews ended=true", "production slow catalog ended=false"}
	if !slices.Equal(got, want) {
		t.Errorf("incidents %q, want %q", got, want)
	}
}

func checkDemoReleases(t *testing.T, ui string) {
	for release, verdict := range map[[2]string]string{{"cart", "1.13.0"}: "fail:", {"pricing", "2.21.0"}: "pass:"} {
		out, _ := clew(t, "check", "--service", release[0], "--version", release[1], "--url", ui)
		if !strings.HasPrefix(out, verdict) {
			t.Errorf("%s: want %s, got\n%s", release, verdict, out)
		}
	}
}

// checkDemoCustomer wants a failure below the span that names the customer, which only its log record explains.
func checkDemoCustomer(t *testing.T, ui string) {
	hourAgo := time.Now().Add(-time.Hour).Unix()
	failed := demoTraces(t, ui, `{ span.customer.id = "c-007" } >> { resource.service.version = "1.13.0" && status = error && kind = server }`, hourAgo)
	if len(failed) == 0 {
		t.Fatal("no request of the customer failed in the bad release")
	}
	const explanation = "priced in EUR"
	_, withLogs := fetch(t, ui+"/api/traces/"+failed[0].TraceID)
	inSpans := demoTraces(t, ui, fmt.Sprintf(`{ event.exception.message =~ ".*%[1]s.*" || statusMessage =~ ".*%[1]s.*" }`, explanation), hourAgo)
	if len(inSpans) > 0 || !strings.Contains(withLogs, explanation) {
		t.Errorf("want %q only in log records, but %d traces have it in spans. With records: %s", explanation, len(inSpans), withLogs)
	}
}

func demoTraces(t *testing.T, ui, query string, since int64) []struct{ TraceID string } {
	var found struct{ Traces []struct{ TraceID string } }
	askDemo(t, fmt.Sprintf("%s/tempo/api/search?q=%s&start=%d&end=%d", ui, url.QueryEscape(query), since, since+7200), &found)
	return found.Traces
}
