package tempoapi

import (
	"context"
	"net/http"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/tempopb"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/storage/tenant"
)

// StreamingService is the gRPC service that streams results: new ones periodically, and the whole result
// at the end. Clients merge the messages and never drop results, so a message need not repeat earlier
// ones.
const StreamingService = "tempopb.StreamingQuerier"

// maxSingleMessage is just below gRPC's default limit for a received message, 4 MiB.
const maxSingleMessage = 4<<20 - 1<<10

// progressInterval is the minimum time between two partial results.
const progressInterval = 500 * time.Millisecond

// NewGRPCServer returns a server for StreamingService. Use it either on its own listener or behind an
// http.Server. A server that does both cannot stop gracefully.
func (a *API) NewGRPCServer(o ...grpc.ServerOption) *grpc.Server {
	s := frontend.NewGRPCServer(a.cfg, o...)
	desc := &grpc.ServiceDesc{ServiceName: StreamingService, HandlerType: (*any)(nil), Metadata: "tempo.proto"}
	for _, m := range []struct {
		name string
		req  *tempopb.Request
		ask  endpoint
		most int // the maximum message size
	}{
		{"Search", &tempopb.SearchRequest, search, frontend.MaxMessage},
		{"SearchTags", &tempopb.TagNamesRequest, tagNames, frontend.MaxMessage},
		{"SearchTagsV2", &tempopb.TagNamesRequest, tagNamesV2, frontend.MaxMessage},
		{"SearchTagValues", &tempopb.TagValuesRequest, tagValues, frontend.MaxMessage},
		{"SearchTagValuesV2", &tempopb.TagValuesRequest, tagValuesV2, frontend.MaxMessage},
		{"MetricsQueryRange", &tempopb.RangeRequest, metricsRange, frontend.MaxMessage},
		// Grafana shows only the last message of this method, so the result should fit in one.
		{"MetricsQueryInstant", &tempopb.InstantRequest, metricsInstant, maxSingleMessage},
	} {
		desc.Streams = append(desc.Streams, grpc.StreamDesc{StreamName: m.name, ServerStreams: true, Handler: a.stream(m.name, m.req, m.ask, m.most)})
	}
	s.RegisterService(desc, a)
	return s
}

// stream returns the gRPC handler of an endpoint. Answers longer than most are split into several messages.
func (a *api) stream(name string, fields *tempopb.Request, ask endpoint, most int) grpc.StreamHandler {
	return func(_ any, s grpc.ServerStream) error {
		req, err := a.fe.ReceiveRequest(s)
		if err != nil {
			return err
		}
		v, err := fields.Parameters(req)
		if err != nil {
			return status.Error(codes.InvalidArgument, err.Error())
		}
		return a.fe.CallGRPC(s.Context(), "tempo_grpc", name, v.Encode(), func(ctx context.Context) error {
			return a.send(ctx, s, most, func(progress func(tempopb.Answer)) (answer, error) {
				id, err := tenant.FromContext(ctx)
				if err != nil {
					panic(err) // Call puts it there
				}
				return a.run(ctx, ask, id, v, progress)
			})
		})
	}
}

// send runs ask, and sends new results while it runs, then the whole answer.
func (a *api) send(ctx context.Context, s grpc.ServerStream, most int, ask func(progress func(tempopb.Answer)) (answer, error)) error {
	out := tempopb.Stream{Max: most}
	last := a.now()
	var failed error // a send error, which also cancels the query's context
	got, err := ask(func(so tempopb.Answer) {
		if failed != nil || a.now().Sub(last) < progressInterval {
			return
		}
		failed = sendAll(ctx, s, out.Changes(so))
		last = a.now()
	})
	if err != nil {
		return err
	}
	if failed != nil {
		return failed
	}
	// Lists of tags have no place for what they lack, and the headers may have been sent with earlier results.
	h := http.Header{}
	frontend.SetCompleteness(h, &got.completeness.Completeness)
	if said := h.Get(frontend.CompletenessHeader); said != "" {
		s.SetTrailer(metadata.Pairs(frontend.CompletenessHeader, said))
	}
	return sendAll(ctx, s, out.Full(got))
}

func sendAll(ctx context.Context, s grpc.ServerStream, messages [][]byte) error {
	ctx, done := memory.Step(ctx)
	defer done()
	for _, m := range messages {
		if err := memory.Of(ctx).Keep(int64(cap(m))); err != nil {
			return err
		}
	}
	for _, m := range messages {
		if err := ctx.Err(); err != nil {
			return err
		}
		if err := s.SendMsg(m); err != nil {
			return err
		}
	}
	return nil
}
