package remotewrite

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/klauspost/compress/s2"

	"github.com/clewtrace/clew/internal/retryafter"
	"github.com/clewtrace/clew/storage/tenant"
)

const (
	versionHeader = "X-Prometheus-Remote-Write-Version"
	// A version 2 receiver says in these headers how many floats and native histograms it has written.
	writtenHeader, histogramsHeader = "X-Prometheus-Remote-Write-Samples-Written", "X-Prometheus-Remote-Write-Histograms-Written"
	// maxSamples is the number of samples in a request. It is Prometheus's default.
	maxSamples = 2000
)

// client sends to one configuration of a target. It is safe for concurrent use.
type client struct {
	Target
	http         *http.Client
	userAgent    string
	multitenancy bool
	onlyV1       atomic.Bool // the receiver does not support version 2
}

func newClient(t Target, o *Options) (*client, error) {
	secure, err := t.TLS.config()
	if err != nil {
		return nil, err
	}
	transport := o.Transport
	if transport == nil {
		transport = &http.Transport{Proxy: http.ProxyFromEnvironment, TLSClientConfig: secure, ForceAttemptHTTP2: true, MaxIdleConnsPerHost: 8, IdleConnTimeout: 5 * time.Minute}
	}
	return &client{Target: t, userAgent: "Clew/" + o.Version, multitenancy: o.Multitenancy, http: &http.Client{Transport: transport, Timeout: t.Timeout,
		// Following a redirect could leak credentials, and a login page would answer 200.
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}}, nil
}

// maxRetryAfter is the longest Retry-After that a sender waits for.
const maxRetryAfter = 10 * time.Minute

// responseError is a response that says that not everything was written.
type responseError struct {
	status     int
	text       string
	written    int  // samples; -1 if the response does not say
	accepted   bool // the request succeeded, except for some samples or exemplars
	retryAfter time.Duration
}

func (e *responseError) Error() string {
	return strings.TrimSpace(fmt.Sprintf("the receiver answered %d %s: %s", e.status, http.StatusText(e.status), e.text))
}

// StatusCode is for loglimit.Streak.
func (e *responseError) StatusCode() int { return e.status }

// final reports whether the protocol forbids a retry.
func (e *responseError) final() bool { return e.status < 500 && e.status != http.StatusTooManyRequests }

// rejectsSamples reports whether the receiver rejected the samples, and not the request as such.
func (e *responseError) rejectsSamples() bool {
	return !e.accepted && (e.status == http.StatusBadRequest || e.status == http.StatusConflict || e.status == http.StatusUnprocessableEntity)
}

// The protocol has no error codes. These are the texts of Prometheus's TSDB, which Thanos and Cortex pass
// on, and Mimir's error IDs.
var (
	outOfOrderText = regexp.MustCompile(`out of order sample|sample-out-of-order`)
	wrongTimeText  = regexp.MustCompile(`duplicate sample|out of bounds|too old sample|sample-duplicate-timestamp|timestamp-too-old`)
)

// outOfOrder reports whether the receiver has a newer sample of some series.
func (e *responseError) outOfOrder() bool {
	return e.rejectsSamples() && outOfOrderText.MatchString(e.text)
}

// rejectsTimestamp reports whether the receiver rejected some sample for its timestamp.
func (e *responseError) rejectsTimestamp() bool {
	return e.outOfOrder() || e.rejectsSamples() && wrongTimeText.MatchString(e.text)
}

// write makes one attempt to send samples of a tenant.
func (c *client) write(ctx context.Context, id tenant.ID, samples []sample) error {
	if c.Version == 1 || c.onlyV1.Load() {
		return c.post(ctx, 1, id, samples)
	}
	err := c.post(ctx, 2, id, samples)
	var answer *responseError
	if c.Version == 2 || !errors.As(err, &answer) {
		return err
	}
	// Some version 1 receivers answer 400 instead of 415.
	if unknown := answer.status == http.StatusUnsupportedMediaType; unknown || answer.status == http.StatusBadRequest && answer.written < 0 {
		if err = c.post(ctx, 1, id, samples); unknown || err == nil {
			c.onlyV1.Store(true)
		}
	}
	return err
}

func (c *client) post(ctx context.Context, version int, id tenant.ID, samples []sample) error {
	encode, contentType, protocol := encodeV2, "application/x-protobuf;proto=io.prometheus.write.v2.Request", "2.0.0"
	if version == 1 {
		encode, contentType, protocol = encodeV1, "application/x-protobuf", "0.1.0"
	}
	body, err := encode(samples, c.labelsOf(id))
	if err != nil {
		return fmt.Errorf("encode %d samples: %w", len(samples), err)
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, c.Endpoint, bytes.NewReader(s2.EncodeSnappy(nil, body)))
	if err != nil {
		return err
	}
	req.Header = c.header.Clone()
	if host := req.Header.Get("Host"); host != "" {
		req.Host = host
	}
	if c.multitenancy && req.Header.Get(tenant.Header) == "" {
		req.Header.Set(tenant.Header, string(id))
	}
	req.Header.Set("Content-Encoding", "snappy")
	req.Header.Set("Content-Type", contentType)
	req.Header.Set("User-Agent", c.userAgent)
	req.Header.Set(versionHeader, protocol)
	resp, err := c.http.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	text, _ := io.ReadAll(io.LimitReader(resp.Body, 512)) // the status is enough without a body
	answer := &responseError{status: resp.StatusCode, text: string(text), written: -1, retryAfter: retryafter.Delay(resp.Header, maxRetryAfter)}
	for _, name := range [...]string{writtenHeader, histogramsHeader} {
		if n, err := strconv.Atoi(resp.Header.Get(name)); err == nil && version == 2 {
			answer.written = min(max(answer.written, 0)+min(max(n, 0), len(samples)), len(samples))
		}
	}
	switch class := resp.StatusCode / 100; {
	case class == 2 && version == 2 && answer.written < 0:
		// A version 1 receiver reads the message as an empty one.
		answer.status, answer.text = http.StatusUnsupportedMediaType, "assumed, because the response does not say what was written: set version: 1"
	case class == 2 && (version == 1 || answer.written == len(samples)):
		return nil
	case class == 2 && answer.written > 0:
		answer.accepted, answer.text = true, "it wrote only some of the samples"
	case class == 2:
		answer.text = "it wrote no sample"
	case answer.final() && answer.written == len(samples): // it rejected an exemplar
		answer.accepted = true
	case class == 3:
		answer.text = fmt.Sprintf("redirects are not followed; the location is %.200q", resp.Header.Get("Location"))
	}
	return answer
}
