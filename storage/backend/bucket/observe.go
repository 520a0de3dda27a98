package bucket

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/clewtrace/clew/storage/backend"
)

// Protocol describes the requests and responses of a provider.
type Protocol struct {
	// Operation returns the value of the operation label for a request.
	Operation func(*http.Request) string
	// Inspect returns the kind of a response, nil for success. It returns an error if the response shows a
	// failure that the provider's SDK would miss. It may replace the body.
	Inspect func(op string, r *http.Request, res *http.Response) (*Kind, error)
}

// Observe returns an http.RoundTripper that passes requests to next. It counts and times every request, cancels
// transfers that stall, and honours Retry-After.
func (c *Client) Observe(next http.RoundTripper, p Protocol) http.RoundTripper {
	return Holding{&observer{c, p, next}}
}

type observer struct {
	*Client
	Protocol
	next http.RoundTripper
}

// RoundTrip implements http.RoundTripper.
func (o *observer) RoundTrip(r *http.Request) (*http.Response, error) {
	op, tenant := o.Operation(r), tenantOf(r.Context())
	ctx, cancel := context.WithCancelCause(r.Context())
	watch := time.AfterFunc(time.Hour, func() { cancel(errStalled) })
	watch.Stop()
	r = r.WithContext(ctx)
	if r.Body != nil && r.Body != http.NoBody {
		r.Body = &requestBody{ReadCloser: r.Body, o: o, bytes: o.Metrics.written.WithLabelValues(op, tenant), watch: watch, left: cmp.Or(r.ContentLength, -1)}
	}
	began := time.Now()
	res, err := o.next.RoundTrip(r)
	watch.Stop()
	if err != nil {
		err = reason(ctx, err)
		cancel(nil)
		o.Metrics.request(op, tenant, time.Since(began), o.kindOf(err))
		return nil, err
	}
	o.noteDate(res, began)
	k := KindOfStatus(res.StatusCode)
	end := func(err error) {
		watch.Stop()
		cancel(nil)
		if err != nil {
			k = o.kindOf(err)
		}
		o.Metrics.request(op, tenant, time.Since(began), k)
	}
	body := &responseBody{ReadCloser: res.Body, o: o, bytes: o.Metrics.read.WithLabelValues(op, tenant), ctx: ctx, watch: watch, end: end}
	res.Body = body
	if r.Method == http.MethodPut && res.StatusCode == http.StatusPreconditionFailed {
		// A server that has not read the rejected body may close the connection silently, as MinIO does, and the
		// next request on it would fail. Cancelling the request discards the connection, whereas closing the body
		// would drain it and return the connection to the pool. The status code is all that the caller needs.
		end(nil)
		res.Body, res.ContentLength = http.NoBody, 0
		return res, nil
	}
	k, err = o.Inspect(op, r, res)
	if err != nil {
		body.err = err
		body.Close()
		return nil, err
	}
	return res, nil
}

// Fits reports whether the Range header asked is empty or covers a whole object of the given size. A size
// of -1 means unknown.
func Fits(asked string, size int64) bool {
	return asked == "" || size >= 0 && asked == fmt.Sprintf("bytes=0-%d", size-1)
}

// noteDate records the server's time, and how far it is ahead of this machine's.
func (o *observer) noteDate(res *http.Response, sent time.Time) {
	if there, err := http.ParseTime(res.Header.Get("Date")); err == nil {
		o.lastDate.Store(there.Unix())
		o.Metrics.clock.Set(ahead(there, sent, time.Now()).Seconds())
	}
}

// ahead returns the smallest offset of the server's clock that explains the Date header there, for a
// request that ran between the local times from and to. It returns 0 if the clocks may agree. The header
// has whole seconds, and servers reuse its value for a second or more.
func ahead(there, from, to time.Time) time.Duration {
	if least := there.Sub(to); least > 0 {
		return least
	}
	return min(there.Add(2*time.Second).Sub(from), 0)
}

// reason translates an error from net/http into errStalled or errClosed where one of them applies.
func reason(ctx context.Context, err error) error {
	switch {
	case errors.Is(context.Cause(ctx), errStalled):
		return errStalled
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		return errClosed
	}
	return err
}

// requestBody resets the stall timer on every read. After the last read the timer also allows for the
// response timeout, because the end of the body may still be in transit.
type requestBody struct {
	io.ReadCloser
	o     *observer
	bytes prometheus.Counter
	watch *time.Timer
	left  int64 // negative if the length is unknown
}

func (b *requestBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	b.left -= int64(n)
	b.bytes.Add(float64(n))
	if err != nil || b.left == 0 {
		b.watch.Reset(b.o.cfg.StallTimeout + b.o.cfg.ResponseTimeout)
	} else {
		b.watch.Reset(b.o.cfg.StallTimeout)
	}
	return n, err
}

// responseBody runs the stall timer only during reads, so that a slow consumer does not count as a stall.
type responseBody struct {
	io.ReadCloser
	o     *observer
	bytes prometheus.Counter
	ctx   context.Context
	watch *time.Timer
	end   func(error) // called once
	err   error
}

func (b *responseBody) Read(p []byte) (int, error) {
	b.watch.Reset(b.o.cfg.StallTimeout)
	n, err := b.ReadCloser.Read(p)
	b.watch.Stop()
	b.bytes.Add(float64(n))
	if n > 0 {
		backend.ReportProgress(b.ctx)
	}
	if err != nil && !errors.Is(err, io.EOF) {
		if errors.Is(context.Cause(b.ctx), errStalled) {
			err = errStalled
		}
		b.err = err
	}
	return n, err
}

func (b *responseBody) Close() error {
	err := b.ReadCloser.Close()
	if b.end != nil {
		b.end(b.err)
		b.end = nil
	}
	return err
}
