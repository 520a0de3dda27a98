package prefetch

import (
	"bytes"
	"os"
	"testing"
	"unsafe"

	"golang.org/x/sys/unix"
)

// mapped returns pages that were never used.
func mapped(t *testing.T, pages, protection int) []byte {
	b, err := unix.Mmap(-1, 0, pages*os.Getpagesize(), protection, unix.MAP_ANON|unix.MAP_PRIVATE)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = unix.Munmap(b) })
	_ = unix.Madvise(b, unix.MADV_NOHUGEPAGE)
	return b
}

func checkResident(t *testing.T, b []byte, want ...byte) {
	t.Helper()
	got := make([]byte, len(want))
	if _, _, errno := unix.Syscall(unix.SYS_MINCORE, uintptr(unsafe.Pointer(&b[0])), uintptr(len(b)), uintptr(unsafe.Pointer(&got[0]))); errno != 0 {
		t.Fatal(errno)
	}
	if !bytes.Equal(got, want) {
		t.Errorf("resident pages are %v, want %v", got, want)
	}
}

func TestPages(t *testing.T) {
	b, page := mapped(t, 6, unix.PROT_READ|unix.PROT_WRITE), os.Getpagesize()
	if err := unix.Madvise(b[2*page:3*page], unix.MADV_POPULATE_WRITE); err != nil {
		t.Skip("the kernel is older than 5.14:", err)
	}
	b[2*page] = 7
	Pages([]uint64(nil))
	Pages(unsafe.Slice((*uint64)(unsafe.Pointer(&b[8])), 4*page/8)[:0])
	if checkResident(t, b, 0, 1, 1, 1, 0, 0); b[2*page] != 7 {
		t.Error("memory was changed")
	}
}

func TestHintsReadNothing(t *testing.T) {
	b := mapped(t, 2, unix.PROT_NONE)
	Slice([]byte(nil))
	Slice(b)
	Value(&b[len(b)-1])
	checkResident(t, b, 0, 0)
}
