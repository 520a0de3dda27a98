package trace

import (
	"encoding/binary"
	"io"
)

// Wire returns the trace as OTLP TracesData: one resource_spans for each resource, one scope_spans in
// it for each scope.
func (t *Trace) Wire() []byte {
	return t.encode(make([]byte, 0, t.WireSize()), func(b []byte) []byte { return b })
}

// writtenAtOnce is about how many bytes WriteTo passes on together.
const writtenAtOnce = 64 << 10

// WriteTo writes what Wire returns, without holding all of it.
func (t *Trace) WriteTo(w io.Writer) (written int64, err error) {
	write := func(b []byte) []byte {
		if err == nil {
			var n int
			n, err = w.Write(b)
			written += int64(n)
		}
		return b[:0]
	}
	write(t.encode(make([]byte, 0, min(t.WireSize(), 2*writtenAtOnce)), func(b []byte) []byte {
		if len(b) < writtenAtOnce {
			return b
		}
		return write(b)
	}))
	return written, err
}

// WireSize is the length of what Wire returns.
func (t *Trace) WireSize() (size int) {
	for r := range t.Resources {
		size += fieldSize(t.resourceSize(r))
	}
	return size
}

// encode appends the trace to dst. After each span it calls drain and continues with the buffer that drain
// returns.
func (t *Trace) encode(dst []byte, drain func([]byte) []byte) []byte {
	for r, res := range t.Resources {
		dst = append(appendHeader(dst, 1, t.resourceSize(r)), res.Raw...)
		for s := res.First; s < res.End; s++ {
			scope := &t.Scopes[s]
			dst = append(appendHeader(dst, 2, t.scopeSize(int(s))), scope.Raw...)
			for i := scope.First; i < scope.End; i++ {
				dst = drain(appendMessageField(dst, 2, t.Spans[i].Raw))
			}
		}
	}
	return dst
}

func (t *Trace) resourceSize(r int) int {
	res := &t.Resources[r]
	size := len(res.Raw)
	for s := res.First; s < res.End; s++ {
		size += fieldSize(t.scopeSize(int(s)))
	}
	return size
}

func (t *Trace) scopeSize(s int) int {
	scope := &t.Scopes[s]
	size := len(scope.Raw)
	for i := scope.First; i < scope.End; i++ {
		size += fieldSize(len(t.Spans[i].Raw))
	}
	return size
}

// appendHeader appends tag and length of a length-delimited field with a
// number below 16.
func appendHeader(dst []byte, num byte, length int) []byte {
	return binary.AppendUvarint(append(dst, num<<3|2), uint64(length))
}

// fieldSize is the size of a field of n bytes with its header.
func fieldSize(n int) int {
	size := 2 + n
	for v := n; v >= 0x80; v >>= 7 {
		size++
	}
	return size
}
