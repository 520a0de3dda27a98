package relay

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/encoding"
	"google.golang.org/grpc/mem"
	"google.golang.org/grpc/status"
)

// request is the message of a call, as the client sent it.
type request struct {
	message
	encoding string // the name of its compression, if any
}

// transportStream is gRPC's stream below RecvMsg. That method would decompress a message, and buffer all of it before
// its size is known.
type transportStream interface {
	ReadMessageHeader([]byte) error
	Read(n int) (mem.BufferSlice, error)
	RecvCompress() string
	WriteStatus(*status.Status) error
}

// readRequest reads the only message of a call. The caller must free its data. Errors have a status.
func (r *relay) readRequest(ctx context.Context, memory *reservation) (_ *request, err error) {
	stream, ok := grpc.ServerTransportStreamFromContext(ctx).(transportStream)
	if !ok {
		return nil, status.Error(codes.Internal, "the gateway was built with a version of gRPC that it cannot use")
	}
	late := time.AfterFunc(r.readTimeout, func() { // this also ends the read
		_ = stream.WriteStatus(status.New(codes.DeadlineExceeded, "the request was not received within 2 minutes")) // the client may be gone
	})
	defer late.Stop()

	req := new(request)
	defer func() {
		if err != nil {
			req.data.Free()
		}
	}()
	var head [5]byte // whether the message is compressed, and its size
	if err := stream.ReadMessageHeader(head[:]); err != nil {
		return nil, readError(err)
	}
	if head[0] != 0 {
		req.encoding = stream.RecvCompress()
		if head[0] != 1 || req.encoding == "" || req.encoding == encoding.Identity {
			return nil, status.Error(codes.Internal, "the message's flag for compression does not match grpc-encoding")
		}
	}
	size := int(binary.BigEndian.Uint32(head[1:]))
	if size > r.MaxRequestBytes {
		return nil, status.Errorf(codes.ResourceExhausted, "the request has %d bytes, and the gateway takes %d: send smaller batches, or raise gateway.max_body_bytes", size, r.MaxRequestBytes)
	}
	for read := 0; read < size; {
		n := min(size-read, max(read, streamWindow)) // a size that a client only announces reserves little
		if err := memory.grow(n); err != nil {
			return nil, err
		}
		part, err := stream.Read(n)
		if err != nil {
			return nil, readError(err)
		}
		req.data = append(req.data, part...)
		read += n
	}
	switch err := stream.ReadMessageHeader(head[:]); {
	case err == nil:
		return nil, status.Error(codes.Internal, "the call has several messages: send one")
	case !errors.Is(err, io.EOF):
		return nil, readError(err)
	}
	return req, nil
}

// readError gives an error of a transportStream a status.
func readError(err error) error {
	if _, ok := status.FromError(err); ok {
		return err
	}
	return status.Errorf(codes.Internal, "read the request: %v", err)
}
