package system

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/clewtrace/clew/integration/harness"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
	"github.com/clewtrace/clew/storage/versions"
)

// TestReleasedAgreesWithCheckRollback compares the verdict of clew check-rollback with what the released program
// finds in the data directory. For a release that reads the newest format, every rollback must be possible, also
// after a conversion to the format before it.
func TestReleasedAgreesWithCheckRollback(t *testing.T) {
	effort.Require(t, effort.Full)
	old, present := bothReleases(t)
	tr := harness.NewTraffic()
	const traces = 6
	kept := tr.ID(1)
	for _, c := range []struct {
		name     string
		deletion map[string]any
		convert  bool
	}{
		{"not converted", nil, false},
		{"converted", nil, true},
		{"small deletion", map[string]any{"traceIds": []string{tr.ID(0).String()}, "now": true}, releasedFormat != 0},
		{"redaction", map[string]any{"all": true, "attribute": "span.token", "now": true}, releasedFormat != 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			start := func(bin string, args ...string) *harness.Process {
				p, err := harness.Launch(t, bin, nil, dir, append(args, "--set", "compactor.interval=1s", "--set", "self_tracing.enabled=false", "--set", "frontend.query_timeout=5s")...)
				if err != nil {
					t.Fatal(err)
				}
				p.AwaitReady(t)
				return p
			}
			p := start(present, "--set", "deletion.enabled=true")
			harness.SendRange(t, p, tr, 0, traces)
			p.MustSend(t, pooledQueries(t, 0, time.Now()))
			p.Flush(t)
			want := len(p.SpansOf(t, kept))
			if c.deletion != nil {
				api := harness.API{Address: p.Tempo}
				receipt, err := api.Submit(c.deletion)
				if err != nil {
					t.Fatal(err)
				}
				api.AwaitFinished(t, receipt.ID)
			}
			p.Stop(t, syscall.SIGTERM)
			if c.convert {
				format := cmp.Or(releasedFormat, versions.Newest().Block-1)
				p = start(present, "--set", fmt.Sprint("storage.block_format=", format))
				testwait.Until(t, "the blocks are converted", func() bool {
					return p.Metric(t, "clew_compactor_upgraded_blocks_total") > 0 && p.Metric(t, "clew_compactor_outdated_blocks") == 0
				})
				p.Stop(t, syscall.SIGTERM)
			}

			possible, report := checkRollback(t, present, dir)
			if releasedFormat == 0 && !possible {
				t.Errorf("the release reads every format, but the verdict is\n%s", report)
			}
			p = start(old)
			spans, said, err := p.Ask(t.Context(), kept)
			works := err == nil && said == "" && len(spans) == want
			if want == 0 || works != possible {
				t.Errorf("the release finds %d of %d spans (%q, %v), and the verdict is\n%s", len(spans), want, said, err, report)
			}
		})
	}
}

// checkRollback returns the verdict and the output of clew check-rollback for the release.
func checkRollback(t *testing.T, present, dir string) (possible bool, report []byte) {
	t.Helper()
	report, err := exec.CommandContext(t.Context(), present, "check-rollback", releasedCommit, "--data-dir", dir).CombinedOutput()
	if exit := new(exec.ExitError); err != nil && (!errors.As(err, &exit) || exit.ExitCode() != 2) {
		t.Fatalf("%v\n%s", err, report)
	}
	return err == nil, report
}

// TestReleasedAfterStoredRules rolls back with an SLO that counts requests. Releases from 0.5.0 on must have it, and
// clew check-rollback must refuse the others.
func TestReleasedAfterStoredRules(t *testing.T) {
	effort.Require(t, effort.Full)
	if releasedBefore(release030) {
		return // they have no stored rules
	}
	old, present := bothReleases(t)
	dir := t.TempDir()
	start := func(bin string) *harness.Process {
		p, err := harness.Launch(t, bin, nil, dir, "--set", "self_tracing.enabled=false")
		if err != nil {
			t.Fatal(err)
		}
		p.AwaitReady(t)
		return p
	}
	const name = "orders work"
	p := start(present)
	rule := map[string]any{"name": name, "requests": true, "objective": map[string]any{"service": "orders", "target": 0.99}}
	err := harness.API{Address: p.Jaeger}.Call(http.MethodPost, "/api/clew/rules", rule, nil)
	if err != nil {
		t.Fatal(err)
	}
	p.Stop(t, syscall.SIGTERM)

	want := !releasedBefore(release050)
	possible, report := checkRollback(t, present, dir)
	if possible != want {
		t.Errorf("the verdict is\n%s", report)
	}
	status, exported := harness.Get(t, "http://"+start(old).Jaeger+"/api/clew/rules/export")
	if bytes.Contains(exported, []byte(name)) != want {
		t.Errorf("the release exports %d %s", status, exported)
	}
}

// TestReleasedAfterLogRecords rolls back with log records in the WAL. A release that has log records must find them
// at once. For an older one, the test follows the advice of clew check-rollback, and the release must then find all
// spans. This version must find all records again.
func TestReleasedAfterLogRecords(t *testing.T) {
	effort.Require(t, effort.Full)
	old, present := bothReleases(t)
	dir, tr := t.TempDir(), harness.NewTraffic()
	start := func(bin string, args ...string) *harness.Process {
		p, err := harness.Launch(t, bin, nil, dir, append(args, "--set", "compactor.interval=1s", "--set", "self_tracing.enabled=false")...)
		if err != nil {
			t.Fatal(err)
		}
		p.AwaitReady(t)
		return p
	}
	check := func() (string, error) {
		report, err := exec.CommandContext(t.Context(), present, "check-rollback", releasedCommit, "--data-dir", dir).CombinedOutput()
		return string(report), err
	}
	all := [harness.Parts]bool{true, true, true}

	p := start(present)
	harness.SendRange(t, p, tr, 0, harness.Parts)
	for n := range harness.Parts {
		if err := p.SendRecords(t.Context(), tr.Records(n)); err != nil {
			t.Fatal(err)
		}
	}
	p.Stop(t, syscall.SIGKILL)
	report, err := check()
	if releasedBefore(release040) {
		if err == nil || !strings.Contains(report, "The WAL has log records") {
			t.Fatalf("with records in the WAL: %v\n%s", err, report)
		}
		p = start(present, "--set", fmt.Sprint("storage.block_format=", releasedFormat))
		p.Flush(t)
		testwait.NoError(t, "the way back is open", func() error {
			report, err := check()
			if err != nil || !strings.Contains(report, "The tenant has log records") {
				return errors.Join(err, errors.New(report))
			}
			return nil
		})
		p.Stop(t, syscall.SIGTERM)
	} else if err != nil || strings.Contains(report, "log records") {
		t.Fatalf("with records that the release can read: %v\n%s", err, report)
	}

	p = start(old)
	spans := p.SpansOf(t, tr.ID(0))
	verdict := harness.Judge(all, spans)
	if !releasedBefore(release040) {
		verdict = verdict.And(harness.JudgeRecords(all, spans))
	}
	if verdict != (harness.Verdict{}) {
		t.Errorf("rolled back: %v", verdict)
	}
	p.Stop(t, syscall.SIGTERM)
	spans = start(present).SpansOf(t, tr.ID(0))
	if v := harness.Judge(all, spans).And(harness.JudgeRecords(all, spans)); v != (harness.Verdict{}) {
		t.Errorf("upgraded again: %v", v)
	}
}
