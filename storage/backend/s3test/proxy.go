package s3test

import (
	"bytes"
	"encoding/xml"
	"errors"
	"io"
	"maps"
	"math/rand/v2"
	"net"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/minio/minio-go/v7/pkg/signer"

	"github.com/clewtrace/clew/storage/backend/s3"
)

// Fault is what a Proxy does to a request. The zero value lets it pass.
type Fault struct {
	Delay time.Duration // before anything else
	// Status, if set, makes the proxy respond with this HTTP status and the S3 error Code. With status
	// 200, the error is only in the body.
	Status int
	Code   string
	Region string // the bucket's region in that response
	// Foreign replaces the S3 error body, to imitate a proxy's error page. Location sets the header for a
	// redirect.
	Foreign, Location string
	Reset             bool // cuts the connection; the server never sees the request
	Lost              bool // forwards the request, then cuts the connection instead of responding
	Hang              bool // never answers; the server never sees the request
	// Flip flips one bit in the body of a PUT request, and Rot one bit in the body of a GET response.
	Flip, Rot bool
	// Ahead shifts the Date header, so that the server's clock appears to be ahead.
	Ahead time.Duration
	// Unconditional removes the conditional headers, to imitate a server without conditional writes.
	Unconditional bool
	// Whole removes the Range header, as a cache in front of the server may.
	Whole bool
	// Page limits the keys in one page of a listing. 0 uses the server's limit.
	Page int
	// Touched imitates a proxy that modifies responses: it makes the ETag weak and uses chunked encoding.
	Touched bool
	// Truncate cuts the connection halfway through the response body. Stall hangs at that point.
	Truncate, Stall bool
}

// Proxy is a fault-injecting proxy in front of the server.
type Proxy struct {
	Server // at the proxy's address

	t      testing.TB
	behind string // address of the server
	host   string
	addr   string // of the proxy; empty until it first listens

	mu     sync.Mutex
	server *http.Server // nil while the proxy is down
	counts map[string]int
	hook   func(operation, key string) Fault
}

// Proxy starts a proxy, and stops it when the test ends.
func (s *Server) Proxy(t testing.TB) *Proxy {
	t.Helper()
	return s.ProxyOn(t, "127.0.0.1")
}

// ProxyOn is Proxy on another address of this machine.
func (s *Server) ProxyOn(t testing.TB, host string) *Proxy {
	t.Helper()
	p := &Proxy{Server: *s, t: t, behind: strings.TrimPrefix(s.Endpoint, "http://"), host: host, counts: map[string]int{}}
	p.Up()
	p.Endpoint = "http://" + p.addr
	t.Cleanup(p.Down)
	return p
}

// Hook sets the function that chooses the Fault for each request. fn is called concurrently. It receives
// the operation, as the metrics name it, and the object key, which may be empty.
func (p *Proxy) Hook(fn func(operation, key string) Fault) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.hook = fn
}

// Down makes the server unreachable: connections are cut, and new ones refused.
func (p *Proxy) Down() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.server != nil {
		p.server.Close()
		p.server = nil
	}
}

// Up ends Down.
func (p *Proxy) Up() {
	p.t.Helper()
	l, err := p.listen()
	if err != nil {
		p.t.Fatal(err)
	}
	p.addr = l.Addr().String()
	p.mu.Lock()
	defer p.mu.Unlock()
	p.server = &http.Server{Handler: p}
	go func(s *http.Server) { _ = s.Serve(l) }(p.server)
}

// listen opens the same port each time. The port is below the ephemeral range, so it is still free after
// Down.
func (p *Proxy) listen() (l net.Listener, err error) {
	if p.addr != "" {
		return net.Listen("tcp", p.addr)
	}
	return listenSteadily(p.host)
}

// listenSteadily listens on a random port below the ephemeral range.
func listenSteadily(host string) (l net.Listener, err error) {
	for range 100 {
		if l, err = net.Listen("tcp", net.JoinHostPort(host, strconv.Itoa(20_000+rand.N(12_000)))); err == nil {
			break
		}
	}
	return l, err
}

// Requests returns the number of requests since the last call, by operation.
func (p *Proxy) Requests() map[string]int {
	p.mu.Lock()
	defer p.mu.Unlock()
	out := maps.Clone(p.counts)
	clear(p.counts)
	return out
}

