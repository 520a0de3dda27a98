package spanfile

import (
	"errors"
	"io"
)

// window is a buffered stream that can look ahead by any distance. Its memory grows only with the bytes that the
// stream really has, whatever a damaged length asks for.
type window struct {
	in  io.Reader
	buf []byte
	at  int   // of the next byte in buf
	err error // that has ended the stream
}

// peek returns at least the next n bytes, or fewer if the stream ends. They are valid until the next peek or read.
func (w *window) peek(n int) []byte {
	for len(w.buf)-w.at < n && w.err == nil {
		w.fill()
	}
	return w.buf[w.at:]
}

func (w *window) fill() {
	const minBytes = 64 << 10
	if size := cap(w.buf); len(w.buf) == size {
		to := w.buf[:0]
		if w.at <= size/4 {
			to = make([]byte, 0, max(size+size/2, minBytes))
		}
		w.buf, w.at = append(to, w.buf[w.at:]...), 0
	}
	var n int
	n, w.err = w.in.Read(w.buf[len(w.buf):cap(w.buf)])
	w.buf = w.buf[:len(w.buf)+n]
}

// skip consumes bytes that peek has returned.
func (w *window) skip(n int) { w.at += n }

// failure returns the error that has ended the stream early, or nil.
func (w *window) failure() error {
	if errors.Is(w.err, io.EOF) {
		return nil
	}
	return midway(w.err)
}

// Read implements io.Reader.
func (w *window) Read(p []byte) (int, error) {
	b := w.peek(1)
	if len(b) == 0 {
		return 0, w.err
	}
	n := copy(p, b)
	w.skip(n)
	return n, nil
}

// ReadByte implements io.ByteReader.
func (w *window) ReadByte() (byte, error) {
	b := w.peek(1)
	if len(b) == 0 {
		return 0, w.err
	}
	w.skip(1)
	return b[0], nil
}
