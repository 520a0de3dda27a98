// Package cached has a test that Go's cache may stand in for, and tests that it must not.
package cached

import (
	"os/exec"
	"testing"

	"github.com/clewtrace/clew/storage/storagetest/effort"
)

func TestRounds(t *testing.T) { t.Log(effort.Size(t, 1, 2)) }

func TestNoCache(*testing.T) { effort.NoCache() }

func TestStartsProgram(t *testing.T) {
	if err := exec.Command("go", "version").Run(); err != nil {
		t.Fatal(err)
	}
}
