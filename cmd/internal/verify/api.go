package verify

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"

	tracepb "go.opentelemetry.io/proto/otlp/trace/v1"
	"google.golang.org/protobuf/proto"

	"github.com/clewtrace/clew/internal/setting"
)

// api is a client for Tempo's HTTP API.
type api struct {
	base    string // URL without a trailing slash
	prefix  func(context.Context) string
	headers map[string]string
	client  *http.Client
}

// maxAnswer limits how much of a response is read.
const maxAnswer = 64 << 20

// shown returns the URL of a path for reports and logs, without the password that base may have.
func (a *api) shown(path string) string { return setting.HideURL(a.base) + path }

// get sends one request. whole is false if the response says that it may be incomplete, as Clew's
// responses can.
func (a *api) get(ctx context.Context, path string, q url.Values, accept string) (status int, body []byte, whole bool, err error) {
	if a.prefix != nil {
		path = a.prefix(ctx) + path
	}
	if len(q) > 0 {
		path += "?" + q.Encode()
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, a.base+path, nil)
	if err != nil {
		return 0, nil, false, err
	}
	req.Header.Set("Accept", accept)
	for k, v := range a.headers {
		req.Header.Set(k, v)
	}
	res, err := a.client.Do(req)
	if err != nil {
		return 0, nil, false, err
	}
	defer res.Body.Close()
	if body, err = io.ReadAll(io.LimitReader(res.Body, maxAnswer)); err != nil {
		return 0, nil, false, fmt.Errorf("GET %s: %w", a.shown(path), err)
	}
	whole = res.Header.Get("Clew-Completeness") == "" && !strings.Contains(res.Header.Get("Clew-Coverage"), `"complete":false`)
	if res.StatusCode == http.StatusServiceUnavailable && !whole {
		return http.StatusNotFound, nil, false, nil // the trace may be in data that could not be read
	}
	if res.StatusCode != http.StatusOK && res.StatusCode != http.StatusNotFound {
		return 0, nil, false, fmt.Errorf("GET %s: %s: %.300s", a.shown(path), res.Status, strings.TrimSpace(string(body)))
	}
	return res.StatusCode, body, whole, nil
}

// trace fetches a trace by ID. The result has no spans if the trace is not found.
func (a *api) trace(ctx context.Context, id []byte) (*tracepb.TracesData, bool, error) {
	status, body, whole, err := a.get(ctx, fmt.Sprintf("/api/traces/%x", id), nil, "application/protobuf")
	out := &tracepb.TracesData{}
	if err != nil || status == http.StatusNotFound {
		return out, whole, err
	}
	if err := proto.Unmarshal(body, out); err != nil {
		return nil, whole, fmt.Errorf("trace %x: the answer is not OTLP: %w", id, err)
	}
	return out, whole, nil
}

// ask sends a request and decodes the JSON response into out.
func (a *api) ask(ctx context.Context, path string, q url.Values, out any) (bool, error) {
	status, body, whole, err := a.get(ctx, path, q, "application/json")
	if err == nil && status != http.StatusOK {
		err = fmt.Errorf("GET %s: not found: is this Tempo's API?", a.shown(path))
	}
	if err == nil {
		if err = json.Unmarshal(body, out); err != nil {
			err = fmt.Errorf("GET %s: %w", a.shown(path), err)
		}
	}
	return whole, err
}
