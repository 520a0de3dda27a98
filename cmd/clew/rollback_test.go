package main

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/clewtrace/clew/cmd/internal/commands/checkrollback"
	"github.com/clewtrace/clew/cmd/internal/rollback"
	"github.com/clewtrace/clew/frontend/deletions"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
)

func TestCheckRollback(t *testing.T) {
	dir := t.TempDir()
	thinnedStore(t, dir)
	text, err := clew(t, "check-rollback", "0.3.0", "--data-dir", dir)
	if !errors.Is(err, checkrollback.ErrObstacle) || !strings.Contains(text, "storage.block_format=4") || !strings.Contains(text, "lose their environments") {
		t.Error(err, text)
	}
	text, err = clew(t, "check-rollback", "0.4.0", "--data-dir", dir)
	if !errors.Is(err, checkrollback.ErrObstacle) || !strings.Contains(text, "storage.block_format=5") || !strings.Contains(text, "lose what tells requests") ||
		strings.Count(text, "Obstacle") != strings.Count(text, "of a later format") || strings.Contains(text, "Warning") {
		t.Error(err, text)
	}
	text, err = clew(t, "check-rollback", "0.5.0", "--data-dir", dir)
	if !errors.Is(err, checkrollback.ErrObstacle) || !strings.Contains(text, "storage.block_format=6") || !strings.Contains(text, "lose their outcomes") ||
		strings.Count(text, "Obstacle") != strings.Count(text, "of a later format") || strings.Contains(text, "Warning") {
		t.Error(err, text)
	}
	c := testConfig(t)
	c.Storage.BlockFormat, c.SelfTracing.Enabled = 4, false
	runFor(t, c, func(addr map[string]string) { furnish(t, addr) })
	text, err = clew(t, "check-rollback", "0.3.0", "--data-dir", c.DataDir)
	if err != nil || !strings.Contains(text, "can be rolled back to 0.3.0 (1f598f6c)") {
		t.Error(err, text)
	}
	text, err = clew(t, "check-rollback", "bf2859b0", "--data-dir", dir)
	if !errors.Is(err, checkrollback.ErrObstacle) || !strings.Contains(text, "Obstacle, tenant thinned:") || strings.Contains(text, "can be rolled back") {
		t.Error(err, text)
	}
	text, err = clew(t, "check-rollback", "0.2.0", "--data-dir", dir, "--output", "json")
	var report rollback.Report
	if !errors.Is(err, checkrollback.ErrObstacle) || json.Unmarshal([]byte(text), &report) != nil || report.Possible || len(report.Findings) == 0 {
		t.Error(err, text)
	}

	for key, value := range map[string]string{
		"compactor.retention_bytes":        "500",
		"compactor.tenant_retention_bytes": "{whole: 500}",
		"compactor.retention":              "6m",
		"compactor.retention_rules_file":   file(t, `rules: [{query: '{}', retention: 6m}]`),
		"limits.file":                      file(t, `whole: {ingest: {max_attribute_bytes: 4}}`),
	} {
		text, err := clew(t, "check-rollback", "0.3.0", "--data-dir", dir, "--set", key+"="+value)
		if !errors.Is(err, checkrollback.ErrObstacle) || !strings.Contains(text, key) || !strings.Contains(text, " write ") {
			t.Errorf("%s: %v\n%s", key, err, text)
		}
		text, err = clew(t, "check-rollback", "0.4.0", "--data-dir", c.DataDir, "--set", key+"="+value)
		if err != nil || !strings.Contains(text, "can be rolled back to 0.4.0 (5d311dea)") {
			t.Errorf("%s, against which 0.4.0 guards: %v\n%s", key, err, text)
		}
	}

	absent := filepath.Join(dir, "absent")
	for _, args := range [][]string{{"0.2.0", "--data-dir", absent}, {"0.9.0", "--data-dir", dir}, {"--data-dir", dir}, {"0.2.0", "--data-dir", dir, "--output", "xml"}} {
		if _, err := clew(t, append([]string{"check-rollback"}, args...)...); err == nil || errors.Is(err, checkrollback.ErrObstacle) {
			t.Errorf("%v: %v", args, err)
		}
	}
	if _, err := os.Stat(absent); err == nil {
		t.Error("the check has created a data directory")
	}
}

// TestConversionWarnsOfRedaction starts a process that converts its blocks for an earlier release.
func TestConversionWarnsOfRedaction(t *testing.T) {
	c := testConfig(t)
	c.Deletion.Enabled, c.SelfTracing.Enabled = true, false
	runFor(t, c, func(addr map[string]string) {
		f := furnish(t, addr)
		f.must("POST", f.ui+deletions.Path+"?wait=1m", `{"all": true, "attribute": "user"}`)
	})
	c.Deletion.Enabled, c.Storage.BlockFormat = false, 3
	ctx, stop := context.WithCancel(t.Context())
	var log lockedBuffer
	done := make(chan error, 1)
	go func() { done <- run(ctx, c, &log, nil) }()
	warning := regexp.MustCompile(`converting the blocks is not enough.*kind=manifest_format`)
	testwait.Until(t, "the process warns or ends", func() bool { return warning.MatchString(log.String()) || len(done) > 0 })
	stop()
	err := <-done
	if !warning.MatchString(log.String()) {
		t.Errorf("%v\n%s", err, log.String())
	}
}

func TestOfflineCommandsOnUnpackedBackup(t *testing.T) {
	dir := t.TempDir()
	thinnedStore(t, dir)
	if err := os.RemoveAll(filepath.Join(dir, "store", "whole", "manifest")); err != nil {
		t.Fatal(err)
	}
	for _, args := range [][]string{
		{"check-rollback", "0.3.0"},
		{"export", "--tenant", "whole", "--out", t.TempDir()},
		{"retention", "try", file(t, `rules: [{query: '{}', retention: 1h}]`), "--tenant", "whole"},
	} {
		_, err := clew(t, append(args, "--data-dir", dir)...)
		if err == nil || !strings.Contains(err.Error(), "start Clew with this store once") {
			t.Errorf("%v: %v", args, err)
		}
	}
}
