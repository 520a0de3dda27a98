// Package once has tests that fail only on their first run, for the tests of rerun. They record that run
// in the directory RERUN_DIR.
package once

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/clewtrace/clew/storage/storagetest/testseed"
)

func first(t *testing.T) bool {
	return os.Mkdir(filepath.Join(os.Getenv("RERUN_DIR"), "ran-"+strings.ReplaceAll(t.Name(), "/", "-")), 0o700) == nil
}

func TestWrong(t *testing.T) {
	if first(t) {
		t.Error("wrong answer")
	}
}

func TestSlow(t *testing.T) {
	if first(t) {
		testseed.TooSlow(t, "missed a deadline")
		testseed.TooSlow(t, "missed another deadline")
	}
}

func TestSlowThenWrong(t *testing.T) {
	TestSlow(t)
	t.Run("case", TestWrong)
}

func TestSlowSubtestBesideWrong(t *testing.T) {
	t.Run("slow", TestSlow)
	t.Run("wrong", TestWrong)
}

// TestSlowAfterACrash finds out only during its cleanup that a process has panicked, as the harness does.
func TestSlowAfterACrash(t *testing.T) {
	t.Cleanup(func() { t.Error("clew has panicked: panic: index out of range") })
	TestSlow(t)
}

// TestPassesAfterAPanic does not notice that Clew has recovered from a panic.
func TestPassesAfterAPanic(t *testing.T) {
	t.Log(`level=ERROR msg="bug: query request" panic="index out of range"`)
}

func TestPanics(t *testing.T) {
	if first(t) {
		panic("index out of range")
	}
}

func TestGoroutinePanics(t *testing.T) {
	if first(t) {
		go panic("index out of range")
		select {}
	}
}

func TestExits(t *testing.T) {
	if first(t) {
		os.Exit(3)
	}
}
