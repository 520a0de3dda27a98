// Package bucket has what the stores of all cloud providers share: connections, retries, hedged reads,
// metrics, kinds of errors, and the probe at startup. Store builds a backend.Store from these and from a
// Driver, which sends single requests with a provider's SDK. backend/s3 uses the parts without Store,
// because the servers that speak S3 differ in many ways.
package bucket

import (
	"net/http"
	"net/url"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/clewtrace/clew/internal/setting"
)

// Config configures the requests to a provider.
type Config struct {
	// CAFile is a PEM file of CA certificates to trust in addition to the system's.
	CAFile string `yaml:"ca_file" path:"file"`
	// ProxyURL is the URL of an HTTP, HTTPS or SOCKS5 proxy. If empty, Clew uses the environment variables
	// HTTPS_PROXY, HTTP_PROXY and NO_PROXY.
	ProxyURL string `yaml:"proxy_url"`
	// PartBytes is the size of the parts in which large objects are uploaded. Each object being written
	// uses up to three times as much memory.
	PartBytes setting.Bytes `yaml:"part_bytes" min:"1MiB" max:"1GiB"`
	// MaxConnections limits the connections to the server. Further requests wait.
	MaxConnections int `yaml:"max_connections" min:"1"`
	// ConnectTimeout limits the time to connect, and separately the TLS handshake.
	ConnectTimeout time.Duration `yaml:"connect_timeout" min:"1ms"`
	// ResponseTimeout is how long the server may take to start its response.
	ResponseTimeout time.Duration `yaml:"response_timeout" min:"1ms"`
	// StallTimeout is how long a transfer may make no progress.
	StallTimeout time.Duration `yaml:"stall_timeout" min:"1ms"`
	// MaxAttempts is the maximum number of attempts for a request that fails with a transient error.
	// Retries use exponential backoff with jitter.
	MaxAttempts int `yaml:"max_attempts" min:"1" max:"100"`
	// HedgeAfter is how long a read may take before Clew sends a second, hedged request and uses the first
	// response. With the default value, Clew hedges sooner if the response has not begun after three times the recent
	// median, and at least 50 ms. Any other value is used as it is. At most a tenth of all reads are hedged. 0 disables
	// hedging.
	HedgeAfter time.Duration `yaml:"hedge_after" min:"0s"`
}

// DefaultConfig suits a provider in the same region.
func DefaultConfig() Config {
	return Config{
		PartBytes: 8 << 20, MaxConnections: 400,
		ConnectTimeout: 5 * time.Second, ResponseTimeout: 30 * time.Second, StallTimeout: 15 * time.Second,
		MaxAttempts: 5, HedgeAfter: DefaultHedgeAfter,
	}
}

// ForHealthChecks returns the settings of a client that sends each request once.
func (c Config) ForHealthChecks() Config {
	c.MaxAttempts, c.HedgeAfter, c.MaxConnections = 1, 0, DefaultConfig().MaxConnections
	return c
}

// Check reports invalid settings that the range checks do not catch. It puts prefix before their keys.
func (c *Config) Check(prefix string) []*setting.Violation {
	if u, err := url.Parse(c.ProxyURL); c.ProxyURL != "" && (err != nil || u.Host == "") {
		return []*setting.Violation{{Key: prefix + "proxy_url", Problem: "want a URL such as http://proxy.example:3128"}}
	}
	return nil
}

// Client holds the state that all requests to one bucket share.
type Client struct {
	// Transport has the connections. Requests for credentials use RoleTransport instead.
	Transport *http.Transport
	Metrics   *Metrics
	// Pacer spaces out the changes of one object.
	Pacer Pacer

	cfg       Config
	kindOf    func(error) *Kind
	hedges    budget
	latencies latencies
	// lastDate is the time of the last response by the server's clock, in seconds since 1970.
	lastDate atomic.Int64
}

// NewClient returns a client that classifies errors with kindOf. It sends no request. reg may be nil.
func NewClient(cfg Config, kindOf func(error) *Kind, reg prometheus.Registerer) (*Client, error) {
	t, err := newTransport(&cfg)
	if err != nil {
		return nil, err
	}
	return &Client{Transport: t, Metrics: newMetrics(reg), cfg: cfg, kindOf: kindOf}, nil
}
