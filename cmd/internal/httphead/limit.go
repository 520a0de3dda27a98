// Package httphead answers requests that the servers of net/http and gRPC would refuse without an explanation.
package httphead

import (
	"bytes"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"time"
)

// net/http answers a request with too long a URL with a bare 431, before any handler runs, and offers no
// way to change that. So Clew applies its own limit below that of net/http: in the connection for HTTP/1,
// and in a handler for HTTP/2.

// Limit bounds the head of a request: its URL and headers. Its value is frontend.max_url_bytes.
type Limit int

// Timeout is how long a client may take to send the head of a request.
const Timeout = 10 * time.Second

const (
	// headerAllowance is added to the URL's limit for the headers of clients and proxies.
	headerAllowance = 68 << 10
	// HTTP2Allowance is how far an HTTP/2 request may exceed the limit and still get a message. The server
	// has to hold the whole head in memory to decode it. Browsers send URLs of up to 2 MiB. The server
	// announces its limit, so other clients refuse a larger request themselves.
	HTTP2Allowance = 2 << 20
)

// Bytes is the limit of the URL and the headers together.
func (l Limit) Bytes() int { return int(l) + headerAllowance }

// refusal returns the status and the message for a head above the limit.
func (l Limit) refusal(longURL bool) (code int, msg string) {
	if longURL {
		return http.StatusRequestURITooLong, fmt.Sprintf("the URL is too long: at most %d bytes are accepted (frontend.max_url_bytes)", l)
	}
	return http.StatusRequestHeaderFieldsTooLarge, fmt.Sprintf("the headers are too long: URL and headers may have %d bytes together (frontend.max_url_bytes plus %d)", l.Bytes(), headerAllowance)
}

// Handler applies the limit to HTTP/2 requests.
func (l Limit) Handler(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		size := len(r.RequestURI)
		for name, values := range r.Header {
			for _, v := range values {
				size += len(name) + len(v) + len(": \r\n")
			}
		}
		if r.ProtoMajor < 2 || size <= l.Bytes() {
			h.ServeHTTP(w, r)
			return
		}
		code, msg := l.refusal(len(r.RequestURI) > int(l))
		http.Error(w, msg, code)
	})
}

// Listener applies the limit to the HTTP/1 connections of inner, with TLS unless secure is nil. The server
// must have Track as its ConnState.
func (l Limit) Listener(inner net.Listener, secure *tls.Config) net.Listener {
	if secure == nil {
		return &headListener{inner, l}
	}
	ctx, cancel := context.WithCancel(context.Background())
	out := &tlsHeadListener{Listener: tls.NewListener(inner, secure), limit: l, ctx: ctx, cancel: cancel, accepted: make(chan acceptResult)}
	go out.acceptAll()
	return out
}

type headListener struct {
	net.Listener
	limit Limit
}

func (l *headListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &headConn{Conn: c, limit: l.limit}, nil
}

// tlsHeadListener completes the handshake before it returns a connection. Only then is the protocol
// known, and net/http serves HTTP/2 only on an unwrapped *tls.Conn.
type tlsHeadListener struct {
	net.Listener
	limit    Limit
	ctx      context.Context // ends with Close
	cancel   context.CancelFunc
	accepted chan acceptResult
}

type acceptResult struct {
	conn net.Conn
	err  error
}

func (l *tlsHeadListener) acceptAll() {
	for l.ctx.Err() == nil {
		if c, err := l.Listener.Accept(); err != nil {
			l.deliver(acceptResult{err: err}) // the server decides whether to try again
		} else {
			go l.handshake(c.(*tls.Conn))
		}
	}
}

// handshake delivers a connection whose handshake failed too: the server gets the same error, and reports it.
func (l *tlsHeadListener) handshake(c *tls.Conn) {
	ctx, cancel := context.WithTimeout(l.ctx, Timeout)
	defer cancel()
	if err := c.HandshakeContext(ctx); err != nil || c.ConnectionState().NegotiatedProtocol == "h2" {
		l.deliver(acceptResult{conn: c})
		return
	}
	l.deliver(acceptResult{conn: tlsHeadConn{&headConn{Conn: c, limit: l.limit}, c}})
}

