package rpc

import (
	"context"
	"strconv"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/clewtrace/clew/storage/versions"
)

// versionKey is the metadata key for the message version of a call. A call without it has version 1.
const versionKey = "clew-version"

// named adds the message version that this process sends to the outgoing metadata of ctx.
func (n *Net) named(ctx context.Context) context.Context {
	if v := n.version(); v > 1 {
		return metadata.AppendToOutgoingContext(ctx, versionKey, strconv.Itoa(v))
	}
	return ctx
}

func (n *Net) nameUnary(ctx context.Context, method string, req, reply any, cc *grpc.ClientConn, invoke grpc.UnaryInvoker, opts ...grpc.CallOption) error {
	return invoke(n.named(ctx), method, req, reply, cc, opts...)
}

func (n *Net) nameStream(ctx context.Context, desc *grpc.StreamDesc, cc *grpc.ClientConn, method string, stream grpc.Streamer, opts ...grpc.CallOption) (grpc.ClientStream, error) {
	return stream(n.named(ctx), desc, cc, method, opts...)
}

// check rejects a call whose message version is invalid or newer than this process can read.
func check(ctx context.Context) error {
	named := metadata.ValueFromIncomingContext(ctx, versionKey)
	if len(named) == 0 {
		return nil
	}
	newest := versions.Newest().RPC
	if v, err := strconv.Atoi(named[0]); err != nil || v > newest {
		return status.Errorf(codes.FailedPrecondition, "messages of version %.20s, and the process that was asked reads up to %d: update it", named[0], newest)
	}
	return nil
}

func checkUnary(ctx context.Context, req any, _ *grpc.UnaryServerInfo, handle grpc.UnaryHandler) (any, error) {
	if err := check(ctx); err != nil {
		return nil, err
	}
	return handle(ctx, req)
}

func checkStream(srv any, s grpc.ServerStream, _ *grpc.StreamServerInfo, handle grpc.StreamHandler) error {
	if err := check(s.Context()); err != nil {
		return err
	}
	return handle(srv, s)
}
