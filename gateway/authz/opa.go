package authz

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/clewtrace/clew/gateway/kube"
	"github.com/clewtrace/clew/gateway/tenants"
	"github.com/clewtrace/clew/internal/setting"
)

// opaHook queries an Open Policy Agent, or a server with the same data API. It sends the same input as
// Observatorium's gateway.
type opaHook struct {
	url             string
	withToken       bool
	readsNamespaces bool // whether the answer limits the caller to namespaces
	client          *http.Client
}

const (
	hookTimeout = 5 * time.Second
	maxDecision = 1 << 20
)

// OPA returns an Authorizer that calls an authorization hook. If namespaces is set, readers are restricted
// to the namespaces in the hook's response.
func OPA(cfg tenants.OPA, namespaces bool) (Authorizer, error) {
	if cfg.Query != "" || len(cfg.Paths) > 0 {
		return nil, errors.New("opa.query, opa.paths: Clew evaluates no policies itself: run an OPA, and set opa.url")
	}
	u, err := url.Parse(cfg.URL)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" {
		return nil, fmt.Errorf("opa.url: %q is not an http or https URL", setting.HideURL(cfg.URL))
	}
	c := &http.Client{Timeout: hookTimeout, CheckRedirect: kube.NoRedirect}
	return newCached(&opaHook{cfg.URL, cfg.WithAccessToken, namespaces, c}), nil
}

// Authorize implements Authorizer.
func (h *opaHook) Authorize(ctx context.Context, r *Request) (d Decision, err error) {
	if h.withToken && r.Caller.Token == "" {
		return d, nil // the hook decides by the token
	}
	type input struct {
		Groups     []string   `json:"groups"`
		Permission Permission `json:"permission"`
		Resource   string     `json:"resource"`
		Subject    string     `json:"subject"`
		Tenant     string     `json:"tenant"`
		TenantID   string     `json:"tenantID"`
	}
	b, err := json.Marshal(map[string]any{"input": input{r.Caller.Groups, r.Permission, resource, r.Caller.Subject, r.Tenant, string(r.TenantID)}})
	if err != nil {
		return d, err
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, h.url, bytes.NewReader(b))
	if err != nil {
		return d, err
	}
	req.Header.Set("Content-Type", "application/json")
	if h.withToken {
		req.Header.Set("X-Forwarded-Access-Token", r.Caller.Token)
	}
	resp, err := h.client.Do(req)
	if err != nil {
		return d, fmt.Errorf("call the tenant's authorization hook: %w", err)
	}
	defer resp.Body.Close()
	if resp.StatusCode == http.StatusUnauthorized || resp.StatusCode == http.StatusForbidden {
		return d, nil
	}
	var answer struct{ Result json.RawMessage }
	if resp.StatusCode != http.StatusOK {
		return d, fmt.Errorf("call the tenant's authorization hook: %s answers %s", h.url, resp.Status)
	}
	if err := json.NewDecoder(io.LimitReader(resp.Body, maxDecision)).Decode(&answer); err != nil {
		return d, fmt.Errorf("read the answer of the tenant's hook %s: %w", h.url, err)
	}
	return h.parseResult(answer.Result)
}

// parseResult accepts a boolean or {"allowed": "true", "data": "…"}. A missing result denies the request.
func (h *opaHook) parseResult(result json.RawMessage) (d Decision, err error) {
	if len(result) == 0 || string(result) == "null" {
		return d, nil
	}
	if json.Unmarshal(result, &d.Allowed) == nil {
		if h.readsNamespaces && d.Allowed {
			d.Namespaces = []string{} // no namespace is listed, so all spans are redacted
		}
		return d, nil
	}
	var more struct {
		Allowed any    `json:"allowed"`
		Data    string `json:"data"`
	}
	if err := json.Unmarshal(result, &more); err != nil {
		return d, fmt.Errorf("read the answer of the tenant's hook: %w", err)
	}
	d.Allowed, err = strconv.ParseBool(fmt.Sprint(more.Allowed))
	if err != nil {
		return Decision{}, errors.New("read the answer of the tenant's hook: allowed is neither true nor false")
	}
	if h.readsNamespaces {
		d.Namespaces, err = namespacesOf(more.Data)
	}
	return d, err
}

// namespacesOf parses the matchers that opa-openshift sends (github.com/observatorium/opa-openshift),
// whose values are names separated by |.
func namespacesOf(data string) ([]string, error) {
	out := []string{}
	if data == "" {
		return out, nil
	}
	var with struct {
		Matchers []struct{ Name, Value string } `json:"matchers"`
	}
	if err := json.Unmarshal([]byte(data), &with); err != nil {
		return nil, fmt.Errorf("read the namespaces of the tenant's hook: %w", err)
	}
	for _, m := range with.Matchers {
		if strings.Contains(m.Name, "namespace") && m.Value != "" {
			out = append(out, strings.Split(m.Value, "|")...)
		}
	}
	return out, nil
}
