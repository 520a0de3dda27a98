package rpc

import (
	"context"
	"errors"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// Reason converts a gRPC status error to a plain error: a context error, or the message from the other
// process. It returns nil for nil.
func Reason(err error) error {
	s, ok := status.FromError(err)
	if err == nil || !ok {
		return err
	}
	switch s.Code() {
	case codes.DeadlineExceeded:
		return context.DeadlineExceeded
	case codes.Canceled:
		return context.Canceled
	case codes.Unimplemented:
		return errors.New("the other process does not know this request: update it to the version of this one")
	}
	return errors.New(s.Message())
}
