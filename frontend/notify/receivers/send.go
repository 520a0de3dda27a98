package receivers

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"regexp"
	"strings"
	"syscall"
	"time"

	"github.com/clewtrace/clew/internal/retryafter"
	"github.com/clewtrace/clew/internal/setting"
)

const (
	// Timeout limits one request.
	Timeout = 10 * time.Second
	// maxRetryAfter is the longest Retry-After that is obeyed.
	maxRetryAfter = 10 * time.Minute
	// throttledPause follows a 429 without Retry-After, as PagerDuty recommends.
	throttledPause = 30 * time.Second
	// misconfiguredPause follows a response that only an operator can remedy, such as that for a revoked URL.
	misconfiguredPause = 5 * time.Minute
)

// Message is the opening or the resolution of an alert.
type Message struct {
	Details
	// Key is the same for both messages of an alert, and differs if the alert fires again.
	Key string
	// Fingerprint is Alertmanager's hash of the labels.
	Fingerprint string
	// EndsAt is zero for the opening.
	StartsAt, EndsAt time.Time
	// UI is the URL of the tenant's UI.
	UI string
}

func (m *Message) resolved() bool { return !m.EndsAt.IsZero() }

// service is the part of a receiver that depends on its type.
type service interface {
	// load checks the settings, and reads the files that they name. from is the receivers file.
	load(from string) error
	// request returns where a message is posted, and its body for encoding/json.
	request(receiver string, m *Message) (url setting.Secret, header http.Header, body any)
	traits() traits
}

type traits struct {
	name string
	// interval is the time between two messages that keeps them within the service's rate limit.
	interval time.Duration
}

func (r *Receiver) services() (set []service) {
	if r.Slack != nil {
		set = append(set, r.Slack)
	}
	if r.PagerDuty != nil {
		set = append(set, r.PagerDuty)
	}
	if r.Webhook != nil {
		set = append(set, r.Webhook)
	}
	return set
}

func (r *Receiver) service() service { return r.services()[0] }

// Type is slack, pagerduty or webhook.
func (r *Receiver) Type() string { return r.service().traits().name }

// Interval is the least time between two messages.
func (r *Receiver) Interval() time.Duration { return r.service().traits().interval }

// Failure says why a message may not have arrived. Users may see it.
type Failure struct {
	Reason string
	// Refused is set if the receiver objects to the message itself, so that sending it again does not help.
	Refused bool
	// Pause is how long the receiver should get no other message.
	Pause time.Duration
	// unsent is set if no connection came about.
	unsent bool
}

func (f *Failure) Error() string { return f.Reason }

// MayHaveArrived reports whether the receiver was reached, and has not clearly turned the message down.
func (f *Failure) MayHaveArrived() bool { return !f.unsent && !f.Refused && f.Pause == 0 }

// Send masks a message and posts it once, and returns nil if the receiver has accepted it.
func (r *Receiver) Send(ctx context.Context, transport http.RoundTripper, m *Message) *Failure {
	masked := *m
	masked.Details = m.Masked()
	url, header, body := r.service().request(r.Name, &masked)
	data, err := json.Marshal(body)
	if err != nil {
		return &Failure{Reason: "the message cannot be encoded", Refused: true}
	}
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, string(url), bytes.NewReader(data))
	if err != nil {
		return &Failure{Reason: "the URL is invalid", Pause: misconfiguredPause}
	}
	req.Header.Set("Content-Type", "application/json")
	req.Header.Set("User-Agent", "Clew")
	maps.Copy(req.Header, header)
	// A redirect would turn the POST into a GET, or take the secrets to another host.
	client := http.Client{Transport: transport, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	res, err := client.Do(req)
	if err != nil {
		return networkFailure(err)
	}
	defer res.Body.Close()
	answer, _ := io.ReadAll(io.LimitReader(res.Body, 4<<10)) // the status is enough without a body
	if res.StatusCode/100 == 2 {
		return nil
	}
	failure := failureOf(res)
	// Other bodies stay hidden, because they may repeat the request.
	if r.Slack != nil && slackErrorCode.Match(answer) && !strings.Contains(string(url), string(answer)) {
		failure.Reason += " (" + string(answer) + ")"
	}
	return failure
}

var slackErrorCode = regexp.MustCompile(`^[a-z]+(_[a-z]+){1,5}$`)

func failureOf(res *http.Response) *Failure {
	code := res.StatusCode
	f := &Failure{Reason: strings.TrimSpace(fmt.Sprintf("it answered %d %s", code, http.StatusText(code)))}
	f.Pause = retryafter.Delay(res.Header, maxRetryAfter)
	switch {
	case code == http.StatusBadRequest, code == http.StatusRequestEntityTooLarge, code == http.StatusUnprocessableEntity:
		f.Refused = true
	case f.Pause > 0, code >= http.StatusInternalServerError, code == http.StatusRequestTimeout:
	case code == http.StatusTooManyRequests:
		f.Pause = throttledPause
	default:
		f.Pause = misconfiguredPause
	}
	return f
}

// networkFailure describes an error without its text, which has the URL or its host.
func networkFailure(err error) *Failure {
	switch {
	case errors.As(err, new(*net.DNSError)):
		return &Failure{Reason: "its host name cannot be resolved", unsent: true}
	case errors.Is(err, context.DeadlineExceeded):
		return &Failure{Reason: "it did not answer within " + Timeout.String()}
	case errors.Is(err, syscall.ECONNREFUSED):
		return &Failure{Reason: "the connection was refused", unsent: true}
	case errors.As(err, new(*tls.CertificateVerificationError)):
		return &Failure{Reason: "its certificate is not trusted, has expired, or is for another name", unsent: true}
	case errors.Is(err, http.ErrSchemeMismatch), errors.As(err, new(tls.RecordHeaderError)):
		return &Failure{Reason: "its URL begins with https://, but it does not use TLS", unsent: true}
	}
	op, ok := errors.AsType[*net.OpError](err)
	return &Failure{Reason: "the connection failed", unsent: ok && op.Op == "dial"}
}
