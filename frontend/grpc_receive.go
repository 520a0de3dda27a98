package frontend

import (
	"encoding/binary"
	"io"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/encoding"
	"google.golang.org/grpc/mem"
	"google.golang.org/grpc/status"
)

// maxGRPCRequest is the size of the largest request message.
func (c *Config) maxGRPCRequest() int { return max(MaxMessage, int(c.MaxURLBytes)) }

// messageReader is the part of gRPC's transport stream that reads messages.
type messageReader interface {
	ReadMessageHeader(header []byte) error
	Read(n int) (mem.BufferSlice, error)
	RecvCompress() string
}

// ReceiveRequest reads the request message of a call to a server of NewGRPCServer. Errors have a status.
//
// For a message above the limit, ServerStream.RecvMsg sends a status of its own before it returns, and
// that status cannot name the configuration key. So this function reads from the transport.
func (f *Frontend) ReceiveRequest(s grpc.ServerStream) (request []byte, err error) {
	stream, ok := grpc.ServerTransportStreamFromContext(s.Context()).(messageReader)
	if !ok {
		err = s.RecvMsg(&request)
		return request, err
	}
	most := f.cfg.maxGRPCRequest()
	tooLong := func() error {
		return status.Errorf(codes.ResourceExhausted, "the request is too long: at most %d bytes are accepted over gRPC (frontend.max_url_bytes, and 1MiB at least)", most)
	}
	var header [5]byte // the compression flag and the length
	if err := stream.ReadMessageHeader(header[:]); err != nil {
		return nil, readError(err)
	}
	length := binary.BigEndian.Uint32(header[1:])
	if int64(length) > int64(most) {
		return nil, tooLong()
	}
	data, err := stream.Read(int(length))
	if err != nil {
		return nil, readError(err)
	}
	defer data.Free()
	if header[0] == 0 {
		return data.Materialize(), nil
	}
	compressor := encoding.GetCompressor(stream.RecvCompress())
	if compressor == nil {
		return nil, status.Error(codes.Internal, "the request is compressed, and grpc-encoding does not say how")
	}
	compressed := data.Reader()
	defer compressed.Close()
	plain, err := compressor.Decompress(compressed)
	if err != nil {
		return nil, readError(err)
	}
	if c, ok := plain.(io.Closer); ok {
		defer c.Close() // decompressors are pooled, and their number is limited
	}
	if request, err = io.ReadAll(io.LimitReader(plain, int64(most)+1)); err != nil {
		return nil, readError(err)
	}
	if len(request) > most {
		return nil, tooLong()
	}
	return request, nil
}

func readError(err error) error {
	if _, ok := status.FromError(err); ok {
		return err
	}
	return status.Errorf(codes.Internal, "read the request: %v", err)
}
