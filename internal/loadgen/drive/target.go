package drive

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/url"
	"os"
	"strings"
	"time"
)

// Protocols of OTLP.
const (
	GRPC         = "grpc"
	HTTPProtobuf = "http/protobuf"
	HTTPJSON     = "http/json"
)

// Target is where and how to send.
type Target struct {
	// Endpoint is host:port or a URL. https:// enables TLS. Over HTTP, a URL with a path is used
	// unchanged. If Endpoint is empty, the protocol's default port on localhost is used.
	Endpoint string
	// Protocol is one of the constants above.
	Protocol string
	// Compression is none, gzip, zstd or snappy.
	Compression string
	// Headers are sent with every request, as metadata over gRPC.
	Headers map[string]string
	// TLS, if set, secures the connections.
	TLS *tls.Config
	// Timeout bounds one attempt.
	Timeout time.Duration
	// RetryFor is how long a refused request is retried before the sender gives up on its spans.
	RetryFor time.Duration
}

// Validate fills in the endpoint's defaults and reports invalid settings.
func (t *Target) Validate() error {
	switch t.Protocol {
	case GRPC, HTTPProtobuf, HTTPJSON:
	default:
		return fmt.Errorf("protocol %q: want %s, %s or %s", t.Protocol, GRPC, HTTPProtobuf, HTTPJSON)
	}
	switch t.Compression {
	case "none", "gzip", "zstd", "snappy":
	default:
		return fmt.Errorf("compression %q: want none, gzip, zstd or snappy", t.Compression)
	}
	if t.Endpoint == "" {
		t.Endpoint = "localhost:4318"
		if t.Protocol == GRPC {
			t.Endpoint = "localhost:4317"
		}
	}
	if strings.Contains(t.Endpoint, "://") {
		u, err := url.Parse(t.Endpoint)
		if err != nil {
			return fmt.Errorf("endpoint: %w", err)
		}
		switch {
		case u.Scheme == "https" && t.TLS == nil:
			t.TLS = &tls.Config{MinVersion: tls.VersionTLS12}
		case u.Scheme == "http" && t.TLS != nil:
			return fmt.Errorf("endpoint %s: TLS is asked for, but the scheme is http", t.Endpoint)
		case u.Scheme != "http" && u.Scheme != "https":
			return fmt.Errorf("endpoint %s: the scheme is neither http nor https", t.Endpoint)
		}
		if t.Protocol == GRPC {
			t.Endpoint = u.Host
		}
	}
	return nil
}

// Open returns n senders to a target. They send through the SDK, or send the encoded requests directly if
// replay is set. The caller must close them.
func Open(ctx context.Context, t *Target, m *Meter, n int, replay bool) ([]Sender, error) {
	var senders []Sender
	for range n {
		var s Sender
		var err error
		switch {
		case !replay:
			s, err = newSDKSender(ctx, t, m)
		case t.Protocol == GRPC:
			s, err = newGRPCReplay(t, m, exportMethod)
		default:
			s, err = newHTTPReplay(t, m)
		}
		if err != nil {
			for _, open := range senders {
				_ = open.Close()
			}
			return nil, err
		}
		senders = append(senders, s)
	}
	return senders, nil
}

// url returns the URL that OTLP/HTTP requests are sent to.
func (t *Target) url() string {
	if u, err := url.Parse(t.Endpoint); err == nil && u.Host != "" {
		if strings.Trim(u.Path, "/") == "" {
			u.Path = "/v1/traces"
		}
		return u.String()
	}
	scheme := "http"
	if t.TLS != nil {
		scheme = "https"
	}
	return scheme + "://" + t.Endpoint + "/v1/traces"
}

// TLSFiles builds a client TLS configuration from files: a CA certificate to use instead of the system's,
// and a client certificate with its key. Each path may be empty.
func TLSFiles(ca, cert, key string, insecureSkipVerify bool) (*tls.Config, error) {
	c := &tls.Config{MinVersion: tls.VersionTLS12, InsecureSkipVerify: insecureSkipVerify}
	if ca != "" {
		pem, err := os.ReadFile(ca)
		if err != nil {
			return nil, fmt.Errorf("read CA certificate: %w", err)
		}
		c.RootCAs = x509.NewCertPool()
		if !c.RootCAs.AppendCertsFromPEM(pem) {
			return nil, fmt.Errorf("CA certificate %s: holds no certificate", ca)
		}
	}
	if (cert == "") != (key == "") {
		return nil, errors.New("a client certificate and its key go together")
	}
	if cert != "" {
		pair, err := tls.LoadX509KeyPair(cert, key)
		if err != nil {
			return nil, fmt.Errorf("client certificate: %w", err)
		}
		c.Certificates = []tls.Certificate{pair}
	}
	return c, nil
}
