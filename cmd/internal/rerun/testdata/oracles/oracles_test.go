// Package oracles has tests that fail only on their first run, for the tests of rerun. They record that run
// in the directory RERUN_DIR.
package oracles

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

func wrongOnce(t *testing.T) {
	if first(t) {
		t.Error("wrong answer")
	}
}

func TestNamedOracle(t *testing.T) { wrongOnce(t) }

func TestNamedSubtest(t *testing.T) { t.Run("Oracle", wrongOnce) }

func TestSeeded(t *testing.T) {
	testseed.New(t)
	wrongOnce(t)
}

func TestSeededSubtest(t *testing.T) { t.Run("seeded", TestSeeded) }

func TestDeclared(t *testing.T) {
	testseed.Oracle(t)
	t.Run("case", wrongOnce)
}

func FuzzCorpus(f *testing.F) {
	f.Add(1)
	f.Fuzz(func(t *testing.T, _ int) { wrongOnce(t) })
}

func TestSlow(t *testing.T) {
	testseed.New(t)
	if first(t) {
		testseed.TooSlow(t, "missed a deadline")
		testseed.TooSlow(t, "missed another deadline")
	}
}

func TestSlowThenWrong(t *testing.T) {
	TestSlow(t)
	t.Run("case", wrongOnce)
}

func TestSlowSubtestBesideWrong(t *testing.T) {
	t.Run("slow", TestSlow)
	t.Run("wrong", wrongOnce)
}

func TestSeededPanics(t *testing.T) {
	testseed.New(t)
	if first(t) {
		panic("index out of range")
	}
}

func TestSeededGoroutinePanics(t *testing.T) {
	testseed.New(t)
	if first(t) {
		go panic("index out of range")
		select {}
	}
}

// TestWaitingOracle has not started its work when TestOtherPanics crashes the package.
func TestWaitingOracle(t *testing.T) { t.Parallel() }

func TestOtherPanics(t *testing.T) {
	if first(t) {
		panic("port in use")
	}
}
