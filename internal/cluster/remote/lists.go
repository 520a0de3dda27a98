package remote

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/clewtrace/clew/storage/trace"
)

// errMessage reports an invalid message.
var errMessage = errors.New("message of another process")

func badMessage(format string, args ...any) error {
	return fmt.Errorf("%w: %s", errMessage, fmt.Sprintf(format, args...))
}

func put32[T ~uint32](list []T) []byte {
	out := make([]byte, 4*len(list))
	for i, v := range list {
		binary.LittleEndian.PutUint32(out[4*i:], uint32(v))
	}
	return out
}

func get32(b []byte) ([]uint32, error) {
	if len(b)%4 != 0 {
		return nil, badMessage("%d bytes are not a list of 4-byte numbers", len(b))
	}
	out := make([]uint32, len(b)/4)
	for i := range out {
		out[i] = binary.LittleEndian.Uint32(b[4*i:])
	}
	return out, nil
}

func put64[T ~uint64 | ~int64](list []T) []byte {
	out := make([]byte, 8*len(list))
	for i, v := range list {
		binary.LittleEndian.PutUint64(out[8*i:], uint64(v))
	}
	return out
}

func get64[T ~uint64 | ~int64](b []byte) ([]T, error) {
	if len(b)%8 != 0 {
		return nil, badMessage("%d bytes are not a list of 8-byte numbers", len(b))
	}
	out := make([]T, len(b)/8)
	for i := range out {
		out[i] = T(binary.LittleEndian.Uint64(b[8*i:]))
	}
	return out, nil
}

func putTraces(list []trace.ID) []byte {
	out := make([]byte, 0, len(trace.ID{})*len(list))
	for i := range list {
		out = append(out, list[i][:]...)
	}
	return out
}

func getTraces(b []byte) ([]trace.ID, error) {
	const size = len(trace.ID{})
	if len(b)%size != 0 {
		return nil, badMessage("%d bytes of trace IDs", len(b))
	}
	out := make([]trace.ID, len(b)/size)
	for i := range out {
		copy(out[i][:], b[i*size:])
	}
	return out, nil
}

func putSpans(list []trace.SpanID) []byte {
	out := make([]byte, 0, idSize*len(list))
	for i := range list {
		out = append(out, list[i][:]...)
	}
	return out
}

func getSpans(b []byte) ([]trace.SpanID, error) {
	if len(b)%idSize != 0 {
		return nil, badMessage("%d bytes of span IDs", len(b))
	}
	out := make([]trace.SpanID, len(b)/idSize)
	for i := range out {
		copy(out[i][:], b[i*idSize:])
	}
	return out, nil
}
