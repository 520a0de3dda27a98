package host

import (
	"os"
	"syscall"
	"testing"
	"time"
)

func TestCPU(t *testing.T) {
	own := func() time.Duration {
		var u syscall.Rusage
		if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
			t.Fatal(err)
		}
		return time.Duration(u.Utime.Nano() + u.Stime.Nano())
	}
	before := own()
	for before < 50*time.Millisecond {
		before = own()
	}
	got, err := CPU(os.Getpid())
	if after := own() + time.Millisecond; err != nil || got < before || got > after {
		t.Errorf("got %v, %v; want %v to %v", got, err, before, after)
	}
	if _, err := CPU(1 << 23); err == nil {
		t.Error("a process that cannot exist has a CPU time")
	}
}
