// Package mcpapi serves the Model Context Protocol (modelcontextprotocol.io, streamable HTTP) for language
// models. Package tempoapi mounts it at /api/mcp. A tool call becomes a request to Tempo's API, or to
// Clew's own beside it, with the headers of the client, so that permissions and limits are the same.
package mcpapi

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"github.com/modelcontextprotocol/go-sdk/jsonrpc"
	"github.com/modelcontextprotocol/go-sdk/mcp"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/records"
)

// maxAnswer limits the response that one tool call buffers. No model can read more.
const maxAnswer = 4 << 20

// maxRequest limits a client's message, not counting the query in it.
const maxRequest = 1 << 20

// New returns the MCP handler. tempo serves Tempo's API, and identifies the caller by the request headers.
// version is Clew's version.
func New(tempo http.Handler, version string, cfg frontend.Config) http.Handler {
	server := mcp.NewServer(&mcp.Implementation{Name: "clew", Version: version}, &mcp.ServerOptions{
		Capabilities: &mcp.ServerCapabilities{Tools: &mcp.ToolCapabilities{}},
		Instructions: "Clew keeps the traces of services. To learn what is wrong, begin with get-findings. Read docs-traceql before the first query.",
	})
	for i := range tools {
		server.AddTool(tools[i].definition(), func(ctx context.Context, call *mcp.CallToolRequest) (*mcp.CallToolResult, error) {
			r, ok := ctx.Value(requestKey{}).(*http.Request)
			if !ok {
				return nil, errors.New("the call has no HTTP request")
			}
			text, err := tools[i].call(r, tempo, call)
			if err != nil {
				text = head(err.Error(), leastChars)
			}
			return &mcp.CallToolResult{Content: []mcp.Content{&mcp.TextContent{Text: text}}, IsError: err != nil}, nil
		})
	}
	maxBody := maxRequest + 6*int64(cfg.MaxURLBytes) // JSON may write a character as \u003c
	// There are no sessions, so any frontend can serve any request, and a call runs in the context of its own request.
	h := mcp.NewStreamableHTTPHandler(func(*http.Request) *mcp.Server { return server }, &mcp.StreamableHTTPOptions{
		Stateless: true, JSONResponse: true, MaxRequestBodyBytes: maxBody,
		// The library's check would refuse the Host that a proxy on the same machine passes on.
		// The port's guard checks Origin and Host instead.
		DisableLocalhostProtection: true,
	})
	return limitBody(maxBody, cfg, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		h.ServeHTTP(w, r.WithContext(context.WithValue(r.Context(), requestKey{}, r)))
	}))
}

// requestKey has the HTTP request of a tool call, which identifies the caller.
type requestKey struct{}

// limitBody refuses a message of more than most bytes with an error that names the limit for queries.
func limitBody(most int64, cfg frontend.Config, h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(io.LimitReader(r.Body, most+1))
		switch {
		case int64(len(body)) > most:
			writeError(w, http.StatusRequestEntityTooLarge, fmt.Sprintf("the message is too long: a query may have at most %d bytes (frontend.max_url_bytes)", cfg.MaxURLBytes))
		case err != nil:
			writeError(w, http.StatusBadRequest, "read the message: "+err.Error())
		default:
			r = r.Clone(r.Context())
			r.Body = io.NopCloser(bytes.NewReader(body))
			h.ServeHTTP(w, r)
		}
	})
}

// writeError refuses a message with a JSON-RPC error that has no ID, as the specification allows.
func writeError(w http.ResponseWriter, code int, msg string) {
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	w.WriteHeader(code)
	_ = json.NewEncoder(w).Encode(map[string]any{"jsonrpc": "2.0", "error": jsonrpc.Error{Code: jsonrpc.CodeInvalidRequest, Message: msg}}) // the client may be gone
}

