package jaegerapi

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/jaegertracing/jaeger-idl/model/v1"
	"github.com/jaegertracing/jaeger-idl/proto-gen/api_v2"
	"google.golang.org/grpc"
	"google.golang.org/grpc/health"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// The services of Jaeger's query API over gRPC.
const (
	ServiceV2             = "jaeger.api_v2.QueryService"
	ServiceV3             = "jaeger.api_v3.QueryService"
	ServiceV3Capabilities = "jaeger.api_v3.Capabilities"
)

// The services of Jaeger's remote storage API.
const (
	ServiceTraceReader         = "jaeger.storage.v2.TraceReader"
	ServiceDependencyReader    = "jaeger.storage.v2.DependencyReader"
	ServiceStorageCapabilities = "jaeger.storage.v2.Capabilities"
)

// call is a gRPC request. All methods are registered as streams, because on the wire a unary method is a
// stream with one message.
type call struct {
	*api
	ctx    context.Context
	tenant tenant.ID
	req    []byte
	stream grpc.ServerStream
}

// message is a gogo/protobuf message, which Jaeger uses. The gRPC codec does not support these messages,
// so they are sent as bytes.
type message interface {
	Marshal() ([]byte, error)
	Unmarshal([]byte) error
}

// unmarshal reads the request.
func (c *call) unmarshal(m message) error { return unmarshal(c.req, m) }

func unmarshal(b []byte, m message) error {
	if err := m.Unmarshal(b); err != nil {
		return &frontend.Error{Code: http.StatusBadRequest, Msg: "read the request: " + err.Error()}
	}
	return nil
}

func (c *call) send(m message) error {
	b, err := m.Marshal()
	if err != nil {
		return err
	}
	return c.sendBytes(b)
}

func (c *call) sendBytes(b []byte) error {
	if err := c.ctx.Err(); err != nil {
		return err
	}
	return c.stream.SendMsg(b)
}

// sendCompleteness sends the headers of frontend.SetCompleteness as metadata.
func (c *call) sendCompleteness(on *storage.Completeness) error {
	h := http.Header{}
	frontend.SetCompleteness(h, on)
	return c.setHeader(h)
}

// setHeader adds HTTP headers to the response metadata.
func (c *call) setHeader(h http.Header) error {
	md := metadata.MD{}
	for name, v := range h {
		md.Append(strings.ToLower(name), v...)
	}
	return c.stream.SetHeader(md)
}

// reply sends the response of a unary method.
func (c *call) reply(m message, on *storage.Completeness) error {
	if err := c.sendCompleteness(on); err != nil {
		return err
	}
	return c.send(m)
}

// NewGRPCServer returns a gRPC server for both versions of the query API, and for the storage API.
func (a *API) NewGRPCServer(o ...grpc.ServerOption) *grpc.Server {
	s := frontend.NewGRPCServer(a.cfg, o...)
	well := health.NewServer()
	healthpb.RegisterHealthServer(s, well)
	for service, methods := range map[string]map[string]func(*call) error{
		ServiceV2: {
			"GetTrace": (*call).traceV2, "FindTraces": (*call).tracesV2, "ArchiveTrace": (*call).archiveV2,
			"GetServices": (*call).services, "GetOperations": (*call).operationsV2, "GetDependencies": (*call).dependencies,
		},
		ServiceV3: {
			"GetTrace": (*call).traceV3, "FindTraces": (*call).tracesV3, "FindTraceSummaries": (*call).summariesV3,
			"GetServices": (*call).services, "GetOperations": (*call).operationsV3, "GetDependencies": (*call).dependencies,
			"GetTraces": (*call).tracesByIDV3, "FindSpans": (*call).spans,
		},
		ServiceTraceReader: {
			"GetTraces": (*call).storedTraces, "FindTraces": (*call).findStored, "FindTraceSummaries": (*call).storedSummaries,
			"FindTraceIDs": (*call).storedIDs, "FindSpans": (*call).spans, "GetServices": (*call).services, "GetOperations": (*call).operationsV3,
		},
		ServiceDependencyReader: {"GetDependencies": (*call).dependencies},
	} {
		desc := &grpc.ServiceDesc{ServiceName: service, HandlerType: (*any)(nil)}
		for name, do := range methods {
			desc.Streams = append(desc.Streams, grpc.StreamDesc{StreamName: name, ServerStreams: true, Handler: a.method(service+"/"+name, do)})
		}
		s.RegisterService(desc, a)
		well.SetServingStatus(service, healthpb.HealthCheckResponse_SERVING)
	}
	for _, service := range []string{ServiceV3Capabilities, ServiceStorageCapabilities} {
		s.RegisterService(&grpc.ServiceDesc{ServiceName: service, HandlerType: (*any)(nil),
			Streams: []grpc.StreamDesc{{StreamName: "GetCapabilities", ServerStreams: true, Handler: a.capabilities}}}, a)
		well.SetServingStatus(service, healthpb.HealthCheckResponse_SERVING)
	}
	return s
}

func (a *api) method(name string, do func(*call) error) grpc.StreamHandler {
	return func(_ any, s grpc.ServerStream) error {
		req, err := a.fe.ReceiveRequest(s)
		if err != nil {
			return err
		}
		return a.fe.CallGRPC(s.Context(), "jaeger_grpc", name, "", func(ctx context.Context) error {
			id, err := tenant.FromContext(ctx)
			if err != nil {
				panic(err) // CallGRPC puts it there
			}
			return do(&call{a, ctx, id, req, s})
		})
	}
}

// nanos converts t to Unix nanoseconds. It returns 0 if t is unset or out of range.
func nanos(t time.Time) uint64 {
	if t.Unix() < 0 || t.Year() > 2261 {
		return 0
	}
	return uint64(t.UnixNano())
}

