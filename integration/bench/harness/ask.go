package harness

import (
	"bytes"
	"context"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/clewtrace/clew/integration/bench/host"
)

// AnswerTimeout is how long an answer may take.
const AnswerTimeout = 2 * time.Minute

// Reply is an answer and its cost.
type Reply struct {
	Body   []byte
	Header http.Header
	Whole  bool // false if the answer is marked incomplete
	Took   time.Duration
	CPU    time.Duration // of the server
}

// Ask runs a query once.
func (s *Server) Ask(ctx context.Context, p Port, path string) (*Reply, error) {
	return s.AskWith(ctx, p, path, "")
}

// AskWith is Ask with a body. It posts the body unless that is empty.
func (s *Server) AskWith(ctx context.Context, p Port, path, post string) (*Reply, error) {
	method := http.MethodGet
	if post != "" {
		method = http.MethodPost
	}
	return s.AskBy(ctx, method, p, path, post)
}

// AskBy is AskWith with any method.
func (s *Server) AskBy(ctx context.Context, method string, p Port, path, post string) (*Reply, error) {
	ctx, cancel := context.WithTimeout(ctx, AnswerTimeout+10*time.Second)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, method, s.URL(p, path), strings.NewReader(post))
	if err != nil {
		return nil, err
	}
	before, err := host.CPU(s.PID())
	if err != nil {
		return nil, err
	}
	began := time.Now()
	resp, err := new(http.Client).Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	var body bytes.Buffer
	if _, err := body.ReadFrom(resp.Body); err != nil {
		return nil, fmt.Errorf("%s %s: %w", method, path, err)
	}
	r := &Reply{Body: body.Bytes(), Header: resp.Header, Took: time.Since(began)}
	if after, err := host.CPU(s.PID()); err == nil {
		r.CPU = after - before
	}
	if resp.StatusCode != http.StatusOK {
		return r, &StatusError{Code: resp.StatusCode, Path: path, Body: r.Body}
	}
	r.Whole = resp.Header.Get("Clew-Completeness") == "" && !strings.Contains(resp.Header.Get("Clew-Coverage"), `"complete":false`)
	return r, nil
}
