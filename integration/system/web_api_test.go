package system

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/clewtrace/clew/integration/harness"
	"github.com/clewtrace/clew/storage/backend/s3test"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
)

// TestWebAPIInACluster sends the requests of the web app. A cluster on a bucket, with three replicas of
// the live spans, must respond like a single process that got the same spans. Its frontends share saved
// queries.
func TestWebAPIInACluster(t *testing.T) {
	effort.Require(t, effort.Full)
	t.Parallel()
	settings := []string{"--set", "self_tracing.enabled=false"}
	alone := harness.Start(t, t.TempDir(), settings...)
	settings = append(append(settings, harness.OnS3(s3test.Start(t))...), "--set", "ring.enabled=true", "--set", "ring.port=0")
	running, join := map[string]*harness.Process{}, ""
	for _, name := range []string{"ingester-a", "ingester-b", "ingester-c", "distributor", "querier-a", "querier-b", "frontend-a", "frontend-b"} {
		role, _, _ := strings.Cut(name, "-")
		p := harness.Start(t, t.TempDir(), append(settings, "--target", role, "--set", "ring.name="+name, "--set", "ring.zone="+name, "--set", "ring.join=["+join+"]")...)
		address, _ := p.RingOf(t)
		running[name], join = p, strings.TrimPrefix(join+", "+address, ", ")
	}

	end := time.Now().Add(-5 * time.Minute).Truncate(time.Minute)
	load := func(seed string, to *harness.Process) {
		cmd := exec.CommandContext(t.Context(), alone.Cmd.Path, "load", "--replay", "--quiet", "--spans=20000", "--window=40m", "--seed", seed, "--retry-for=5m",
			"--at", end.UTC().Format(time.RFC3339), "--fault", "slow service=checkout version=5.2.0 factor=8 from=-10m", "--url", to.OTLPGRPC)
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
	}
	load("1", alone)
	load("1", running["distributor"])
	for _, p := range []*harness.Process{alone, running["ingester-a"], running["ingester-b"], running["ingester-c"]} {
		p.Flush(t)
	}
	load("2", alone)
	load("2", running["distributor"])

	ask := func(p *harness.Process, route string) string {
		code, body := harness.Get(t, fmt.Sprintf("http://%s/api/clew/%s&start=%d&end=%d", p.Jaeger, route, end.Add(-20*time.Minute).Unix(), end.Unix()))
		return fmt.Sprint(code, " ", string(body))
	}
	const slowest = "search?service=checkout&sort=slowest&limit=5"
	var found struct{ Traces []struct{ TraceID string } }
	if err := json.Unmarshal([]byte(strings.TrimPrefix(ask(alone, slowest), "200 ")), &found); err != nil || len(found.Traces) != 5 {
		t.Fatalf("%v: %s", err, ask(alone, slowest))
	}
	slow := found.Traces[0].TraceID
	for _, c := range [][2]string{
		{slowest, slow},
		{"search?tags=" + url.QueryEscape(`{"error":"true"}`), `"traceId"`},
		{"find?text=5.2.0", "resource.service.version"},
		{"services?", `"change"`},
		{"services?service=checkout", `"operations"`},
		{"deployments?", `"5.2.0"`},
		{"versions?service=checkout", `"against"`},
		{"graph?", `"database"`},
		{"errors?", `"count"`},
		{"findings?", `"5.2.0"`},
		{"differences?q=" + url.QueryEscape(`{resource.service.name="checkout"}`) + "&selection=" + url.QueryEscape("{duration>300ms}"), "resource.service.version"},
		{"compare?a=" + slow, `"typical"`},
	} {
		var want string
		testwait.Until(t, c[0]+" is whole in one process", func() bool { // a release check has a time limit
			want = ask(alone, c[0])
			return !strings.Contains(want, `"check_failed"`) && !strings.Contains(want, "could not be read")
		})
		if !strings.HasPrefix(want, "200 ") || !strings.Contains(want, c[1]) {
			t.Errorf("%s: want %s in %.1000s", c[0], c[1], want)
			continue
		}
		// Processes take a while to learn of each other and of new blocks, and a busy machine lets a release check run out
		// of time. Results are then marked incomplete.
		var got string
		testwait.Until(t, c[0]+" is whole", func() bool {
			got = ask(running["frontend-a"], c[0])
			return !strings.HasPrefix(got, "503 ") && !strings.Contains(got, `"incomplete"`) && !strings.Contains(got, "could not be read")
		})
		if got != want {
			at := 0
			for at < min(len(got), len(want)) && got[at] == want[at] {
				at++
			}
			at = max(at-200, 0)
			t.Errorf("%s: the cluster says\n…%.400s\none process\n…%.400s", c[0], got[at:], want[at:])
		}
	}

	for i, name := range []string{"frontend-a", "frontend-b"} {
		req, err := http.NewRequestWithContext(t.Context(), http.MethodPut, "http://"+running[name].Jaeger+"/api/clew/queries", strings.NewReader(`{"name": "of `+name+`", "query": "{}"}`))
		if err != nil {
			t.Fatal(err)
		}
		req.Header.Set("Content-Type", "application/json")
		resp, err := http.DefaultClient.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		body, err := io.ReadAll(resp.Body)
		resp.Body.Close()
		if err != nil || bytes.Count(body, []byte(`"of frontend-`)) != i+1 {
			t.Errorf("saved at %s: %v, %s", name, err, body)
		}
	}
	if _, body := harness.Get(t, "http://"+running["frontend-a"].Jaeger+"/api/clew/queries"); !bytes.Contains(body, []byte("of frontend-b")) {
		t.Errorf("the other frontend's query is missing: %s", body)
	}
}
