package host

import (
	"os"
	"path/filepath"
	"testing"
)

func TestProcField(t *testing.T) {
	file := filepath.Join(t.TempDir(), "status")
	if err := os.WriteFile(file, []byte("Name:\tclew\nVmHWM:\t  2048 kB\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	if n, err := ProcField(file, "VmHWM:"); n != 2048 || err != nil {
		t.Errorf("got %d, %v", n, err)
	}
	if _, err := ProcField(file, "VmRSS:"); err == nil {
		t.Error("a field that is not there is no error")
	}
}

func TestMeasureFsync(t *testing.T) {
	p50, p99, err := measureFsync(t.TempDir(), 10)
	if err != nil || p50 <= 0 || p99 < p50 {
		t.Errorf("%v, %v, %v", p50, p99, err)
	}
}
