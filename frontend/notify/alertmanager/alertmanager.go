// Package alertmanager posts alerts to Prometheus's Alertmanager, by version 2 of its API.
package alertmanager

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/clewtrace/clew/internal/bom"
	"github.com/clewtrace/clew/internal/retryafter"
	"github.com/clewtrace/clew/internal/setting"
	"github.com/clewtrace/clew/storage/tenant"
)

// Config says where alerts go.
type Config struct {
	// URLs lists the Alertmanagers, such as http://alertmanager:9093. Each gets every alert, so list all
	// members of a cluster and not a load balancer. Empty: alerts are only shown in the API and the UI.
	URLs []string `yaml:"urls"`
	// Timeout limits one request to an Alertmanager.
	Timeout time.Duration `yaml:"timeout" min:"100ms" max:"1m"`
	// Username is the user for HTTP basic authentication.
	Username string `yaml:"username"`
	// Password is the password for HTTP basic authentication.
	Password setting.Secret `yaml:"password"`
	// BearerTokenFile holds a bearer token. It is read for each request.
	BearerTokenFile string `yaml:"bearer_token_file" path:"file"`
	// CAFile holds the CAs that sign the Alertmanagers' certificates. Empty: the system's trusted CAs.
	CAFile string `yaml:"ca_file" path:"file"`
	// CertFile is Clew's client certificate. It is read for each connection.
	CertFile string `yaml:"cert_file" path:"file"`
	// KeyFile is the private key of the client certificate.
	KeyFile string `yaml:"key_file" path:"file"`
}

// Check reports invalid values that struct tags cannot express, by key.
func (c *Config) Check() (out []*setting.Violation) {
	refuse := func(key, problem string) { out = append(out, &setting.Violation{Key: key, Problem: problem}) }
	for i, text := range c.URLs {
		switch u, err := url.Parse(text); {
		case err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "":
			refuse("urls", fmt.Sprintf("number %d: want a URL such as http://alertmanager:9093", i+1))
		case u.User != nil:
			refuse("urls", fmt.Sprintf("the URL of %s has credentials for basic authentication, which Clew's log would show: set username and password", u.Host))
		case slices.Contains(c.URLs[:i], text):
			refuse("urls", setting.HideURL(text)+" is listed twice")
		}
	}
	if c.Username != "" && c.BearerTokenFile != "" {
		refuse("bearer_token_file", "username is set too: use only one of them")
	}
	if c.Username == "" && c.Password != "" {
		refuse("password", "needs a username")
	}
	if (c.CertFile == "") != (c.KeyFile == "") {
		refuse("cert_file", "it goes with key_file: set both, or none")
	}
	return out
}

// Alert is an alert in Alertmanager's format. It is resolved once EndsAt has passed.
type Alert struct {
	Labels       map[string]string `json:"labels"`
	Annotations  map[string]string `json:"annotations,omitempty"`
	StartsAt     time.Time         `json:"startsAt"`
	EndsAt       time.Time         `json:"endsAt"`
	GeneratorURL string            `json:"generatorURL,omitempty"`
}

const (
	// batchSize is the maximum number of alerts in one request.
	batchSize = 256
	// maxResponseBytes leaves room for one reason for each alert of a batch.
	maxResponseBytes = 64 << 10
	// maxRetryAfter is the longest Retry-After that alerts wait for. A longer one could let them expire.
	maxRetryAfter = time.Minute
)

// validationError matches the reasons that Alertmanager gives for rejecting a single alert.
var validationError = regexp.MustCompile(`invalid|start time|at least one label`)

// ErrInvalid reports that Alertmanager rejected some alerts and accepted the others. A retry does not help.
var ErrInvalid = errors.New("some alerts are invalid")

// Client is safe for concurrent use.
type Client struct {
	cfg   Config
	http  *http.Client
	holds retryafter.Holds // by URL and tenant, because Mimir and Cortex limit each tenant
}

// New returns a client, or an error about the files that cfg names. cfg must pass Check.
func New(cfg Config) (*Client, error) {
	c := &Client{cfg: cfg}
	secure := &tls.Config{MinVersion: tls.VersionTLS12}
	if cfg.CAFile != "" {
		pem, err := os.ReadFile(cfg.CAFile)
		if err != nil {
			return nil, fmt.Errorf("ca_file: %w", err)
		}
		if secure.RootCAs = x509.NewCertPool(); !secure.RootCAs.AppendCertsFromPEM(pem) {
			return nil, fmt.Errorf("ca_file: %s has no certificate", cfg.CAFile)
		}
	}
	if cfg.CertFile != "" {
		secure.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			pair, err := tls.LoadX509KeyPair(cfg.CertFile, cfg.KeyFile)
			return &pair, err
		}
		if _, err := secure.GetClientCertificate(nil); err != nil {
			return nil, fmt.Errorf("cert_file: %w", err)
		}
	}
	if _, err := c.token(); err != nil {
		return nil, err
	}
	transport := http.DefaultTransport.(*http.Transport).Clone()
	transport.TLSClientConfig = secure
	// A redirect would turn the POST into a GET, which succeeds and delivers nothing.
	c.http = &http.Client{Transport: transport, Timeout: cfg.Timeout, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	return c, nil
}

