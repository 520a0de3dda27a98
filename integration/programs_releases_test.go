package integration

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/clewtrace/clew/integration/harness"
)

// TestReleasesOfRealPrograms checks each recorded version with the default settings. It must fail if the driver has seen
// failures, and pass otherwise.
func TestReleasesOfRealPrograms(t *testing.T) {
	t.Parallel()
	truths, err := filepath.Glob("testdata/releases/*/truth.json")
	if err != nil || len(truths) == 0 {
		t.Fatalf("no recordings: %v", err)
	}
	p := harness.Start(t, t.TempDir(), "--set", "multitenancy=true")
	end := time.Now().Truncate(time.Minute)
	for _, file := range truths {
		sendRecording(t, filepath.Join(filepath.Dir(file), "spans.jsonl.xz"), "http://"+p.OTLPHTTP+"/v1/traces", end)
	}
	for _, place := range []string{"live", "blocks"} {
		for _, file := range truths {
			t.Run(place+"/"+filepath.Base(filepath.Dir(file)), func(t *testing.T) { checkReleases(t, p, file, end) })
		}
		p.Flush(t)
	}
}

func checkReleases(t *testing.T, p *harness.Process, truthFile string, end time.Time) {
	var truth struct {
		Versions map[string]struct{ Requests, Failed int }
	}
	text, err := os.ReadFile(truthFile)
	if err := errors.Join(err, json.Unmarshal(text, &truth)); err != nil || len(truth.Versions) < 3 {
		t.Fatalf("%s lacks versions: %v", truthFile, err)
	}
	delete(truth.Versions, "1")
	for version, counted := range truth.Versions {
		address := fmt.Sprintf("http://%s/api/clew/check?service=shop&version=%s&timeout=3m&end=%d", p.Jaeger, version, end.UnixMicro())
		_, body := harness.Get(t, address, "X-Scope-OrgID", filepath.Base(filepath.Dir(truthFile)))
		var answer struct {
			Verdict  string
			Baseline struct{ Name string }
			Reasons  []struct{ Text string }
		}
		if err := json.Unmarshal(body, &answer); err != nil || len(answer.Reasons) == 0 {
			t.Fatalf("%v: %s", err, body)
		}
		want := "pass"
		if counted.Failed > 0 {
			want = "fail"
		}
		isExplained := version != "4" || strings.Contains(answer.Reasons[0].Text, "(UF)")
		if answer.Verdict != want || answer.Baseline.Name != "1" || !isExplained {
			t.Errorf("version %s has failed %d of %d requests, want %s: %s", version, counted.Failed, counted.Requests, want, body)
		}
	}
}
