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
	"slices"
	"strings"
	"time"

	"github.com/clewtrace/clew/storage/setting"
	"github.com/clewtrace/clew/storage/tenant"
)

// Config says where alerts go.
type Config struct {
	// URLs are those of Alertmanagers, such as http://alertmanager:9093. Each gets every
	// alert: name all members of a cluster, not a load balancer. Empty: alerts are only shown.
	URLs []string `yaml:"urls"`
	// Timeout is how long one may take to answer.
	Timeout time.Duration `yaml:"timeout" min:"100ms" max:"1m"`
	// Username logs in with Password, by HTTP's basic authentication.
	Username string `yaml:"username"`
	// Password is that of Username.
	Password setting.Secret `yaml:"password"`
	// BearerTokenFile has a token to log in with. It is read for each request.
	BearerTokenFile string `yaml:"bearer_token_file" path:"file"`
	// CAFile has who signs their certificates. Empty: who the system trusts.
	CAFile string `yaml:"ca_file" path:"file"`
	// CertFile is the certificate that Clew shows them. It is read for each connection.
	CertFile string `yaml:"cert_file" path:"file"`
	// KeyFile is the key of CertFile.
	KeyFile string `yaml:"key_file" path:"file"`
}

// Check reports what struct tags cannot say: by key, what cannot work.
func (c *Config) Check() (out []*setting.Violation) {
	refuse := func(key, problem string) { out = append(out, &setting.Violation{Key: key, Problem: problem}) }
	for i, text := range c.URLs {
		switch u, err := url.Parse(text); {
		case err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "":
			refuse("urls", fmt.Sprintf("number %d: want a URL such as http://alertmanager:9093", i+1))
		case u.User != nil:
			refuse("urls", fmt.Sprintf("that of %s has a login, which logs would show: set username and password", u.Host))
		case slices.Contains(c.URLs[:i], text):
			refuse("urls", text+" is there twice")
		}
	}
	if c.Username != "" && c.BearerTokenFile != "" {
		refuse("bearer_token_file", "there is a username too: log in in one way")
	}
	if c.Username == "" && c.Password != "" {
		refuse("password", "there is no username")
	}
	if (c.CertFile == "") != (c.KeyFile == "") {
		refuse("cert_file", "it goes with key_file: set both, or none")
	}
	return out
}

// Alert is one as Alertmanager takes it. It is resolved once EndsAt has passed.
type Alert struct {
	Labels       map[string]string `json:"labels"`
	Annotations  map[string]string `json:"annotations,omitempty"`
	StartsAt     time.Time         `json:"startsAt"`
	EndsAt       time.Time         `json:"endsAt"`
	GeneratorURL string            `json:"generatorURL,omitempty"`
}

// batchSize is how many alerts a request has at most.
const batchSize = 256

// ErrInvalid reports that Alertmanager does not take some alerts, whenever they are sent. It has
// taken the others.
var ErrInvalid = errors.New("some alerts are refused")

// Client is safe for concurrent use.
type Client struct {
	cfg  Config
	http *http.Client
}

// New returns a client, or what is wrong with the files of cfg, which must pass Check.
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

// Close ends the connections that are kept.
func (c *Client) Close() { c.http.CloseIdleConnections() }

func (c *Client) token() (string, error) {
	if c.cfg.BearerTokenFile == "" {
		return "", nil
	}
	text, err := os.ReadFile(c.cfg.BearerTokenFile)
	if err != nil {
		return "", fmt.Errorf("bearer_token_file: %w", err)
	}
	return strings.TrimSpace(strings.TrimPrefix(string(text), "\ufeff")), nil
}

// Post sends alerts to the Alertmanager at one of the URLs. The tenant, unless it is empty, is named
// in the header that Mimir's and Cortex's go by. Sending an alert again does no harm.
func (c *Client) Post(ctx context.Context, base string, id tenant.ID, alerts []Alert) (invalid error) {
	u, err := url.Parse(base)
	if err != nil {
		return err
	}
	const path = "/api/v2/alerts"
	u.Path, u.RawPath = strings.TrimSuffix(strings.TrimRight(u.Path, "/"), path)+path, ""
	for batch := range slices.Chunk(alerts, batchSize) {
		if err := c.post(ctx, u.String(), id, batch); errors.Is(err, ErrInvalid) {
			invalid = err
		} else if err != nil {
			return err
		}
	}
	return invalid
}

func (c *Client) post(ctx context.Context, to string, id tenant.ID, alerts []Alert) error {
	body, err := json.Marshal(alerts)
	if err != nil {
		return err
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, to, bytes.NewReader(body))
	if err != nil {
		return err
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
		return err
	} else if token != "" {
		req.Header.Set("Authorization", "Bearer "+token)
	}
	resp, err := c.http.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	said, _ := io.ReadAll(io.LimitReader(resp.Body, 400)) // the status says enough
	switch text := strings.TrimSpace(string(said)); resp.StatusCode / 100 {
	case 2:
		return nil
	case 3:
		return fmt.Errorf("%s redirects to %.200s: name that Alertmanager in ruler.alertmanager.urls", to, resp.Header.Get("Location"))
	default:
		if resp.StatusCode == http.StatusBadRequest && strings.Contains(text, "invalid") {
			return fmt.Errorf("%s: %w: %s", to, ErrInvalid, text)
		}
		return fmt.Errorf("%s answers %s: %s", to, resp.Status, text)
	}
}
