package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestOfflineCommandsOnUnpackedBackup(t *testing.T) {
	dir := t.TempDir()
	thinnedStore(t, dir)
	if err := os.RemoveAll(filepath.Join(dir, "store", "whole", "manifest")); err != nil {
		t.Fatal(err)
	}
	for _, args := range [][]string{
		{"export", "--tenant", "whole", "--out", t.TempDir()},
		{"retention", "try", file(t, `rules: [{query: '{}', retention: 1h}]`), "--tenant", "whole"},
	} {
		_, err := clew(t, append(args, "--data-dir", dir)...)
		if err == nil || !strings.Contains(err.Error(), "start Clew with this store once") {
			t.Errorf("%v: %v", args, err)
		}
	}
}
