// Package packing encodes the summaries of blocks as a sequence of numbers, bytes and texts. Each distinct text is
// stored once. storage/FORMAT.md describes the layout.
package packing

import (
	"encoding/binary"
	"errors"
	"math"
	"math/bits"

	"github.com/clewtrace/clew/internal/memory"
)

// Writer builds a sequence. The zero value is ready.
type Writer struct {
	numbers     map[string]uint64 // of the texts
	texts, body []byte
}

// Uint appends a number.
func (w *Writer) Uint(n uint64) { w.body = binary.AppendUvarint(w.body, n) }

// Bool appends 0 or 1.
func (w *Writer) Bool(b bool) {
	if b {
		w.Uint(1)
	} else {
		w.Uint(0)
	}
}

// Float appends a number with its bytes reversed, which makes round ones short.
func (w *Writer) Float(f float64) { w.Uint(bits.ReverseBytes64(math.Float64bits(f))) }

// Fixed appends bytes whose length the reader knows.
func (w *Writer) Fixed(b []byte) { w.body = append(w.body, b...) }

// Text appends some texts, and retains them.
func (w *Writer) Text(texts ...string) {
	if w.numbers == nil {
		w.numbers = map[string]uint64{}
	}
	for _, s := range texts {
		n, known := w.numbers[s]
		if !known {
			n = uint64(len(w.numbers))
			w.numbers[s] = n
			w.texts = append(binary.AppendUvarint(w.texts, uint64(len(s))), s...)
		}
		w.Uint(n)
	}
}

// Bytes returns the encoded sequence.
func (w *Writer) Bytes() []byte {
	b := binary.AppendUvarint(nil, uint64(len(w.numbers)))
	return append(append(b, w.texts...), w.body...)
}

// ErrCorrupt means that a sequence is not what its reader expects.
var ErrCorrupt = errors.New("corrupt summary")

// Reader decodes a sequence. After an error, all values are zero.
type Reader struct {
	rest    string
	texts   []string
	account *memory.Account
	failed  bool
}

// stringBytes is the memory of a string without its contents.
const stringBytes = 16

// NewReader copies an encoded sequence. All texts point into that copy, so clone those that are kept for long.
// The Reader's memory stays charged to the account, which may be nil.
func NewReader(b []byte, account *memory.Account) *Reader {
	r := &Reader{account: account}
	if r.Reserve(int64(len(b))) {
		r.rest = string(b)
	}
	r.texts = make([]string, r.List(1, stringBytes))
	for i := range r.texts {
		r.texts[i] = r.Fixed(r.Count(1))
	}
	return r
}

// Sequence returns a Reader for a sequence without a table of texts.
func Sequence(encoded string) Reader { return Reader{rest: encoded} }

// More reports whether anything is left to read.
func (r *Reader) More() bool { return r.rest != "" }

func (r *Reader) fail() { r.rest, r.failed = "", true }

// Uint reads a number.
func (r *Reader) Uint() uint64 {
	if rest := r.rest; rest != "" && rest[0] < 0x80 { // most numbers, in half the time
		r.rest = rest[1:]
		return uint64(rest[0])
	}
	n, size := binary.Uvarint([]byte(r.rest[:min(len(r.rest), binary.MaxVarintLen64)]))
	if size <= 0 {
		r.fail()
		return 0
	}
	r.rest = r.rest[size:]
	return n
}

// Index reads a number that must be below a limit.
func (r *Reader) Index(limit int) (n int, ok bool) {
	got := r.Uint()
	if got >= uint64(limit) || r.failed {
		r.fail()
		return 0, false
	}
	return int(got), true
}

// Count reads the length of a list whose items take at least so many bytes each.
func (r *Reader) Count(itemBytes int) int {
	n, _ := r.Index(len(r.rest)/itemBytes + 1)
	return n
}

// List is Count for a list whose items take some memory each when they are decoded. It reserves that.
func (r *Reader) List(itemBytes int, decodedBytes int64) int {
	n := r.Count(itemBytes)
	if !r.Reserve(int64(n) * decodedBytes) {
		return 0
	}
	return n
}

// Reserve charges memory for what is decoded. If the account has no room, that is an error of the Reader.
func (r *Reader) Reserve(bytes int64) (ok bool) {
	if !r.account.Try(bytes) {
		r.fail()
	}
	return !r.failed
}

// Bool reads what Writer.Bool has written.
func (r *Reader) Bool() bool { return r.Uint() != 0 }

// Float reads what Writer.Float has written.
func (r *Reader) Float() float64 { return math.Float64frombits(bits.ReverseBytes64(r.Uint())) }

// Fixed reads n bytes.
func (r *Reader) Fixed(n int) (b string) {
	if n > len(r.rest) {
		r.fail()
		return ""
	}
	b, r.rest = r.rest[:n], r.rest[n:]
	return b
}

// Text reads a text into each of some variables.
func (r *Reader) Text(into ...*string) {
	for _, s := range into {
		*s = ""
		n, ok := r.Index(len(r.texts))
		if ok {
			*s = r.texts[n]
		}
	}
}

// Close returns ErrCorrupt if something could not be read or reserved, or is left.
func (r *Reader) Close() error {
	if r.failed || r.rest != "" {
		return ErrCorrupt
	}
	return nil
}