// Close closes the idle connections.
func (c *Client) Close() { c.http.CloseIdleConnections() }

func (c *Client) token() (string, error) {
	if c.cfg.BearerTokenFile == "" {
		return "", nil
	}
	text, err := os.ReadFile(c.cfg.BearerTokenFile)
	if err != nil {
		return "", fmt.Errorf("bearer_token_file: %w", err)
	}
	return strings.TrimSpace(bom.Decode(string(text))), nil
}

// Errors is the list of errors of one Post: one for each reason that Alertmanager gave.
type Errors []error

func (e Errors) Error() string   { return errors.Join(e...).Error() }
func (e Errors) Unwrap() []error { return e }

// responseError is a response other than 2xx.
type responseError struct {
	error
	status int
}

func (e responseError) Unwrap() error   { return e.error }
func (e responseError) StatusCode() int { return e.status }

// Post sends alerts to the Alertmanager at a base URL. A tenant that is not empty goes into the header that
// Mimir and Cortex use. Sending an alert again is harmless. The error is ErrInvalid only if all valid alerts
// were delivered. Post first waits for the Retry-After of an earlier response.
func (c *Client) Post(ctx context.Context, base string, id tenant.ID, alerts []Alert) error {
	u, err := url.Parse(base)
	if err != nil {
		return err
	}
	const path = "/api/v2/alerts"
	u.Path, u.RawPath = strings.TrimSuffix(strings.TrimRight(u.Path, "/"), path)+path, ""
	var reasons []string
	var failure error
	for batch := range slices.Chunk(alerts, batchSize) {
		var invalid []string
		if invalid, failure = c.post(ctx, u.String(), id, batch); failure != nil {
			break
		}
		reasons = append(reasons, invalid...)
	}
	slices.Sort(reasons)
	var errs Errors
	for _, reason := range slices.Compact(reasons) {
		err := fmt.Errorf("%s: %w: %.400s", u, ErrInvalid, reason)
		if failure != nil {
			err = errors.New(err.Error()) // the caller has to retry
		}
		errs = append(errs, responseError{err, http.StatusBadRequest})
	}
	if failure != nil {
		errs = append(errs, failure)
	}
	if errs == nil {
		return nil
	}
	return errs
}

// post sends one batch. If Alertmanager rejects some alerts as invalid, it returns the reasons.
func (c *Client) post(ctx context.Context, to string, id tenant.ID, alerts []Alert) (invalid []string, err error) {
	key := to + " " + string(id)
	if err := c.holds.Wait(ctx, key); err != nil {
		return nil, err
	}
	body, err := json.Marshal(alerts)
	if err != nil {
		return nil, err
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, to, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	req.Header.Set("Content-Type", "application/json")
	req.Header.Set("User-Agent", "Clew")
	if id != "" {
		req.Header.Set(tenant.Header, string(id))
	}
	if c.cfg.Username != "" {
		req.SetBasicAuth(c.cfg.Username, string(c.cfg.Password))
	}
	if token, err := c.token(); err != nil {
		return nil, err
	} else if token != "" {
		req.Header.Set("Authorization", "Bearer "+token)
	}
	resp, err := c.http.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	c.holds.Note(key, resp, maxRetryAfter)
	raw, _ := io.ReadAll(io.LimitReader(resp.Body, maxResponseBytes)) // the status is enough without a body
	text := strings.TrimSpace(string(raw))
	_ = json.Unmarshal(raw, &text) // Alertmanager answers with a JSON string; a proxy does not
	switch class := resp.StatusCode / 100; {
	case class == 2:
		return nil, nil
	case class == 3:
		err = fmt.Errorf("%s redirects to %.200s: put that URL in ruler.alertmanager.urls", to, resp.Header.Get("Location"))
	case resp.StatusCode == http.StatusBadRequest && validationError.MatchString(text):
		return strings.Split(text, "; "), nil
	default:
		err = fmt.Errorf("%s answered %s: %.400s", to, resp.Status, text)
	}
	return nil, responseError{err, resp.StatusCode}
}