// call runs a tool call that arrived in r.
func (t *tool) call(r *http.Request, tempo http.Handler, call *mcp.CallToolRequest) (string, error) {
	given, err := t.parseArguments(call.Params.Arguments)
	if err != nil {
		return "", err
	}
	most, err := parseChars(given[charsArgument.name])
	if err != nil {
		return "", err
	}
	delete(given, charsArgument.name)
	if t.request == nil {
		return cutText(t.text, most), nil
	}
	get := func(path string, v url.Values) (reply, error) { return ask(r, tempo, path, v) }
	warning, err := t.checkNames(given, get)
	if err != nil {
		return "", err
	}
	if text := given["trace_id"]; text != "" {
		given["trace_id"] = resolveTrace(text, get)
	}
	if err := resolveQueries(given, get); err != nil {
		return "", err
	}
	isFull, err := frontend.BoolParam(url.Values{fullArgument.name: {given[fullArgument.name]}}, fullArgument.name)
	if err != nil {
		return "", err
	}
	delete(given, fullArgument.name)
	path, v := t.request(given)
	if t.isTrace {
		v.Set("max_spans", strconv.Itoa(most/shortestSpan))
	}
	return t.shorten.fit(most, v, func() (reply, error) {
		got, err := get(path, v)
		if errors.Is(err, errTooLong) && t.isTrace { // a flood of records must not hide the spans
			got, err = ask(r.WithContext(records.Without(r.Context())), tempo, path, v)
			got.note = "\nThe trace's log records are left out, because the answer would be too long with them. To see some, select their spans with the argument query."
		}
		if err == nil && t.isSearch {
			got = withRequests(got, given["environment"], get)
		}
		if t.hasIncidents && !isFull {
			got.body = leanIncidents(got.body)
		}
		if warning != "" {
			got.body = withMember(got.body, "warning", warning)
		}
		return got, err
	})
}

// shortestSpan is fewer characters than a span takes in JSON, so a trace that fits keeps all its spans.
const shortestSpan = 150

// reply is a successful response of the API.
type reply struct {
	header http.Header
	body   string
	note   string // a line to follow the body, or empty
}

// getter asks a route of the API.
type getter func(path string, v url.Values) (reply, error)

// ask sends a GET request to the API on behalf of the client of r.
func ask(r *http.Request, tempo http.Handler, path string, v url.Values) (reply, error) {
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, path+"?"+v.Encode(), http.NoBody)
	if err != nil {
		return reply{}, fmt.Errorf("ask for %.100q: %w", path, err)
	}
	req.Header = r.Header.Clone()
	req.Header.Set("Accept", "application/vnd.grafana.llm")
	req.Header.Del("Accept-Encoding")
	req.RemoteAddr = r.RemoteAddr
	a := &response{header: http.Header{}, status: http.StatusOK, cancel: cancel}
	if err := a.serve(tempo, req); err != nil {
		return reply{}, err
	}
	if a.status != http.StatusOK {
		return reply{}, fmt.Errorf("status %d: %s", a.status, a.body)
	}
	got := reply{header: a.header, body: string(a.body)}
	// Only the headers say what a list of attributes or values lacks, and the model does not see them.
	if lacks := cmp.Or(a.header.Get(frontend.CompletenessHeader), a.header.Get(frontend.TruncatedHeader)); lacks != "" && strings.HasPrefix(path, "/api/v2/search/tag") {
		got.note = "\nThis list is " + head(lacks, enoughText)
	}
	return got, nil
}

var errTooLong = fmt.Errorf("the answer has more than %d MiB: ask for a shorter time, or for fewer spans", maxAnswer>>20)

// response buffers the response to a request to Tempo's API.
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

// serve calls h and recovers from the panic with which a handler aborts its response. Nothing else would
// recover it, because the library runs tools in its own goroutines.
func (a *response) serve(h http.Handler, r *http.Request) (err error) {
	defer func() {
		broken := recover() != nil
		if a.tooLong {
			err = errTooLong
		} else if broken {
			err = errors.New("the response was aborted: see the log of the server")
		}
	}()
	h.ServeHTTP(a, r)
	return nil
}
