package forward

import (
	"io"
	"math"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"go.opentelemetry.io/otel/exporters/otlp/otlptrace"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace/otlptracegrpc"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace/otlptracehttp"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/keepalive"

	"github.com/clewtrace/clew/internal/retryafter"
	"github.com/clewtrace/clew/storage/tenant"
)

const (
	// maxElapsedTime is how long a request is retried. It matches the Collector's default.
	maxElapsedTime = 5 * time.Minute
	// firstRetry and lastRetry are the minimum and maximum backoff between retries. The maximum is short, so that
	// a process that stops notices in time that a target is back.
	firstRetry = time.Second
	lastRetry  = 2 * time.Second
	// connectTimeout is gRPC's default.
	connectTimeout = 20 * time.Second
	// maxRetryAfter is the longest Retry-After that a request waits for.
	maxRetryAfter = 2 * time.Minute
)

// client returns an OTLP client that sends a tenant's spans to t.
func (t *Target) client(of tenant.ID, multitenancy bool) (otlptrace.Client, error) {
	secure, err := t.TLS.config()
	if err != nil {
		return nil, err
	}
	u, err := url.Parse(t.Endpoint)
	if err != nil {
		return nil, err
	}
	headers := map[string]string{}
	if multitenancy {
		headers[strings.ToLower(tenant.Header)] = string(of)
	}
	for k, v := range t.Headers {
		headers[strings.ToLower(k)] = string(v)
	}
	if strings.HasPrefix(u.Scheme, "grpc") {
		reconnect := grpc.ConnectParams{Backoff: backoff.DefaultConfig, MinConnectTimeout: connectTimeout}
		reconnect.Backoff.MaxDelay = lastRetry
		o := []otlptracegrpc.Option{
			otlptracegrpc.WithEndpoint(u.Host), otlptracegrpc.WithHeaders(headers), otlptracegrpc.WithTimeout(maxElapsedTime), otlptracegrpc.WithCompressor("gzip"),
			otlptracegrpc.WithRetry(otlptracegrpc.RetryConfig{Enabled: true, InitialInterval: firstRetry, MaxInterval: lastRetry, MaxElapsedTime: maxElapsedTime}),
			otlptracegrpc.WithDialOption(grpc.WithConnectParams(reconnect), grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: 30 * time.Second, Timeout: 20 * time.Second})),
		}
		if u.Scheme == "grpc" {
			o = append(o, otlptracegrpc.WithInsecure())
		} else {
			o = append(o, otlptracegrpc.WithTLSCredentials(credentials.NewTLS(secure)))
		}
		return otlptracegrpc.NewClient(o...), nil
	}
	transport := &http.Transport{Proxy: http.ProxyFromEnvironment, TLSClientConfig: secure, ForceAttemptHTTP2: true,
		MaxIdleConnsPerHost: sendersPerQueue, IdleConnTimeout: time.Minute, ResponseHeaderTimeout: 30 * time.Second}
	return otlptracehttp.NewClient(
		otlptracehttp.WithEndpointURL(t.Endpoint), otlptracehttp.WithHeaders(headers), otlptracehttp.WithTimeout(maxElapsedTime), otlptracehttp.WithCompression(otlptracehttp.GzipCompression),
		otlptracehttp.WithRetry(otlptracehttp.RetryConfig{Enabled: true, InitialInterval: firstRetry, MaxInterval: lastRetry, MaxElapsedTime: maxElapsedTime}),
		otlptracehttp.WithHTTPClient(&http.Client{Transport: unreachableAs503{boundedRetryAfter{transport}}}),
	), nil
}

// boundedRetryAfter rewrites Retry-After as a bounded number of seconds. The OTLP client compares a date with
// this machine's clock, and drops the spans at once if the delay exceeds maxElapsedTime.
type boundedRetryAfter struct{ next http.RoundTripper }

func (b boundedRetryAfter) RoundTrip(r *http.Request) (*http.Response, error) {
	resp, err := b.next.RoundTrip(r)
	if err != nil {
		return nil, err
	}
	seconds := math.Ceil(retryafter.Delay(resp.Header, maxRetryAfter).Seconds())
	resp.Header.Set(retryafter.Header, strconv.Itoa(int(seconds)))
	return resp, nil
}

// unreachableAs503 turns network errors into 503 responses. The OTLP client retries a 503, but not every
// network error.
type unreachableAs503 struct{ next http.RoundTripper }

func (a unreachableAs503) RoundTrip(r *http.Request) (*http.Response, error) {
	resp, err := a.next.RoundTrip(r)
	if err == nil || r.Context().Err() != nil {
		return resp, err
	}
	return &http.Response{
		Status: "503 " + err.Error(), StatusCode: http.StatusServiceUnavailable, Proto: "HTTP/1.1", ProtoMajor: 1, ProtoMinor: 1,
		Header: http.Header{}, Body: io.NopCloser(strings.NewReader(err.Error())), Request: r,
	}, nil
}
