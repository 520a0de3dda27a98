package traffic

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func loadJSON(t *testing.T, args ...string) (rep loadReport) {
	t.Helper()
	out, _, err := load(t, t.Context(), append(args, "--output", "json", "--seed", "5", "--at", "2026-01-02T03:04:05Z")...)
	if err != nil {
		t.Fatal(err)
	}
	if err := json.Unmarshal([]byte(out), &rep); err != nil {
		t.Fatalf("%v in %s", err, out)
	}
	return rep
}

// TestLoadSamples compares the true totals in the report with a run without sampling.
func TestLoadSamples(t *testing.T) {
	for _, mode := range []string{"--replay=false", "--replay"} {
		var all, sampled spanCounter
		args := []string{mode, "--spans", "5000", "--rate", "0", "--window", "1h", "--ids-in-names", "0.5", "--pod-restarts", "10m"}
		whole := loadJSON(t, slices.Concat(args, []string{"--url", all.listen(t)})...)
		rep := loadJSON(t, slices.Concat(args, []string{"--url", sampled.listen(t), "--sample", "0.25", "--sample-errors", "1"})...)
		spans, errors := float64(all.spans.Load()), float64(whole.Made.Errors)
		s := rep.Sampling
		if whole.Sampling != nil || s == nil || rep.Made == nil || rep.Made.IDsInNames == 0 {
			t.Fatalf("%s: reports %+v and %+v", mode, whole, rep)
		}
		if s.True != (spanTotals{spans, errors}) || s.Sent != (spanTotals{float64(sampled.spans.Load()), errors}) || s.Sent.Spans >= spans || s.Weighted.Errors != errors || s.Weighted.Spans <= s.Sent.Spans {
			t.Errorf("%s: the server took %d of %v spans with %v errors; report %+v", mode, sampled.spans.Load(), spans, errors, s)
		}
		var text strings.Builder
		if err := rep.print(&text, "text"); err != nil || !strings.Contains(text.String(), fmt.Sprintf("true total %v spans, %v with errors", spans, errors)) {
			t.Errorf("%v\n%s", err, text.String())
		}
	}
}

// TestLoadFlagsReachTheSpans looks for each flag's effect in the encoded requests.
func TestLoadFlagsReachTheSpans(t *testing.T) {
	for _, c := range []struct{ args, has, lacks string }{
		{"", "http.route", "k8s.pod.uid"},
		{"--sample 0.25", "ot=th:c", "ot=th:0"},
		{"--sample 1", "ot=th:0", "SampleRate"},
		{"--sample 0.25 --sample-as probability", "sampling.probability", "ot=th:"},
		{"--sample 0.333 --sample-as one-in-N", "SampleRate\x12\x02\x18\x03", "ot=th:"},
		{"--sample 0.25 --sample-as one-in-n --sample-attribute my.rate", "my.rate", "SampleRate"},
		{"--ids-in-names 1 --ids-without-route 1", "@example.com'", "http.route"},
		{"--pod-restarts 365d", "k8s.pod.uid", "ot=th:"},
	} {
		name := filepath.Join(t.TempDir(), "spans.bin")
		loadJSON(t, append(strings.Fields(c.args), "--replay", "--spans", "2000", "--out", name)...)
		b, err := os.ReadFile(name)
		if err != nil || !strings.Contains(string(b), c.has) || strings.Contains(string(b), c.lacks) {
			t.Errorf("%q: want %q and no %q in the requests; error %v", c.args, c.has, c.lacks, err)
		}
	}
}

func TestLoadSamplesNothing(t *testing.T) {
	rep := loadJSON(t, "--replay", "--traces", "1", "--sample", "0.001", "--out", filepath.Join(t.TempDir(), "spans.bin"))
	if rep.Requests != 0 || rep.Sampling.Sent.Spans != 0 || rep.Sampling.True.Spans == 0 {
		t.Errorf("%d requests; %+v", rep.Requests, rep.Sampling)
	}
}

func TestLoadRefusesBadTraffic(t *testing.T) {
	for args, want := range map[string]string{
		"--sample 0":                                                      "--sample 0: want a share from 0.001 to 1",
		"--sample 10":                                                     "--sample 10: want",
		"--sample NaN":                                                    "--sample NaN: want",
		"--sample 0.5 --sample-errors 0":                                  "--sample-errors 0: want a share from 0.5",
		"--sample-errors 1":                                               "requires --sample",
		"--sample-as probability":                                         "requires --sample",
		"--sample 0.5 --sample-as header":                                 "want tracestate, probability or one-in-n",
		"--sample 0.5 --sample-attribute p":                               "requires --sample-as",
		"--sample 0.3 --sample-as one-in-n":                               "the nearest is 0.3333",
		"--sample 0.5 --sample-errors 0.7 --sample-as one-in-n":           "--sample-errors 0.7",
		"--sample 0.5 --sample-as probability --sample-attribute=":        "want a key",
		"--sample 0.5 --sample-as probability --sample-attribute user.id": "already have",
		"--ids-in-names 20":                                               "--ids-in-names 20: want",
		"--ids-in-names 1 --ids-without-route -1":                         "--ids-without-route -1: want",
		"--ids-without-route 1":                                           "requires --ids-in-names",
		"--pod-restarts 5s":                                               "from 1m to 365d",
		"--pod-restarts 366d":                                             "from 1m to 365d",
	} {
		_, _, err := load(t, t.Context(), append(strings.Fields(args), "--replay", "--spans", "10", "--out", filepath.Join(t.TempDir(), "spans.bin"))...)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got error %v, want %q", args, err, want)
		}
	}
}