// parameters parses a FindTracesRequest of api_v2. The other APIs add fields to it.
func (c *call) parameters(b []byte) (*api_v2.TraceQueryParameters, request, error) {
	var r request
	var m api_v2.FindTracesRequest
	if err := unmarshal(b, &m); err != nil {
		return nil, r, err
	}
	p := m.Query
	if p == nil {
		return nil, r, frontend.BadParam("query", "is required")
	}
	q := &r.query
	q.Service, q.Operation, r.raw = p.ServiceName, p.OperationName, p.RawTraces
	q.Start, q.End = nanos(p.StartTimeMin), nanos(p.StartTimeMax)
	q.MinDuration, q.MaxDuration = p.DurationMin, p.DurationMax
	switch {
	case q.End != 0 && q.End < q.Start:
		return nil, r, frontend.BadParam("start_time_max", "is before start_time_min")
	case q.MinDuration < 0, q.MaxDuration < 0:
		return nil, r, frontend.BadParam("duration_min", "and duration_max cannot be negative")
	case q.MaxDuration != 0 && q.MaxDuration < q.MinDuration:
		return nil, r, frontend.BadParam("duration_max", "%s is less than duration_min, which is %s", q.MaxDuration, q.MinDuration)
	case p.SearchDepth < 0:
		return nil, r, frontend.BadParam("search_depth", "%d: want a positive number", p.SearchDepth)
	}
	if q.End == 0 {
		q.End = frontend.OpenEnd(uint64(c.now().UnixNano()), c.now())
	} else {
		q.End++ // the request's end is inclusive
	}
	for k, v := range p.Tags {
		q.Tags = append(q.Tags, storage.Tag{Key: k, Value: v})
	}
	if r.limit = min(int(p.SearchDepth), c.cfg.MaxResults); r.limit == 0 {
		r.limit = min(defaultLimit, c.cfg.MaxResults)
	}
	return p, r, nil
}

// found returns the traces that a request names or searches for, and sends their completeness. It omits
// those that are unknown, or were deleted after the search.
func (c *call) found(r request) ([]*trace.Trace, storage.Completeness, error) {
	whole, _, on, err := c.find(c.ctx, c.tenant, r)
	if err != nil {
		return nil, on, err
	}
	return slices.DeleteFunc(whole, func(t *trace.Trace) bool { return t == nil }), on, c.sendCompleteness(&on)
}

// sendFound calls send with each trace that a search finds.
func (c *call) sendFound(r request, send func(*trace.Trace, bool) error) error {
	whole, _, err := c.found(r)
	for i := 0; i < len(whole) && err == nil; i++ {
		err = send(whole[i], r.raw)
		whole[i] = nil // free memory
	}
	return err
}

// requestedIDs returns the trace IDs of a GetTracesRequest. They are text in api_v3, and bytes in the
// storage API.
func (c *call) requestedIDs() ([][]byte, error) {
	list, _, err := cutFields(c.req, 1)
	if len(list) > c.cfg.MaxTraceIDs {
		return nil, frontend.BadParam("trace_ids", "%d IDs, at most %d are accepted (frontend.max_trace_ids)", len(list), c.cfg.MaxTraceIDs)
	}
	for i := 0; i < len(list) && err == nil; i++ {
		list[i], _, err = cutField(list[i], 1)
	}
	return list, err
}

// sendTrace calls send with the requested trace. It ignores the request's time range and always returns
// the whole trace.
func (c *call) sendTrace(id trace.ID, raw bool, send func(*trace.Trace, bool) error) error {
	t, on, err := c.q.Trace(c.ctx, c.tenant, id, storage.TimeRange{})
	if err != nil {
		return err
	}
	if err := c.sendCompleteness(&on); err != nil {
		return err
	}
	if t == nil {
		return frontend.NotFoundError(&on)
	}
	return send(t, raw)
}

func (c *call) services() error {
	list, on, err := c.q.Services(c.ctx, c.tenant)
	if err != nil {
		return err
	}
	return c.reply(&api_v2.GetServicesResponse{Services: validAll(list)}, &on)
}

func (c *call) operations() ([]operation, storage.Completeness, error) {
	var m api_v2.GetOperationsRequest
	if err := c.unmarshal(&m); err != nil {
		return nil, storage.Completeness{}, err
	}
	if m.Service == "" {
		return nil, storage.Completeness{}, frontend.BadParam("service", "is required")
	}
	list, on, err := c.q.Operations(c.ctx, c.tenant, m.Service)
	return listOperations(list, strings.ToLower(m.SpanKind), ""), on, err
}

// linksKey is the request metadata for the parameter links, for which Jaeger's message has no field.
const linksKey = "clew-links"

func (c *call) dependencies() error {
	var m api_v2.GetDependenciesRequest
	if err := c.unmarshal(&m); err != nil {
		return err
	}
	if m.StartTime.IsZero() || m.EndTime.IsZero() {
		return frontend.BadParam("start_time", "and end_time are required")
	}
	links := strings.Join(metadata.ValueFromIncomingContext(c.ctx, linksKey), ",")
	got, err := c.graphBetween(c.ctx, c.tenant, nanos(m.StartTime), nanos(m.EndTime), links)
	if err != nil {
		return err
	}
	out := &api_v2.GetDependenciesResponse{}
	for _, d := range c.fe.Dependencies(c.ctx, got) {
		out.Dependencies = append(out.Dependencies, model.DependencyLink{Parent: valid(d.Parent), Child: valid(d.Child), CallCount: d.Calls})
	}
	h := http.Header{}
	got.SetLookback(h)
	if err := c.setHeader(h); err != nil {
		return err
	}
	return c.reply(out, &got.Completeness)
}
