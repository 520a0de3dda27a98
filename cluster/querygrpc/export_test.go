package querygrpc

import (
	"context"

	"google.golang.org/grpc"

	"github.com/clewtrace/clew/engine/wire"
)

// Raw sends a request as it is.
func Raw(ctx context.Context, conn grpc.ClientConnInterface, method string, req []byte) error {
	_, err := ask[any](ctx, &Client{"x", conn, 1 << 20}, method, "a", req, func(*any) {})
	return err
}

// Decode decodes a wire message.
func Decode(b []byte, v any) error { return wire.Decoding.Unmarshal(b, v) }
