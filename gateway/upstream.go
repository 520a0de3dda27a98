package gateway

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"net/http/httputil"
	"sync"
	"sync/atomic"
	"time"

	"github.com/clewtrace/clew/internal/peerdial"
)

// Upstreams are the handlers of the components, either in this process or proxied by Remote. A nil handler
// means that the component is not available.
type Upstreams struct {
	OTLPHTTP   http.Handler // POST /v1/traces and /v1/logs
	OTLPGRPC   http.Handler // the trace service of OTLP, over HTTP/2
	Jaeger     http.Handler // the UI, Jaeger's API below /api/, Zipkin's below /zipkin/api/, and Prometheus's
	JaegerGRPC http.Handler // Jaeger's query services, over HTTP/2
	Tempo      http.Handler // Tempo's API below /api/, and its streams over HTTP/2
}

// Remote returns reverse proxies for the configured components. secure is nil for plaintext connections.
func (c *UpstreamsConfig) Remote(secure *tls.Config, log *slog.Logger) *Upstreams {
	remote := func(address string, http2 bool) http.Handler {
		if address == "" {
			return nil
		}
		return remote(address, http2, secure, log)
	}
	return &Upstreams{
		OTLPHTTP: remote(c.OTLPHTTP, false), OTLPGRPC: remote(c.OTLPGRPC, true),
		Jaeger: remote(c.Jaeger, false), JaegerGRPC: remote(c.Jaeger, true), Tempo: remote(c.Tempo, true),
	}
}

// remote returns a reverse proxy for host:port. It does not decompress bodies. With http2 set, it also
// supports gRPC.
func remote(address string, http2 bool, secure *tls.Config, log *slog.Logger) http.Handler {
	protocols, scheme := new(http.Protocols), "http"
	protocols.SetHTTP1(!http2)
	if secure == nil {
		protocols.SetUnencryptedHTTP2(http2)
	} else {
		protocols.SetHTTP2(http2)
		scheme = "https"
	}
	t := &http.Transport{
		Protocols: protocols, TLSClientConfig: secure.Clone(), // a transport writes its protocols into it
		DialContext: peerdial.Dial,
		// Keep enough idle connections for all concurrent requests, so that pushes reuse them.
		MaxIdleConnsPerHost: 256, IdleConnTimeout: time.Minute, DisableCompression: true,
		ReadBufferSize: 64 << 10, WriteBufferSize: 64 << 10,
		HTTP2: &http.HTTP2Config{SendPingTimeout: 10 * time.Second, PingTimeout: 5 * time.Second, MaxReceiveBufferPerStream: 4 << 20, MaxReceiveBufferPerConnection: 16 << 20},
	}
	return fullDuplex(httputil.ReverseProxy{
		// Streams are flushed without a FlushInterval. One would part the head of a gRPC error from the end of its stream.
		Transport: t, BufferPool: bufferPool{},
		Rewrite: func(r *httputil.ProxyRequest) {
			r.Out.URL.Scheme, r.Out.URL.Host = scheme, address
			r.Out.Host = r.In.Host
			r.SetXForwarded()
			if r.In.Method == http.MethodGet { // no component reads this body, and a failure to send it would end the response
				r.Out.Body = nil
				r.Out.ContentLength = 0
				r.Out.TransferEncoding = nil
			}
		},
		ErrorLog: slog.NewLogLogger(log.Handler(), slog.LevelDebug),
		ErrorHandler: func(w http.ResponseWriter, r *http.Request, err error) {
			var tooLarge *http.MaxBytesError
			switch {
			case errors.Is(err, context.Canceled):
				writeError(w, r, statusClientClosedRequest, "the client disconnected")
			case errors.As(err, &tooLarge):
				writeError(w, r, http.StatusRequestEntityTooLarge, "the body is larger than gateway.max_body_bytes")
			default:
				log.Warn("upstream is unavailable", "address", address, "err", err)
				w.Header().Set("Retry-After", "1") // the request may be valid, so invite a retry
				writeError(w, r, http.StatusServiceUnavailable, "the upstream component is unavailable: try again")
			}
		},
	})
}

// fullDuplex lets a response begin before the request's body has passed. By default, Go's HTTP/1 server closes the
// body at that moment, and the proxy then abandons the response (golang/go#40747).
func fullDuplex(shared httputil.ReverseProxy) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.ProtoMajor > 1 || r.ContentLength == 0 {
			shared.ServeHTTP(w, r)
			return
		}
		body := &watchedBody{ReadCloser: r.Body}
		r.Body = body
		proxy := shared
		proxy.FlushInterval = -1 // the client may wait for the response before it sends more
		proxy.ModifyResponse = func(response *http.Response) error {
			if !body.ended.Load() {
				_ = http.NewResponseController(w).EnableFullDuplex() // a writer without it does not close the body
				response.Header.Set("Connection", "close")           // the rest of the body must not pass for the next request
			}
			return nil
		}
		proxy.ServeHTTP(w, r)
	})
}

// watchedBody records that a body was read to its end.
type watchedBody struct {
	io.ReadCloser
	ended atomic.Bool
}

func (b *watchedBody) Read(p []byte) (int, error) {
	if b.ended.Load() { // the transport checks for surplus bytes, and the server may have closed the body by then
		return 0, io.EOF
	}
	n, err := b.ReadCloser.Read(p)
	b.ended.Store(errors.Is(err, io.EOF))
	return n, err
}

// statusClientClosedRequest is nginx's status for a client that has disconnected.
const statusClientClosedRequest = 499

// bufferPool reuses the buffers of httputil.ReverseProxy.
type bufferPool struct{}

var buffers = sync.Pool{New: func() any { return new([64 << 10]byte) }}

// Get implements httputil.BufferPool.
func (bufferPool) Get() []byte { return buffers.Get().(*[64 << 10]byte)[:] }

// Put implements httputil.BufferPool.
func (bufferPool) Put(b []byte) { buffers.Put((*[64 << 10]byte)(b)) }
