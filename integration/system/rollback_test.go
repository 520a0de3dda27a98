package system

import (
	"errors"
	"fmt"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/clewtrace/clew/integration/harness"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
)

// TestReleasedAgreesWithCheckRollback compares the verdict of clew check-rollback with what the released program
// finds in the data directory.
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
		{"small deletion", map[string]any{"traceIds": []string{tr.ID(0).String()}, "now": true}, true},
		{"redaction", map[string]any{"all": true, "attribute": "span.token", "now": true}, true},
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
			if c.convert && releasedFormat != 0 {
				p = start(present, "--set", fmt.Sprint("storage.block_format=", releasedFormat))
				testwait.Until(t, "the blocks are converted", func() bool {
					return p.Metric(t, "clew_compactor_upgraded_blocks_total") > 0 && p.Metric(t, "clew_compactor_outdated_blocks") == 0
				})
				p.Stop(t, syscall.SIGTERM)
			}

			report, err := exec.CommandContext(t.Context(), present, "check-rollback", releasedCommit, "--data-dir", dir).CombinedOutput()
			possible := err == nil
			if exit := new(exec.ExitError); err != nil && (!errors.As(err, &exit) || exit.ExitCode() != 2) {
				t.Fatalf("%v\n%s", err, report)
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
