// Package tiers has a test of each tier. They record their runs in the directory RERUN_DIR.
package tiers

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/clewtrace/clew/storage/storagetest/effort"
)

func ran(t *testing.T, rounds int) {
	f, err := os.OpenFile(filepath.Join(os.Getenv("RERUN_DIR"), "runs"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	fmt.Fprintf(f, "%s:%d ", t.Name(), rounds)
}

func TestBusy(t *testing.T) {
	for began := time.Now(); time.Since(began) < 300*time.Millisecond; {
	}
	ran(t, effort.Rounds(t, 1, 1, 9))
}

func TestRounds(t *testing.T) { ran(t, effort.Rounds(t, 1, 2, 9)) }

func TestProgram(t *testing.T) {
	t.Run("own", func(t *testing.T) { ran(t, 1) })
	t.Run("vendor (a/b)", func(t *testing.T) {
		effort.RequireSuite(t, effort.Stores)
		ran(t, 1)
	})
}

func TestMissingProgram(t *testing.T) {
	effort.Require(t, effort.Full)
	t.Fatal("not installed")
}

func TestLarge(t *testing.T) {
	effort.Require(t, effort.Soak)
	ran(t, 1)
}