// forward does not modify requests, because their signature covers the headers.
var forward = &http.Transport{DisableCompression: true, MaxIdleConnsPerHost: 100}

// ServeHTTP implements http.Handler.
func (p *Proxy) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	operation := s3.Operation(r)
	p.mu.Lock()
	p.counts[operation]++
	hook := p.hook
	p.mu.Unlock()
	_, key, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, "/"), "/")
	var f Fault
	if hook != nil {
		f = hook(operation, key)
	}
	select {
	case <-time.After(f.Delay):
	case <-r.Context().Done():
		return
	}
	switch {
	case f.Reset:
		cut(w)
		return
	case f.Hang:
		_, _ = io.Copy(io.Discard, r.Body) // else the server does not see the client leave
		<-r.Context().Done()
		return
	case f.Status != 0:
		f.answer(w, r)
		return
	}
	r = r.Clone(r.Context())
	r.RequestURI, r.URL.Scheme, r.URL.Host = "", "http", p.behind
	if f.Unconditional || f.Whole || f.Page > 0 && operation == "list" {
		if f.Whole {
			r.Header.Del("Range")
		}
		r.Header.Del("If-Match")
		r.Header.Del("If-None-Match")
		if f.Page > 0 {
			q := r.URL.Query()
			q.Set("max-keys", strconv.Itoa(f.Page))
			r.URL.RawQuery = q.Encode()
		}
		r = signer.SignV4(*r, p.AccessKey, p.SecretKey, "", p.Region)
	}
	if f.Flip && r.Method == http.MethodPut && r.ContentLength > 0 {
		body, err := io.ReadAll(r.Body)
		if err != nil {
			cut(w)
			return
		}
		body[len(body)/2] ^= 1
		r.Body = io.NopCloser(bytes.NewReader(body))
	}
	res, err := forward.RoundTrip(r)
	if err != nil {
		cut(w)
		return
	}
	defer res.Body.Close()
	if f.Lost {
		_, _ = io.Copy(io.Discard, res.Body)
		cut(w)
		return
	}
	maps.Copy(w.Header(), res.Header)
	if f.Ahead != 0 {
		w.Header().Set("Date", time.Now().Add(f.Ahead).UTC().Format(http.TimeFormat))
	}
	if tag := res.Header.Get("ETag"); f.Touched && tag != "" {
		w.Header().Set("ETag", "W/"+tag)
	}
	chunks := f.Touched && r.Method == http.MethodGet
	if chunks {
		w.Header().Del("Content-Length")
	}
	w.WriteHeader(res.StatusCode)
	if chunks {
		_ = http.NewResponseController(w).Flush() // otherwise net/http adds Content-Length to a short response
	}
	if f.Rot && r.Method == http.MethodGet && res.StatusCode < http.StatusMultipleChoices {
		body, _ := io.ReadAll(res.Body) // a truncated body is damaged too
		if len(body) > 0 {
			body[len(body)/2] ^= 1
		}
		_, _ = w.Write(body)
		return
	}
	if !f.Truncate && !f.Stall {
		_, _ = io.Copy(w, res.Body)
		return
	}
	_, _ = io.CopyN(w, res.Body, res.ContentLength/2)
	http.NewResponseController(w).Flush()
	if f.Stall {
		<-r.Context().Done()
	}
	panic(http.ErrAbortHandler)
}

// answer writes the fault's error response.
func (f *Fault) answer(w http.ResponseWriter, r *http.Request) {
	_, _ = io.Copy(io.Discard, r.Body)
	w.Header().Set("Content-Type", "application/xml")
	if f.Location != "" {
		w.Header().Set("Location", f.Location)
	}
	w.WriteHeader(f.Status)
	if r.Method == http.MethodHead {
		return
	}
	if f.Foreign != "" {
		_, _ = io.WriteString(w, f.Foreign)
		return
	}
	_ = xml.NewEncoder(w).Encode(struct {
		XMLName               xml.Name `xml:"Error"`
		Code, Message, Region string
	}{Code: f.Code, Message: "injected by the test", Region: f.Region})
}

// cut ends a connection without an answer.
func cut(w http.ResponseWriter) {
	conn, _, err := http.NewResponseController(w).Hijack()
	if err != nil {
		panic(errors.Join(http.ErrAbortHandler, err))
	}
	if tcp, ok := conn.(*net.TCPConn); ok {
		_ = tcp.SetLinger(0) // a reset
	}
	conn.Close()
}
