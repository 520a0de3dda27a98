package distributor

import (
	"context"
	"errors"
	"math"
	"net/http"
	"strconv"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/clewtrace/clew/distributor/otlpwire"
	"github.com/clewtrace/clew/internal/cluster/portion"
	"github.com/clewtrace/clew/storage/tenant/reasons"
)

// httpError is an error with an explicit HTTP status.
type httpError struct {
	code int
	st   *status.Status
}

func (e *httpError) Error() string { return e.st.Message() }

func badRequest(format string, args ...any) error {
	return &httpError{http.StatusBadRequest, status.Newf(codes.InvalidArgument, format, args...)}
}

// toStatus maps an error to a gRPC status, so that OTLP exporters retry temporary failures and drop
// requests that can never succeed.
func toStatus(err error) *status.Status {
	var r *portion.Refusal
	var he *httpError
	switch {
	case errors.As(err, &he):
		return he.st
	case errors.As(err, &r):
		// OTLP requires UNAVAILABLE for every kind of overload. Some exporters drop a request that gets
		// RESOURCE_EXHAUSTED.
		st := status.New(codes.Unavailable, r.Error())
		if with, derr := st.WithDetails(&errdetails.RetryInfo{RetryDelay: durationpb.New(r.RetryAfter)}); derr == nil {
			return with
		}
		return st
	case errors.Is(err, otlpwire.ErrMalformed):
		return status.New(codes.InvalidArgument, err.Error())
	case errors.Is(err, context.Canceled):
		return status.New(codes.Canceled, err.Error())
	case errors.Is(err, context.DeadlineExceeded):
		return status.New(codes.DeadlineExceeded, "push: "+err.Error())
	}
	if st, ok := status.FromError(err); ok {
		return st
	}
	return status.New(codes.Unavailable, err.Error())
}

// overloaded reports whether an error is a refusal caused by a limit or budget. Over HTTP such refusals
// get 429, and other refusals get 503.
func overloaded(err error) bool {
	var r *portion.Refusal
	if !errors.As(err, &r) {
		return false
	}
	switch r.Reason {
	case reasons.Starting, reasons.Stopping, reasons.Leaving, reasons.Owners, reasons.Quorum:
		return false
	}
	return true
}

func withCode(st *status.Status, code codes.Code) *status.Status {
	p := st.Proto()
	p.Code = int32(code)
	return status.FromProto(p)
}

// httpStatus is the HTTP status of a gRPC code, as OTLP exporters expect it.
func httpStatus(c codes.Code) int {
	switch c {
	case codes.OK:
		return http.StatusOK
	case codes.Canceled, codes.DeadlineExceeded, codes.Aborted, codes.OutOfRange, codes.Unavailable, codes.DataLoss:
		return http.StatusServiceUnavailable
	case codes.ResourceExhausted:
		return http.StatusTooManyRequests
	case codes.InvalidArgument:
		return http.StatusBadRequest
	case codes.Unauthenticated:
		return http.StatusUnauthorized
	case codes.PermissionDenied:
		return http.StatusForbidden
	case codes.Unimplemented:
		return http.StatusNotFound
	}
	return http.StatusInternalServerError
}

// retryAfter is the Retry-After header of a status, in whole seconds.
func retryAfter(st *status.Status) string {
	for _, d := range st.Details() {
		if info, ok := d.(*errdetails.RetryInfo); ok {
			return strconv.Itoa(max(1, int(math.Ceil(info.RetryDelay.AsDuration().Seconds()))))
		}
	}
	return ""
}
