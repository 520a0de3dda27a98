package wal

import (
	"errors"
	"fmt"
	"io"

	"github.com/clewtrace/clew/internal/vfs"
)

const (
	readBlock = 1 << 20 // bytes per read
	readPage  = 4 << 10 // the smallest range that is skipped after a read error
)

// reader reads a file sequentially through one buffer. It never fails. It returns zeros for unreadable
// bytes, which the CRCs then detect, and unreadable returns the cause.
type reader struct {
	f     vfs.File
	size  int64
	buf   []byte // the bytes of the file from start
	start int64
	bad   []badRange
}

// badRange is a part of a file that is unreadable or holds no valid record.
type badRange struct {
	off, end int64
	err      error // the read error; nil if the bytes were readable
}

func (r *reader) reset(f vfs.File, size int64) {
	r.f, r.size, r.buf, r.start, r.bad = f, size, r.buf[:0], 0, nil
}

// view returns n bytes at off, which must lie within the file. They are valid until the next call. The
// buffer needs about readBlock + n bytes.
func (r *reader) view(off int64, n int) []byte {
	if off < r.start || off > r.start+int64(len(r.buf)) {
		r.buf, r.start = r.buf[:0], off
	}
	at := int(off - r.start)
	if len(r.buf)-at >= n {
		return r.buf[at : at+n]
	}
	kept := len(r.buf) - at
	want := kept + int(min(int64(max(readBlock, n-kept)), r.size-off-int64(kept)))
	if cap(r.buf) < want {
		buf := make([]byte, kept, want+want/8)
		copy(buf, r.buf[at:])
		r.buf = buf
	} else {
		copy(r.buf, r.buf[at:])
	}
	r.buf, r.start = r.buf[:want], off
	r.fill(r.buf[kept:], off+int64(kept))
	return r.buf[:n]
}

// fill reads b at off. If that read fails, it reads page by page.
func (r *reader) fill(b []byte, off int64) {
	n, err := r.f.ReadAt(b, off)
	if n == len(b) {
		return
	}
	for n = max(n, 0); n < len(b); {
		page := b[n:min(len(b), n+readPage-int((off+int64(n))%readPage))]
		if errors.Is(err, io.EOF) { // the file has just shrunk
			page = b[n:]
		} else if n2, err2 := r.f.ReadAt(page, off+int64(n)); n2 == len(page) {
			n += len(page)
			continue
		} else {
			err = err2
		}
		clear(page)
		r.mark(off+int64(n), len(page), err)
		n += len(page)
	}
}

// mark records that n bytes at off could not be read.
func (r *reader) mark(off int64, n int, err error) {
	if last := len(r.bad) - 1; last >= 0 && r.bad[last].end == off {
		r.bad[last].end += int64(n)
		return
	}
	r.bad = append(r.bad, badRange{off, off + int64(n), fmt.Errorf("read: %w", err)})
}

// unreadable returns the read error for any part of the range from off to end, or nil.
func (r *reader) unreadable(off, end int64) error {
	for _, b := range r.bad {
		if b.off < end && off < b.end {
			return b.err
		}
	}
	return nil
}
