package host

import (
	"os"
	"path/filepath"
	"runtime"
	"testing"
	"time"
)

func TestParseStat(t *testing.T) {
	const stat = "4242 (a (odd) name) S 1 4242 4242 0 -1 4194304 100 0 0 0 250 50 0 0 20 0 9 0 12345 1000 200"
	got, err := parseStat(stat)
	if err != nil || got != 3*time.Second {
		t.Errorf("got %v, %v; want 3s", got, err)
	}
	for _, bad := range []string{"", "1 (x) S 1 2", "1 (x) S 1 2 3 4 5 6 7 8 9 10 a b c"} {
		if _, err := parseStat(bad); err == nil {
			t.Errorf("%q: no error", bad)
		}
	}
	if cpu, err := CPU(os.Getpid()); err != nil && runtime.GOOS == "linux" {
		t.Errorf("own CPU time: %v, %v", cpu, err)
	}
}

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
