package main

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/clewtrace/clew/integration/lab/replay"
)

// runsMain makes the test binary the command, which exits when it is done.
const runsMain = "CLEW_TEST_RUNS_REPLAY"

func TestMain(m *testing.M) {
	if os.Getenv(runsMain) != "" {
		main()
	}
	os.Exit(m.Run())
}

func TestOneCommandScoresFoldersAndGeneratedEvents(t *testing.T) {
	folder := t.TempDir()
	for name, text := range map[string]string{
		"truth.json": `{"faults": [{"name": "unseen", "start": 1800000001, "end": 1800000002, "blame": ["db"], "page": "must"}]}`,
		"spans.jsonl": `{"received":1800000002000,"resourceSpans":[{"scopeSpans":[{"spans":[{"traceId":"0102030405060708090a0b0c0d0e0f10",` +
			`"spanId":"0102030405060708","name":"GET","startTimeUnixNano":"1800000000000000000","endTimeUnixNano":"1800000000100000000"}]}]}]}`,
	} {
		if err := os.WriteFile(filepath.Join(folder, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	cmd := exec.CommandContext(t.Context(), os.Args[0], "--json", "--all", "--kinds", "outage", "--times", "1", folder)
	cmd.Env = append(os.Environ(), runsMain+"=1")
	cmd.Stderr = t.Output()
	out, err := cmd.Output()
	if err != nil {
		t.Fatal(err)
	}
	var scores replay.Scores
	if err := json.Unmarshal(out, &scores); err != nil || len(scores.Rows) != 2 {
		t.Fatalf("%v: %s", err, out)
	}
	if row := scores.Rows[0]; row.Kind != folder || row.Must != 1 || row.InTime != 0 {
		t.Errorf("the recording has %+v", row)
	}
	if row := scores.Rows[1]; row.Kind != "outage" || row.Must != 1 || row.InTime != 1 {
		t.Errorf("the generated outage has %+v", row)
	}
}
