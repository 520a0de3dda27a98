package deletions

import (
	"context"
	"math"
	"net/http"
	"strconv"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/clewtrace/clew/storage/deletion"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// TempoService is the gRPC service that has SubmitRedaction. Its other methods serve Tempo's own workers.
const TempoService = "tempopb.BackendScheduler"

// The fields of SubmitRedactionRequest.
const (
	fieldTenant, fieldTraceIDs, fieldSelector, fieldMode, fieldStart, fieldEnd = 1, 2, 3, 4, 5, 6

	modeDryRun = 1
)

// RegisterTempo adds SubmitRedaction to a server of frontend.NewGRPCServer, and returns the server.
func (a *API) RegisterTempo(s *grpc.Server) *grpc.Server {
	s.RegisterService(&grpc.ServiceDesc{ServiceName: TempoService, HandlerType: (*any)(nil), Metadata: "backendwork.proto",
		Methods: []grpc.MethodDesc{{MethodName: "SubmitRedaction", Handler: func(_ any, ctx context.Context, receive func(any) error, _ grpc.UnaryServerInterceptor) (any, error) {
			var request []byte
			if err := receive(&request); err != nil {
				return nil, err
			}
			response, err := a.submitRedaction(ctx, request)
			if err != nil {
				code, message := a.statusOf(ctx, err)
				return nil, status.Error(grpcCode(code), message)
			}
			return response, nil
		}}}}, a)
	return s
}

func grpcCode(code int) codes.Code {
	switch code {
	case http.StatusBadRequest:
		return codes.InvalidArgument
	case http.StatusUnauthorized:
		return codes.Unauthenticated
	case http.StatusForbidden:
		return codes.PermissionDenied
	case http.StatusConflict:
		return codes.FailedPrecondition
	case http.StatusTooManyRequests:
		return codes.ResourceExhausted
	case http.StatusServiceUnavailable:
		return codes.Unavailable
	}
	return codes.Internal
}

func (a *API) submitRedaction(ctx context.Context, request []byte) ([]byte, error) {
	md, _ := metadata.FromIncomingContext(ctx)
	address := "an unknown address"
	if p, ok := peer.FromContext(ctx); ok && p.Addr != nil {
		address = hostOf(p.Addr.String())
	}
	c, err := a.callerOf(md.Get, address)
	if err != nil {
		return nil, err
	}
	r, err := a.submit(ctx, c, func() (*Request, error) {
		q, named, err := decodeRedaction(request)
		// Behind a gateway the message has the tenant's name, which may differ from its ID.
		if err == nil && named != "" && named != string(c.tenant) && a.o.Multitenancy && c.user == "" {
			err = badRequest("tenant_id is %.150q, but %s names the tenant %q", named, tenant.Header, c.tenant)
		}
		if !a.o.Multitenancy && c.user == "" && (c.org == "" || c.org == string(tenant.Single)) {
			c.org = named
		}
		return q, err
	})
	if err != nil {
		return nil, err
	}
	wait := defaultWait
	if deadline, ok := ctx.Deadline(); ok { // the client must get the ID
		wait = min(wait, time.Until(deadline)/2)
	}
	if r = a.await(ctx, c, r, wait); r.State == deletion.Failed {
		return nil, badRequest("%s", r.Error)
	}
	response := protowire.AppendString(protowire.AppendTag(nil, 1, protowire.BytesType), r.ID.String()) // batch_id
	return protowire.AppendVarint(protowire.AppendTag(response, 2, protowire.VarintType), 1), nil       // jobs_created
}

// decodeRedaction reads a SubmitRedactionRequest. It refuses unknown fields, because one that a later client
// sends could narrow what is to be deleted.
func decodeRedaction(b []byte) (q *Request, tenantID string, err error) {
	q = &Request{overlap: true}
	seen := map[protowire.Number]bool{}
	err = eachField(b, func(num protowire.Number, n uint64, data []byte) (err error) {
		if seen[num] && num != fieldTraceIDs {
			return badRequest("field %d of the request is given twice", num)
		}
		seen[num] = true
		switch isBytes := data != nil; {
		case num == fieldTenant && isBytes:
			tenantID = string(data)
		case num == fieldTraceIDs && isBytes:
			if len(data) == 0 || len(data) > len(trace.ID{}) {
				return badRequest("trace_ids: an ID has %d bytes, want at most 16", len(data))
			}
			var id trace.ID
			copy(id[len(id)-len(data):], data)
			q.TraceIDs = append(q.TraceIDs, id.String())
		case num == fieldSelector && isBytes:
			q.Query, err = decodeSelector(data)
		case num == fieldMode && !isBytes:
			if q.DryRun = n == modeDryRun; n > modeDryRun {
				return badRequest("mode %d is not supported: want 0 (apply) or 1 (dry run)", n)
			}
		case (num == fieldStart || num == fieldEnd) && !isBytes && n > math.MaxInt64:
			return badRequest("start_time_unix_nano and end_time_unix_nano must not be negative")
		case num == fieldStart && !isBytes && (n == 1 || n == uint64(time.Second)):
			// tempo-cli needs both bounds, so the first nanosecond or second stands for the beginning.
		case num == fieldStart && !isBytes:
			q.Start, err = timeOf("start_time_unix_nano", n, 0)
		case num == fieldEnd && !isBytes:
			q.End, err = timeOf("end_time_unix_nano", n, 1) // Tempo includes the end
		default:
			return badRequest("field %d of the request is not supported", num)
		}
		return err
	})
	return q, tenantID, err
}

// decodeSelector returns the query of a selector. An empty selector is an empty query, not an absent one.
func decodeSelector(b []byte) (*string, error) {
	var query []byte
	err := eachField(b, func(num protowire.Number, _ uint64, text []byte) error {
		if num != 1 || text == nil || query != nil {
			return badRequest("query: field %d of the selector is not supported, or is given twice", num)
		}
		query = text
		return nil
	})
	return new(string(query)), err
}

// timeOf returns the Time for a field with Unix nanoseconds, of which 0 means none.
func timeOf(field string, nanos, plus uint64) (Time, error) {
	if nanos == 0 {
		return "", nil
	}
	// Smaller numbers are times in another unit, which readTime recognizes by their size.
	if byMagnitude, ok := readTime(strconv.FormatUint(nanos, 10), time.Time{}); !ok || byMagnitude != nanos {
		other := "a number in another unit"
		if ok {
			other = timeText(byMagnitude) + " in a larger unit"
		}
		return "", badRequest("%s: %d is ambiguous: it can mean %s in nanoseconds or %s; send a time after 1973 in nanoseconds", field, nanos, timeText(nanos), other)
	}
	latest := time.Date(2261, time.January, 1, 0, 0, 0, 0, time.UTC)
	return Time(time.Unix(0, int64(min(nanos+plus, uint64(latest.UnixNano())))).UTC().Format(time.RFC3339Nano)), nil
}

// eachField calls f with the value of each field: n for a number, and otherwise data, which is not nil.
func eachField(b []byte, f func(num protowire.Number, n uint64, data []byte) error) error {
	for len(b) > 0 {
		num, kind, size := protowire.ConsumeField(b)
		if size < 0 {
			return badRequest("the request is not a protobuf message")
		}
		_, _, tag := protowire.ConsumeTag(b)
		var n uint64
		var data []byte
		switch kind {
		case protowire.VarintType:
			n, _ = protowire.ConsumeVarint(b[tag:])
		case protowire.Fixed64Type:
			n, _ = protowire.ConsumeFixed64(b[tag:])
		case protowire.BytesType:
			data, _ = protowire.ConsumeBytes(b[tag:])
		default:
			return badRequest("field %d of the request is not supported", num)
		}
		if err := f(num, n, data); err != nil {
			return err
		}
		b = b[size:]
	}
	return nil
}
