package sharedflags

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"strings"
)

// maxAnswer limits the responses that commands read.
const maxAnswer = 64 << 20

// Response is a response that has been read to its end.
type Response struct {
	From   string // the URL without its password and parameters
	Code   int
	Header http.Header
	Body   []byte
}

// Send sends a request to a path below the URL. body is JSON or nil. A response of any status is no error.
func (s *Server) Send(ctx context.Context, method, path, accept string, body []byte) (*Response, error) {
	base, err := s.Base()
	if err != nil {
		return nil, err
	}
	header, err := s.Header()
	if err != nil {
		return nil, err
	}
	client, err := s.Client()
	if err != nil {
		return nil, err
	}
	defer client.CloseIdleConnections()
	req, err := http.NewRequestWithContext(ctx, method, base.String()+path, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	req.Header.Set("Accept", accept)
	req.Header.Set("Content-Type", "application/json")
	maps.Copy(req.Header, header)
	resp, err := client.Do(req)
	if err != nil {
		return nil, noAnswer(base, err)
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(io.LimitReader(resp.Body, maxAnswer+1))
	if err != nil {
		return nil, noAnswer(base, err)
	}
	if len(text) > maxAnswer {
		return nil, errors.New("the answer is larger than 64 MiB: ask for less, or use clew export")
	}
	from, _, _ := strings.Cut(req.URL.Redacted(), "?")
	return &Response{From: from, Code: resp.StatusCode, Header: resp.Header, Body: text}, nil
}

func noAnswer(base *url.URL, err error) error {
	advice := "check --url, and that Clew is running"
	if failed, ok := errors.AsType[*url.Error](err); ok {
		err = failed.Err // without the parameters, which are long and may name a secret
	}
	switch {
	case errors.Is(err, context.Canceled):
		return errors.New("interrupted")
	case errors.Is(err, context.DeadlineExceeded):
		advice = "check --url, or raise --timeout"
	case errors.As(err, new(*tls.CertificateVerificationError)):
		advice = "check --url and --ca"
	}
	return fmt.Errorf("no answer from %s: %w: %s", base.Redacted(), err, advice)
}

// TempoPrefix returns where Tempo's API is below the URL. The web app and the gateway have it at /tempo, and Tempo's
// port at its root. If the server does not say, the next request reports why, and the next call asks again. It is not
// safe for concurrent use.
func (s *Server) TempoPrefix(ctx context.Context) string {
	const prefix = "/tempo"
	if s.tempoPrefix != nil {
		return *s.tempoPrefix
	}
	r, err := s.Send(ctx, http.MethodGet, prefix+"/api/echo", "*/*", nil)
	if err != nil || r.Code >= http.StatusInternalServerError {
		return ""
	}
	s.tempoPrefix = new("")
	if r.Code == http.StatusUnauthorized || strings.TrimSpace(string(r.Body)) == "echo" {
		*s.tempoPrefix = prefix
	}
	return *s.tempoPrefix
}
