package object

import (
	"errors"
	"fmt"
	"hash/crc32"
	"io"
)

// Output creates the objects of one block, one at a time.
type Output interface {
	Create(name string) (OutputObject, error)
}

// OutputObject is an object that is being written. The writer calls Sync and then Close, once each. After
// Write or Sync fails, it calls only Close.
type OutputObject interface {
	io.Writer
	Sync() error
	Close() error
}

// Writer buffers one object and computes its size and checksum. After an error it stops writing, and
// Finish returns the error.
type Writer struct {
	name string
	Out  OutputObject
	buf  []byte
	Size uint64 // bytes written, including buffered bytes
	crc  uint32
	Err  error
}

const outputBuffer = 256 << 10

// Create begins an object.
func Create(out Output, name string) (*Writer, error) {
	o, err := out.Create(name)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return &Writer{name: name, Out: o}, nil
}

// Write implements io.Writer.
func (w *Writer) Write(b []byte) (int, error) {
	if w.Err != nil {
		return 0, w.Err
	}
	w.Size += uint64(len(b))
	w.crc = crc32.Update(w.crc, Castagnoli, b)
	if len(w.buf)+len(b) > outputBuffer {
		w.flush()
		if len(b) >= outputBuffer {
			if w.Err == nil {
				_, w.Err = w.Out.Write(b)
			}
			return len(b), w.Err
		}
	}
	w.buf = append(w.buf, b...)
	return len(b), w.Err
}

func (w *Writer) flush() {
	if w.Err == nil && len(w.buf) > 0 {
		_, w.Err = w.Out.Write(w.buf)
	}
	w.buf = w.buf[:0]
}

// Finish syncs the object and closes it. It closes the object even after an error. The returned error
// names the object.
func (w *Writer) Finish() (Info, error) {
	w.flush()
	if w.Err == nil {
		w.Err = w.Out.Sync()
	}
	if err := w.Out.Close(); w.Err == nil {
		w.Err = err
	}
	if w.Err != nil {
		return Info{}, fmt.Errorf("%s: %w", w.name, w.Err)
	}
	return Info{Name: w.name, Size: w.Size, CRC: w.crc}, nil
}

// Abandon closes an object that will not be complete.
func (w *Writer) Abandon(err error) error {
	if w.Err == nil {
		w.Err = err
	}
	if cerr := w.Out.Close(); cerr != nil {
		return errors.Join(fmt.Errorf("%s: %w", w.name, err), cerr)
	}
	return fmt.Errorf("%s: %w", w.name, err)
}

// Write writes b as a complete object.
func Write(out Output, name string, b []byte) (Info, error) {
	w, err := Create(out, name)
	if err != nil {
		return Info{}, err
	}
	_, _ = w.Write(b) // Finish returns the error
	return w.Finish()
}

// Info describes one object of a block.
type Info struct {
	Name string `json:"name"`
	Size uint64 `json:"size"`
	CRC  uint32 `json:"crc32c"`
}
