package heap

import (
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
	"unsafe"

	"github.com/clewtrace/clew/storage/storagetest/effort"
)

// hasAdvice reports whether the kernel was asked for huge pages at an address.
func hasAdvice(t *testing.T, address uintptr) bool {
	maps, err := os.ReadFile("/proc/self/smaps")
	if err != nil {
		t.Fatal(err)
	}
	holds := false
	for line := range strings.Lines(string(maps)) {
		var from, to uintptr
		if _, err := fmt.Sscanf(line, "%x-%x ", &from, &to); err == nil {
			holds = from <= address && address < to
		} else if holds && strings.HasPrefix(line, "VmFlags:") {
			return slices.Contains(strings.Fields(line), "hg")
		}
	}
	return false
}

func TestLaterObjectsMayHaveHugePages(t *testing.T) {
	if _, err := os.Stat("/sys/kernel/mm/transparent_hugepage"); err != nil {
		t.Skip("the kernel has no transparent huge pages:", err)
	}
	const advised = 256 << 20
	adviseHugePages(advised)
	if live, _ := readHeap(); live >= advised {
		t.Errorf("%d bytes are still live", live)
	}
	// Other tests may have left gaps in the heap, which are filled first.
	var objects [][]byte
	for range 64 {
		b := make([]byte, 16<<20)
		if objects = append(objects, b); hasAdvice(t, uintptr(unsafe.Pointer(&b[0]))) {
			runtime.KeepAlive(objects)
			return
		}
	}
	t.Error("no object lies in the range with the advice")
}

// The heap may end with pages that were used and are free again. Only a new process has no other large gaps.
func TestAdviceMakesLittleResident(t *testing.T) {
	const inChild, advised = "CLEW_TEST_NEW_HEAP", 512 << 20
	if os.Getenv(inChild) == "" {
		effort.NoCache()
		child := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
		child.Env = append(os.Environ(), inChild+"=1")
		if out, err := child.CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
		return
	}
	runtime.GC() // its workers would otherwise get their memory behind the object
	debug.SetGCPercent(-1)
	runtime.KeepAlive(make([]byte, 16<<20))
	runtime.GC()
	adviseHugePages(advised)
	status, err := os.ReadFile("/proc/self/status")
	if err != nil {
		t.Fatal(err)
	}
	_, rest, _ := strings.Cut(string(status), "VmHWM:")
	var peakKiB int
	if _, err := fmt.Sscan(rest, &peakKiB); err != nil || peakKiB<<10 > advised/2 {
		t.Errorf("%d KiB were resident: %v", peakKiB, err)
	}
}
