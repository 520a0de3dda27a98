package drive

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"time"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/clewtrace/clew/internal/retryafter"
	"github.com/clewtrace/clew/internal/wait"
)

// The backoff between attempts, unless the server requests a delay.
const (
	firstBackoff = 100 * time.Millisecond
	maxBackoff   = 5 * time.Second
)

// refusal is the error for a request that the server did not accept.
type refusal struct {
	err       error
	retryable bool
	after     time.Duration // the delay that the server requests, or 0
}

func (r *refusal) Error() string { return r.err.Error() }
func (r *refusal) Unwrap() error { return r.err }

// retrying calls attempt until it succeeds, its error is not retryable, RetryFor has passed, or ctx is
// done.
func retrying(ctx context.Context, t *Target, m *Meter, attempt func(context.Context) (rejected int64, message string, err error)) error {
	deadline := time.Now().Add(t.RetryFor)
	backoff := wait.Backoff{First: firstBackoff, Max: maxBackoff}
	for {
		attemptCtx, cancel := context.WithTimeout(ctx, t.Timeout)
		began := time.Now()
		rejected, message, err := attempt(attemptCtx)
		cancel()
		m.attempt(time.Since(began), rejected, message, err)
		if err == nil {
			return nil
		}
		var no *refusal
		if !errors.As(err, &no) || !no.retryable {
			return err
		}
		pause := no.after
		if pause == 0 {
			mean := backoff.Next()
			pause = mean/2 + rand.N(mean)
		}
		if time.Now().Add(pause).After(deadline) {
			return fmt.Errorf("refused for %v: %w", t.RetryFor, err)
		}
		if !wait.Sleep(ctx, pause) {
			return err
		}
	}
}

// refusedGRPC classifies a gRPC error according to the OTLP specification.
func refusedGRPC(err error) *refusal {
	s := status.Convert(err)
	no := &refusal{err: err}
	told := false
	for _, d := range s.Details() {
		if info, ok := d.(*errdetails.RetryInfo); ok {
			no.after, told = info.GetRetryDelay().AsDuration(), true
		}
	}
	switch s.Code() {
	case codes.Canceled, codes.DeadlineExceeded, codes.Aborted, codes.OutOfRange, codes.Unavailable, codes.DataLoss:
		no.retryable = true
	case codes.ResourceExhausted:
		no.retryable = told
	}
	return no
}

// refusedHTTP classifies a non-2xx response. body is its text.
func refusedHTTP(code int, h http.Header, body string) *refusal {
	no := &refusal{err: fmt.Errorf("HTTP %d %s: %s", code, http.StatusText(code), body)}
	switch code {
	case http.StatusTooManyRequests, http.StatusBadGateway, http.StatusServiceUnavailable, http.StatusGatewayTimeout:
		no.retryable = true
	}
	no.after = retryafter.Delay(h, 24*time.Hour) // RetryFor is the bound that matters
	return no
}
