package integration

import (
	"os"
	"os/exec"
	"strings"
	"testing"
)

// TestProgramStaysSmall guards the first make run, whose time is that of compiling what the program has.
func TestProgramStaysSmall(t *testing.T) {
	inOtherProcesses(t)
	t.Parallel()
	out, err := exec.Command("go", "list", "-deps", module+"cmd/clew").Output()
	if err != nil || !strings.Contains(string(out), module+"storage/block/parquet\n") {
		t.Fatalf("go list: %v\n%s", err, out)
	}
	for _, library := range []string{"github.com/apache/arrow-go", "github.com/goccy/", "k8s.io/", "github.com/aws/"} {
		if strings.Contains(string(out), library) {
			t.Errorf("the program has packages of %s, which take long to compile and are for tests alone", library)
		}
	}
	bin, err := clewToCrash() // without symbols, as make run and releases have it
	if err != nil {
		t.Fatal(err)
	}
	info, err := os.Stat(bin)
	if err != nil {
		t.Fatal(err)
	}
	t.Logf("the program has %.1f MB", float64(info.Size())/1e6)
	if info.Size() > 60e6 {
		t.Error("that is more than 60 MB: import less")
	}
}
