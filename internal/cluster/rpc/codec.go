package rpc

import (
	"google.golang.org/grpc/encoding"
	"google.golang.org/grpc/encoding/proto" // the codec that ours stands in for
	"google.golang.org/grpc/mem"
)

// Message is a protobuf message that encodes and decodes itself, to avoid copying large fields. All other
// messages use the standard protobuf codec.
type Message interface {
	// Wire returns the encoded message. gRPC frees the buffers after sending them.
	Wire() (mem.BufferSlice, error)
	// Parse decodes a message. It takes ownership of b, which must eventually be freed.
	Parse(b mem.Buffer) error
}

type codec struct {
	encoding.CodecV2
	buffers *Buffers
}

// Name implements encoding.CodecV2. The wire format is the same as the standard protobuf codec's.
func (codec) Name() string { return proto.Name }

func (c codec) Marshal(v any) (mem.BufferSlice, error) {
	if m, ok := v.(Message); ok {
		return m.Wire()
	}
	return c.CodecV2.Marshal(v)
}

func (c codec) Unmarshal(data mem.BufferSlice, v any) error {
	if m, ok := v.(Message); ok {
		return m.Parse(data.MaterializeToBuffer(c.buffers))
	}
	return c.CodecV2.Unmarshal(data, v)
}
