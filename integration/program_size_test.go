package integration

import (
	"os"
	"testing"

	"github.com/clewtrace/clew/integration/harness"
	"github.com/clewtrace/clew/storage/storagetest/effort"
)

// TestProgramStaysSmall keeps the first make run fast, because its duration depends on how much code is
// compiled. TestOnlyInTests keeps the largest libraries out of the program.
func TestProgramStaysSmall(t *testing.T) {
	effort.Require(t, effort.Full)
	t.Parallel()
	bin, err := harness.ClewToCrash() // without symbols, as make run and releases have it
	if err != nil {
		t.Fatal(err)
	}
	info, err := os.Stat(bin)
	if err != nil {
		t.Fatal(err)
	}
	t.Logf("the program has %.1f MB", float64(info.Size())/1e6)
	if info.Size() > 95e6 {
		t.Error("that is more than 95 MB: import less")
	}
}
