package httphead

import (
	"bufio"
	"bytes"
	"io"
	"mime"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
)

// AnswerHTTP1 wraps a gRPC listener so that HTTP/1 clients get a readable error instead of HTTP/2 frames.
// say returns the error message for a request path.
func AnswerHTTP1(l net.Listener, say func(path string) string) net.Listener {
	return &http1Listener{Listener: l, message: say}
}

type http1Listener struct {
	net.Listener
	message func(path string) string
}

func (l *http1Listener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &http1Conn{Conn: c, message: l.message}, nil
}

// http1Conn detects the protocol from the first bytes that the client sends. The gRPC server writes first,
// so its output is buffered until then.
type http1Conn struct {
	net.Conn
	message func(path string) string

	mu      sync.Mutex // guards the fields below
	known   bool       // the client does not speak HTTP/1, so the server handles it
	waiting []byte
	read    []byte // received bytes that the server has not read yet
}

// preface is the start of the HTTP/2 connection preface. No HTTP/1 request starts with these 4 bytes.
const preface = "PRI "

func (c *http1Conn) Read(b []byte) (int, error) {
	c.mu.Lock()
	if c.known {
		if n := copy(b, c.read); n > 0 {
			c.read = c.read[n:]
			c.mu.Unlock()
			return n, nil
		}
		c.mu.Unlock()
		return c.Conn.Read(b)
	}
	c.mu.Unlock()
	first := make([]byte, len(preface))
	n, err := io.ReadFull(c.Conn, first)
	if n == len(preface) && string(first) != preface && isMethod(first) {
		c.answer(first)
		return 0, io.EOF
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.known, c.read = true, first[:n]
	if len(c.waiting) > 0 {
		if _, err := c.Conn.Write(c.waiting); err != nil {
			return 0, err
		}
		c.waiting = nil
	}
	if n > 0 {
		n = copy(b, c.read)
		c.read = c.read[n:]
		return n, nil
	}
	return 0, err
}

func (c *http1Conn) Write(b []byte) (int, error) {
	c.mu.Lock()
	if !c.known {
		defer c.mu.Unlock()
		c.waiting = append(c.waiting, b...)
		return len(b), nil
	}
	c.mu.Unlock()
	return c.Conn.Write(b)
}

func isMethod(b []byte) bool {
	return slices.Contains([]string{"GET ", "POST", "PUT ", "HEAD", "OPTI", "DELE", "PATC"}, string(b))
}

const (
	http1Time = 5 * time.Second // the time allowed to read a request that will be refused
	http1Head = 16 << 10
	http1Body = 1 << 20 // drained, so that the client can finish sending and read the response
)

// answer reads the request that starts with first, and refuses it in a format that the client will print.
// OTLP exporters expect a google.rpc.Status in the encoding of their request.
func (c *http1Conn) answer(first []byte) {
	_ = c.SetDeadline(time.Now().Add(http1Time)) // fails only if the connection is closed
	in := bufio.NewReader(io.MultiReader(bytes.NewReader(first), io.LimitReader(c.Conn, http1Head+http1Body)))
	r, err := http.ReadRequest(in)
	if err != nil {
		return
	}
	text := c.message(r.URL.Path)
	kind, _, _ := mime.ParseMediaType(r.Header.Get("Content-Type"))
	st := status.New(codes.Unimplemented, text).Proto()
	var body []byte
	switch {
	case strings.Contains(kind, "protobuf"):
		body, err = proto.Marshal(st)
	case strings.Contains(kind, "json"):
		body, err = protojson.Marshal(st)
	default:
		kind, body = "text/plain; charset=utf-8", []byte(text+"\n")
	}
	if err != nil {
		return
	}
	out := &http.Response{
		StatusCode: http.StatusNotFound, ProtoMajor: 1, ProtoMinor: 1, Close: true, ContentLength: int64(len(body)),
		Header: http.Header{"Content-Type": {kind}}, Body: io.NopCloser(bytes.NewReader(body)),
	}
	if out.Write(c.Conn) == nil {
		_, _ = io.Copy(io.Discard, io.LimitReader(r.Body, http1Body)) // the client may disconnect
	}
}
