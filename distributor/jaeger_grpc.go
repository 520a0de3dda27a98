package distributor

import (
	"google.golang.org/grpc"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/clewtrace/clew/distributor/formats"
	"github.com/clewtrace/clew/storage/spanlimit"
)

// RegisterJaeger registers Jaeger's collector service with s, which must have been created with
// GRPCOptions.
func (d *Distributor) RegisterJaeger(s *grpc.Server) {
	d.register(s, &method{
		receiver: "jaeger_grpc", service: "jaeger.api_v2.CollectorService", name: "PostSpans", file: "collector.proto",
		signal: spansSignal, translate: d.limited(protobufLimiter(spanlimit.Jaeger), translationOf(formats.JaegerProto)), noPartialSuccess: true,
		answer: func(*Outcome) any { return new(emptypb.Empty) }, // PostSpansResponse is empty too
	})
}
