// Package requests has the commands that ask a running Clew to delete or to archive traces, or to check a release.
package requests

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
	"strings"
	"time"

	"github.com/spf13/pflag"

	"github.com/clewtrace/clew/internal/setting"
	"github.com/clewtrace/clew/loadgen/drive"
	"github.com/clewtrace/clew/storage/tenant"
)

// maxAPIAnswer limits the responses that commands read.
const maxAPIAnswer = 64 << 20

// apiFlags say how a command reaches Clew's own API.
type apiFlags struct {
	url, tenant   string
	headers       []string
	ca, cert, key string
	insecure      bool
	timeout       time.Duration
}

func (o *apiFlags) register(f *pflag.FlagSet) {
	f.StringVar(&o.url, "url", "http://localhost:16686", "URL of the web app, or of a tenant at the gateway: https://HOST/api/traces/v1/TENANT")
	f.StringVar(&o.tenant, "tenant", "", "tenant, sent as X-Scope-OrgID")
	f.StringArrayVar(&o.headers, "header", nil, "key=value to send with each request, such as 'Authorization=Bearer TOKEN'; repeatable")
	f.StringVar(&o.ca, "ca", "", "file with the certificate of the CA to trust")
	f.StringVar(&o.cert, "cert", "", "file with the client's certificate")
	f.StringVar(&o.key, "key", "", "file with the client's private key")
	f.BoolVar(&o.insecure, "insecure-skip-verify", false, "trust any certificate")
	o.timeout = 2 * time.Minute
	f.Var(setting.Duration{To: &o.timeout}, "timeout", "timeout of one request")
}

// call sends a request with body, unless that is nil, as JSON. It decodes the response into answer.
func (o *apiFlags) call(ctx context.Context, method, path string, body, answer any) error {
	req, err := o.request(ctx, method, path, body)
	if err != nil {
		return err
	}
	transport := http.DefaultTransport.(*http.Transport).Clone()
	defer transport.CloseIdleConnections()
	if transport.TLSClientConfig, err = drive.TLSFiles(o.ca, o.cert, o.key, o.insecure); err != nil {
		return err
	}
	// A redirect leads to a login page, and would turn a change into a GET.
	client := &http.Client{Transport: transport, Timeout: o.timeout, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	resp, err := client.Do(req)
	if err != nil {
		return fmt.Errorf("%w: check --url", err)
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(io.LimitReader(resp.Body, maxAPIAnswer))
	if err != nil {
		return err
	}
	var failure struct{ Error string }
	switch {
	case resp.StatusCode/100 == 2 && json.Unmarshal(text, answer) == nil:
		return nil
	case json.Unmarshal(text, &failure) == nil && failure.Error != "":
		return errors.New(failure.Error)
	case resp.StatusCode/100 == 2, resp.StatusCode == http.StatusNotFound, resp.StatusCode == http.StatusMethodNotAllowed:
		return fmt.Errorf("%s does not serve this API (%s): --url must name the port of the web app, on this version of Clew or a later one", req.URL.Redacted(), resp.Status)
	}
	return fmt.Errorf("%s: %.300s", resp.Status, cmp.Or(resp.Header.Get("Location"), strings.TrimSpace(string(text))))
}

func (o *apiFlags) request(ctx context.Context, method, path string, body any) (*http.Request, error) {
	base := strings.TrimRight(strings.TrimSpace(o.url), "/")
	if !strings.Contains(base, "://") {
		base = "http://" + base
	}
	if u, err := url.Parse(base); err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https" || u.RawQuery != "" {
		return nil, errors.New("--url: want a URL such as http://localhost:16686")
	}
	var sent []byte
	if body != nil {
		var err error
		if sent, err = json.Marshal(body); err != nil {
			return nil, err
		}
	}
	req, err := http.NewRequestWithContext(ctx, method, base+path, bytes.NewReader(sent))
	if err != nil {
		return nil, err
	}
	req.Header.Set("Accept", "application/json")
	req.Header.Set("Content-Type", "application/json")
	for _, h := range o.headers {
		at := strings.IndexAny(h, "=:")
		if at <= 0 {
			return nil, errors.New("--header: want key=value") // the text may be a secret
		}
		req.Header.Set(strings.TrimSpace(h[:at]), strings.TrimSpace(h[at+1:]))
	}
	if named := req.Header.Get(tenant.Header); o.tenant != "" && named != "" && named != o.tenant {
		return nil, errors.New("--tenant and --header name different tenants")
	}
	if o.tenant != "" {
		req.Header.Set(tenant.Header, o.tenant)
	}
	return req, nil
}
