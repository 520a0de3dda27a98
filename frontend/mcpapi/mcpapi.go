// Package mcpapi serves the Model Context Protocol (modelcontextprotocol.io, streamable HTTP) for language
// models. Package tempoapi mounts it at /api/mcp. A tool call becomes a request to Tempo's API, or to
// Clew's own beside it, with the headers of the client, so that permissions and limits are the same.
package mcpapi

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"github.com/modelcontextprotocol/go-sdk/mcp"
)

// maxAnswer bounds what one call keeps in memory. No model reads more.
const maxAnswer = 4 << 20

// maxRequest bounds a message of a client, beside the query that it has.
const maxRequest = 1 << 20

// New returns the handler. tempo answers Tempo's API, and finds out by the headers of a
// request who asks. version is that of the program. A query may have so many bytes.
func New(tempo http.Handler, version string, maxQuery int) http.Handler {
	described := make([]*mcp.Tool, len(tools))
	for i := range tools {
		described[i] = tools[i].definition()
	}
	// A server for each request, which knows who asks: there are no sessions, so any
	// frontend can answer.
	server := func(r *http.Request) *mcp.Server {
		s := mcp.NewServer(&mcp.Implementation{Name: "clew", Version: version}, &mcp.ServerOptions{
			Capabilities: &mcp.ServerCapabilities{Tools: &mcp.ToolCapabilities{}},
			Instructions: "Clew keeps the traces of services. To learn what is wrong, begin with get-findings. Read docs-traceql before the first query.",
		})
		for i, d := range described {
			s.AddTool(d, func(_ context.Context, call *mcp.CallToolRequest) (*mcp.CallToolResult, error) {
				text, err := tools[i].call(r, tempo, call)
				if err != nil {
					text = err.Error()
				}
				return &mcp.CallToolResult{Content: []mcp.Content{&mcp.TextContent{Text: text}}, IsError: err != nil}, nil
			})
		}
		return s
	}
	return mcp.NewStreamableHTTPHandler(server, &mcp.StreamableHTTPOptions{
		Stateless: true, JSONResponse: true, MaxRequestBodyBytes: maxRequest + 6*int64(maxQuery), // JSON may write a character as \u003c
		// The gateway and other proxies pass on the Host that their clients ask for, and who
		// reaches this path reaches the API that it asks.
		DisableLocalhostProtection: true,
	})
}

// call answers a call that came with r.
func (t *tool) call(r *http.Request, tempo http.Handler, call *mcp.CallToolRequest) (string, error) {
	given, err := t.parseArguments(call.Params.Arguments)
	if err != nil || t.request == nil {
		return t.text, err
	}
	path, v := t.request(given)
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, path+"?"+v.Encode(), http.NoBody)
	if err != nil {
		return "", fmt.Errorf("ask for %.100q: %w", path, err)
	}
	req.Header = r.Header.Clone()
	req.Header.Set("Accept", "application/vnd.grafana.llm")
	req.Header.Del("Accept-Encoding")
	req.RemoteAddr = r.RemoteAddr
	a := &response{header: http.Header{}, status: http.StatusOK, cancel: cancel}
	if err := a.serve(tempo, req); err != nil {
		return "", err
	}
	if a.status != http.StatusOK {
		return "", fmt.Errorf("status %d: %s", a.status, a.body)
	}
	return string(a.body), nil
}

var errTooLong = fmt.Errorf("the answer has more than %d MiB: ask for a shorter time, or for fewer spans", maxAnswer>>20)

// response keeps the response of a request to Tempo's API.
type response struct {
	header  http.Header
	status  int
	body    []byte
	tooLong bool
	cancel  func() // ends the query
}

func (a *response) Header() http.Header { return a.header }
func (a *response) WriteHeader(status int) {
	if len(a.body) == 0 {
		a.status = status
	}
}

func (a *response) Write(p []byte) (int, error) {
	if len(a.body)+len(p) > maxAnswer {
		a.tooLong = true
		a.cancel()
		return 0, errTooLong
	}
	a.body = append(a.body, p...)
	return len(p), nil
}

// serve calls a handler. One that aborts the response panics, which nothing else would catch: the library calls
// tools on goroutines of its own.
func (a *response) serve(h http.Handler, r *http.Request) (err error) {
	defer func() {
		broken := recover() != nil
		if a.tooLong {
			err = errTooLong
		} else if broken {
			err = errors.New("the answer broke off: see the log of the server")
		}
	}()
	h.ServeHTTP(a, r)
	return nil
}
