package main

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/clewtrace/clew/storage/block"
)

// TestRebuildIndexWithRemovedRows uses a block whose index has rollups that data.parquet lacks.
func TestRebuildIndexWithRemovedRows(t *testing.T) {
	dir := t.TempDir()
	folder := filepath.Join(dir, "block")
	if err := os.CopyFS(folder, os.DirFS(filepath.Join(filepath.Dir(keptBlock), "v7"))); err != nil {
		t.Fatal(err)
	}
	if out, err := clew(t, "inspect", "block", folder); err != nil || !strings.Contains(out, "spans, which the rollups still count") {
		t.Errorf("%v\n%s", err, out)
	}
	whole := filepath.Join(dir, "whole")
	if _, err := clew(t, "inspect", "block", folder, "--rebuild-index", whole); err == nil || !strings.Contains(err.Error(), "written by another version") {
		t.Errorf("a block that another table of dialects has counted: %v", err)
	}
	if !hasRemovedSpans(t, whole) {
		t.Error("the new index lacks the removed spans")
	}
	if err := os.Remove(filepath.Join(folder, block.IndexObject)); err != nil {
		t.Fatal(err)
	}
	name := filepath.Join(dir, "partial")
	if _, err := clew(t, "inspect", "block", folder, "--rebuild-index", name); !errors.Is(err, block.ErrRemovedLost) || !strings.Contains(err.Error(), name+" has everything else") {
		t.Errorf("without the old index: %v", err)
	}
	if hasRemovedSpans(t, name) {
		t.Error("an index has removed spans that only the old one knew")
	}
}

func hasRemovedSpans(t *testing.T, name string) bool {
	t.Helper()
	data, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	x, err := block.DecodeIndex(data)
	if err != nil {
		t.Fatal(err)
	}
	return x.Removed.Spans() > 0
}
