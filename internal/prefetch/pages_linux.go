package prefetch

import (
	"os"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Pages prefaults the pages of a newly allocated slice up to its capacity, and returns s. If the slice
// will be filled, one system call is cheaper than a page fault per page.
func Pages[T any](s []T) []T {
	p, page := unsafe.SliceData(s), uintptr(os.Getpagesize())
	size, before := uintptr(cap(s))*unsafe.Sizeof(*p), -uintptr(unsafe.Pointer(p))%page
	if size >= before+page {
		whole := unsafe.Slice((*byte)(unsafe.Pointer(p)), size)[before:][:(size-before)/page*page]
		_ = unix.Madvise(whole, unix.MADV_POPULATE_WRITE) // fails before Linux 5.14; the pages are then faulted in
	}
	return s
}
