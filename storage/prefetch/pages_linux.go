package prefetch

import (
	"os"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Pages has the kernel provide the pages of new memory that will be filled, up to its capacity, and returns
// s. One call costs less than a fault for each page.
func Pages[T any](s []T) []T {
	p, page := unsafe.SliceData(s), uintptr(os.Getpagesize())
	size, before := uintptr(cap(s))*unsafe.Sizeof(*p), -uintptr(unsafe.Pointer(p))%page
	if size >= before+page {
		whole := unsafe.Slice((*byte)(unsafe.Pointer(p)), size)[before:][:(size-before)/page*page]
		_ = unix.Madvise(whole, unix.MADV_POPULATE_WRITE) // before Linux 5.14 they come by faults
	}
	return s
}
