// Package sample has failing tests for the tests of rerun. They record their earlier runs in the
// directory RERUN_DIR.
package sample

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/clewtrace/clew/storage/storagetest/testseed"
)

func TestGood(t *testing.T) { t.Log("nobody needs to read this") }

func TestSkipped(t *testing.T) { t.Skip("for a reason") }

// TestBusy fails once, as on a machine that was busy.
func TestBusy(t *testing.T) {
	t.Run("good", func(t *testing.T) { t.Log("nobody needs to read this") })
	if first(t, "busy", "") {
		testseed.TooSlow(t, "too slow")
	}
}

// TestFault fails always.
func TestFault(t *testing.T) { t.Fatal("wrong") }

// TestUnlucky is too slow with the seed of its first run, and would pass with any other.
func TestUnlucky(t *testing.T) {
	seed := fmt.Sprint(testseed.New(t))
	if first(t, "seed", seed) {
		testseed.TooSlow(t, "too slow with the first seed")
		return
	}
	if b, _ := os.ReadFile(filepath.Join(os.Getenv("RERUN_DIR"), "seed")); string(b) == seed {
		testseed.TooSlow(t, "too slow with the same seed")
	}
}

// TestRace fails once, with the output of the race detector.
func TestRace(t *testing.T) {
	if first(t, "race", "") {
		fmt.Println("WARNING: DATA RACE")
		testseed.TooSlow(t, "too slow as well")
	}
}

// TestGone fails once, and is skipped on the retry, which must not count as a pass.
func TestGone(t *testing.T) {
	if !first(t, "gone", "") {
		t.Skip("not again")
	}
	testseed.TooSlow(t, "too slow")
}

func first(t *testing.T, name, text string) bool {
	name = filepath.Join(os.Getenv("RERUN_DIR"), name)
	if _, err := os.Stat(name); err == nil {
		return false
	}
	if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return true
}