func (l *tlsHeadListener) deliver(r acceptResult) {
	select {
	case l.accepted <- r:
	case <-l.ctx.Done():
		if r.conn != nil {
			r.conn.Close()
		}
	}
}

func (l *tlsHeadListener) Accept() (net.Conn, error) {
	select {
	case r := <-l.accepted:
		return r.conn, r.err
	case <-l.ctx.Done():
		return nil, net.ErrClosed
	}
}

func (l *tlsHeadListener) Close() error {
	l.cancel()
	return l.Listener.Close()
}

// tlsHeadConn lets net/http fill Request.TLS.
type tlsHeadConn struct {
	*headConn
	secure *tls.Conn
}

func (c tlsHeadConn) ConnectionState() tls.ConnectionState { return c.secure.ConnectionState() }

// headConn counts the bytes of each request head, and refuses one that exceeds the limit.
type headConn struct {
	net.Conn
	limit     Limit
	inRequest atomic.Bool // the server has read the head

	// Only Read uses these.
	start   []byte // the first bytes of the connection, up to the length of preface
	size    int    // of the current head so far
	urlRead bool   // its first line has ended
	refused bool
}

// Track is an http.Server.ConnState. A connection becomes active when its head has been read.
func Track(c net.Conn, state http.ConnState) {
	if c, ok := c.(interface{ setInRequest(bool) }); ok {
		c.setInRequest(state == http.StateActive)
	}
}

func (c *headConn) setInRequest(in bool) {
	if c.inRequest.Swap(in) && !in && !c.isHTTP2() {
		c.size, c.urlRead = 0, false // an HTTP/1 server does not read between two requests
	}
}

func (c *headConn) isHTTP2() bool { return string(c.start) == preface }

func (c *headConn) Read(b []byte) (int, error) {
	if c.isHTTP2() || c.inRequest.Load() {
		return c.Conn.Read(b)
	}
	if c.size >= c.limit.Bytes() {
		c.refuse()
		return 0, io.EOF
	}
	n, err := c.Conn.Read(b[:min(len(b), c.limit.Bytes()-c.size)])
	c.start = append(c.start, b[:min(n, len(preface)-len(c.start))]...)
	if end := bytes.IndexByte(b[:n], '\n'); end >= 0 && c.size+end <= int(c.limit)+len("OPTIONS  HTTP/1.1\r") {
		c.urlRead = true
	}
	c.size += n
	return n, err
}

func (c *headConn) refuse() {
	if c.refused {
		return
	}
	c.refused = true
	code, msg := c.limit.refusal(!c.urlRead)
	response := &http.Response{
		StatusCode: code, ProtoMajor: 1, ProtoMinor: 1, Close: true, ContentLength: int64(len(msg) + 1),
		Header: http.Header{"Content-Type": {"text/plain; charset=utf-8"}}, Body: io.NopCloser(strings.NewReader(msg + "\n")),
	}
	// These calls fail only if the client is gone.
	_ = c.SetWriteDeadline(time.Now().Add(lingerIdle))
	_ = response.Write(c.Conn)
	_ = c.CloseWrite()
}

// How long CloseWrite discards input: in all, and without any.
const (
	lingerTime = 30 * time.Second
	lingerIdle = 2 * time.Second
)

// CloseWrite ends a response to a request that was not read to its end; net/http calls it for a body that
// is too long. It then discards the rest of the request. Many clients send all of it before they read, and
// would see a connection reset instead of the response.
func (c *headConn) CloseWrite() error {
	if half, ok := c.Conn.(interface{ CloseWrite() error }); ok {
		if err := half.CloseWrite(); err != nil {
			return err
		}
	}
	buf := make([]byte, 32<<10)
	for end := time.Now().Add(lingerTime); time.Now().Before(end); {
		if err := c.SetReadDeadline(time.Now().Add(lingerIdle)); err != nil {
			return err
		}
		if _, err := c.Conn.Read(buf); err != nil {
			break
		}
	}
	return nil
}
