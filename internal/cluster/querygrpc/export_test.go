package querygrpc

import (
	"context"

	"google.golang.org/grpc"

	"github.com/clewtrace/clew/internal/engine/call"
	"github.com/clewtrace/clew/internal/engine/wire"
)

// Raw sends a request as it is.
func Raw(ctx context.Context, conn grpc.ClientConnInterface, method string, req []byte) error {
	_, err := NewClient("x", conn, 1<<20).exchange(ctx, call.Call{Kind: call.Defined()[method], Tenant: "a"}, method, req)
	return err
}

// Decode decodes a wire message.
func Decode(b []byte, v any) error { return wire.Decoding.Unmarshal(b, v) }
