package s3

import (
	"context"
	"errors"
	"io"
	"net/http"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/clewtrace/clew/storage/backend"
)

// observer is an http.RoundTripper that counts and times every request, and cancels transfers that stall.
type observer struct {
	next  http.RoundTripper
	stall time.Duration
	first time.Duration // how long the server may take to start its response
	m     *metrics
}

// Operation returns the value of the operation label for a request.
func Operation(r *http.Request) string {
	q := r.URL.Query()
	switch r.Method {
	case http.MethodGet:
		switch {
		case q.Has("list-type"):
			return "list"
		case q.Has("location"):
			return "location"
		case q.Has("uploads"):
			return "list_uploads"
		}
		return "get"
	case http.MethodHead:
		return "head"
	case http.MethodPut:
		if q.Has("partNumber") {
			return "upload_part"
		}
		return "put"
	case http.MethodPost:
		switch {
		case q.Has("uploads"):
			return "upload_begin"
		case q.Has("uploadId"):
			return "upload_end"
		}
		return "delete"
	}
	if q.Has("uploadId") {
		return "upload_abort"
	}
	return "delete"
}

// RoundTrip implements http.RoundTripper.
func (o *observer) RoundTrip(r *http.Request) (*http.Response, error) {
	op, tenant := Operation(r), tenantOf(r.Context())
	ctx, cancel := context.WithCancelCause(r.Context())
	watch := time.AfterFunc(time.Hour, func() { cancel(errStalled) })
	watch.Stop()
	r = r.WithContext(ctx)
	if r.Body != nil {
		r.Body = &requestBody{ReadCloser: r.Body, o: o, bytes: o.m.written.WithLabelValues(op, tenant), watch: watch, left: r.ContentLength}
	}
	began := time.Now()
	res, err := o.next.RoundTrip(r)
	watch.Stop()
	if err != nil {
		err = reason(ctx, err)
		cancel(nil)
		o.m.request(op, tenant, time.Since(began), kindOf(err))
		return nil, err
	}
	k := kindOfStatus(res.StatusCode)
	end := func(err error) {
		watch.Stop()
		cancel(nil)
		if err != nil {
			k = kindOf(err)
		}
		o.m.request(op, tenant, time.Since(began), k)
	}
	body := &responseBody{ReadCloser: res.Body, o: o, bytes: o.m.read.WithLabelValues(op, tenant), ctx: ctx, watch: watch, end: end}
	res.Body = body
	if r.Method == http.MethodPut && res.StatusCode == http.StatusPreconditionFailed {
		// A server that has not read the rejected body may close the connection silently, as MinIO does,
		// and the next request on it would fail. Closing the response unread prevents reuse of the
		// connection. The status code is all that the caller needs.
		body.Close()
		res.Body, res.ContentLength = http.NoBody, 0
		return res, nil
	}
	inside, err := inspect(op, r, res)
	if err != nil {
		body.err = err
		body.Close()
		return nil, err
	}
	if inside != nil {
		k = inside
	}
	return res, nil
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
	left  int64
}

func (b *requestBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	b.left -= int64(n)
	b.bytes.Add(float64(n))
	if err != nil || b.left <= 0 {
		b.watch.Reset(b.o.stall + b.o.first)
	} else {
		b.watch.Reset(b.o.stall)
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
	b.watch.Reset(b.o.stall)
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
