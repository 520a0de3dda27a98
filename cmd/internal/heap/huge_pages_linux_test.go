package heap

import (
	"fmt"
	"os"
	"runtime"
	"slices"
	"strings"
	"testing"
	"unsafe"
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
