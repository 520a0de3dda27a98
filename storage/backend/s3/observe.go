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

// observer counts and times every request that is sent, whoever sends it, and ends
// those whose transfer stands still.
type observer struct {
	next  http.RoundTripper
	stall time.Duration
	first time.Duration // that the server may take to begin its answer
	m     *metrics
}

// Operation names what a request does, as the metrics do.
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
		// A server that has not read what was refused may close the connection without a word,
		// as MinIO does. Closed with an unread answer it is used for no other request, which
		// would fail. The status says it all.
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

// reason makes what went wrong of what net/http says of it.
func reason(ctx context.Context, err error) error {
	switch {
	case errors.Is(context.Cause(ctx), errStalled):
		return errStalled
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		return errClosed
	}
	return err
}

// requestBody is the body of a request. Reading it is progress; when all is read, its end
// may still be on its way, and the answer follows.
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

// responseBody is the body of an answer. The time between two reads is the reader's.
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
