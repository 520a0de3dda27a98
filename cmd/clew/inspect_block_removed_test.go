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
	if out, err := clew(t, "inspect", "block", folder, "--rebuild-index", filepath.Join(dir, "whole")); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
	if err := os.Remove(filepath.Join(folder, block.IndexObject)); err != nil {
		t.Fatal(err)
	}
	name := filepath.Join(dir, "partial")
	if _, err := clew(t, "inspect", "block", folder, "--rebuild-index", name); !errors.Is(err, block.ErrRemovedLost) || !strings.Contains(err.Error(), name+" has everything else") {
		t.Errorf("without the old index: %v", err)
	}
	index, err := os.ReadFile(name)
	if err == nil {
		_, err = block.DecodeIndex(index)
	}
	if err != nil {
		t.Error(err)
	}
}
