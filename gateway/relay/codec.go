package relay

import (
	"io"

	"google.golang.org/grpc/encoding/proto"
	"google.golang.org/grpc/mem"
)

// message is a request or a response that is not decoded.
type message struct{ data mem.BufferSlice }

// codec passes the bytes of a *message.
type codec struct{}

func (codec) Name() string { return proto.Name }

func (codec) Marshal(v any) (mem.BufferSlice, error) {
	data := v.(*message).data
	data.Ref() // gRPC frees what it has sent
	return data, nil
}

// Unmarshal copies the bytes, so that they need not be freed.
func (codec) Unmarshal(data mem.BufferSlice, v any) error {
	v.(*message).data = mem.BufferSlice{mem.SliceBuffer(data.Materialize())}
	return nil
}

// precompressed is the grpc.Compressor for requests that are already compressed with the encoding that it names.
type precompressed string

func (p precompressed) Type() string { return string(p) }

func (precompressed) Do(w io.Writer, compressed []byte) error {
	_, err := w.Write(compressed)
	return err
}
