package seeded

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/clewtrace/clew/storage/storagetest/testseed"
)

// record adds a line to a file that has the name of the test.
func record(t *testing.T, seed uint64) {
	f, err := os.OpenFile(filepath.Join(os.Getenv("RERUN_DIR"), t.Name()), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	fmt.Fprintln(f, seed)
}

func TestQuick(t *testing.T) {
	seed := testseed.New(t)
	record(t, seed)
	if seed == 1000+7*testseed.Stride {
		t.Error("an unlucky seed")
	}
}

func TestSlow(t *testing.T)     { record(t, testseed.New(t)) }
func TestUnseeded(t *testing.T) { record(t, 0) }
