// Package namesake has a test with the name of one that the package tiers leaves to a suite.
package namesake

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/clewtrace/clew/storage/storagetest/effort"
)

// TestProgram fails if it runs twice.
func TestProgram(t *testing.T) {
	if err := os.Mkdir(filepath.Join(os.Getenv("RERUN_DIR"), "namesake"), 0o700); err != nil {
		t.Fatal(err)
	}
}

func TestOwnProgram(t *testing.T) { effort.Require(t, effort.Full) }
