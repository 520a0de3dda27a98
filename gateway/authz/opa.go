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
	"time"

	"github.com/clewtrace/clew/gateway/kube"
	"github.com/clewtrace/clew/gateway/tenants"
	"github.com/clewtrace/clew/internal/setting"
)

// opaHook queries an Open Policy Agent, or a server with the same data API. It sends the same input as
// Observatorium's gateway.
type opaHook struct {
	url       string
	withToken bool
	client    *http.Client
	// onlyNamed restricts a caller to no namespace if the answer names none.
	onlyNamed bool
}

const (
	hookTimeout = 5 * time.Second
	maxDecision = 1 << 20
)

// OPA returns an Authorizer that calls an authorization hook. The namespaces in its answer always apply. An answer
// without any allows all of them, or none if onlyNamed is set.
func OPA(cfg tenants.OPA, onlyNamed bool) (Authorizer, error) {
	if cfg.Query != "" || len(cfg.Paths) > 0 {
		return nil, errors.New("opa.query, opa.paths: Clew evaluates no policies itself: run an OPA, and set opa.url")
	}
	u, err := url.Parse(cfg.URL)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" {
		return nil, fmt.Errorf("opa.url: %q is not an http or https URL", setting.HideURL(cfg.URL))
	}
	c := &http.Client{Timeout: hookTimeout, CheckRedirect: kube.NoRedirect}
	return newCached(&opaHook{cfg.URL, cfg.WithAccessToken, c, onlyNamed}), nil
}

// Authorize implements Authorizer.
func (h *opaHook) Authorize(ctx context.Context, r *Request) (d Decision, err error) {
	if h.withToken && r.Caller.Token == "" {
		return d, nil // the hook decides by the token
	}
	if r.Caller.MoreGroups {
		return d, errors.New("the hook needs all groups of the caller")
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
	if resp.StatusCode == http.StatusBadRequest && r.Permission == Unknown { // as opa-openshift answers
		return d, nil
	}
	var answer struct{ Result json.RawMessage }
	if resp.StatusCode != http.StatusOK {
		return d, fmt.Errorf("call the tenant's authorization hook: %s answers %s", h.url, resp.Status)
	}
	if err := json.NewDecoder(io.LimitReader(resp.Body, maxDecision)).Decode(&answer); err != nil {
		return d, fmt.Errorf("read the answer of the tenant's hook %s: %w", h.url, err)
	}
	d, err = parseResult(answer.Result)
	if h.onlyNamed && d.Allowed && d.Namespaces == nil {
		d.Namespaces = []string{}
	}
	return d, err
}
