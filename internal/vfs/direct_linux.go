package vfs

import (
	"errors"
	"io"
	"os"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

const (
	// directBlock is the alignment of a write's offset, length and buffer. It is the largest common sector
	// size.
	directBlock = 4096
	// maxDirectWrite bounds the buffer.
	maxDirectWrite = 4 << 20
)

// directFile writes whole blocks with O_DIRECT. If a write starts inside a block, it rewrites the block's
// earlier bytes, as the kernel does with a page. The WAL is rarely read, so the page cache would only cost
// CPU and evict the pages of stored blocks.
type directFile struct {
	file *osFile
	buf  []byte // aligned; starts with the bytes of the last, partial block up to end
	end  int64  // end offset of the last write; -1 if buf holds no such bytes
}

func (f *osFile) uncached() Appender {
	if setDirect(f.File, true) != nil { // the file system does not support O_DIRECT
		return f
	}
	return &directFile{file: f, end: -1}
}

func setDirect(f *os.File, on bool) error {
	flags, err := unix.FcntlInt(f.Fd(), unix.F_GETFL, 0)
	if err != nil {
		return err
	}
	if flags &^= unix.O_DIRECT; on {
		flags |= unix.O_DIRECT
	}
	_, err = unix.FcntlInt(f.Fd(), unix.F_SETFL, flags)
	return err
}

func (*directFile) padded(end int64) int64 { return (end + directBlock - 1) &^ (directBlock - 1) }

func (f *directFile) Sync() error  { return f.file.Sync() }
func (f *directFile) Close() error { return f.file.Close() }

func (f *directFile) Truncate(size int64) error {
	f.end = -1
	return f.file.Truncate(size)
}

func (f *directFile) WriteAt(b []byte, off int64) (n int, err error) {
	for n < len(b) {
		some := b[n:min(len(b), n+maxDirectWrite-directBlock)]
		err := f.write(some, off+int64(n))
		if errors.Is(err, syscall.EINVAL) && setDirect(f.file.File, false) == nil { // the device needs a larger alignment
			err = f.write(some, off+int64(n))
		}
		if err != nil {
			return n, err
		}
		n += len(some)
	}
	return n, nil
}

func (f *directFile) write(b []byte, off int64) error {
	before, known := int(off%directBlock), f.end == off
	start, end := off-int64(before), before+len(b)
	blocks := f.buffer(int(f.padded(int64(end))))
	if f.end = -1; before > 0 && !known {
		n, err := syscall.Pread(int(f.file.Fd()), blocks[:directBlock], start) // a single read: ReadAt would continue at the unaligned end of the file
		if err == nil && n < before {
			err = io.ErrUnexpectedEOF
		}
		if err != nil {
			return &os.PathError{Op: "read", Path: f.file.Name(), Err: err}
		}
	}
	copy(blocks[before:], b)
	clear(blocks[end:])
	if _, err := f.file.WriteAt(blocks, start); err != nil {
		return err
	}
	copy(blocks, blocks[end&^(directBlock-1):end])
	f.end = off + int64(len(b))
	return nil
}

// buffer returns the first n bytes of buf, and grows buf if necessary. It preserves the first block.
func (f *directFile) buffer(n int) []byte {
	if n > len(f.buf) {
		size := min(2*n, maxDirectWrite)
		all := make([]byte, size+directBlock)
		aligned := all[-uintptr(unsafe.Pointer(&all[0]))%directBlock:][:size]
		copy(aligned[:directBlock], f.buf)
		f.buf = aligned
	}
	return f.buf[:n]
}
